// The page of one host: its problems, details, labels, volumes and tasks.

import { nodeActions } from '../actions.js';
import { h, patch } from '../dom.js';
import { bytes, capitalize, clock, compareNames, number, plural } from '../format.js';
import { absent, problemNotice, problemsOf, sentence, upcomingNotices } from '../problems.js';
import { state, tasksOfNode } from '../state.js';
import { isServing, nodeName, nodeStatus, taskReason } from '../status.js';
import { badge, card, empty, facts, href, listControls, matches, notice, pageHead, table, tag, timeAgo } from '../widgets.js';
import { currentTasks, describeTasks, resourceStats, roleTag, stat } from './host-parts.js';

/** @typedef {import('../types.js').Node} Node */

const TASKS_AT_ONCE = 25;
const VOLUMES_AT_MOST = 20;
/** @type {[string, string][]} */
const CRUMBS = [['Overview', '#/']];
/** @type {Record<string, string>} */
const AVAILABILITY = { active: 'It gets new tasks while it is ready', pause: 'It keeps its tasks and gets no new ones', drain: 'Its tasks move to other hosts' };

/** @param {Node} node */
function hostStats(node) {
  const tasks = currentTasks(node.id);
  const running = tasks.filter(isServing).length;
  return h('div', { key: 'stats', class: 'stats' },
    stat('Tasks running', [number(running), h('small', null, ` of ${number(tasks.length)}`)],
      h('span', { class: 'muted small' }, node.maxTasks ? `The limit is ${plural(node.maxTasks, 'task')}` : 'No limit')),
    stat('Availability', capitalize(node.availability), h('span', { class: 'muted small' }, AVAILABILITY[node.availability])),
    resourceStats([node], true));
}

/** @param {Node} node */
function detailsCard(node) {
  return card('Details', h('div', { class: 'card-body' }, facts([
    ['ID', h('code', null, node.id)],
    ['State', [capitalize(node.state), node.since > 0 && ` since ${clock(node.since)}`]],
    ['Role', [capitalize(node.role), node.reachability && `, ${node.leader ? 'leader' : node.reachability}`]],
    ['Address', node.address],
    ['Platform', node.platform],
    ['Skep', node.version],
    ['Engine', node.engineVersion],
    ['Certificate expires', node.certificateExpiresAt > 0 && clock(node.certificateExpiresAt)],
    ['Drain deadline', node.drainDeadline > 0 && clock(node.drainDeadline)],
  ])));
}

/** @param {Node} node */
function labelsCard(node) {
  const labels = Object.entries(node.labels).sort(([a], [b]) => compareNames(a, b));
  return card('Labels', h('div', { class: 'card-body row' }, labels.length > 0
    ? labels.map(([name, value]) => tag(value ? `${name}=${value}` : name))
    : h('span', { class: 'muted' }, 'None. Add one with ', h('code', null, 'ctl node update --label-add'), '.')));
}

/** @param {Node} node */
function volumesCard(node) {
  const volumes = [...state.volumes.values()]
    .filter((volume) => volume.holder === node.id || (volume.standby && volume.standby === node.name))
    .sort((a, b) => compareNames(a.name, b.name));
  if (volumes.length === 0) return card('Volumes', h('p', { class: 'card-body muted' }, 'This host holds no volume of a service.'));
  return card('Volumes',
    table(['Name', 'Copy', 'Size', 'Last backup'], volumes.slice(0, VOLUMES_AT_MOST).map((volume) => {
      const held = volume.holder === node.id;
      return h('tr', { key: volume.id },
        h('td', { class: 'wrap' }, h('a', { href: href('volumes') }, volume.name)),
        h('td', null, held && volume.missing ? badge('bad', 'Missing') : tag(held ? 'Holder' : 'Standby')),
        h('td', { class: 'nowrap' }, volume.size ? bytes(volume.size > 1 ? volume.size : 0) : '–'),
        h('td', { class: 'nowrap' }, volume.backedUpAt ? timeAgo(volume.backedUpAt) : 'Never'));
    })),
    volumes.length > VOLUMES_AT_MOST && h('div', { class: 'more' }, h('a', { href: href('volumes') }, `${number(volumes.length - VOLUMES_AT_MOST)} more`)));
}

/** @param {ReturnType<typeof describeTasks>[number]} described */
function taskRow({ task, name, tone, text }) {
  const reason = sentence(taskReason(task));
  return h('tr', { key: task.id },
    h('td', { class: 'wrap' }, task.service ? h('a', { href: href('services', task.service) }, name) : name,
      reason && h('div', { class: 'muted small' }, reason)),
    h('td', null, badge(tone, text)),
    h('td', { class: 'nowrap muted' }, task.since > 0 && timeAgo(task.since)),
    h('td', { class: 'muted' }, h('code', null, task.id)));
}

/** @param {HTMLElement} root @param {{id: string}} params */
export function mount(root, { id }) {
  const list = listControls(TASKS_AT_ONCE, update);
  let withEnded = false;

  function toggleEnded() {
    withEnded = !withEnded;
    update();
  }

  function tasksCard() {
    const tasks = describeTasks(withEnded ? tasksOfNode(id) : currentTasks(id))
      .filter(({ task, name, text }) => matches(list.text(), name, text, task.id));
    return h('section', { key: 'tasks', class: 'card host-tasks' },
      h('div', { class: 'card-head toolbar' }, h('h2', null, 'Tasks'), h('div', { class: 'row' },
        h('button', { class: 'button', type: 'button', 'aria-pressed': String(withEnded), onclick: toggleEnded }, 'Show ended tasks'),
        list.box('Filter tasks'))),
      tasks.length > 0
        ? table(['Task', 'State', 'Changed', 'ID'], list.shown(tasks).map(taskRow))
        : empty(list.text() ? 'No task matches the filter' : absent('This host has no tasks', 'This host has no tasks of your stacks')),
      list.more(tasks));
  }

  function update() {
    const node = state.nodes.get(id);
    if (!node) {
      patch(root, pageHead('Host not found', { crumbs: CRUMBS }),
        h('div', { class: 'card' }, empty('The cluster has no host with this ID', 'It may have been removed.')));
      return;
    }
    const { tone, text } = nodeStatus(node);
    patch(root,
      pageHead(nodeName(id), { crumbs: CRUMBS, badges: [roleTag(node), badge(tone, text)], actions: nodeActions(node) }),
      node.unfitFor && !problemsOf(node).some(({ Code }) => Code === 'node-unfit')
        ? notice('bad', h('strong', null, `This host is unfit for ${node.unfitFor}.`), ' ', sentence(node.unfitReason ?? '')) : null,
      problemsOf(node).map(problemNotice), upcomingNotices(node.id),
      hostStats(node),
      tasksCard(),
      h('div', { key: 'details', class: 'columns' }, detailsCard(node), h('div', { class: 'column host-side' }, labelsCard(node), volumesCard(node))));
  }

  return { update, close() {} };
}
