// Follows the logs of a service or a stack, or shows those of a time range.

import { stream } from '../api.js';
import { h, patch } from '../dom.js';
import { capitalize, clock, compareNames, dateAndTime, number, plural, shortId } from '../format.js';
import { state, tasksOfService } from '../state.js';
import { nodeName, taskName } from '../status.js';
import { empty } from '../widgets.js';
import { logQuery } from './log-query.js';
import { colorOf, shortName } from './tasks.js';

/**
 * @typedef {{time: number, task: string, node: string, origin?: string, stderr: boolean, text: string}} Received
 * @typedef {Received & {key: number, name: string, host: string, color: string, row?: HTMLElement}} Line
 */

const LINES_MAX = 2000;
const SERVICES_MAX = 100;
const CHOICES_MAX = 200;
const TAIL_MAX = 200;
const MARKS_MAX = 10;
const NOTES_MAX = 10;
const KEPT_MS = (7 * 24 + 1) * 3600 * 1000; // with an hour to spare for "Last 7 days"
const DRAW_INTERVAL_MS = 200;

/** Marks the first matches. The pieces remain text nodes. @param {string} text @param {string} search */
function highlighted(text, search) {
  if (!search) return text;
  const pieces = text.split(new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')})`, 'i'));
  return [pieces.splice(0, 2 * MARKS_MAX).map((piece, index) => (index % 2 ? h('mark', null, piece) : piece)), pieces.join('')];
}

/** @param {Line} line @param {string} search */
function rowOf(line, search) {
  line.row ??= h('div', { key: line.key, frozen: true, class: line.stderr ? 'log-line stderr' : 'log-line' },
    h('time', { title: dateAndTime(line.time) }, clock(line.time)),
    h('span', { class: `source truncate ${line.color}`, title: `${line.name} on ${line.host}, task ${shortId(line.task)}` }, line.name),
    h('span', { class: 'text', title: line.stderr && 'Standard error' }, highlighted(line.text, search)));
  return line.row;
}

/**
 * @param {() => import('../types.js').Service[]} services
 * @param {string} source the ID of one task or service to begin with, or "" for all
 * @param {Record<string, string>} owner the name of the `service` or `stack`, under which hosts keep the logs
 */
export function logsPanel(services, source, owner) {
  /** @type {Line[]} */
  let lines = [];
  /** What was on the screen when the user paused. @type {Line[] | null} */
  let held = null;
  /** @type {Set<string>} */
  const warnings = new Set();
  let [received, receivedAtPause, skipped, timer, lastTop] = [0, 0, 0, 0, 0];
  let [error, selection] = ['', ''];
  let [connected, done, cut, wrap] = [false, false, false, true];
  /** @type {{close: () => void} | null} */
  let connection = null;

  const query = logQuery(services().length === 0, update);
  const times = h('div', { class: 'row times' });
  const controls = h('div', { class: 'row' });
  const foot = h('div', { class: 'log-foot small' });
  const screen = h('div', { class: 'log-screen mono', id: 'log', role: 'log', 'aria-live': 'off', 'aria-label': 'Log lines', tabindex: 0, onscroll });
  const element = h('section', { class: 'card logs', key: query, frozen: true },
    h('div', { class: 'card-head toolbar' }, query.searchBox, controls, times), screen, foot);

  /** Scrolling up pauses, so that the lines that the user reads stay where they are. */
  function onscroll() {
    const atEnd = screen.scrollHeight - screen.scrollTop - screen.clientHeight < 8;
    if (!held && !query.values.since && !atEnd && screen.scrollTop < lastTop) setPaused(true);
    lastTop = screen.scrollTop;
  }

  /** @param {boolean} paused */
  function setPaused(paused) {
    held = paused ? lines : null;
    receivedAtPause = received;
    update();
  }

  /** @param {Received} line @returns {Line} */
  function describe(line) {
    const task = state.tasks.get(line.task);
    const key = received++;
    if (!task || !state.services.has(task.service)) return { ...line, key, name: line.origin ?? shortId(line.task), host: nodeName(line.node), color: '' };
    return { ...line, key, name: shortName(task), host: nodeName(task.node), color: colorOf(task, services()) };
  }

  /** @param {{lines: Received[], skipped: number, warnings: string[], done: boolean}} batch */
  function onLines(batch) {
    skipped += batch.skipped;
    for (const text of batch.warnings) if (warnings.size <= NOTES_MAX) warnings.add(warnings.size < NOTES_MAX ? text : 'further remarks are left out');
    cut ||= lines.length + batch.lines.length + batch.skipped > LINES_MAX;
    if (batch.done) finish('');
    // Each host sends its lines in order, but the hosts are not in step.
    lines = lines.concat(batch.lines.map(describe)).sort((a, b) => a.time - b.time).slice(-LINES_MAX);
    timer ||= window.setTimeout(update, DRAW_INTERVAL_MS);
  }

  /** A range is read only once, whereas a live log connects again. @param {string} message */
  function finish(message) {
    [error, done] = [message, query.values.since !== 0];
    if (done) connection?.close();
    timer ||= window.setTimeout(update, DRAW_INTERVAL_MS);
  }

  function connect() {
    const all = services().slice(0, SERVICES_MAX).map((service) => service.id);
    const ids = all.includes(source) ? [source] : all;
    const ofTask = source !== '' && !all.includes(source);
    const names = new URLSearchParams(all.includes(source) ? { service: state.services.get(source)?.name ?? '' } : owner);
    const wanted = `${ofTask ? `tasks=${encodeURIComponent(source)}` : `services=${ids.join(',')}`}&${names}&${query.text()}`;
    if (wanted === selection) return;
    const taskCount = ofTask ? 1 : ids.reduce((sum, id) => sum + tasksOfService(id).length, 0);
    const tail = Math.min(ofTask ? 1000 : TAIL_MAX, Math.ceil(LINES_MAX / Math.max(taskCount, 1)));
    [selection, lines, held, connected, done, cut, skipped, error] = [wanted, [], null, false, false, false, 0, ''];
    warnings.clear();
    connection?.close();
    connection = stream(`/api/logs?${wanted}&tail=${tail}`, { lines: onLines, failed: ({ message }) => finish(message) }, {
      onOpen() {
        // Every connection begins with the last lines again.
        [lines, skipped, error, connected] = [[], 0, '', true];
        warnings.clear();
        update();
      },
      onError(failure) {
        connected = false;
        finish(failure.status ? failure.message : error || failure.message);
      },
    });
  }

  function choices() {
    const all = services();
    const tasks = all.flatMap((service) => tasksOfService(service.id)).filter((task) => task.node)
      .sort((a, b) => Number(!!a.ended) - Number(!!b.ended) || compareNames(taskName(a), taskName(b)) || b.since - a.since)
      .filter((task, index) => index < CHOICES_MAX || task.id === source);
    const pairs = [['', all.length > 1 ? 'All services' : 'All tasks'],
      ...(all.length > 1 ? all.map((service) => [service.id, service.name]) : []),
      ...tasks.map((task) => [task.id, `${shortName(task)} on ${nodeName(task.node)}${task.ended ? ` (${task.state})` : ''}`])];
    if (!pairs.some(([id]) => id === source)) pairs.push([source, `${shortId(source)} (removed)`]);
    return pairs.map(([id, text]) => h('option', { key: id, value: id, selected: id === source }, text));
  }

  function drawControls() {
    const onchange = (/** @type {Event} */ event) => {
      source = /** @type {HTMLSelectElement} */ (event.currentTarget).value;
      update();
    };
    patch(times, query.timeBoxes());
    patch(controls, query.rangeBox(),
      h('select', { 'aria-label': 'Source of the lines', onchange }, choices()),
      h('button', { class: 'button', type: 'button', 'aria-pressed': String(wrap), onclick() { wrap = !wrap; update(); } }, 'Wrap'),
      query.values.since ? h('button', { class: 'button', type: 'button', onclick() { selection = ''; update(); } }, 'Reload')
        : h('button', { class: held ? 'button primary' : 'button', type: 'button', id: 'pause', onclick: () => setPaused(!held) }, held ? 'Follow' : 'Pause'));
  }

  /** @param {Line[]} all */
  function drawFoot(all) {
    const [tone, text] = held ? ['warn', `Paused, ${plural(received - receivedAtPause, 'new line')}`]
      : query.values.since ? ['idle', !done ? 'Reading…' : error ? 'Incomplete' : 'Finished']
        : connected ? ['ok', 'Following'] : ['idle', 'Connecting…'];
    const left = query.values.since && cut && `only the newest ${number(LINES_MAX)} lines are shown; narrow the range or search`;
    const named = [...warnings].map((warning) => warning.replace(/\b[0-9a-z]{25}\b/, nodeName));
    const expired = query.values.since && query.values.since < Date.now() - KEPT_MS && 'logs of removed containers are kept for a week only';
    const problems = [error, left, expired, ...named, skipped > 0 && `${plural(skipped, 'line')} came too fast to be shown`,
      !source && services().length > SERVICES_MAX && `only the first ${SERVICES_MAX} services are read`];
    patch(foot,
      h('span', { class: `live toned ${tone}` }, text),
      h('span', { class: 'muted' }, plural(all.length, 'line'), all[0] && `, beginning at ${clock(all[0].time)}`, !query.values.since && '. This is the end of each log; a time range shows more.'),
      problems.map((problem) => problem && h('span', { class: 'toned warn wrap' }, capitalize(problem))));
  }

  function update() {
    window.clearTimeout(timer);
    timer = 0;
    connect();
    const all = held ?? lines;
    const { since, search } = query.values;
    const before = screen.childElementCount;
    const nothing = search ? 'No line with this text was found' : since ? 'No line was found in this range' : 'No output yet';
    drawControls();
    drawFoot(all);
    screen.classList.toggle('unwrapped', !wrap);
    screen.style.setProperty('--source', `${Math.min(24, Math.max(0, ...all.map((line) => line.name.length)))}ch`);
    screen.style.setProperty('--time', `${clock(all[0]?.time ?? Date.now()).length}ch`);
    patch(screen, all.length > 0 ? all.map((line) => rowOf(line, search)) : (since ? done && !error : connected) && empty(nothing));
    if (since ? screen.childElementCount !== before || !done : !held) screen.scrollTop = screen.scrollHeight;
    lastTop = screen.scrollTop;
  }

  return {
    element,
    update,
    close() {
      window.clearTimeout(timer);
      query.close();
      connection?.close();
    },
  };
}
