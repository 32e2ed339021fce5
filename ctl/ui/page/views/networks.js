// Networks: their subnets and services, and what `ctl network check` finds between the hosts.

import { errorText, postJson } from '../api.js';
import { h, patch } from '../dom.js';
import { capitalize, compareNames, plural, shortId } from '../format.js';
import { failingPaths } from '../health.js';
import { absent } from '../problems.js';
import { state } from '../state.js';
import { nodeName } from '../status.js';
import { badge, card, empty, filterBox, matches, notice, pageHead, showMore, tag, timeAgo } from '../widgets.js';
import { cell, hostLink, muted, PAGE_ROWS, records, serviceLinks } from './records.js';

/** @typedef {import('../types.js').Network} Network */
/** @typedef {import('../types.js').Service} Service */
/** @typedef {{node: string, network: string, what: string, object: string, problem: string}} Problem */
/** @typedef {{checked: number, unchecked: {node: string, error: string}[], problems: Problem[], warnings: Problem[], omitted: number}} Result */

const HEADINGS = ['Name', 'Status', 'Subnets', 'Driver', 'Services'];
// Every host probes every other one, so a larger cluster is checked only on request.
const AUTOMATIC_HOSTS_MAX = 50;
const FRESH_MS = 60000;
const UNCHECKED_MAX = 5;
const WARNINGS_MAX = 5;

/** The last check, which outlives the view. */
const check = { running: false, time: 0, error: '', paths: /** @type {string | null} */ (null), result: /** @type {Result | null} */ (null), onChange() {} };

async function runCheck() {
  if (check.running) return;
  check.running = true;
  check.onChange();
  try {
    check.result = await postJson('/api/networks/check', {});
    check.time = Date.now();
    check.error = '';
  } catch (error) {
    check.error = errorText(error);
  }
  check.running = false;
  check.onChange();
}

/** @param {string} id */
function networkName(id) {
  return id ? state.networks.get(id)?.name ?? shortId(id) : '(host)';
}

/** The problems of the last check, and the paths that hosts report as silent now. @returns {Problem[]} */
function allProblems() {
  const checked = check.result?.problems ?? [];
  const live = failingPaths().filter(({ from, to, network }) => !checked.some((listed) =>
    listed.what === 'path' && listed.node === from && listed.network === network && listed.object.split(' ').includes(nodeName(to)))).map(({ from, to, network }) =>
    ({ node: from, network, what: 'path', object: `to ${nodeName(to)}`, problem: 'no answer to probes; "Check now" tells more' }));
  return [...checked, ...live];
}

/** @param {Problem} problem */
function problemRow({ node, network, what, object, problem }) {
  return h('tr', { key: [node, network, what, object, problem].join(' ') },
    cell('Host', hostLink(node, shortId(node))),
    cell('What', what === 'path' ? h('strong', null, `Path ${object}`) : [tag(what), ' ', object]),
    cell('Network', networkName(network)),
    cell('Problem', h('span', { class: 'bad toned' }, capitalize(problem))));
}

/** @param {Problem[]} problems */
function verdict(problems) {
  const { checked, unchecked, omitted } = check.result ?? { checked: 0, unchecked: [], omitted: 0 };
  const paths = problems.filter((problem) => problem.what === 'path').length;
  const others = problems.length - paths + omitted;
  return [
    paths > 0 && badge('bad', plural(paths, 'failing path')),
    others > 0 && badge('warn', plural(others, 'other problem')),
    unchecked.length > 0 && badge('warn', `${plural(unchecked.length, 'host')} not checked`),
    paths + others === 0 && checked > 0 && badge('ok', `No problems on ${plural(checked, 'host')}`),
  ];
}

/** @param {Problem[]} problems @param {number} limit @param {() => void} onMore */
function checkCard(problems, limit, onMore) {
  const { result, running, error, time } = check;
  const unchecked = result?.unchecked ?? [];
  const warnings = result?.warnings ?? [];
  const notes = [
    error && notice('bad', `The check has failed: ${error}`),
    ...unchecked.slice(0, UNCHECKED_MAX).map((host) =>
      notice('warn', hostLink(host.node, shortId(host.node)), ` was not checked: ${host.error}`)),
    unchecked.length > UNCHECKED_MAX && muted(`and ${plural(unchecked.length - UNCHECKED_MAX, 'more host')}`),
    ...warnings.slice(0, WARNINGS_MAX).map(({ node, object, problem }) =>
      notice('warn', hostLink(node, shortId(node)), `: ${object}: ${problem}`)),
    warnings.length > WARNINGS_MAX && muted(`and ${plural(warnings.length - WARNINGS_MAX, 'more warning')}`),
    result?.omitted && muted(`The list leaves out ${plural(result.omitted, 'problem')}.`),
    problems.length === 0 && h('p', { class: 'muted' }, 'As with ', h('code', null, 'ctl network check'),
      ', each host probes the others with small and large packets, and compares its kernel’s configuration with the intended one.'),
  ].filter(Boolean);
  return h('section', { class: 'card', key: 'check', id: 'network-check', 'aria-busy': String(running) },
    h('div', { class: 'card-head check-head' },
      h('div', { class: 'row', role: 'status' }, h('h2', null, 'Paths between hosts'), verdict(allProblems())),
      h('div', { class: 'row' },
        result && h('span', { class: 'muted small' }, 'Checked ', timeAgo(time)),
        h('button', { key: 'run', class: 'button', type: 'button', onclick: runCheck }, running ? 'Checking…' : 'Check now'))),
    notes.length > 0 && h('div', { class: 'card-body check-notes' }, notes),
    problems.length > 0 && records(['Host', 'What', 'Network', 'Problem'], problems.slice(0, limit).map(problemRow)),
    showMore(limit, problems.length, onMore));
}

/** @returns {Map<string, Service[]>} by the network's ID */
function servicesByNetwork() {
  /** @type {Map<string, Service[]>} */
  const users = new Map([...state.networks.keys()].map((id) => [id, []]));
  const ingress = [...state.networks.values()].find((network) => network.ingress);
  for (const service of [...state.services.values()].sort((a, b) => compareNames(a.name, b.name))) {
    const ids = new Set(service.networks);
    if (ingress && service.ports.some((port) => port.mode === 'ingress')) ids.add(ingress.id);
    for (const id of ids) users.get(id)?.push(service);
  }
  return users;
}

/** @param {Network} network @param {number} users @param {number} problems */
function statusOf(network, users, problems) {
  if (network.error) return badge('bad', 'Failed');
  if (problems > 0) return badge('bad', plural(problems, 'problem'));
  if (network.fullness > 0) return badge('warn', `Over ${network.fullness} % full`);
  if (network.warning) return badge('warn', 'Warning');
  return users > 0 ? badge('ok', 'In use') : badge('idle', absent('No services', 'None of your services'));
}

/** @param {Network} network @param {Service[]} users @param {Problem[]} all */
function networkRow(network, users, all) {
  const problems = all.filter((problem) => problem.network === network.id).length;
  const options = /** @type {const} */ (['ingress', 'encrypted', 'internal', 'attachable']).filter((name) => network[name]);
  const message = network.error || network.warning;
  return [
    h('tr', { key: network.id },
      h('td', null, h('div', { class: 'row' }, h('strong', null, network.name),
        options.map((name) => tag(name === 'ingress' ? 'published ports' : name)))),
      cell('Status', statusOf(network, users.length, problems)),
      cell('Subnets', network.subnets.map((subnet) => h('div', { class: 'mono nowrap' }, subnet)),
        network.subnets.length === 0 && muted('Per host')),
      cell('Driver', network.driver, network.mtu > 0 && h('div', { class: 'muted small nowrap' }, `MTU ${network.mtu}`)),
      cell('Services', serviceLinks(users))),
    message && h('tr', { key: `${network.id} message`, class: 'detail' },
      h('td', { colspan: HEADINGS.length }, notice(network.error ? 'bad' : 'warn', capitalize(message)))),
  ];
}

/** @param {HTMLElement} root */
export function mount(root) {
  let filter = '';
  let limit = PAGE_ROWS;
  let problemLimit = PAGE_ROWS / 10;

  /** A small cluster is checked again when a path fails or recovers, so that the list does not keep an old result. */
  function checkIfDue() {
    const paths = failingPaths().map(({ from, to, network }) => from + to + network).sort().join();
    if (state.nodes.size > AUTOMATIC_HOSTS_MAX || state.outage || check.running || paths === check.paths) return;
    check.paths = paths;
    runCheck();
  }

  function update() {
    checkIfDue();
    const users = servicesByNetwork();
    const usersOf = (/** @type {Network} */ network) => users.get(network.id) ?? [];
    const networks = [...state.networks.values()]
      .filter((network) => matches(filter, network.name, ...network.subnets, ...usersOf(network).map((service) => service.name)))
      .sort((a, b) => Number(b.driver === 'overlay') - Number(a.driver === 'overlay') || compareNames(a.name, b.name));
    const all = allProblems();
    const problems = all
      .filter((row) => matches(filter, networkName(row.network), state.nodes.get(row.node)?.name ?? '', row.object))
      .sort((a, b) => Number(b.what === 'path') - Number(a.what === 'path'));
    const box = filterBox('Filter networks', (text) => { filter = text; update(); });
    patch(root,
      pageHead('Networks', { subtitle: 'The networks of the cluster, and whether packets pass between its hosts.', actions: box }),
      checkCard(problems, problemLimit, () => { problemLimit += PAGE_ROWS; update(); }),
      card(plural(networks.length, 'network'),
        networks.length === 0 ? empty(filter ? 'No network matches the filter' : absent('There are no networks', 'Your stacks have no networks'))
          : records(HEADINGS, networks.slice(0, limit).map((network) => networkRow(network, usersOf(network), all))),
        showMore(limit, networks.length, () => { limit += PAGE_ROWS; update(); })));
  }

  if (Date.now() - check.time > FRESH_MS) check.paths = null;
  check.onChange = update;
  return { update, close() { check.onChange = () => {}; } };
}
