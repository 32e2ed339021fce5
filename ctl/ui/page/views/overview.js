// The overview: whether everything is well, the cluster's totals, and the hosts with their tasks.

import { h, patch } from '../dom.js';
import { compareNames, number, plural } from '../format.js';
import { health } from '../health.js';
import { TONES, absent, isStale, problemLines, problemNotice, report, upcomingNotices } from '../problems.js';
import { state } from '../state.js';
import {
  SEVERITY, isProblem, isRolling, isServing, movePhase, nodeName, nodeStatus, serviceStatus, taskName, taskStatus, tasksToDrain,
  updatedReplicas,
} from '../status.js';
import { badge, empty, href, icon, listControls, matches, pageHead, showMore } from '../widgets.js';
import {
  RESOURCE_NOTE, currentTasks, describeTasks, resourceStats, resources, roleTag, stat, tile,
} from './host-parts.js';
import { timelinePanel } from './timeline.js';

/** @typedef {import('../types.js').Node} Node */
/** @typedef {import('../types.js').Task} Task */
/** @typedef {import('../widgets.js').Tone} Tone */

const HOSTS_AT_ONCE = 24;
const PROBLEMS_AT_FIRST = 5;
const PROBLEMS_AT_ONCE = 50;
const ACTIVITIES_MAX = 5;
const TILES_PER_HOST = 12;

/** @type {[Tone, string][]} */
const LEGEND = [['ok', 'Running'], ['busy', 'Starting'], ['warn', 'Waiting, not ready or of a failed update'], ['bad', 'Failed or lost'], ['idle', 'Stopping']];

/** @param {number} busy how many services are starting or updating @returns {[Tone, string, string]} */
function verdict(busy) {
  const unchecked = report.Unchecked.join(' ');
  if (state.outage || isStale()) return ['warn', 'The current state is unknown', unchecked];
  if (report.Frozen) {
    return ['bad', "The cluster's state is frozen", `What is shown may be out of date, and the tasks of a failed host are not replaced. ${unchecked}`];
  }
  if (!report.Healthy) return ['warn', 'Not everything was checked', unchecked];
  if (report.FloatingAddresses.some(({ State }) => State !== 'held')) return ['ok', 'No problem is known', 'A floating address has not arrived yet.'];
  if (busy > 0) return ['ok', 'No problems', `${plural(busy, 'service is', 'services are')} starting, updating or running a job.`];
  return ['ok', absent('Everything is healthy', 'Your stacks are healthy'), state.services.size > 0 ? '' : absent('There are no services yet.', 'They have no services yet.')];
}

/** Drains, moves and updates that are under way. @returns {Generator<{kind: string, name: string, what: string, detail: string, link: string}>} */
function* activities() {
  for (const node of state.nodes.values()) {
    const left = tasksToDrain(node);
    if (left > 0) yield { kind: 'Host', name: node.name, what: 'is draining', detail: `${plural(left, 'task is', 'tasks are')} left.`, link: href('hosts', node.id) };
  }
  for (const volume of state.volumes.values()) {
    if (!volume.move) continue;
    yield { kind: 'Volume', name: volume.name, what: `is ${volume.move === 'move' ? 'moving' : 'failing over'} to ${volume.moveTo}`, detail: movePhase(volume), link: href('volumes') };
  }
  for (const service of state.services.values()) {
    const status = isRolling(service) && serviceStatus(service);
    if (!status || status.tone !== 'busy') continue;
    const detail = `${number(Math.min(updatedReplicas(service), service.wanted))} of ${plural(service.wanted, 'replica')} replaced.`;
    yield { kind: 'Service', name: service.name, what: `is ${status.text.toLowerCase()}`, detail, link: href('services', service.id) };
  }
}

function activityList() {
  const rows = [];
  for (const { kind, name, what, detail, link } of activities()) {
    rows.push(h('li', { key: `${link} ${name}` }, h('a', { class: 'activity busy', href: link }, icon('busy'),
      h('span', null, `${kind} `, h('strong', null, name), ` ${what}`), h('span', { class: 'muted' }, detail))));
    if (rows.length === ACTIVITIES_MAX) break;
  }
  return rows.length > 0 && h('ul', { key: 'activities', class: 'activities', 'aria-label': 'Under way' }, rows);
}

/** The banner is the worst problem, unless the list may be out of date. @param {number} busy @param {number} limit @param {() => void} onMore */
function healthCard(busy, limit, onMore) {
  const worst = !state.outage && !isStale() && !report.Frozen && report.Problems[0];
  const [tone, title, text] = worst ? [TONES[worst.Severity], '', report.Unchecked.join(' ')] : verdict(busy);
  const notes = [text && h('p', null, text),
    ...report.FloatingAddresses.map(({ Address, Node, State }) => h('p', null, 'The floating address ', h('code', null, Address),
      { held: ` is held by ${Node}.`, moving: ` is moving to ${Node}.`, unheld: ' has no holder.' }[State])),
    ...report.PausedRoutes.map(({ Name, Allow }) => h('p', null, h('strong', null, `${Name} is paused`), Allow.length > 0 && ` for all but ${Allow.join(', ')}`,
      '. End that with ', h('code', null, `ctl route resume ${Name}`), '.')),
    report.NoBackups && !worst && h('p', null, 'The cluster makes no backups by itself. Set them up with ', h('code', null, 'ctl backup configure'), '.')];
  return h('section', { class: 'card health' },
    h('div', { class: `verdict ${tone}` }, h('span', { class: 'verdict-mark' }, icon(tone)),
      h('div', { role: 'status' }, worst ? problemLines(worst, 'h2') : [h('h2', null, title), h('div', { class: 'muted' }, notes)])),
    report.Problems.slice(worst ? 1 : 0, limit).map(problemNotice), upcomingNotices().slice(0, limit),
    showMore(limit, Math.max(report.Problems.length, report.Upcoming.length), onMore), activityList(), worst && h('div', { class: 'notes muted small' }, notes));
}

/** @param {number} part @param {number} whole */
function ratio(part, whole) {
  return [number(part), h('small', null, ` of ${number(whole)}`)];
}

/** @param {string} text */
function note(text) {
  return h('span', { class: 'muted small' }, text);
}

/** @param {Node[]} nodes */
function hostsNote(nodes) {
  const down = nodes.filter((node) => node.state === 'down').length;
  const inactive = nodes.filter((node) => node.availability !== 'active').length;
  if (down > 0) return `${number(down)} down`;
  return inactive > 0 ? `${number(inactive)} paused or drained` : 'None down';
}

/** @param {Node[]} nodes */
function totals(nodes) {
  const meantToRun = [...state.services.values()].filter((service) => !['stopped', 'completed', 'scheduled'].includes(service.state));
  const healthy = meantToRun.filter((service) => service.running > 0 && !isProblem(serviceStatus(service)));
  const ready = nodes.filter((node) => node.state === 'ready');
  const managers = nodes.filter((node) => node.role === 'manager');
  const reachable = managers.filter((node) => node.reachability === 'reachable').length;
  const leader = nodes.find((node) => node.leader);
  const stacks = new Set([...state.services.values()].map((service) => service.stack).filter(Boolean));
  const live = [...state.tasks.values()].filter((task) => !['bad', 'idle'].includes(taskStatus(task).tone));
  const running = live.filter(isServing).length;
  const starting = live.length - running;
  return h('div', { class: 'stats totals' },
    stat('Hosts ready', ratio(ready.length, nodes.length), note(hostsNote(nodes))),
    stat('Services healthy', ratio(healthy.length, meantToRun.length), note(plural(stacks.size, 'stack'))),
    stat('Tasks running', number(running), note(starting > 0 ? `${number(starting)} more to come` : 'None waiting')),
    stat(state.outage ? 'Last known leader' : 'Leader', leader ? h('a', { href: href('hosts', leader.id) }, nodeName(leader.id)) : 'None',
      note(`${number(reachable)} of ${plural(managers.length, 'manager')} up`)),
    resourceStats(ready));
}

/** @param {Task[]} tasks @param {string} link where all of them are listed */
function tiles(tasks, link) {
  if (tasks.length === 0) return h('p', { class: 'no-tiles muted small' }, absent('No tasks', 'No tasks of your stacks'));
  const shown = tasks.length > TILES_PER_HOST ? TILES_PER_HOST - 1 : tasks.length;
  return h('div', { class: 'tiles' }, describeTasks(tasks).slice(0, shown).map(tile),
    tasks.length > shown && h('a', { key: 'more', class: 'tile idle', href: link, tabindex: -1 }, `+ ${number(tasks.length - shown)} more`));
}

/** @param {{node: Node, tasks: Task[]}} host */
function hostCard({ node, tasks }) {
  const status = nodeStatus(node);
  const link = href('hosts', node.id);
  return h('article', { key: node.id, class: `card host ${isProblem(status) ? `troubled ${status.tone}` : ''}` },
    h('header', null,
      h('h3', { class: 'truncate' }, h('a', { href: link, title: node.name }, nodeName(node.id))), roleTag(node), badge(status.tone, status.text)),
    h('p', { class: 'muted small truncate' }, [node.address, plural(currentTasks(node.id).length, 'task')].filter(Boolean).join(' · ')),
    h('div', { class: 'resources small' }, resources([node]).map(({ name, text, bar }) =>
      h('div', null, h('div', { class: 'toolbar' }, h('span', null, name), h('span', { class: 'muted' }, text)), bar))),
    tiles(tasks, link));
}

/** @param {Task[]} tasks */
function unassignedCard(tasks) {
  return tasks.length > 0 && h('article', { key: 'unassigned', class: 'card host unassigned' },
    h('header', null, h('h3', null, 'Without a host')),
    h('p', { class: 'muted small' }, `${plural(tasks.length, 'task waits', 'tasks wait')} to be scheduled`),
    tiles(tasks, href('services')));
}

/** @param {string} nodeId @param {string} filter */
function matchingTasks(nodeId, filter) {
  return currentTasks(nodeId).filter((task) => !filter || matches(filter, taskName(task), taskStatus(task).text));
}

/** The hosts that match, with all their tasks, and the other hosts with those that match. @param {Node[]} nodes @param {string} filter */
function selectHosts(nodes, filter) {
  const hosts = [];
  for (const node of nodes) {
    const status = nodeStatus(node);
    const itself = !filter || matches(filter, node.name, node.address, node.role, node.leader ? 'leader' : '', status.text,
      ...Object.entries(node.labels).map(([name, value]) => `${name}=${value}`));
    const tasks = matchingTasks(node.id, itself ? '' : filter);
    if (!itself && tasks.length === 0) continue;
    const rank = isProblem(status) ? SEVERITY[status.tone] : SEVERITY.ok - Number(tasks.some((task) => isProblem(taskStatus(task))));
    hosts.push({ node, tasks, rank });
  }
  return hosts.sort((a, b) => a.rank - b.rank || compareNames(a.node.role, b.node.role) || compareNames(a.node.name, b.node.name));
}

/** @param {Node[]} nodes @param {ReturnType<typeof listControls>} list */
function hostsSection(nodes, list) {
  const hosts = selectHosts(nodes, list.text());
  const unassigned = matchingTasks('', list.text());
  return [
    h('div', { class: 'toolbar' },
      h('div', null, h('h2', null, 'Hosts'), h('p', { class: 'muted small' }, health.error ? `The usage is not known. ${health.error}` : RESOURCE_NOTE)),
      list.box('Filter by host, label or task')),
    hosts.length + unassigned.length > 0
      ? h('div', { class: 'hosts' }, list.shown(hosts).map(hostCard), unassignedCard(unassigned))
      : h('div', { class: 'card' }, empty('Nothing matches the filter', 'It looks at the names, addresses, roles, labels and states of hosts, and at their tasks.')),
    h('div', { class: 'row legend small muted' }, 'Tasks:', LEGEND.map(([tone, text]) => h('span', { class: tone }, icon(tone), text))),
    list.more(hosts),
  ];
}

/** @param {HTMLElement} root */
export function mount(root) {
  const summary = h('div', { class: 'column' });
  const hosts = h('section', { class: 'column hosts-section' });
  const list = listControls(HOSTS_AT_ONCE, drawHosts);
  const timeline = timelinePanel(null, update);
  let problemLimit = PROBLEMS_AT_FIRST;

  function moreProblems() {
    problemLimit += PROBLEMS_AT_ONCE;
    update();
  }

  /** Typing into the filter redraws only this part, because the summary visits every task. */
  function drawHosts() {
    patch(hosts, hostsSection([...state.nodes.values()], list));
  }

  function update() {
    const nodes = [...state.nodes.values()];
    const statuses = [...state.services.values()].map(serviceStatus);
    patch(summary,
      pageHead('Overview', { subtitle: state.cluster && `Cluster ${state.cluster.name} · ${state.cluster.id}` }),
      healthCard(statuses.filter(({ tone }) => tone === 'busy').length, problemLimit, moreProblems),
      totals(nodes), timeline.draw());
    drawHosts();
  }

  root.replaceChildren(summary, hosts);
  return { update, close: timeline.close };
}
