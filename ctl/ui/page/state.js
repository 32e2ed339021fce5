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

/** Arrays are much faster to fill than maps, and a snapshot fills thousands. @type {Record<'service' | 'node', Map<string, Task[]>>} */
const tasksBy = { service: new Map(), node: new Map() };
const INDEXES = /** @type {const} */ (['service', 'node']);

/** @param {string} id @returns {Task[]} */
export function tasksOfService(id) {
  return tasksBy.service.get(id)?.slice() ?? [];
}

/** @param {string} id "" gives the tasks without a node @returns {Task[]} */
export function tasksOfNode(id) {
  return tasksBy.node.get(id)?.slice() ?? [];
}

/** @param {Map<string, Task[]>} groups @param {string} key @param {Task} task */
function addToGroup(groups, key, task) {
  const group = groups.get(key);
  if (group) group.push(task);
  else groups.set(key, [task]);
}

/** Passes once over each group that has one of the tasks. @param {string[]} ids */
function removeFromIndexes(ids) {
  const tasks = new Set(ids.flatMap((id) => state.tasks.get(id) ?? []));
  for (const field of INDEXES) {
    for (const key of new Set([...tasks].map((task) => task[field]))) {
      const rest = tasksBy[field].get(key)?.filter((task) => !tasks.has(task)) ?? [];
      if (rest.length > 0) tasksBy[field].set(key, rest);
      else tasksBy[field].delete(key);
    }
  }
}

/** @param {import('./types.js').Change} change */
export function applyChange({ version, cluster, put, removed }) {
  const tasks = put.tasks ?? [];
  if (state.tasks.size > 0) removeFromIndexes([...removed.tasks ?? [], ...tasks.map((task) => task.id)]);
  tasks.forEach((task) => {
    addToGroup(tasksBy.service, task.service, task);
    addToGroup(tasksBy.node, task.node, task);
  });
  for (const kind of KINDS) {
    /** @type {Map<string, {id: string}>} */
    const rows = state[kind];
    for (const id of removed[kind] ?? []) rows.delete(id);
    put[kind]?.forEach((row) => rows.set(row.id, row));
  }
  state.cluster = cluster ?? state.cluster;
  state.version = version;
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
    silenceMs: 45000, // A quiet server sends comments.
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
