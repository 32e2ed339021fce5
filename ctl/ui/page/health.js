// What the leader knows but does not store, such as the hosts' usage. It causes no events, so the
// page asks for it every few seconds. The server shares one answer between all pages.

import { errorText, getJson } from './api.js';
import { loadProblems } from './problems.js';
import { state } from './state.js';

const INTERVAL_MS = 5000;
const PATIENCE_MS = 30000;
// An election makes a request or two fail, and the page shall then keep what it last knew.
const FAILURES_MAX = 3;

/** @type {import('./types.js').Health} */
const UNKNOWN = { usage: {}, paths: [], standbyIntervals: {}, rootExpiresAt: 0, backedUpAt: null };

/** `loaded` tells that a request has ended. `error` says why nothing is known, or is "". */
export const health = { ...UNKNOWN, loaded: false, error: '' };

/** @param {Partial<typeof health>} fields */
export function setHealth(fields) {
  Object.assign(health, UNKNOWN, { loaded: true, error: '' }, fields);
}

/** @param {() => void} onChange */
export function watchHealth(onChange) {
  let failures = 0;
  let busy = false;

  async function load() {
    if (busy || document.hidden || state.outage) return;
    busy = true;
    await loadProblems();
    try {
      setHealth(await getJson('/api/health', AbortSignal.timeout(PATIENCE_MS)));
      failures = 0;
    } catch (error) {
      if (!state.outage && (++failures >= FAILURES_MAX || !health.loaded)) setHealth({ error: errorText(error) });
    }
    busy = false;
    if (state.loaded) onChange();
  }

  window.setInterval(load, INTERVAL_MS);
  document.addEventListener('visibilitychange', load);
  load();
}

/** The silent paths between hosts that are ready. A host that is lost is a problem of its own. */
export function failingPaths() {
  const ready = (/** @type {string} */ id) => state.nodes.get(id)?.state === 'ready';
  return health.paths.filter(({ from, to, network }) => ready(from) && ready(to) && state.networks.has(network));
}
