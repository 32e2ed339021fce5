// The page's copy of the cluster, kept current by GET /api/state. Rows are replaced, never changed.

import { stream } from './api.js';

/** @typedef {import('./types.js').Task} Task */

/**
 * Why the rows are not current, and when they last were.
 * @typedef {{title: string, detail: string, since: number}} Outage
 */

const KINDS = /** @type {const} */ (['nodes', 'services', 'tasks', 'networks', 'volumes']);
const MIN_DRAW_INTERVAL_MS = 250;
const CLOCK_INTERVAL_MS = 5000;

export const state = {
  loaded: false,
  version: 0,
  /** Grows whenever a row changes, so that results can be cached. */
  revision: 0,
  write: false,
  /** @type {Outage | null} */
  outage: null,
  /** @type {import('./types.js').Cluster | null} */
  cluster: null,
  /** @type {Map<string, import('./types.js').Node>} */
  nodes: new Map(),
  /** @type {Map<string, import('./types.js').Service>} */
  services: new Map(),
  /** @type {Map<string, Task>} */
  tasks: new Map(),
  /** @type {Map<string, import('./types.js').Network>} */
  networks: new Map(),
  /** @type {Map<string, import('./types.js').Volume>} */
  volumes: new Map(),
};

/** @type {Record<'service' | 'node', Map<string, Map<string, Task>>>} */
const tasksBy = { service: new Map(), node: new Map() };
const INDEXES = /** @type {const} */ (['service', 'node']);

/** @param {string} id @returns {Task[]} */
export function tasksOfService(id) {
  return [...(tasksBy.service.get(id)?.values() ?? [])];
}

/** @param {string} id "" gives the tasks without a node @returns {Task[]} */
export function tasksOfNode(id) {
  return [...(tasksBy.node.get(id)?.values() ?? [])];
}

/** @param {Task} task */
function addToIndexes(task) {
  for (const field of INDEXES) {
    const group = tasksBy[field].get(task[field]);
    if (group) group.set(task.id, task);
    else tasksBy[field].set(task[field], new Map([[task.id, task]]));
  }
}

/** @param {string} id */
function removeFromIndexes(id) {
  const task = state.tasks.get(id);
  if (!task) return;
  for (const field of INDEXES) {
    const group = tasksBy[field].get(task[field]);
    group?.delete(id);
    if (group?.size === 0) tasksBy[field].delete(task[field]);
  }
}

/** @param {import('./types.js').Change} change */
export function applyChange({ version, cluster, put, removed }) {
  for (const id of removed.tasks ?? []) removeFromIndexes(id);
  for (const task of put.tasks ?? []) {
    removeFromIndexes(task.id);
    addToIndexes(task);
  }
  for (const kind of KINDS) {
    /** @type {Map<string, {id: string}>} */
    const rows = state[kind];
    for (const id of removed[kind] ?? []) rows.delete(id);
    for (const row of put[kind] ?? []) rows.set(row.id, row);
  }
  state.cluster = cluster ?? state.cluster;
  state.version = version;
  state.revision++;
}

/** @param {import('./types.js').Snapshot} snapshot */
export function applySnapshot(snapshot) {
  for (const kind of KINDS) state[kind].clear();
  for (const field of INDEXES) tasksBy[field].clear();
  applyChange({ version: snapshot.version, cluster: snapshot.cluster, put: snapshot, removed: {} });
  state.write = snapshot.write;
  state.loaded = true;
}

/** @type {Set<() => void>} */
const listeners = new Set();
let timer = 0;
let nextDraw = 0;

/** Calls `listener` after changes and every few seconds. @param {() => void} listener @returns {() => void} unsubscribes */
export function subscribe(listener) {
  listeners.add(listener);
  return () => { listeners.delete(listener); };
}

/** Waits longer after a slow drawing, so that a flood of changes leaves time for the user's input. */
function notify() {
  timer ||= window.setTimeout(() => {
    timer = 0;
    const start = performance.now();
    for (const listener of listeners) listener();
    const end = performance.now();
    nextDraw = end + Math.max(MIN_DRAW_INTERVAL_MS, 4 * (end - start));
  }, Math.max(0, nextDraw - performance.now()));
}

/** @param {string} title @param {string} detail @param {number} since */
function setOutage(title, detail, since) {
  // A second cause does not make the rows any newer.
  state.outage = { title, detail, since: state.outage?.since ?? since };
}

export function connect() {
  /** When hiding the tab closed the stream, or 0 while the stream is open. */
  let pausedAt = 0;
  let lost = false;
  document.addEventListener('visibilitychange', () => { if (document.hidden) pausedAt ||= Date.now(); });
  stream('/api/state', {
    snapshot(snapshot) {
      applySnapshot(snapshot);
      if (lost) state.outage = null;
      lost = false;
      nextDraw = 0;
      notify();
    },
    change(change) {
      applyChange(change);
      notify();
    },
    status(/** @type {import('./types.js').Status} */ { connected, leader, message, since }) {
      lost = false;
      if (connected && leader) state.outage = null;
      else setOutage(connected ? 'The managers have no leader.' : 'No manager answers.', message, since);
      notify();
    },
  }, {
    onOpen() { pausedAt = 0; },
    onError(error) {
      lost = true;
      const refused = error.status === 401 || error.status === 403;
      setOutage(refused ? 'This page has no access.' : 'The connection is lost.', error.message, pausedAt || Date.now());
      notify();
    },
  });
  window.setInterval(() => { if (!document.hidden) notify(); }, CLOCK_INTERVAL_MS);
}
