// The first page: is it serving, is data at risk, what should I do? Then the details.
import {h, number, short, bytes, duration, time, slotsText, plural, sum} from './dom.js';
import {curve} from './curve.js';
import {actionButton} from './dialogs.js';
import {slotMap, colour} from './slots.js';
import {machineTable} from './machines.js';
import {siteTable} from './sites.js';

const kIcons = {good: '✓', notice: 'i', warning: '!', critical: '✕'};
const icon = (level) => h('span', {class: `icon ${level}`, 'aria-hidden': 'true'}, kIcons[level]);
const ago = (cluster, ms) => duration((cluster.at_ms - ms) / 1000);
const problemOf = (cluster, ...kinds) =>
  cluster.problems.find((problem) => kinds.includes(problem.kind));
const silentNode = (cluster) =>
  Object.values(cluster.nodes).find((node) => node.state === 'silent');

function card(question, [level, answer, detail]) {
  return h(
    'div',
    {class: `answer ${level}`},
    h('h2', {}, question),
    h('p', {class: 'said'}, icon(level), h('span', {}, answer)),
    h('p', {class: 'quiet'}, detail),
  );
}

function serving(cluster) {
  const shards = cluster.clustered
    ? cluster.shards.filter((shard) => shard.count)
    : [{primary: cluster.nodes.self, count: 16384, served: true}];
  const served = sum(
    shards
      .filter((shard) => shard.served && shard.primary.serving !== 0)
      .map((shard) => shard.count),
  );
  const cause = problemOf(
    cluster,
    'shard-down',
    'no-primary',
    'no-quorum',
    'slots-unassigned',
    'cut-off',
    'loading',
  );
  if (served < 16384)
    return [
      'critical',
      served ? 'Only some keys' : 'No',
      cause ? `${cause.title}.` : 'A primary is not answering.',
    ];
  const silent = shards.find((shard) => shard.primary.state === 'silent');
  if (silent) return ['warning', 'Unknown', `${silent.primary.address} is not answering.`];
  // A replica's disk refuses no request, because its primary goes on without it.
  const isOfReplica = ({kind, node}) =>
    kind.startsWith('disk-') &&
    cluster.shards.some((shard) => shard.replicas.some((one) => one.address === node));
  const refusal = problemOf(
    {problems: cluster.problems.filter((problem) => !isOfReplica(problem))},
    'disk-failed',
    'disk-hung',
    'disk-full',
    'replica-disks-full',
    'store-full',
    'too-few-replicas',
    'no-quorum',
    'clients-at-limit',
  );
  if (refusal) return ['critical', 'Not every request', `${refusal.title}.`];
  if (cluster.set) return ['good', 'Yes', `${shards[0].primary.address} is the primary.`];
  return [
    'good',
    'Yes',
    cluster.clustered ? 'All 16,384 slots have a primary.' : 'This node has all keys.',
  ];
}

/// The age of the last backup, in seconds. In a cluster, that of the shard whose backup is oldest.
function backupAge(cluster) {
  const groups = cluster.clustered
    ? cluster.shards.filter((shard) => shard.count).map((one) => [one.primary, ...one.replicas])
    : [[cluster.nodes.self]];
  const ages = groups.map((nodes) =>
    Math.min(...nodes.map((node) => node.backup_age_seconds ?? Infinity)),
  );
  return ages.length && !ages.includes(Infinity) ? Math.max(...ages) : null;
}

function risk(cluster) {
  const danger = problemOf(cluster, 'writes-rolled-back', 'disk-failed', 'sync-failed', 'shard-down');
  if (danger) return ['critical', 'Yes', `${danger.title}.`];
  const shards = cluster.shards.filter((shard) => shard.count);
  const age = backupAge(cluster);
  const trouble = problemOf(cluster, 'backup-lost', 'backup-not-shared');
  const known = age == null ? 'There is no backup.' : `The last backup is ${duration(age)} old.`;
  const backup = trouble ? `${trouble.title}.` : known;
  const isCopy = (peer) => peer.kind === 'core' && peer.state === 'following';
  if (!shards.length && cluster.site?.peers.some(isCopy))
    return ['notice', 'The newest writes', 'Other sites have copies, but get each write a moment later.'];
  if (!shards.length)
    return ['notice', 'One copy', `No other node has a copy. ${backup}`];
  const weak = shards.filter((shard) => shard.copies < 2);
  if (weak.length)
    return [
      'warning',
      'At the next failure',
      cluster.set
        ? `No second copy is in sync. ${backup}`
        : `No second copy is in sync for shard ${weak.map((shard) => shard.name).join(', ')}. ${backup}`,
    ];
  const copies = `Each key has at least ${Math.min(...shards.map((shard) => shard.copies))} copies.`;
  if (age == null && !trouble)
    return ['notice', 'Only from a mistake', `${copies} ${backup} A deleted key is gone for good.`];
  const isLate = trouble || problemOf(cluster, 'backup-failing', 'backup-old');
  return isLate
    ? ['warning', 'Only from a mistake', `${copies} ${backup}`]
    : ['good', 'No', `${copies} ${backup}`];
}

function nextStep(cluster) {
  // A node that is down causes other problems, so it goes first.
  const worst = problemOf(cluster, 'shard-down', 'no-primary') ?? cluster.problems[0];
  if (worst && worst.level !== 'notice')
    return [worst.level, ...worst.advice.split(/\.(?: |$)(.*)/s)];
  const silent = silentNode(cluster);
  if (silent) return ['warning', `Check ${silent.address}`, `${silent.error}.`];
  return [
    'good',
    'Nothing now',
    worst ? `See ${plural(cluster.problems.length, 'notice')} below.` : 'There are no problems.',
  ];
}

function remedy(cluster, {kind, node: address}) {
  const node =
    Object.values(cluster.nodes).find((one) => one.address === address) ??
    cluster.nodes[cluster.self];
  const shard = cluster.shards.find((one) => one.primary === node || one.replicas.includes(node));
  const heir = shard?.replicas.find((one) => one.state === 'up');
  if (cluster.set && kind !== 'snapshot-failed') return {};
  if (kind === 'last-copy' || kind === 'no-replica') return {name: 'add', primary: shard?.id};
  if (kind === 'no-primary' && heir) return {name: 'failover', node: heir.id, how: 'force'};
  if (kind === 'shard-down' && !cluster.nodes[cluster.self].serving) return {name: 'serve-rest'};
  return kind === 'snapshot-failed' ? {name: 'snapshot', node: node.id} : {};
}

export function answers(cluster) {
  const item = (problem) =>
    h(
      'li',
      {class: problem.level, 'data-key': `${problem.kind} ${problem.node}`},
      icon(problem.level),
      h(
        'div',
        {},
        h('h3', {}, problem.title, h('small', {}, ` for ${ago(cluster, problem.since_ms)}`)),
        h('p', {}, problem.advice),
      ),
      actionButton(cluster, remedy(cluster, problem)),
    );
  return [
    h(
      'section',
      {class: 'answers', 'aria-label': 'Summary'},
      card('Is it serving?', serving(cluster)),
      card('Is data at risk?', risk(cluster)),
      card('What should I do?', nextStep(cluster)),
    ),
    h(
      'section',
      {class: 'problems', 'aria-label': 'Problems', hidden: !cluster.problems.length},
      h('ul', {}, cluster.problems.map(item)),
    ),
  ];
}

export function actionList(cluster) {
  const recent = cluster.actions
    .filter((action) => !action.ended_ms || cluster.at_ms - action.ended_ms < 300000)
    .reverse();
  const item = ({plan, name, user, steps, steps_done, ended_ms, error}) => {
    const step = `step ${steps_done + 1} of ${steps.length}: ${steps[steps_done]}`;
    const [level, text] = error
      ? ['critical', `Stopped at ${step} ${error}`]
      : ended_ms || steps_done === steps.length
        ? ['good', 'Done.']
        : ['notice', `Running ${step}`];
    return h('li', {'data-key': plan}, icon(level), h('b', {}, name), ` by ${user}: ${text}`);
  };
  return h(
    'section',
    {class: 'actions', hidden: !recent.length},
    h('h2', {}, 'Actions'),
    h('ul', {'aria-live': 'polite'}, recent.map(item)),
  );
}

const kStates = {
  up: ['good', 'up'],
  down: ['critical', 'down'],
  'disk-hung': ['critical', 'disk hangs'],
  'disk-failed': ['critical', 'disk failed'],
  silent: ['warning', 'no answer'],
  joining: ['notice', 'joining'],
};

function copyState(node, shard) {
  if (node.state !== 'up')
    return node.state === 'down' ? 'catches up when it returns' : '';
  if (node.role === 'primary')
    return node.serving === 0
      ? 'refuses clients'
      : shard.count
        ? 'takes the writes'
        : 'has no slots yet';
  if (node.replica_set_witness) return 'keeps no data';
  if (!node.following || node.fault) return 'not in sync';
  return node.equal_seconds_ago == null
    ? 'in sync'
    : `found equal ${duration(node.equal_seconds_ago)} ago`;
}

const latency = (us) =>
  us == null ? '–' : us < 1000 ? `${us} µs` : `${(us / 1000).toFixed(us < 1e5 ? 1 : 0)} ms`;

const kColumns = {
  State: ({state, fault = state}) => [icon(kStates[fault][0]), kStates[fault][1]],
  Role: (node, shard) =>
    node.replica_set_witness
      ? 'witness'
      : node.role === 'primary' && node !== shard.primary
        ? 'was primary'
        : node.role,
  Copy: copyState,
  Lag: (node) => bytes(node.lag_bytes),
  'Commands/s': (node) => short(node.instantaneous_ops_per_sec),
  Memory: (node) => bytes(node.used_memory_rss),
  'Free disk': (node) => bytes(node.storage_free_bytes),
  Clients: (node) => short(node.connected_clients),
};

function shardRows(cluster, shard, index) {
  const nodes = [shard.primary, ...shard.replicas];
  const holders = nodes.filter((node) => !node.replica_set_witness).length;
  return h(
    'tbody',
    {'data-key': shard.id},
    h(
      'tr',
      {class: 'shard'},
      h(
        'th',
        {scope: 'rowgroup', colspan: 1 + Object.keys(kColumns).length},
        cluster.set ?? [
          h('i', {class: 'swatch', style: `background:${colour(index)}`}),
          `Shard ${shard.name}`,
          h('span', {}, `slots ${slotsText(shard.slots)}`),
        ],
        shard.primary.witness_host && h('span', {}, `witness at ${shard.primary.witness_host}`),
        h('span', {}, `${short(shard.primary.keys)} keys`),
        h(
          'span',
          {class: shard.copies < holders ? 'few' : ''},
          `${shard.copies} of ${holders} copies`,
        ),
      ),
    ),
    nodes.map((node) =>
      h(
        'tr',
        {'data-key': node.id},
        h('th', {scope: 'row'}, h('a', {href: `#node=${node.id}`}, node.address)),
        Object.entries(kColumns).map(([name, content]) =>
          h('td', {'data-name': name}, content(node, shard)),
        ),
      ),
    ),
  );
}

function shardTable(cluster) {
  return h(
    'section',
    {class: 'shards'},
    h(
      'div',
      {class: 'bar'},
      h('h2', {}, cluster.set ? 'Members' : 'Shards and nodes'),
      !cluster.set &&
        !cluster.machines &&
        ['add', 'rebalance', 'move'].map((name) => actionButton(cluster, {name})),
    ),
    h(
      'table',
      {},
      h(
        'thead',
        {},
        h(
          'tr',
          {},
          ['Node', ...Object.keys(kColumns)].map((text) => h('th', {scope: 'col'}, text)),
        ),
      ),
      cluster.shards.map((shard, index) => shardRows(cluster, shard, index)),
    ),
  );
}

function moveList(cluster) {
  const address = (id) => cluster.nodes[id]?.address ?? id;
  const item = (move) =>
    h(
      'div',
      {class: 'move', 'data-key': move.name},
      h(
        'div',
        {},
        h(
          'p',
          {},
          h('b', {}, `Slots ${slotsText(move.slots)}`),
          ` from ${address(move.source_node)} to ${address(move.target_node)}`,
        ),
        h(
          'p',
          {class: 'quiet'},
          `${number(move.rows_moved)} rows copied in ${ago(cluster, move.create_time * 1000)}; ${move.state}`,
          move.message && `: ${move.message}`,
        ),
      ),
      actionButton(cluster, {name: 'cancel-move', node: move.source_node}),
    );
  return h(
    'section',
    {hidden: !cluster.moves.length},
    h('h2', {}, 'Slot moves'),
    cluster.moves.map(item),
  );
}

const figure = (name, value, text) =>
  h('div', {}, h('dt', {}, name), h('dd', {}, h('b', {}, value)), h('dd', {class: 'quiet'}, text));

export function keyFigures(cluster) {
  const nodes = Object.values(cluster.nodes);
  const worst = (field) =>
    nodes.some((node) => field in node) ? Math.max(...nodes.map((node) => node[field] ?? 0)) : null;
  const age = backupAge(cluster);
  const archiver = nodes.find((node) => node.backup_role === 'archiving');
  return h(
    'section',
    {class: 'mending vitals', 'aria-label': 'Key figures'},
    h(
      'dl',
      {},
      figure('Commands take', latency(worst('recent_command_p99_usec')), 'p99 of the last minute'),
      figure(
        'Writes then wait',
        latency(worst('recent_write_wait_p99_usec')),
        cluster.clustered ? 'for the disk and the replicas, p99' : 'for the disk, p99',
      ),
      cluster.clustered &&
        figure('Replication lag', bytes(worst('lag_bytes')), 'of the slowest replica that follows'),
      figure(
        'Last backup',
        age == null ? 'none' : `${duration(age)} ago`,
        archiver ? `${archiver.address} archives` : age == null && 'see Backups in the manual',
      ),
    ),
  );
}

function repairs(cluster) {
  const nodes = Object.values(cluster.nodes);
  const total = (field) => number(sum(nodes.map((node) => node[field] ?? 0)));
  const interval = cluster.anti_entropy_interval_s;
  return h(
    'section',
    {class: 'mending'},
    h('h2', {}, 'Repairs'),
    h(
      'dl',
      {},
      figure(
        'Replicas are compared',
        interval ? `every ${duration(interval)}` : 'never',
        'by the hashes of all rows',
      ),
      figure('Rows repaired', total('merkle_mended_rows'), 'since the nodes started'),
      figure('Catch-ups by comparison', total('sync_full'), 'of new or returning nodes'),
      figure(
        'Deleted rows purged',
        total('merkle_purged_rows'),
        'once every linked site has the deletion',
      ),
    ),
  );
}

export function eventList({events}) {
  const item = ({at_ms, level, text}) =>
    h(
      'li',
      {},
      h('time', {title: new Date(at_ms).toString()}, time(at_ms)),
      icon(level),
      h('span', {}, text),
    );
  return h(
    'section',
    {class: 'events'},
    h('h2', {}, 'Events'),
    events.length
      ? h('ol', {tabindex: 0}, events.map(item))
      : h('p', {class: 'quiet'}, 'None since the start.'),
  );
}

export function loadCurve(cluster) {
  const nodes =
    cluster.clustered && !cluster.set
      ? cluster.shards.map((shard) => shard.primary)
      : Object.values(cluster.nodes);
  const series = nodes.map((node) =>
    node.recent_ops_per_sec ? node.recent_ops_per_sec.split(' ').map(Number) : [],
  );
  const length = Math.max(...series.map((values) => values.length));
  const lines = series.map((values, i) => ({
    name: nodes[i].address,
    colour: colour(i),
    values: Array(length - values.length)
      .fill(null)
      .concat(values),
  }));
  const marks = cluster.events.filter((event) => ['critical', 'warning'].includes(event.level));
  return h(
    'section',
    {},
    h('h2', {}, 'Commands per second'),
    curve({
      lines,
      marks,
      step_s: cluster.nodes[cluster.self].recent_step_seconds,
      until_ms: cluster.at_ms,
      unit: '/s',
    }),
  );
}

export const siteList = (cluster) => siteTable(cluster, icon);

export function overview({cluster, slots, measure}) {
  return [
    keyFigures(cluster),
    machineTable(cluster, icon),
    moveList(cluster),
    shardTable(cluster),
    siteList(cluster),
    repairs(cluster),
    h(
      'div',
      {class: 'two'},
      loadCurve(cluster),
      cluster.set
        ? eventList(cluster)
        : h('section', {}, h('h2', {}, 'Slots'), slotMap(cluster, slots, measure)),
    ),
    !cluster.set && eventList(cluster),
  ];
}
