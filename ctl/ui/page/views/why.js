// The answer of `ctl why`.

import { h } from '../dom.js';
import { ago, capitalize } from '../format.js';
import { state, tasksOfService } from '../state.js';
import { card, href, icon, timeAgo } from '../widgets.js';
import { remote } from './remote.js';

/**
 * @typedef {{Name: string, Status: string, Text: string, Details: string[]}} Check
 * @typedef {{TaskID: string, Task: string, Time: string, Error: string, Output: string[] | null}} Failure
 * @typedef {{Status: string, Verdict: string, Checks: Check[], LastFailure: Failure | null, NotChecked: string[], Command: string}} Why
 */

// What agents see, such as a socket that opens after the start, causes no event. An answer that is
// not "ok" is therefore checked again this long after the last change.
const SETTLE_MS = [5000, 20000];
// For a diagnosis the leader lists all nodes and relays questions to agents. While a service keeps
// changing, pages of a large cluster therefore ask less often.
const PAUSE_MS_PER_NODE = 40;
const PAUSE_MS_MAX = 30000;

/** @param {string} status @returns {import('../widgets.js').Tone} */
function toneOf(status) {
  if (status === 'ok') return 'ok';
  if (status === 'waiting') return 'busy';
  return status === 'failed' ? 'bad' : 'idle';
}

/** @param {Check} check */
function checkRow(check) {
  const tone = toneOf(check.Status);
  return h('li', { class: tone },
    h('span', { class: 'toned', role: 'img', 'aria-label': check.Status }, icon(tone)),
    h('strong', null, check.Name),
    h('div', null, check.Text, check.Details.map((text) => h('p', { class: 'muted small' }, text))));
}

/** @param {string} id @param {Why} why */
function answer(id, why) {
  const failure = why.LastFailure;
  return [
    h('p', { class: `verdict ${toneOf(why.Status)}` }, why.Verdict),
    h('ul', { class: 'checks' }, why.Checks.map(checkRow)),
    failure && h('div', { class: 'last-failure' },
      h('p', null, h('strong', null, 'Last failure: '),
        h('a', { href: href('services', id, 'logs', failure.TaskID) }, failure.Task), ', ', timeAgo(failure.Time), `: ${failure.Error}`),
      Boolean(failure.Output?.length) && h('pre', null, failure.Output?.join('\n'))),
    why.NotChecked.map((text) => h('p', { class: 'muted small' }, `Not checked: ${text}`)),
    Boolean(why.Command) && h('p', null, 'Next: ', h('code', null, why.Command)),
  ];
}

/** Returns a text that changes whenever the answer may have. @param {import('../types.js').Service} service */
function fingerprint(service) {
  const tasks = tasksOfService(service.id);
  const hosts = [...new Set(tasks.map((task) => task.node))].map((id) => state.nodes.get(id));
  return JSON.stringify([service, tasks, hosts.map((node) => [node?.state, node?.availability, node?.faults, node?.unfitFor])]);
}

/** @param {string} id @param {() => void} redraw */
export function whyPanel(id, redraw) {
  /** @type {import('./remote.js').Remote<Why>} */
  const why = remote(`/api/services/${encodeURIComponent(id)}/why`, redraw,
    () => Math.min(PAUSE_MS_PER_NODE * state.nodes.size, PAUSE_MS_MAX));
  let last = '';
  let changedAt = 0;
  let rechecks = 0;
  let asked = 0;
  return {
    /** @param {import('../types.js').Service} service @param {string} failingRoutes */
    draw(service, failingRoutes) {
      const now = fingerprint(service) + failingRoutes;
      if (now !== last) {
        [last, changedAt, rechecks] = [now, Date.now(), 0];
        asked++;
      } else if (why.value?.Status !== 'ok' && Date.now() - changedAt > (SETTLE_MS[rechecks] ?? Infinity)) {
        rechecks++;
        asked++;
      }
      why.want(String(asked));
      return card(
        ['Diagnosis', h('span', { class: 'head-note' }, why.at > 0 && `Checked ${ago(why.at)}`),
          h('button', { class: 'button compact', type: 'button', 'aria-busy': String(why.busy), onclick: why.reload }, 'Check again')],
        h('div', { class: 'card-body why', id: 'why' },
          why.error && h('p', { class: 'toned warn' }, capitalize(why.error)),
          why.value ? answer(id, why.value) : !why.error && h('p', { class: 'muted' }, state.outage ? 'The diagnosis needs a leader.' : 'Checking…')));
    },
    close: why.close,
  };
}
