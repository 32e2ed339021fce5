// An answer of the server that is fetched again when the rows that it depends on have changed.

import { errorText, getJson } from '../api.js';
import { state } from '../state.js';

const MIN_INTERVAL_MS = 2000;
const RETRY_MS = 10000;

/**
 * @template T
 * @typedef {{value: T | null, error: string, at: number, busy: boolean, want: (key: string) => void, reload: () => void, close: () => void}} Remote
 */

/**
 * want() fetches when its key differs from that of the last fetch. There is one request at a time,
 * and a pause after each that grows with the time it took.
 * @param {string} path @param {() => void} onChange @param {() => number} [extraPauseMs] for a costly answer
 * @returns {Remote<any>}
 */
export function remote(path, onChange, extraPauseMs = () => 0) {
  const abort = new AbortController();
  let wanted = '';
  /** @type {string | null} */
  let fetched = null;
  let notBefore = 0;
  let timer = 0;

  /** @type {Remote<any>} */
  const self = {
    value: null,
    error: '',
    at: 0,
    busy: false,
    want(key) {
      wanted = key;
      if (wanted === fetched || self.busy || timer || state.outage) return;
      timer = window.setTimeout(load, Math.max(0, notBefore - Date.now()));
    },
    reload() {
      window.clearTimeout(timer);
      if (!self.busy) load();
      onChange();
    },
    close() {
      window.clearTimeout(timer);
      abort.abort();
    },
  };

  async function load() {
    const start = Date.now();
    timer = 0;
    fetched = wanted;
    self.busy = true;
    try {
      self.value = await getJson(path, abort.signal);
      self.error = '';
      self.at = Date.now();
    } catch (error) {
      self.error = errorText(error);
      fetched = null;
    }
    self.busy = false;
    notBefore = Date.now() + (self.error ? RETRY_MS : Math.max(MIN_INTERVAL_MS, Date.now() - start)) + extraPauseMs();
    if (!abort.signal.aborted) onChange();
  }

  return self;
}
