// Requests to the program that serves the page.

import { currentToken, dropToken, keepToken } from './token.js';

/** An answer other than success. The status is 0 when there was no answer. */
export class ApiError extends Error {
  /** @param {string} message @param {number} status */
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

/** @param {unknown} error @returns {string} */
export function errorText(error) {
  return error instanceof Error ? error.message : String(error);
}

/** @param {string} path @param {RequestInit} options @returns {Promise<Response>} */
async function request(path, options) {
  const token = currentToken();
  const headers = { ...options.headers, Authorization: `Bearer ${encodeURIComponent(token)}` };
  const response = await fetch(path, { ...options, headers }).catch(() => {
    throw new ApiError('The page cannot reach "ctl ui". Check that it is still running.', 0);
  });
  if (response.ok) {
    keepToken(token);
    return response;
  }
  if (response.status === 401 && dropToken(token)) return request(path, options);
  const body = await response.json().catch(() => null);
  throw new ApiError(body?.message ?? `The request failed with status ${response.status}.`, response.status);
}

/** @param {string} path @param {AbortSignal} [signal] @returns {Promise<any>} */
export async function getJson(path, signal) {
  return (await request(path, { signal: signal ?? null })).json();
}

/** @param {string} path @param {unknown} body @returns {Promise<any>} */
export async function postJson(path, body) {
  const headers = { 'Content-Type': 'application/json' };
  return (await request(path, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

/** @typedef {Record<string, (data: any) => void>} EventHandlers */

/** @param {string} block the lines of one server-sent event @param {EventHandlers} handlers */
function deliver(block, handlers) {
  let name = 'message';
  const data = [];
  for (const line of block.split('\n')) {
    if (line.startsWith('event:')) name = line.slice(6).trim();
    else if (line.startsWith('data:')) data.push(line.slice(5));
  }
  if (data.length > 0 && Object.hasOwn(handlers, name)) handlers[name]?.(JSON.parse(data.join('\n')));
}

/** @param {Response} response @param {EventHandlers} handlers @param {AbortSignal} signal @param {number} [silenceMs] */
async function readEvents(response, handlers, signal, silenceMs) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let pending = '';
  while (reader) {
    // A tunnel that has stalled does not end the stream.
    const watchdog = silenceMs && window.setTimeout(() => reader.cancel(), silenceMs);
    const { value } = await reader.read().catch(() => ({ value: undefined }));
    window.clearTimeout(watchdog);
    if (value === undefined) return;
    // A snapshot has megabytes and arrives in many pieces, so only the new piece is searched.
    const complete = value.includes('\n');
    pending += value;
    if (!complete) continue;
    const blocks = pending.split('\n\n');
    pending = blocks.pop() ?? '';
    for (const block of blocks) if (!signal.aborted) deliver(block, handlers);
  }
}

/**
 * Follows a stream of server-sent events whose data is JSON, and connects again when it ends.
 * Browsers allow six connections per host, so the stream is closed while the tab is hidden.
 * @param {string | (() => string)} path a function is asked again for each connection
 * @param {EventHandlers} handlers by the event's name
 * @param {{onOpen?: () => void, onError?: (error: ApiError) => void, silenceMs?: number}} [hooks] onOpen runs at each
 *   connection, and one that brings nothing for silenceMs counts as ended
 * @returns {{close: () => void}}
 */
export function stream(path, handlers, hooks = {}) {
  let abort = new AbortController();
  let timer = 0;
  let delay = 500;

  async function connect() {
    abort = new AbortController();
    const { signal } = abort;
    let failure = new ApiError('The connection to "ctl ui" has ended.', 0);
    let openedAt = Infinity;
    try {
      const response = await request(typeof path === 'string' ? path : path(), { signal });
      openedAt = Date.now();
      hooks.onOpen?.();
      await readEvents(response, handlers, signal, hooks.silenceMs);
    } catch (error) {
      failure = error instanceof ApiError ? error : new ApiError(errorText(error), 0);
    }
    if (signal.aborted) return;
    abort.abort();
    // A stream that ends as soon as it has opened counts as a failure too.
    delay = Date.now() - openedAt > 5000 ? 1000 : Math.min(delay * 2, 8000);
    timer = window.setTimeout(connect, delay);
    hooks.onError?.(failure);
  }

  function stop() {
    window.clearTimeout(timer);
    abort.abort();
  }

  function followVisibility() {
    stop();
    if (!document.hidden) connect();
  }

  document.addEventListener('visibilitychange', followVisibility);
  followVisibility();
  return {
    close() {
      document.removeEventListener('visibilitychange', followVisibility);
      stop();
    },
  };
}
