// The map of the 16,384 slots: who owns them, what they cost, what moves.
import {h, svg, sum} from './dom.js';

const kMeasures = ['keys', 'bytes', 'traffic'];
const kColours = [
  '#3b82c4',
  '#d9822b',
  '#2a9d74',
  '#9a6fc4',
  '#c4556b',
  '#6b8e23',
  '#b8860b',
  '#4f7f8f',
];
export const colour = (i) => kColours[i % kColours.length];

const left = (slot) => `${(slot / 16384) * 100}%`;

function owners(cluster) {
  const parts = [];
  cluster.shards.forEach((shard, i) =>
    shard.slots.forEach(([first, last]) =>
      parts.push(
        h(
          'div',
          {
            class: `owner ${shard.served ? '' : 'unserved'}`,
            style: `left:${left(first)};width:${left(last - first + 1)};--shard:${colour(i)}`,
            title: `Shard ${shard.name}: slots ${first}–${last}`,
          },
          last - first > 900 ? (shard.served ? shard.name : `${shard.name} is down`) : '',
        ),
      ),
    ),
  );
  for (const move of cluster.moves)
    for (const [first, last] of move.slots) {
      parts.push(
        h('div', {
          class: 'moving',
          style: `left:${left(first)};width:${left(last - first + 1)}`,
          title: `Slots ${first}–${last} are moving`,
        }),
      );
    }
  return parts;
}

function bars(cluster, parts) {
  const width = 16384 / parts.length;
  const most = Math.max(1, ...parts);
  const total = sum(parts) || 1;
  return parts.map((value, i) => {
    const first = i * width;
    const height = Math.max(value ? 2 : 0, (value / most) * 100);
    const owner = cluster.shards.findIndex((shard) =>
      shard.slots.some(([a, b]) => first >= a && first <= b),
    );
    return svg(
      'rect',
      {x: first, width: width * 0.85, y: 100 - height, height, fill: colour(Math.max(0, owner))},
      svg(
        'title',
        {},
        `Slots ${first}–${first + width - 1}: ${((value / total) * 100).toFixed(1)} %`,
      ),
    );
  });
}

export function slotMap(cluster, slots, measure) {
  const {parts = [], complete = true} = slots?.[measure] ?? {};
  const gap =
    measure === 'traffic'
      ? 'Traffic needs cluster-slot-stats-enabled yes on every node.'
      : 'Not every primary answered.';
  return [
    h(
      'div',
      {class: 'choice', role: 'group', 'aria-label': 'What the bars show'},
      kMeasures.map((name) =>
        h(
          'button',
          {
            type: 'button',
            'data-do': 'measure',
            'data-measure': name,
            'aria-pressed': String(name === measure),
          },
          name,
        ),
      ),
    ),
    h(
      'div',
      {class: 'slot-map'},
      svg(
        'svg',
        {
          viewBox: '0 0 16384 100',
          preserveAspectRatio: 'none',
          role: 'img',
          'aria-label': `Share of ${measure} by slot`,
        },
        bars(cluster, parts),
      ),
      h('div', {class: 'owners'}, owners(cluster)),
    ),
    h(
      'div',
      {class: 'scale', 'aria-hidden': 'true'},
      [0, 4096, 8192, 12288, 16383].map((slot) => h('span', {}, String(slot))),
    ),
    h('p', {class: 'quiet'}, slots?.error, !complete && gap),
  ];
}
