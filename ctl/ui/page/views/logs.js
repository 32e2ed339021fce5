// Follows the logs of a service or a stack.

import { stream } from '../api.js';
import { h, patch } from '../dom.js';
import { capitalize, compareNames, dateAndTime, number, plural, shortId, timeOfDay } from '../format.js';
import { state, tasksOfService } from '../state.js';
import { hasEnded, nodeName, taskName } from '../status.js';
import { empty, filterBox, matches } from '../widgets.js';
import { colorOf, shortName } from './tasks.js';

/**
 * @typedef {{time: number, task: string, stderr: boolean, text: string}} Received
 * @typedef {Received & {key: number, name: string, host: string, color: string, row?: HTMLElement}} Line
 */

const LINES_MAX = 2000;
const SERVICES_MAX = 100;
const CHOICES_MAX = 200;
const TAIL_MAX = 200;
const DRAW_INTERVAL_MS = 200;

/** @param {Line} line */
function rowOf(line) {
  line.row ??= h('div', { key: line.key, frozen: true, class: line.stderr ? 'log-line stderr' : 'log-line' },
    h('time', { title: dateAndTime(line.time) }, timeOfDay(line.time)),
    h('span', { class: `source truncate ${line.color}`, title: `${line.name} on ${line.host}, task ${shortId(line.task)}` }, line.name),
    h('span', { class: 'text', title: line.stderr && 'Standard error' }, line.text));
  return line.row;
}

/**
 * @param {() => import('../types.js').Service[]} services
 * @param {string} source the ID of one task or service to begin with, or "" for all
 */
export function logsPanel(services, source) {
  /** @type {Line[]} */
  let lines = [];
  /** What was on the screen when the user paused. @type {Line[] | null} */
  let held = null;
  /** @type {Set<string>} */
  const warnings = new Set();
  let [received, receivedAtPause, skipped, timer, lastTop] = [0, 0, 0, 0, 0];
  let [filter, error, selection] = ['', '', ''];
  let [connected, wrap] = [false, true];
  /** @type {{close: () => void} | null} */
  let connection = null;

  const controls = h('div', { class: 'row' });
  const foot = h('div', { class: 'log-foot small' });
  const screen = h('div', { class: 'log-screen mono', id: 'log', role: 'log', 'aria-live': 'off', 'aria-label': 'Log lines', tabindex: 0, onscroll });
  const element = h('section', { class: 'card logs', key: 'logs', frozen: true },
    h('div', { class: 'card-head toolbar' }, filterBox('Filter lines', (text) => { filter = text; update(); }), controls), screen, foot);

  /** Scrolling up pauses, so that the lines that the user reads stay where they are. */
  function onscroll() {
    const atEnd = screen.scrollHeight - screen.scrollTop - screen.clientHeight < 8;
    if (!held && !atEnd && screen.scrollTop < lastTop) setPaused(true);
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
    if (!task) return { ...line, key, name: shortId(line.task), host: 'an unknown host', color: '' };
    return { ...line, key, name: shortName(task), host: nodeName(task.node), color: colorOf(task, services()) };
  }

  /** @param {{lines: Received[], skipped: number, warnings: string[]}} batch */
  function onLines(batch) {
    skipped += batch.skipped;
    for (const text of batch.warnings) if (warnings.size < 3) warnings.add(text);
    // Each host sends its lines in order, but the hosts are not in step.
    lines = lines.concat(batch.lines.map(describe)).sort((a, b) => a.time - b.time).slice(-LINES_MAX);
    timer ||= window.setTimeout(update, DRAW_INTERVAL_MS);
  }

  function connect() {
    const all = services().slice(0, SERVICES_MAX).map((service) => service.id);
    const ids = all.includes(source) ? [source] : all;
    const ofTask = source !== '' && !all.includes(source);
    const wanted = ofTask ? `tasks=${encodeURIComponent(source)}` : `services=${ids.join(',')}`;
    if (wanted === selection) return;
    const taskCount = ofTask ? 1 : ids.reduce((sum, id) => sum + tasksOfService(id).length, 0);
    const tail = Math.min(ofTask ? 1000 : TAIL_MAX, Math.ceil(LINES_MAX / Math.max(taskCount, 1)));
    [selection, lines, held, connected] = [wanted, [], null, false];
    connection?.close();
    connection = stream(`/api/logs?${wanted}&tail=${tail}`, { lines: onLines, failed({ message }) { error = message; } }, {
      onOpen() {
        // Every connection begins with the last lines again.
        [lines, skipped, error, connected] = [[], 0, '', true];
        warnings.clear();
        update();
      },
      onError(failure) {
        error = failure.status ? failure.message : error || failure.message;
        connected = false;
        update();
      },
    });
  }

  function choices() {
    const all = services();
    const tasks = all.flatMap((service) => tasksOfService(service.id)).filter((task) => task.node)
      .sort((a, b) => Number(hasEnded(a)) - Number(hasEnded(b)) || compareNames(taskName(a), taskName(b)) || b.since - a.since)
      .filter((task, index) => index < CHOICES_MAX || task.id === source);
    const pairs = [['', all.length > 1 ? 'All services' : 'All tasks'],
      ...(all.length > 1 ? all.map((service) => [service.id, service.name]) : []),
      ...tasks.map((task) => [task.id, `${shortName(task)} on ${nodeName(task.node)}${hasEnded(task) ? ` (${task.state})` : ''}`])];
    if (!pairs.some(([id]) => id === source)) pairs.push([source, `${shortId(source)} (removed)`]);
    return pairs.map(([id, text]) => h('option', { key: id, value: id, selected: id === source }, text));
  }

  function drawControls() {
    const onchange = (/** @type {Event} */ event) => {
      source = /** @type {HTMLSelectElement} */ (event.currentTarget).value;
      update();
    };
    patch(controls,
      h('select', { 'aria-label': 'Source of the lines', onchange }, choices()),
      h('button', { class: 'button', type: 'button', 'aria-pressed': String(wrap), onclick() { wrap = !wrap; update(); } }, 'Wrap'),
      h('button', { class: held ? 'button primary' : 'button', type: 'button', id: 'pause', onclick: () => setPaused(!held) }, held ? 'Follow' : 'Pause'));
  }

  /** @param {number} shown @param {number} total */
  function drawFoot(shown, total) {
    const [tone, text] = held ? ['warn', `Paused, ${plural(received - receivedAtPause, 'new line')}`]
      : connected ? ['ok', 'Following'] : ['idle', 'Connecting…'];
    const problems = [error, ...warnings, skipped > 0 && `${plural(skipped, 'line')} came too fast to be shown`,
      !source && services().length > SERVICES_MAX && `only the first ${SERVICES_MAX} services are followed`];
    patch(foot,
      h('span', { class: `live toned ${tone}` }, text),
      h('span', { class: 'muted' }, filter && `${number(shown)} of `, total === LINES_MAX && 'the last ', plural(total, 'line')),
      problems.map((problem) => problem && h('span', { class: 'toned warn wrap' }, capitalize(problem))));
  }

  function update() {
    window.clearTimeout(timer);
    timer = 0;
    connect();
    const all = held ?? lines;
    const shown = all.filter((line) => matches(filter, line.name, line.text));
    drawControls();
    drawFoot(shown.length, all.length);
    screen.classList.toggle('unwrapped', !wrap);
    screen.style.setProperty('--source', `${Math.min(24, Math.max(0, ...all.map((line) => line.name.length)))}ch`);
    patch(screen, shown.length > 0 ? shown.map(rowOf) : connected && empty(all.length > 0 ? 'No line matches the filter' : 'No output yet'));
    if (!held) screen.scrollTop = screen.scrollHeight;
    lastTop = screen.scrollTop;
  }

  return {
    element,
    update,
    close() {
      window.clearTimeout(timer);
      connection?.close();
    },
  };
}
