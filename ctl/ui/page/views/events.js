// Events: the recent changes of the cluster, newest first, and new ones as they happen.

import { errorText, stream } from '../api.js';
import { h, patch } from '../dom.js';
import { capitalize, clock, imageName, number, shortId } from '../format.js';
import { absent } from '../problems.js';
import { state } from '../state.js';
import { badge, empty, filterBox, href, matches, notice, pageHead, showMore } from '../widgets.js';
import { muted, PAGE_ROWS, records } from './records.js';

/** @typedef {{key: string, time: number, type: string, action: string, id: string, attributes: Record<string, string>}} ClusterEvent */
/** @typedef {import('../widgets.js').Tone} Tone */

const EVENTS_MAX = 1000;
const DRAW_DELAY_MS = 200;
const TYPES = [['', 'All'], ['service', 'Services'], ['task', 'Tasks'], ['node', 'Hosts'], ['volume', 'Volumes'], ['network', 'Networks'],
  ['secret', 'Secrets'], ['config', 'Configs']];
const LABELS = new Map([['updatestate', 'update'], ['node', 'host'], ['copy.age', 'age of the copy'], ['copy.time', 'copied at']]);

/** The first row whose attribute has the value describes an event. @type {[string, string, Tone, string][]} */
const MEANINGS = [
  ['state.new', 'down', 'bad', 'Down'],
  ['state.new', 'disconnected', 'warn', 'Disconnected'],
  ['state.new', 'ready', 'ok', 'Ready'],
  ['disk.new', 'full', 'warn', 'Disk full'],
  ['availability.new', 'drain', 'warn', 'Drain'],
  ['updatestate.new', 'updating', 'busy', 'Updating'],
  ['updatestate.new', 'paused', 'warn', 'Update paused'],
  ['updatestate.new', 'completed', 'ok', 'Update completed'],
  ['updatestate.new', 'rollback_started', 'warn', 'Rolling back'],
  ['updatestate.new', 'rollback_paused', 'bad', 'Rollback paused'],
  ['updatestate.new', 'rollback_completed', 'warn', 'Rolled back'],
];

/** @param {ClusterEvent} event @returns {[Tone, string]} */
function meaningOf({ action, attributes }) {
  const known = MEANINGS.find(([key, value]) => attributes[key] === value);
  if (known) return [known[2], known[3]];
  if (action === 'fail') return ['bad', 'Failed'];
  if (attributes.error) return ['bad', `${capitalize(action)} failed`];
  if (attributes['replicas.new']) return ['idle', 'Scaled'];
  if (action === 'fresh') return ['warn', 'Started empty'];
  if (action === 'create') return ['ok', 'Created'];
  if (action === 'update' || action === 'remove') return ['idle', action === 'update' ? 'Updated' : 'Removed'];
  return ['busy', capitalize(action)];
}

/** Joins "replicas.old" and "replicas.new" into one value. @param {ClusterEvent} event */
function details({ attributes }) {
  return Object.entries(attributes).filter(([key]) => key !== 'name' && key !== 'service.id' && !key.endsWith('.old')).map(([key, value]) => {
    const name = key.replace(/\.new$/, '');
    const old = attributes[`${name}.old`];
    let values = old === undefined ? [value] : [old, value];
    if (name === 'image' && imageName(old ?? '') !== imageName(value)) values = values.map(imageName);
    if (name === 'updatestate') values = values.map((text) => text.replace('_', ' '));
    return h('span', { class: 'attribute' }, muted(`${LABELS.get(name) ?? name} `), values.join(' → '));
  });
}

/** @param {ClusterEvent} event */
function addressOf({ type, id }) {
  if (type === 'service') return state.services.has(id) && href('services', id);
  return type === 'node' && state.nodes.has(id) && href('hosts', id);
}

/** A node that joins has no name yet. @param {ClusterEvent} event */
function nameOf({ id, attributes }) {
  return state.nodes.get(id)?.name || attributes.name || shortId(id);
}

/** @param {ClusterEvent} event */
function eventRow(event) {
  const address = addressOf(event);
  return h('tr', { key: event.key },
    h('td', { class: 'muted' }, h('time', { title: new Date(event.time).toISOString() }, clock(event.time))),
    h('td', null, badge(...meaningOf(event))),
    h('td', null, muted(`${event.type === 'node' ? 'host' : event.type} `),
      address ? h('a', { href: address }, nameOf(event)) : nameOf(event)),
    h('td', null, details(event)));
}

/** @param {HTMLElement} root */
export function mount(root) {
  /** Oldest first. @type {ClusterEvent[]} */
  let events = [];
  /** What the list shows while it is paused. @type {ClusterEvent[] | null} */
  let held = null;
  let filter = '';
  let type = '';
  let limit = PAGE_ROWS;
  let loaded = false;
  let missed = false;
  let error = '';
  let timer = 0;

  function toolbar() {
    return h('div', { class: 'toolbar', key: 'toolbar' },
      h('div', { class: 'row', role: 'group', 'aria-label': 'Type' }, TYPES.map(([value = '', text]) => h('button', {
        class: 'button', type: 'button', 'aria-pressed': String(type === value), onclick: () => { type = value; update(); },
      }, text))),
      h('button', { class: 'button', type: 'button', id: 'events-pause', onclick: () => { held = held ? null : events; update(); } },
        held ? 'Resume' : 'Pause'));
  }

  function status() {
    if (held) return badge('idle', 'Paused');
    return loaded && !error && !state.outage ? badge('ok', 'Live') : badge('warn', 'Connecting');
  }

  function update() {
    const rows = (held ?? events).filter((event) => (!type || event.type === type)
      && (!filter || matches(filter, event.type, event.action, nameOf(event), meaningOf(event)[1], ...Object.entries(event.attributes).flat())))
      .reverse();
    patch(root,
      pageHead('Events', {
        badges: status(),
        subtitle: `The changes that the manager remembers, up to the last ${number(EVENTS_MAX)}.`,
        actions: filterBox('Filter events', (text) => { filter = text; update(); }),
      }),
      toolbar(),
      error && !state.outage && notice('warn', error),
      missed && notice('warn', 'Some events are missing, because the manager no longer had them.'),
      h('div', { class: 'card events', key: 'list' },
        rows.length > 0 && records(['Time', 'Event', 'Object', 'Details'], rows.slice(0, limit).map(eventRow)),
        rows.length === 0 && (loaded
          ? empty(filter || type ? 'No event matches the filter' : absent('There are no recent events', 'Your stacks have no recent events'), 'New events appear here as they happen.')
          : empty(error || state.outage ? 'The events cannot be read now' : 'Loading the events…')),
        showMore(limit, rows.length, () => { limit += PAGE_ROWS; update(); })));
  }

  function drawSoon() {
    timer ||= window.setTimeout(() => { timer = 0; update(); }, loaded ? DRAW_DELAY_MS : 0);
  }

  const connection = stream('/api/events', {
    events(/** @type {{missed: boolean, events: ClusterEvent[]}} */ message) {
      // Each new connection repeats the recent events.
      const byKey = new Map([...events, ...message.events].map((event) => [event.key, event]));
      events = [...byKey.values()].sort((a, b) => a.time - b.time).slice(-EVENTS_MAX);
      missed ||= message.missed;
      error = '';
      drawSoon();
      loaded = true;
    },
  }, {
    onError(failure) {
      error = errorText(failure);
      drawSoon();
    },
  });

  return {
    update,
    close() {
      connection.close();
      window.clearTimeout(timer);
    },
  };
}
