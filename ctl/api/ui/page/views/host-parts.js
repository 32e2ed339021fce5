// How a host is shown, both in the overview and on its own page.

import { h } from '../dom.js';
import { bytes, compareNames, number } from '../format.js';
import { tasksOfNode } from '../state.js';
import { SEVERITY, hasEnded, hasFailed, isWanted, taskName, taskReason, taskStatus } from '../status.js';
import { href, icon, meter, tag } from '../widgets.js';

/** @typedef {import('../types.js').Node} Node */
/** @typedef {import('../types.js').Task} Task */

export const RESERVATION_NOTE = 'Bars show what tasks have reserved of the capacity, not what they use.';

/** The tasks that have not ended, and failed ones that nothing replaces. @param {string} nodeId */
export function currentTasks(nodeId) {
  return tasksOfNode(nodeId).filter((task) => !hasEnded(task) || (hasFailed(task) && isWanted(task)));
}

/** Tasks with their names and states, problems first. @param {Task[]} tasks */
export function describeTasks(tasks) {
  return tasks.map((task) => ({ task, name: taskName(task), ...taskStatus(task) }))
    .sort((a, b) => SEVERITY[a.tone] - SEVERITY[b.tone] || compareNames(a.name, b.name));
}

/** @param {ReturnType<typeof describeTasks>[number]} described */
export function tile({ task, name, tone, text }) {
  const title = [name, text, taskReason(task)].filter(Boolean).join(': ');
  // Tiles are left out of the tab order because there are hundreds. The host's page lists the same links.
  return h('a', { key: task.id, class: `tile ${tone}`, href: href('services', task.service), title, 'aria-label': title, tabindex: -1 },
    icon(tone), h('span', { class: 'truncate' }, name));
}

/** @param {Node} node */
export function roleTag(node) {
  if (node.leader) return h('span', { class: 'tag leader' }, icon('leader'), 'Leader');
  return tag(node.role === 'manager' ? 'Manager' : 'Worker');
}

/**
 * What is reserved on some hosts, of their capacity.
 * @param {Node[]} nodes
 * @returns {{name: string, percent: number, text: string, bar: HTMLElement}[]}
 */
export function reservations(nodes) {
  const sum = (/** @type {'cpus' | 'memory' | 'reservedCpus' | 'reservedMemory'} */ field) =>
    nodes.reduce((total, node) => total + node[field], 0);
  /** @param {string} name @param {number} reserved @param {number} capacity @param {string} text */
  const resource = (name, reserved, capacity, text) => {
    const percent = capacity > 0 ? Math.round((100 * reserved) / capacity) : 0;
    return { name, percent, text, bar: meter(reserved, capacity, `${name} reserved`, percent >= 90 ? 'warn' : undefined) };
  };
  const cores = sum('cpus');
  return [
    resource('CPU', sum('reservedCpus'), cores, `${number(sum('reservedCpus'))} of ${number(cores)} ${cores === 1 ? 'core' : 'cores'}`),
    resource('Memory', sum('reservedMemory'), sum('memory'), `${bytes(sum('reservedMemory'))} of ${bytes(sum('memory'))}`),
  ];
}

/** @param {string} label @param {import('../dom.js').Child} value @param {...import('../dom.js').Child} below */
export function stat(label, value, ...below) {
  return h('div', { class: 'card stat' },
    h('span', { class: 'stat-label' }, label), h('span', { class: 'stat-value truncate' }, value), ...below);
}

/** @param {Node[]} nodes */
export function reservationStats(nodes) {
  return reservations(nodes).map(({ name, percent, text, bar }) =>
    stat(`${name} reserved`, `${percent} %`, bar, h('span', { class: 'muted small' }, text)));
}
