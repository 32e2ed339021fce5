// The requests, errors and latencies of a service's HTTPS routes over the last minutes.

import { h, svg } from '../dom.js';
import { capitalize, compareNames, number, plural } from '../format.js';
import { badge, card } from '../widgets.js';
import { MINUTE_MS, curves, plot, roundUp } from './chart.js';
import { remote } from './remote.js';

/**
 * @typedef {{requests: number, refused: number, failed: number, median: number | null, p95: number | null}} Sample
 * @typedef {{route: string, failing: boolean, summary: string, total: Sample, history: Sample[]}} Route
 * @typedef {{interval: number, span: number, omitted: number, routes: Route[]}} Traffic
 * @typedef {{title: string, least: number, perSecond: boolean, text: (value: number) => string, total: (value: number) => string, series: [keyof Sample, string, string][]}} Measure
 */

const REFRESH_MS = 5000;

/** @param {number} value */
function milliseconds(value) {
  return value < 1000 ? `${number(Number(value.toPrecision(2)))} ms` : `${number(Number((value / 1000).toFixed(1)))} s`;
}

/** @type {Measure[]} */
const MEASURES = [
  {
    title: 'Requests',
    least: 0.2,
    perSecond: true,
    text: (value) => `${number(value)}/s`,
    total: (value) => number(Math.round(value)),
    series: [['requests', 'All', 'series-0'], ['refused', 'Status 4xx', 'series-7'], ['failed', 'Status 5xx', 'series-bad']],
  },
  {
    title: 'Latency',
    least: 5,
    perSecond: false,
    text: milliseconds,
    total: milliseconds,
    series: [['p95', '95th percentile', 'series-3'], ['median', 'Median', 'series-1']],
  },
];

/** Returns ages and values, split where no task has answered. @param {(number | null)[]} values @param {number} interval */
function segments(values, interval) {
  /** @type {[number, number][][]} */
  const all = [];
  values.forEach((value, index) => {
    if (value === null) return;
    if ((values[index - 1] ?? null) === null) all.push([]);
    all.at(-1)?.push([(values.length - 1 - index) * interval, value]);
  });
  return all;
}

/** @param {Traffic} traffic @param {Route} route @param {Measure} measure */
function chart({ interval }, route, measure) {
  const unit = measure.perSecond ? interval / 1000 : 1;
  const valuesOf = (/** @type {keyof Sample} */ key) => route.history.map(({ [key]: value }) => (value === null ? null : value / unit));
  const span = MINUTE_MS * Math.max(1, Math.ceil(((route.history.length - 1) * interval) / MINUTE_MS));
  const top = roundUp(Math.max(measure.least, ...measure.series.flatMap(([key]) => valuesOf(key)).map((value) => 1.05 * (value ?? 0))));
  return h('div', { class: 'card-body chart' },
    plot({ label: `${measure.title} of ${route.route} over the last minutes`, span, top, text: measure.text },
      measure.series.filter(([key]) => key === 'requests' || route.total[key]).map(([key, name, color]) =>
        svg('g', { key, class: color }, svg('title', null, name), curves(segments(valuesOf(key), interval), span, top)))),
    h('ul', { class: 'legend' }, h('li', { class: 'legend-title' }, measure.title), measure.series.map(([key, name, color]) => {
      const total = route.total[key];
      return h('li', { class: color }, name, h('b', null, total === null ? '–' : measure.total(total)));
    })));
}

/** @param {Traffic} traffic @param {Route} route */
function routeCard(traffic, route) {
  return h('div', { key: route.route }, card(
    [h('span', { class: 'truncate' }, route.route), route.failing && badge('bad', 'Failing'), h('span', { class: 'head-note' }, route.summary)],
    h('div', { class: 'columns' }, MEASURES.map((measure) => chart(traffic, route, measure)))));
}

/** Asks for as long as the view is open and visible. @param {string} id @param {() => void} redraw */
export function trafficPanel(id, redraw) {
  /** @type {import('./remote.js').Remote<Traffic>} */
  const traffic = remote(`/api/services/${encodeURIComponent(id)}/traffic`, redraw);
  return {
    /** Returns a text that changes when a route begins or ceases to fail. */
    failing: () => (traffic.value?.routes ?? []).filter((route) => route.failing).map((route) => route.route).sort().join(),
    /** @param {import('../types.js').Service} service */
    draw(service) {
      if (service.routes.length === 0) return null;
      if (!document.hidden) traffic.want(String(Math.floor(Date.now() / REFRESH_MS)));
      const { value, error } = traffic;
      return h('div', { class: 'traffic', id: 'traffic', key: 'traffic' },
        value && [...value.routes].sort((a, b) => compareNames(a.route, b.route)).map((route) => routeCard(value, route)),
        value && h('p', { class: 'small muted' }, value.routes.length === 0 ? 'The routes have had no request since the leader was elected.'
          : `The figures cover all hosts, for up to ${plural(value.span / MINUTE_MS, 'minute')}. Latency is the time until a task's answer begins.`,
        value.omitted > 0 && ` Not shown: ${plural(value.omitted, 'quieter route')}.`),
        error && h('p', { class: 'small toned warn wrap' }, capitalize(error)));
    },
    close: traffic.close,
  };
}
