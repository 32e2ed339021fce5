// The tasks of a service or a stack as a table, and an update as it rolls.

import { h } from '../dom.js';
import { capitalize, compareNames, duration, number, plural, shortId } from '../format.js';
import { state, tasksOfService } from '../state.js';
import { SEVERITY, isRolling, nodeName, taskName, taskReason, taskStatus, updatedReplicas } from '../status.js';
import { badge, card, empty, href, meter, notice, showMore, table, tag, timeAgo } from '../widgets.js';

/**
 * @typedef {import('../types.js').Service} Service
 * @typedef {import('../types.js').Task} Task
 */

const COLORS = 8;
const PAGE_ROWS = 25;
const TILES_MAX = 120;
const RECENT_MS = 10 * 60000;

/** A service's name within its stack. @param {Service} service */
export function nameInStack(service) {
  return service.stack && service.name.startsWith(`${service.stack}_`) ? service.name.slice(service.stack.length + 1) : service.name;
}

/** "web.2", or "agent@host" in a global service. @param {Task} task */
export function shortName(task) {
  const service = state.services.get(task.service);
  const name = service ? nameInStack(service) : shortId(task.id);
  return service?.mode.startsWith('global') ? `${name}@${nodeName(task.node)}` : `${name}.${task.slot}`;
}

/** The class of a task's color: by service among several, otherwise by slot or host. @param {Task} task @param {Service[]} services */
export function colorOf(task, services) {
  const index = services.length > 1 ? services.findIndex((service) => service.id === task.service)
    : task.slot > 0 ? task.slot - 1 : [...state.nodes.keys()].indexOf(task.node);
  return `series-${Math.max(index, 0) % COLORS}`;
}

/** @param {Task} task */
function isCurrent(task) {
  return task.unwanted ? !task.ended && state.nodes.get(task.node)?.state !== 'down' : !task.ended || task.state === 'complete';
}

/** @param {string} label @param {Task[]} tasks @param {string} kind */
function lane(label, tasks, kind) {
  const tile = (/** @type {Task} */ task) => {
    const { tone, text } = taskStatus(task);
    const title = `${shortName(task)}${task.node ? ` on ${nodeName(task.node)}` : ''}: ${text}${task.error ? ` (${task.error})` : ''}`;
    return h('span', { key: task.id, class: `replica ${tone}`, role: 'img', title, 'aria-label': title }, task.slot || '');
  };
  return h('div', { class: `lane ${kind}` },
    h('span', null, label, ' ', h('b', null, number(tasks.length))),
    h('div', null, tasks.slice(0, TILES_MAX).map(tile), tasks.length > TILES_MAX && h('span', { class: 'muted small' }, `and ${number(tasks.length - TILES_MAX)} more`)));
}

/** @param {Service} service @returns {[import('../widgets.js').Tone, string]} */
function updatePhase(service) {
  if (service.canary === 'waiting') return ['busy', 'The canaries await promotion'];
  if (service.updateState.endsWith('paused')) return ['bad', `The ${service.updateState === 'paused' ? 'update' : 'rollback'} is paused`];
  if (service.updateState === 'rollback_started') return ['warn', 'Rolling back'];
  return ['busy', service.canary ? 'Starting the canaries' : 'Rolling update'];
}

/** Shows an update that is under way, or a requested rollback that ended a moment ago. @param {Service} service @param {boolean} [named] */
export function updateCard(service, named) {
  const name = named && h('a', { href: href('services', service.id) }, nameInStack(service));
  if (!isRolling(service)) {
    return service.updateState === 'rollback_completed' && service.state !== 'rolled-back' && Date.now() - service.updateCompletedAt < RECENT_MS
      && h('div', { key: `rollback-${service.id}` }, notice('warn', name || 'The service', ' was rolled back ', timeAgo(service.updateCompletedAt), '. ',
        h('a', { href: href('services', service.id, 'history') }, 'See the history')));
  }
  const [tone, title] = updatePhase(service);
  const all = tasksOfService(service.id).sort((a, b) => a.slot - b.slot || a.since - b.since);
  const fresh = all.filter((task) => !task.outdated && isCurrent(task));
  const failed = all.filter((task) => task.failed && task.since >= service.updateStartedAt).sort((a, b) => b.since - a.since);
  const done = Math.min(updatedReplicas(service), service.wanted);
  const back = service.updateState.startsWith('rollback');
  return h('section', { class: `card rollout ${tone}`, key: `update-${service.id}` },
    h('h2', { class: 'card-head' }, name, h('span', { class: 'toned' }, title),
      h('span', { class: 'head-note' }, service.updateStartedAt > 0 && ['Started ', timeAgo(service.updateStartedAt)])),
    h('div', { class: 'card-body' },
      h('div', { class: 'toolbar' }, h('strong', null, `${number(done)} of ${plural(service.wanted, 'replica')} ${back ? 'restored' : 'updated'}`),
        h('span', { class: 'muted wrap' }, tone !== 'bad' && capitalize(service.updateMessage))),
      meter(done, service.wanted, 'Progress of the update', tone),
      h('div', { class: 'lanes' },
        lane(back ? 'Restored' : service.canary ? 'Canary' : 'New', fresh, 'new'),
        lane(back ? 'To restore' : 'Old', all.filter((task) => task.outdated && isCurrent(task)), 'old'),
        failed.length > 0 && lane('Failed', failed, 'new')),
      failed[0]?.error && h('p', { class: 'toned bad wrap' }, `${shortName(failed[0])}: ${failed[0].error}`)));
}

/** @param {{cpu: (tasks: Task[]) => string, memory: (tasks: Task[]) => string}} usage @param {() => void} redraw */
export function taskTable(usage, redraw) {
  let limit = PAGE_ROWS;
  let showEnded = false;

  /** @param {Task} task */
  function row(task) {
    const { tone, text } = taskStatus(task);
    const service = state.services.get(task.service);
    return h('tr', { key: task.id },
      h('td', null, h('span', { class: 'row' }, h('strong', { class: 'task-name' }, shortName(task)),
        service && isRolling(service) && !task.ended && tag(task.outdated ? 'old' : service.canary ? 'canary' : 'new')),
      h('span', { class: 'mono muted line wide-only' }, shortId(task.id))),
      h('td', null, badge(tone, text), taskReason(task) && h('p', { class: 'small muted wrap task-error' }, taskReason(task))),
      h('td', null, task.node ? h('a', { href: href('hosts', task.node) }, nodeName(task.node)) : '–'),
      h('td', { class: 'nowrap' }, usage.cpu([task])),
      h('td', { class: 'nowrap' }, usage.memory([task])),
      h('td', null, task.restarts ?? 0),
      h('td', { class: 'nowrap muted', title: duration(Date.now() - task.since) }, timeAgo(task.since)),
      h('td', null, task.node && h('a', { href: href('services', task.service, 'logs', task.id), 'aria-label': `Logs of ${taskName(task)}` }, 'Logs')));
  }

  /** @param {Service[]} services */
  return (services) => {
    const all = services.flatMap((service) => tasksOfService(service.id));
    const current = all.filter(isCurrent);
    const ended = all.filter((task) => !isCurrent(task));
    // In a list of several pages, the tasks with a problem come first.
    const rank = (/** @type {Task} */ task) => (current.length > PAGE_ROWS ? SEVERITY[taskStatus(task).tone] : 0);
    const rows = showEnded ? ended.sort((a, b) => b.since - a.since)
      : current.map((task) => ({ task, rank: rank(task), name: shortName(task) }))
        .sort((a, b) => a.rank - b.rank || compareNames(a.name, b.name) || b.task.since - a.task.since).map(({ task }) => task);
    const choice = (/** @type {string} */ text, /** @type {Task[]} */ tasks, /** @type {boolean} */ value) =>
      h('button', { class: 'button compact', type: 'button', 'aria-pressed': String(showEnded === value), onclick() { showEnded = value; redraw(); } },
        `${text} ${number(tasks.length)}`);
    return h('div', { key: 'tasks', id: 'tasks' },
      card(['Tasks', h('span', { class: 'head-note' }), choice('Current', current, false), choice('Ended', ended, true)],
        rows.length > 0 ? table(['Task', 'State', 'Host', 'CPU', 'Memory', 'Restarts', 'Since', 'Output'], rows.slice(0, limit).map(row))
          : empty(showEnded ? 'No task has ended' : 'There are no tasks'),
        showMore(limit, rows.length, () => { limit *= 2; redraw(); })));
  };
}
