// The other sites of this one's group: all core sites, and the edges that lag most.
import {h, number, bytes, duration, plural} from './dom.js';

const kEdgesShown = 10;
const kLevels = {following: 'good', comparing: 'notice', invited: 'notice', paused: 'notice'};
const age = (ms) => (ms < 2000 ? `${ms} ms` : duration(ms / 1000));

function stateOf(peer, icon) {
  const isAway = peer.kind === 'edge' && peer.state === 'down'; // edges are made to be away
  return [icon(isAway ? 'notice' : (kLevels[peer.state] ?? 'warning')), isAway ? 'away' : peer.state];
}

const kColumns = {
  State: stateOf,
  Kind: (peer) => peer.kind,
  Lag: (peer) => age(Number(peer.lag_ms)),
  'Last mark': (peer) => (Number(peer.mark_age_ms) ? `${age(Number(peer.mark_age_ms))} ago` : '–'),
  Sent: (peer) => bytes(Number(peer.sent_wire_bytes)),
  Received: (peer) => bytes(Number(peer.received_wire_bytes)),
  Conflicts: (peer) => number(Number(peer.conflicts)),
};

function purgeText({peers, watermark_age_ms, held_bytes}) {
  const oldest = [...peers].sort((a, b) => b.mark_age_ms - a.mark_age_ms)[0];
  const size = held_bytes ? ` (${bytes(held_bytes)})` : '';
  const waiting = `Deleted keys${size} stay on disk for ${age(watermark_age_ms)}`;
  // Marks go round three times before a key is purged, so a prompt site's is much younger than that.
  return oldest && 2 * oldest.mark_age_ms > watermark_age_ms
    ? `${waiting}: they wait for the site '${oldest.name}'.`
    : `${waiting}, until all sites have the deletion.`;
}

/// `icon(level)` makes the sign of a level.
export function siteTable({site}, icon) {
  if (!site) return h('section', {class: 'sites', hidden: true});
  const present = site.peers.filter((peer) => peer.state !== 'retired');
  const edges = present.filter((peer) => peer.kind === 'edge').sort((a, b) => b.lag_ms - a.lag_ms);
  const shown = [...present.filter((peer) => peer.kind === 'core'), ...edges.slice(0, kEdgesShown)];
  const row = (peer) =>
    h(
      'tr',
      {'data-key': peer.name, title: peer.error || null},
      h('th', {scope: 'row'}, peer.name),
      Object.entries(kColumns).map(([name, content]) =>
        h('td', {'data-name': name}, content(peer, icon)),
      ),
    );
  const heads = ['Site', ...Object.keys(kColumns)].map((text) => h('th', {scope: 'col'}, text));
  const more = edges.length - kEdgesShown;
  return h(
    'section',
    {class: 'shards sites'},
    h('h2', {}, `Sites linked with ${site.name}`),
    h('table', {}, h('thead', {}, h('tr', {}, heads)), h('tbody', {}, shown.map(row))),
    h('p', {class: 'quiet'}, more > 0 && `${plural(more, 'more edge')}. `, purgeText(site)),
  );
}
