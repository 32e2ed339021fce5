// CPU and memory of the tasks of a service or a stack over the last minutes.

import { errorText, getJson } from '../api.js';
import { h, svg } from '../dom.js';
import { bytes, capitalize, compareNames, number } from '../format.js';
import { state, tasksOfService } from '../state.js';
import { nodeName } from '../status.js';
import { card } from '../widgets.js';
import { MINUTE_MS, curves, plot, roundUp } from './chart.js';
import { colorOf, shortName } from './tasks.js';

/**
 * @typedef {import('../types.js').Service} Service
 * @typedef {import('../types.js').Task} Task
 * @typedef {[age: number, cpu: number | null, memory: number]} Sample
 * @typedef {{interval: number, tasks: Record<string, {error: string, samples: Sample[]}>}} Usage
 * @typedef {{title: string, column: 1 | 2, least: number, text: (value: number) => string, round: (value: number) => number, limit: (service: Service) => number}} Measure
 */

const TASKS_MAX = 16;
const KEEP_MS = 5 * MINUTE_MS;

/** @type {Measure} */
const CPU = {
  title: 'CPU',
  column: 1,
  least: 1,
  text: (value) => `${number(Number(value.toFixed(value < 100 ? 1 : 0)))}%`,
  round: roundUp,
  limit: (service) => service.limitCpus * 100,
};

/** @type {Measure} */
const MEMORY = {
  title: 'Memory',
  column: 2,
  least: 1 << 20,
  text: bytes,
  round: (value) => 2 ** Math.ceil(Math.log2(value)),
  limit: (service) => service.limitMemory,
};

/** Returns the running tasks, the first of every service before the second of any. @param {Service[]} services */
function runningTasks(services) {
  return services.flatMap((service) => tasksOfService(service.id).filter((task) => task.state === 'running')
    .sort((a, b) => a.slot - b.slot || (a.id < b.id ? -1 : 1)).map((task, rank) => ({ task, rank })))
    .sort((a, b) => a.rank - b.rank).map(({ task }) => task);
}

/** Splits a series where samples are missing. @param {Sample[]} samples @param {1 | 2} column @param {number} gap */
function segments(samples, column, gap) {
  /** @type {[number, number][][]} */
  const all = [];
  let previous = Infinity;
  for (const sample of samples) {
    const value = sample[column];
    if (value === null) continue;
    if (previous - sample[0] > gap) all.push([]);
    all.at(-1)?.push([sample[0], value]);
    previous = sample[0];
  }
  return all;
}

/** Samples for as long as the view is open and visible. @param {() => Service[]} services @param {() => void} redraw */
export function usagePanel(services, redraw) {
  const abort = new AbortController();
  /** @type {Usage} */
  let usage = { interval: 3000, tasks: {} };
  let [receivedAt, timer] = [0, 0];
  let error = '';

  async function load() {
    const running = runningTasks(services()).slice(0, TASKS_MAX).map((task) => task.id);
    const ended = services().flatMap((service) => tasksOfService(service.id))
      .filter((task) => task.state !== 'running' && Date.now() - task.since < KEEP_MS)
      .sort((a, b) => b.since - a.since).slice(0, TASKS_MAX).map((task) => task.id);
    if (!document.hidden && !state.outage && running.length + ended.length > 0) {
      try {
        usage = await getJson(`/api/usage?tasks=${running.join(',')}&ended=${ended.join(',')}`, abort.signal);
        [receivedAt, error] = [Date.now(), ''];
      } catch (failure) {
        error = errorText(failure);
      }
      if (abort.signal.aborted) return;
      redraw();
    }
    // CPU usage is known from the second sample on.
    const starting = Object.values(usage.tasks).some((series) => series.samples.length === 1 && (series.samples[0]?.[0] ?? 0) < 1000);
    timer = window.setTimeout(load, starting ? 1000 : usage.interval);
  }

  /** Returns the task's samples with their ages as of now. @param {string} id @returns {Sample[]} */
  function samplesOf(id) {
    const passed = Date.now() - receivedAt;
    const late = passed > 2 * usage.interval ? passed : 0;
    return (usage.tasks[id]?.samples ?? []).filter(([age]) => age + late <= KEEP_MS).map(([age, cpu, memory]) => [age + late, cpu, memory]);
  }

  /** @param {Task} task @param {Measure} measure @returns {number | null} */
  function current(task, measure) {
    const last = samplesOf(task.id).at(-1);
    return last && task.state === 'running' && last[0] < 3 * usage.interval ? last[measure.column] : null;
  }

  /** @param {Task[]} tasks @param {Measure} measure */
  function total(tasks, measure) {
    const values = tasks.map((task) => current(task, measure)).filter((value) => value !== null);
    return values.length > 0 ? measure.text(values.reduce((sum, value) => Number(sum) + Number(value), 0) ?? 0) : '–';
  }

  /** @param {Task[]} tasks @param {Measure} measure @param {string} note */
  function chart(tasks, measure, note) {
    const all = services();
    const samples = tasks.flatMap((task) => samplesOf(task.id));
    const span = MINUTE_MS * Math.max(1, Math.ceil(Math.max(0, ...samples.map(([age]) => age)) / MINUTE_MS));
    const most = Math.max(measure.least, ...samples.map((sample) => 1.05 * (sample[measure.column] ?? 0)));
    const limit = all.length === 1 && all[0] ? measure.limit(all[0]) : 0;
    const top = measure.round(limit < 4 * most ? Math.max(most, limit) : most);
    const running = tasks.filter((task) => task.state === 'running');
    const partsOf = (/** @type {Task} */ task) => segments(samplesOf(task.id), measure.column, 3 * usage.interval + 3000);
    return card([measure.title, h('span', { class: 'head-note' }, note), h('span', { class: 'figure' }, total(running, measure))],
      h('div', { class: 'card-body chart', id: `chart-${measure.title.toLowerCase()}` },
        plot({ label: `${measure.title} of each task over the last minutes`, span, top, text: measure.text },
          limit > 0 && limit <= top && svg('path', { class: 'limit', key: 'limit', d: `M0 ${100 - (100 * limit) / top}H100` }),
          tasks.map((task) => svg('g', { key: task.id, class: colorOf(task, all) },
            svg('title', null, `${shortName(task)} on ${nodeName(task.node)}`),
            curves(partsOf(task), span, top)))),
        h('ul', { class: 'legend' },
          running.map((task) => h('li', { key: task.id, class: colorOf(task, all) }, h('span', { class: 'truncate' }, shortName(task)), h('b', null, total([task], measure)))),
          tasks.some((task) => partsOf(task).length > 1) && h('li', { class: 'gap-key', key: 'gap' }, 'Not measured'),
          limit > 0 && h('li', { class: 'limit-key', key: 'limit' }, 'Limit per task', h('b', null, measure.text(limit))))));
  }

  timer = window.setTimeout(load);
  return {
    /** @param {Task[]} tasks */
    cpu: (tasks) => total(tasks, CPU),
    /** @param {Task[]} tasks */
    memory: (tasks) => total(tasks, MEMORY),
    draw() {
      const tasks = Object.keys(usage.tasks).flatMap((id) => state.tasks.get(id) ?? []).sort((a, b) => compareNames(shortName(a), shortName(b)));
      const count = runningTasks(services()).length;
      if (count === 0 && !tasks.some((task) => samplesOf(task.id).length > 0)) return null;
      const note = count > TASKS_MAX ? `${TASKS_MAX} of ${number(count)} tasks` : 'all tasks';
      const problems = new Set(tasks.filter((task) => task.state === 'running' && usage.tasks[task.id]?.error)
        .map((task) => `No samples from ${nodeName(task.node)}: ${usage.tasks[task.id]?.error}`));
      return h('div', { class: 'columns', key: 'usage' }, chart(tasks, CPU, `100% is one core; ${note}`), chart(tasks, MEMORY, capitalize(note)),
        h('p', { class: 'whole small muted' }, 'Tasks are measured only while a page shows them.'),
        [error, ...problems].map((text) => text && h('p', { class: 'whole small toned warn wrap' }, capitalize(text))));
    },
    close() {
      window.clearTimeout(timer);
      abort.abort();
    },
  };
}
