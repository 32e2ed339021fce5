// How a host is shown, both in the overview and on its own page.

import { h } from '../dom.js';
import { bytes, compareNames, number, plural } from '../format.js';
import { health } from '../health.js';
import { tasksOfNode } from '../state.js';
import { SEVERITY, taskName, taskReason, taskStatus } from '../status.js';
import { href, icon, meter, tag } from '../widgets.js';

/** @typedef {import('../types.js').Node} Node */
/** @typedef {import('../types.js').Task} Task */

export const RESOURCE_NOTE = 'Bars show what each host uses of its capacity. A mark shows what its tasks have reserved.';
const NEARLY_FULL_PERCENT = 90;

/** The tasks that have not ended, and failed ones that nothing replaces. @param {string} nodeId */
export function currentTasks(nodeId) {
  return tasksOfNode(nodeId).filter((task) => !task.ended || (task.failed && !task.unwanted));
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
 * @typedef {object} Resource
 * @property {string} name
 * @property {(node: Node) => number} capacity
 * @property {(node: Node) => number} reserved
 * @property {(node: Node) => number} used
 * @property {(value: number, capacity: number) => string} amount
 * @property {(value: number) => string} whole
 */

/** @type {Resource[]} */
const RESOURCES = [{
  name: 'CPU',
  capacity: (node) => node.cpus,
  reserved: (node) => node.reservedCpus,
  used: (node) => node.cpus * (health.usage[node.id]?.cpu ?? 0),
  amount: (cores) => number(Number(cores.toFixed(cores < 1 ? 2 : 1))),
  whole: (cores) => plural(cores, 'core'),
}, {
  name: 'Memory',
  capacity: (node) => node.memory,
  reserved: (node) => node.reservedMemory,
  used: (node) => health.usage[node.id]?.memory ?? 0,
  amount: (used, capacity) => bytes(used).replace(bytes(capacity).replace(/^\S+/, ''), ''),
  whole: bytes,
}, {
  name: 'Disk',
  capacity: (node) => health.usage[node.id]?.disk?.size ?? 0,
  reserved: () => 0,
  used: (node) => (health.usage[node.id]?.disk?.size ?? 0) - (health.usage[node.id]?.disk?.free ?? 0),
  amount: bytes,
  whole: bytes,
}];

/** What some hosts use and have reserved, of their capacity. Hosts whose usage is not known are left out, unless all are. @param {Node[]} nodes */
export function resources(nodes) {
  const measured = nodes.filter((node) => node.state === 'ready' && health.usage[node.id]);
  const known = measured.length > 0;
  const sum = (/** @type {(node: Node) => number} */ value) => (known ? measured : nodes).reduce((total, node) => total + value(node), 0);
  return RESOURCES.map((resource) => {
    const { name, amount, whole } = resource;
    const [capacity, reserved, used] = [sum(resource.capacity), sum(resource.reserved), known ? sum(resource.used) : 0];
    const share = (/** @type {number} */ value) => (capacity > 0 ? Math.min(100, Math.round((100 * value) / capacity)) : 0);
    const reservation = reserved > 0 ? `${whole(reserved)} reserved` : 'Nothing reserved';
    return {
      name,
      reservation,
      percent: known && capacity > 0 ? `${share(used)} %` : '–',
      text: capacity > 0 ? `${known ? amount(used, capacity) : '–'} of ${whole(capacity)}` : '–',
      bar: h('div', { class: 'gauge', title: known ? reservation : `The usage is not known. ${reservation}.` },
        meter(used, capacity, `${name} used`, share(used) >= NEARLY_FULL_PERCENT ? 'warn' : undefined),
        reserved > 0 && h('span', { class: 'mark', role: 'img', 'aria-label': reservation, style: { left: `${share(reserved)}%` } })),
    };
  });
}

/** @param {string} label @param {import('../dom.js').Child} value @param {...import('../dom.js').Child} below */
export function stat(label, value, ...below) {
  return h('div', { class: 'card stat' },
    h('span', { class: 'stat-label' }, label), h('span', { class: 'stat-value truncate' }, value), ...below);
}

/** @param {Node[]} nodes @param {boolean} [withReservation] */
export function resourceStats(nodes, withReservation) {
  // A sum of several disks would hide a full one.
  return resources(nodes).filter(({ name }) => withReservation || name !== 'Disk').map(({ name, percent, text, reservation, bar }) =>
    stat(`${name} used`, percent, bar, h('span', { class: 'muted small' }, text, withReservation && h('span', { class: 'line' }, reservation))));
}
