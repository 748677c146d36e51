// Asks the node every two seconds and shows what it says.
import {h, show, duration, time, plural, countSlots} from './dom.js';
import {get, post, logIn, isLoggedIn, forgetLogin} from './api.js';
import {
  answers,
  actionList,
  overview,
  keyFigures,
  loadCurve,
  eventList,
  siteList,
} from './overview.js';
import {nodePage} from './node.js';
import {openAction, watchDialog} from './dialogs.js';

const kEveryMs = 2000;
const kLateMs = 8000;
const state = {
  cluster: null,
  slots: null,
  detail: null,
  measure: 'keys',
  filter: '',
  heard: 0,
  round: 0,
};
const byId = (id) => document.getElementById(id);
const main = byId('main');

function chosenNode({clustered, nodes, self}) {
  const id = clustered ? new URLSearchParams(location.hash.slice(1)).get('node') : self;
  return Object.hasOwn(nodes, id) ? nodes[id] : null;
}

/// Turns the shards into a list in the order of their slots, each with its primary first.
function arrange(cluster) {
  for (const node of Object.values(cluster.nodes))
    node.fault = cluster.problems.find(
      (one) => one.node === node.address && ['disk-hung', 'disk-failed'].includes(one.kind),
    )?.kind;
  const shards = Object.entries(cluster.shards)
    .filter(([id]) => cluster.nodes[id])
    .map(([id, {nodes, slots = []}]) => {
      const primary = cluster.nodes[id];
      const replicas = nodes
        .map((one) => cluster.nodes[one])
        .filter((node) => node && node !== primary);
      const copies =
        Number(primary.state !== 'down') +
        replicas.filter(
          (node) =>
            !node.replica_set_witness &&
            !node.fault &&
            (node.following || (primary.state === 'down' && node.state === 'up')),
        ).length;
      return {
        id,
        primary,
        replicas,
        copies,
        slots,
        count: countSlots(slots),
        served: primary.state !== 'down',
      };
    });
  shards.sort((a, b) => (a.slots[0]?.[0] ?? 16384) - (b.slots[0]?.[0] ?? 16384));
  shards.forEach((shard, i) => (shard.name = String(i + 1)));
  for (const move of cluster.moves)
    move.slots = move.slot_ranges.split(' ').map((range) => range.split('-').map(Number));
  return {...cluster, shards};
}

function draw() {
  const {cluster} = state;
  if (!cluster) return;
  const node = chosenNode(cluster);
  const {address} = cluster.nodes[cluster.self];
  const size = cluster.machines
    ? plural(cluster.machines.list.length, 'machine')
    : plural(Object.keys(cluster.nodes).length, 'node');
  const page = node ? nodePage({...state, node}) : overview(state);
  show(
    main,
    answers(cluster),
    actionList(cluster),
    !cluster.clustered && [keyFigures(cluster), siteList(cluster)],
    page,
    !cluster.clustered && [loadCurve(cluster), eventList(cluster)],
  );
  const worst = cluster.problems.find((problem) => problem.level !== 'notice');
  document.title = `${worst ? `! ${worst.title}` : '✓ Syntropy'} – ${address}`;
  show(
    byId('where'),
    cluster.set
      ? `replica set ${cluster.set}, seen from ${address}`
      : cluster.clustered
        ? `${size}, seen from ${address}`
        : address,
  );
  show(byId('account'), isLoggedIn() ? `Log out ${cluster.user}` : 'Log in');
  byId('account').hidden = false;
}

function pageLink({host, dashboard_port, address}) {
  return h(
    'a',
    {href: `${location.protocol}//${host.includes(':') ? `[${host}]` : host}:${dashboard_port}/`},
    address,
  );
}

/// Old figures must not look like good news. The page says so and links to the other nodes.
function drawFreshness() {
  const {cluster} = state;
  const silentMs = Date.now() - state.heard;
  const late = Boolean(cluster) && silentMs > kLateMs;
  document.body.classList.toggle('late', late);
  show(
    byId('freshness'),
    cluster && `${cluster.may.length ? '' : 'read only, '}as of ${time(cluster.at_ms)}`,
  );
  byId('late').hidden = !late;
  if (!late) return;
  document.title = document.hidden ? 'Paused – Syntropy' : '? No answer – Syntropy';
  const others = Object.values(cluster.nodes).filter(
    (node) => node.id !== cluster.self && node.dashboard_port,
  );
  show(
    byId('late'),
    h(
      'b',
      {},
      `No answer from ${cluster.nodes[cluster.self].address} for ${duration(silentMs / 1000)}.`,
    ),
    ' The figures below are old. ',
    others.length
      ? ['Try another node: ', others.map((node) => [pageLink(node), ' '])]
      : 'Check that it is running.',
  );
}

function askToLogIn(why) {
  forgetLogin();
  Object.assign(state, {cluster: null, slots: null, detail: null, round: state.round + 1});
  document.title = 'Log in – Syntropy';
  byId('account').hidden = true;
  byId('dialog').close();
  show(byId('where'));
  main.replaceChildren(
    h(
      'form',
      {id: 'login', class: 'login', method: 'post'},
      h('h2', {}, 'Log in'),
      h('p', {class: 'quiet'}, 'Use the same user and password as in redis-cli.'),
      h(
        'label',
        {},
        'User',
        h('input', {name: 'user', value: 'default', autocomplete: 'username'}),
      ),
      h(
        'label',
        {},
        'Password',
        h('input', {name: 'password', type: 'password', autocomplete: 'current-password'}),
      ),
      h('p', {class: 'error', role: 'alert'}, why),
      h('button', {class: 'main'}, 'Log in'),
    ),
  );
  byId('login').password.focus();
}

async function refresh() {
  if (byId('login')) return;
  const round = ++state.round;
  const optional = (path) => get(path).catch((error) => ({error: error.message}));
  const take = (news) => {
    if (round !== state.round) return; // a newer round has begun
    Object.assign(state, news);
    draw();
    drawFreshness();
  };
  try {
    const cluster = arrange(await get('cluster'));
    take({cluster, heard: Date.now()});
    const id = chosenNode(cluster)?.id;
    if (id) take({detail: {id, ...(await optional(`nodes/${id}`))}});
    else if (!cluster.set) take({slots: await optional('slots')});
  } catch (error) {
    if (round !== state.round) return;
    if (error.status === 401 || error.status === 403)
      return askToLogIn(error.status === 403 ? error.message : '');
    console.error(error);
    if (!state.cluster)
      show(main, h('p', {class: 'error'}, `No answer from the node: ${error.message}`));
  }
}

async function loop() {
  if (!document.hidden) await refresh();
  setTimeout(loop, kEveryMs);
}

const kClicks = {
  theme() {
    const dark = getComputedStyle(document.documentElement).colorScheme.startsWith('dark');
    localStorage.theme = document.documentElement.dataset.theme = dark ? 'light' : 'dark';
  },
  measure(button) {
    state.measure = button.dataset.measure;
    draw();
  },
  action: (button) => openAction(JSON.parse(button.dataset.action), state.cluster),
  close: () => byId('dialog').close(),
  account: () => post('logout', {}).finally(() => askToLogIn('')),
};

document.addEventListener('click', (event) => {
  const button = event.target.closest('[data-do]');
  if (button) kClicks[button.dataset.do](button);
});
document.addEventListener('input', (event) => {
  if (event.target.id !== 'filter') return;
  state.filter = event.target.value;
  draw();
});
document.addEventListener('submit', async (event) => {
  const form = event.target;
  if (form.id !== 'login') return;
  event.preventDefault();
  try {
    await logIn(Object.fromEntries(new FormData(form)));
    form.remove();
    refresh();
  } catch (error) {
    form.querySelector('.error').textContent = error.message;
  }
});
addEventListener('hashchange', () => {
  draw();
  refresh();
  main.focus();
});
document.addEventListener('visibilitychange', () => document.hidden || refresh());
if (localStorage.theme) document.documentElement.dataset.theme = localStorage.theme;
watchDialog(refresh);
setInterval(drawFreshness, 1000);
loop();
