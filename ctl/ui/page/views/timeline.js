// What has happened during the last day or hour, beside the requests of that time.

import { h, svg } from '../dom.js';
import { capitalize, clock, number, plural, timeOfDay } from '../format.js';
import { TONES, report, sentence } from '../problems.js';
import { state } from '../state.js';
import { card, empty, href, icon, showMore } from '../widgets.js';
import { MINUTE_MS, plot, roundUp } from './chart.js';
import { remote } from './remote.js';

/**
 * @typedef {{Type: string, Severity: keyof typeof TONES, Stack: string, Kind: string, Text: string, Detail: string, StartedAt: string,
 *   EndedAt: string | null, Services: string[], Incident: number}} Entry
 * @typedef {{At: string, Stack: string, Requests: number, Failed: number}} Count
 * @typedef {{Entries: Entry[], Traffic: Count[], Gaps: string[], Now: number}} Timeline
 */

const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const STEP_MS = 5 * MINUTE_MS;
const PAUSE_MS = 10000;
const ROWS = 50;

/** A cause precedes its effect, so the logs begin earlier than the entry. @param {Entry} entry @param {string} service */
function logsLink({ StartedAt, EndedAt }, service) {
  const range = `since=${Date.parse(StartedAt) - STEP_MS}${EndedAt ? `&until=${Date.parse(EndedAt) + MINUTE_MS}` : ''}`;
  return h('a', { href: `${href('services', service, 'logs')}?${range}` }, `Logs of ${service}`);
}

/** @param {Entry} entry */
function entryRow(entry) {
  const { Type, Severity, Text, Detail, StartedAt, Services } = entry;
  const tone = TONES[Severity] ?? 'idle';
  return h('li', { class: tone }, icon(Type === 'release' ? 'stack' : tone), h('div', null,
    h('p', null, sentence(Text)), Detail && h('p', { class: 'small muted' }, Type === 'problem' && 'In that time: ', sentence(Detail)),
    h('p', { class: 'row small muted' }, h('time', null, clock(StartedAt)), Services.map((service) => logsLink(entry, service)))));
}

/** @param {Count[]} counts @param {Entry[]} entries @param {number} now @param {number} span */
function chart(counts, entries, now, span) {
  const x = (/** @type {number} */ time) => Math.min(100, Math.max(0, 100 - (100 * (now - time)) / span)).toFixed(2);
  const total = (/** @type {Count[]} */ some, /** @type {'Requests' | 'Failed'} */ key) => some.reduce((sum, count) => sum + count[key], 0);
  /** @type {Record<string, Count[]>} */
  const byTime = {};
  for (const count of counts) (byTime[count.At] ??= []).push(count);
  const steps = Object.entries(byTime).map(([at, some]) => ({ at: Date.parse(at), some }));
  const top = 2 * roundUp(Math.max(10, ...steps.map(({ some }) => total(some, 'Requests') / 2)));
  const bars = (/** @type {'Requests' | 'Failed'} */ key) => steps.filter(({ some }) => total(some, key) > 0).map(({ at, some }) =>
    svg('path', { class: `bar ${key.toLowerCase()}`, d: `M${x(at)} 100v${(-100 * total(some, key)) / top}H${x(at + STEP_MS)}V100z` },
      svg('title', null, `${clock(at)}: ${plural(total(some, 'Requests'), 'request')}, ${number(total(some, 'Failed'))} failed`)));
  // A mark has a stroke of a fixed width, so that seconds stay visible in a day.
  const marks = (/** @type {string} */ type, /** @type {(end: string) => string} */ shape) => entries.filter(({ Type }) => Type === type).map(({ StartedAt, EndedAt, Text }) =>
    svg('path', { class: type, d: `M${x(Date.parse(StartedAt))} ${shape(x(EndedAt ? Date.parse(EndedAt) : now))}` }, svg('title', null, `${clock(StartedAt)}: ${Text}`)));
  const ticks = [4, 3, 2, 1, 0].map((quarters) => timeOfDay(now - (quarters * span) / 4).slice(0, 5));
  return h('div', { class: 'card-body chart' },
    plot({ label: 'Requests, failures and releases', span, top, text: number, ticks },
      bars('Requests'), marks('release', () => '0V100'), bars('Failed'), marks('failed-requests', (end) => `-4H${end}`)),
    h('ul', { class: 'legend' }, h('li', { class: 'series-0' }, 'Requests', h('b', null, steps[0] ? number(total(counts, 'Requests')) : '–')),
      h('li', { class: 'series-bad' }, 'Failed', h('b', null, steps[0] ? number(total(counts, 'Failed')) : '–')), h('li', { class: 'release-key' }, 'Release')),
    h('p', { class: 'whole muted' }, 'A bar is five minutes of HTTPS requests; the last minute is not counted yet. Red dots show when requests failed.'));
}

/** An old warning is no incident. */
function isIncident() {
  return report.Problems.some(({ Severity, StartedAt }) => Severity === 'critical' || (Severity === 'warning' && Date.now() - Date.parse(StartedAt) < HOUR_MS));
}

/** @param {string | null} stack null for the whole cluster @param {() => void} redraw */
export function timelinePanel(stack, redraw) {
  /** @type {import('./remote.js').Remote<Timeline>} */
  const answer = remote('/api/timeline', redraw, () => PAUSE_MS);
  const isOwn = (/** @type {Entry | Count} */ { Stack }) => stack === null || Stack === stack;
  let limit = ROWS;
  let chosenSpan = 0;

  /** @param {Timeline} timeline @param {number} span */
  function body({ Entries, Traffic, Now }, span) {
    // What a host did at that time may be the cause of a project's trouble.
    const incidents = new Set(Entries.filter(isOwn).map(({ Incident }) => Incident));
    const entries = Entries.filter((entry) => isOwn(entry) || (['node', 'cluster'].includes(entry.Kind) && incidents.has(entry.Incident)))
      .filter(({ EndedAt }) => !EndedAt || Date.parse(EndedAt) > Now - span).reverse();
    return h('div', { class: 'day' }, chart(Traffic.filter((count) => isOwn(count) && Date.parse(count.At) + STEP_MS > Now - span), entries, Now, span),
      h('div', { class: 'entries' }, entries.length > 0 ? h('ol', null, entries.slice(0, limit).map(entryRow)) : empty('Nothing was recorded'),
        showMore(limit, entries.length, () => { limit += ROWS; redraw(); })));
  }

  return {
    draw() {
      if (!document.hidden) answer.want(`${Math.floor(Date.now() / MINUTE_MS)} ${report.Problems.length}`);
      const { value, error } = answer;
      const gaps = [...value?.Gaps ?? [], (error || state.outage) && `The timeline cannot be read now. ${capitalize(error)}`];
      const span = chosenSpan || (isIncident() ? HOUR_MS : DAY_MS);
      const other = h('button', { class: 'button compact', type: 'button', onclick() { chosenSpan = span === DAY_MS ? HOUR_MS : DAY_MS; redraw(); } },
        span === DAY_MS ? 'Show the last hour' : 'Show 24 hours');
      return h('div', { id: 'timeline', key: 'timeline' },
        card([span === DAY_MS ? 'The last 24 hours' : 'The last hour', h('span', { class: 'head-note' }, value && `As of ${clock(value.Now)}`), other],
          value ? body(value, span) : !error && empty('Loading…'), gaps.map((text) => text && h('p', { class: 'missing small toned warn' }, text))));
    },
    close: answer.close,
  };
}
