// The page of one node.
import {h, number, short, bytes, duration, percent, time, plural, sum} from './dom.js';
import {actionButton} from './dialogs.js';

const facts = (title, ...rows) =>
  h(
    'section',
    {},
    h('h2', {}, title),
    h(
      'dl',
      {},
      rows.map(([name, value, text]) => [
        h('dt', {}, name),
        h('dd', {}, h('b', {}, value), h('span', {class: 'quiet'}, text)),
      ]),
    ),
  );

function summary(node, info) {
  const value = (name) => (name in info ? Number(info[name]) : null);
  const reads = value('keyspace_hits') + value('keyspace_misses');
  const keys = sum(Object.values(info).map((text) => Number(/^keys=(\d+)/.exec(text)?.[1] ?? 0)));
  const synced = value('aof_last_sync_time_ms');
  return h(
    'div',
    {class: 'three'},
    facts(
      'Service',
      [
        'Role',
        info.role === 'master' ? 'primary' : 'replica',
        info.master_host && `of ${info.master_host}:${info.master_port}`,
      ],
      ['Commands', `${short(node.instantaneous_ops_per_sec)}/s`],
      ['Clients', number(value('connected_clients')), `of ${number(value('maxclients'))}`],
      ['Hit rate', reads ? percent(value('keyspace_hits') / reads) : '–'],
      ['Uptime', duration(value('uptime_in_seconds')), `version ${info.syntropy_version}`],
    ),
    facts(
      'Data',
      ['Keys', short(keys)],
      [
        'On disk',
        bytes(value('storage_disk_bytes')),
        `in ${plural(value('storage_files'), 'file')}`,
      ],
      ['Free disk', bytes(value('storage_free_bytes'))],
      [
        'Last sync',
        synced ? `${duration(value('server_time_usec') / 1e6 - synced / 1000)} ago` : 'none yet',
        info.aof_last_write_status === 'ok' ? '' : 'failed',
      ],
      [
        'Last backup',
        info.backup_age_seconds ? `${duration(value('backup_age_seconds'))} ago` : 'none yet',
      ],
      ['Snapshots', info.snapshots, info.snapshot_last],
    ),
    facts(
      'Resources',
      ['Memory', bytes(value('used_memory_rss')), `row cache ${bytes(value('mem_row_cache'))}`],
      ['CPU time', duration(value('used_cpu_user') + value('used_cpu_sys'))],
      ['Network in', `${info.instantaneous_input_kbps} KiB/s`],
      ['Network out', `${info.instantaneous_output_kbps} KiB/s`],
      [
        'Compaction',
        value('storage_write_stalled') ? 'delays writes' : 'keeps up',
        `${bytes(value('storage_pending_compaction_bytes'))} pending`,
      ],
    ),
  );
}

function table(headings, rows) {
  const line = (tag, attributes, cells) =>
    h(
      'tr',
      {},
      cells.map((cell) => h(tag, attributes, cell)),
    );
  return h(
    'table',
    {class: 'slow'},
    h('thead', {}, line('th', {scope: 'col'}, headings)),
    h(
      'tbody',
      {},
      rows.map((cells) => line('td', {}, cells)),
    ),
  );
}

function slowCommands(slow) {
  if (!slow?.length)
    return h('p', {class: 'quiet'}, slow ? 'None.' : 'You may not run SLOWLOG GET.');
  return table(
    ['Time', 'Took', 'Command', 'Client'],
    slow.map(({at_s, us, command, client}) => [
      time(at_s * 1000),
      `${(us / 1000).toFixed(1)} ms`,
      h('code', {}, command),
      client,
    ]),
  );
}

function setAside({info, set_aside: entries}) {
  if (!Number(info.set_aside_entries)) return false;
  const row = ({id, at_ms, transactions, rows, key}) => [
    time(Number(at_ms)),
    h('code', {}, id),
    h('code', {}, key),
    `${plural(Number(transactions), 'transaction')}, ${plural(Number(rows), 'row')}`,
  ];
  return h(
    'section',
    {},
    h('h2', {}, `Set aside (${number(Number(info.set_aside_entries))})`),
    h(
      'p',
      {class: 'quiet'},
      'Writes that may have been acknowledged, and that the data lack. Show, replay or drop them with ',
      h('code', {}, 'syntropy set-aside'),
      '.',
    ),
    entries && table(['Time', 'Id', 'First key', 'Holds'], entries.map(row)),
  );
}

export function nodePage({cluster, node, detail, filter}) {
  const button = (name) => actionButton(cluster, {name, node: node.id});
  const head = h(
    'div',
    {class: 'bar'},
    cluster.clustered && h('a', {href: '#'}, cluster.set ? '← Replica set' : '← Cluster'),
    h('h2', {}, node.address),
    node.state === 'up' && [button('snapshot'), node.role === 'replica' && button('failover')],
    button('remove'),
  );
  if (detail?.id !== node.id) return [head, h('p', {class: 'quiet'}, 'Loading…')];
  if (detail.error) return [head, h('p', {class: 'error'}, detail.error)];
  const found = Object.entries(detail.info).filter(([name]) =>
    name.toLowerCase().includes(filter.toLowerCase()),
  );
  return [
    head,
    summary(node, detail.info),
    setAside(detail),
    h('section', {}, h('h2', {}, 'Slow commands'), slowCommands(detail.slow)),
    h(
      'details',
      {},
      h('summary', {}, 'All fields of INFO'),
      h('label', {}, 'Find ', h('input', {type: 'search', id: 'filter', value: filter})),
      h(
        'dl',
        {class: 'figures'},
        found.map(([name, text]) => [h('dt', {}, name), h('dd', {}, text || '–')]),
      ),
    ),
  ];
}
