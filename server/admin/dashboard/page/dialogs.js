// Actions. A dialog explains one, shows the node's plan for it, and then starts that plan.
import {h} from './dom.js';
import {post} from './api.js';

const field = (name, text, placeholder) =>
  h('label', {}, text, h('input', {name, placeholder, required: true, autocomplete: 'off'}));
const choice = (name, text, options, chosen) =>
  h(
    'label',
    {},
    text,
    h(
      'select',
      {name},
      Object.entries(options).map(([value, words]) =>
        h('option', {value, selected: value === chosen}, words),
      ),
    ),
  );
const primaries = (cluster, prefix) =>
  Object.fromEntries(
    cluster.shards.map((shard) => [
      shard.id,
      `${prefix}${shard.primary.address} (shard ${shard.name})`,
    ]),
  );

const kActions = {
  add: {
    title: 'Add a node',
    text: 'The node must be empty and run with cluster-enabled yes.',
    fields: (cluster, action) => [
      field('address', 'Host and port', '10.0.0.7:7379'),
      choice(
        'primary',
        'Role',
        {
          '': 'primary without slots',
          auto: 'replica where it is needed most, by zone',
          ...primaries(cluster, 'replica of '),
        },
        action.primary,
      ),
    ],
  },
  remove: {
    title: 'Remove',
    text: 'If it has slots, they move to the other primaries first. If it is down and may return, start it instead.',
  },
  failover: {
    title: 'Promote',
    text: 'This replica takes the place of its primary. Clients wait for a moment.',
    fields: (_, action) =>
      choice(
        'how',
        'Method',
        {
          safe: 'safe: catch up with the primary first',
          force: 'force: the primary is down',
          takeover: 'takeover: no majority is left to vote',
        },
        action.how,
      ),
  },
  rebalance: {
    title: 'Rebalance',
    text: 'Slots move until every primary has an equal share.',
    fields: () =>
      choice('by', 'Balance', {
        slots: 'number of slots',
        keys: 'number of keys',
        bytes: 'bytes on disk',
        traffic: 'traffic of the last minutes',
      }),
  },
  move: {
    title: 'Move slots',
    text: 'If a move fails, its slots stay where they are.',
    fields: (cluster) => [
      field('slots', 'Slots', '0-99, 200'),
      choice('to', 'To', primaries(cluster, '')),
    ],
  },
  'cancel-move': {
    title: 'Cancel moves',
    text: 'The slots stay on this node. The partial copies are removed.',
  },
  'serve-rest': {
    title: 'Serve the other slots',
    text: 'Clients then get errors only for keys whose shard is down.',
  },
  snapshot: {
    title: 'Make a snapshot',
    text: 'The node keeps a complete copy of its store in its own directory.',
  },
};

const dialog = document.getElementById('dialog');
let current = null; // the request; it has `plan` once that is shown

/// Nothing if the user may not do it.
export function actionButton(cluster, action) {
  return (
    cluster.may.includes(action.name) &&
    h(
      'button',
      {type: 'button', 'data-do': 'action', 'data-action': JSON.stringify(action)},
      `${kActions[action.name].title}…`,
    )
  );
}

export function openAction(action, cluster) {
  const {title, text, fields} = kActions[action.name];
  const node = cluster.nodes[action.node];
  current = action;
  dialog.replaceChildren(
    h(
      'form',
      {method: 'dialog'},
      h('h2', {id: 'dialog-title'}, title, node && `: ${node.address}`),
      h('p', {}, text),
      h('div', {class: 'fields'}, fields?.(cluster, action)),
      h('div', {id: 'plan', role: 'status'}),
      h('p', {class: 'error', role: 'alert'}),
      h(
        'div',
        {class: 'buttons'},
        h('button', {type: 'button', 'data-do': 'close'}, 'Close'),
        h('button', {type: 'submit', class: 'main'}, 'Show the plan'),
      ),
    ),
  );
  dialog.showModal();
}

/// Without an offer, the form goes back to its first stage.
function showPlan(form, request, offer) {
  const ready = Boolean(offer?.steps.length);
  const place = form.querySelector('#plan');
  request.plan = ready ? offer.plan : undefined;
  form.querySelector('.fields').inert = ready;
  form.querySelector('.main').textContent = ready ? 'Start' : 'Show the plan';
  form.querySelector('.main').classList.toggle('danger', Boolean(offer?.confirm));
  if (!ready) return place.replaceChildren(offer ? 'There is nothing to do.' : '');
  place.replaceChildren(
    h('h3', {}, 'The plan'),
    h(
      'ul',
      {},
      offer.steps.map((step) => h('li', {}, step)),
    ),
    offer.confirm && field('confirm', `To confirm, type ${offer.confirm}`),
  );
}

async function submit(form, request, started) {
  const button = form.querySelector('.main');
  button.disabled = true;
  form.querySelector('.error').textContent = '';
  try {
    const reply = await post('actions', {...request, ...Object.fromEntries(new FormData(form))});
    if (!request.plan) return showPlan(form, request, reply);
    if (form.isConnected) dialog.close();
    started();
  } catch (error) {
    form.querySelector('.error').textContent = error.message;
    if (error.status !== 400) showPlan(form, request, null);
  } finally {
    button.disabled = false;
    // Not "Start": a second Enter must not run a plan that nobody has read.
    form.querySelector('#plan input, [data-do=close]').focus();
  }
}

/// `started` is called when the node has begun an action.
export function watchDialog(started) {
  dialog.addEventListener('submit', (event) => {
    event.preventDefault();
    submit(event.target, current, started);
  });
}
