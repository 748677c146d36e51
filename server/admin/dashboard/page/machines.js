// The machines of a cluster that places its own shards, the running step, and the steps to come.
import {h, number, bytes, plural} from './dom.js';

const kStepsShown = 5;
const kLevels = {up: 'good', leaving: 'notice', restarting: 'notice'};

const kColumns = {
  State: (machine, icon) => [icon(kLevels[machine.state] ?? 'warning'), machine.state],
  Zone: (machine) => machine.zone || '–',
  Primaries: (machine) => machine.primaries,
  Copies: (machine) => machine.members,
  Slots: (machine) => number(Number(machine.slots)),
  Data: (machine) => bytes(Number(machine.bytes)),
  Disk: (machine) => `${machine.disk_percent}% full`,
};

function steps({step, progress, next, has_more, obstacle}) {
  const more = next.length - kStepsShown;
  return [
    step && h('p', {}, h('b', {}, 'Now: '), step, progress && ` (${progress})`),
    next.length > 0 && h('p', {}, h('b', {}, 'Steps to come')),
    next.length > 0 && h('ol', {}, next.slice(0, kStepsShown).map((text) => h('li', {}, text))),
    h(
      'p',
      {class: 'quiet'},
      more > 0 && `${has_more ? 'Over ' : ''}${plural(more, 'more step')}. `,
      obstacle && `The planner waits, because ${obstacle}.`,
      !step && !next.length && !obstacle && 'All shards are in their places.',
    ),
  ];
}

/// `icon(level)` makes the sign of a level.
export function machineTable({machines}, icon) {
  if (!machines) return h('section', {class: 'machines', hidden: true});
  const row = (machine) =>
    h(
      'tr',
      {'data-key': machine.id},
      h('th', {scope: 'row'}, machine.address),
      Object.entries(kColumns).map(([name, content]) =>
        h('td', {'data-name': name}, content(machine, icon)),
      ),
    );
  const heads = ['Machine', ...Object.keys(kColumns)].map((text) => h('th', {scope: 'col'}, text));
  return h(
    'section',
    {class: 'shards machines'},
    h('h2', {}, 'Machines'),
    h('table', {}, h('thead', {}, h('tr', {}, heads)), h('tbody', {}, machines.list.map(row))),
    steps(machines),
  );
}
