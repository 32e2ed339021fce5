// Finds what is wrong in the cluster, and why.

import { ago, capitalize, clock, compareNames, number, plural } from './format.js';
import { state, tasksOfService } from './state.js';
import {
  SEVERITY, hasEnded, hasFailed, isJob, isProblem, isWanted, nodeName, recentFailures, serviceStatus, taskReason, taskStatus,
} from './status.js';
import { href } from './widgets.js';

/** @typedef {import('./types.js').Node} Node */
/** @typedef {import('./types.js').Service} Service */
/** @typedef {import('./widgets.js').Tone} Tone */
/** A tone, the end of a sentence that begins with the subject, and the reason. @typedef {[Tone, string, string]} Finding */
/** @typedef {{tone: Tone, kind: string, name: string, what: string, reason: string, link: string}} Problem */

const KINDS = ['Host', 'Service', 'Volume', 'Network'];

/** @param {Node} node @returns {Generator<Finding>} */
export function* nodeFindings(node) {
  if (node.state !== 'ready') {
    const since = node.since ? `Since ${clock(node.since)}` : '';
    const reason = [since, node.message].filter(Boolean).join(': ');
    yield node.state === 'down' ? ['bad', 'is down', reason] : ['warn', 'is not connected', reason];
  } else {
    if (node.reachability === 'unreachable') yield ['bad', 'is unreachable as a manager', 'The leader gets no answer from its manager.'];
    if (node.diskFull) yield ['warn', 'takes no new tasks', node.diskFull];
    if (node.faults.length > 0) yield ['warn', 'is impaired', node.faults.join('; ')];
  }
  if (node.certificateExpiresAt && node.certificateExpiresAt < Date.now()) {
    yield ['bad', 'has an expired certificate', `It expired ${ago(node.certificateExpiresAt)}. See "ctl swarm renew".`];
  }
}

/** The most telling cause among a service's tasks. @param {Service} service */
function reasonFromTasks(service) {
  const tasks = tasksOfService(service.id);
  const waiting = tasks.filter((task) => isWanted(task) && !hasEnded(task) && taskStatus(task).tone !== 'ok');
  const blocked = waiting.find((task) => task.error);
  if (blocked) return taskReason(blocked);
  const failed = recentFailures(tasks)[0] ?? tasks.filter(hasFailed).sort((a, b) => b.since - a.since)[0];
  const lost = waiting.find((task) => state.nodes.get(task.node)?.state === 'down');
  if (lost) return `A task is on ${nodeName(lost.node)}, which is down.`;
  if (failed) return `A task failed${failed.node ? ` on ${nodeName(failed.node)}` : ''} ${ago(failed.since)}: ${taskReason(failed) || failed.state}`;
  const [slow] = waiting;
  if (slow) return `A task has been in the state "${taskStatus(slow).text}" since ${clock(slow.since)}.`;
  return 'Its tasks have ended and were not restarted.';
}

/** @param {Service} service @returns {Generator<Finding>} */
export function* serviceFindings(service) {
  const status = serviceStatus(service);
  if (!isProblem(status)) return;
  const { tone } = status;
  if (service.updateState.endsWith('paused') && service.canary !== 'waiting') {
    const failed = tasksOfService(service.id).some((task) => hasFailed(task) && !task.outdated);
    yield [tone, `has a paused ${service.updateState === 'paused' ? 'update' : 'rollback'}`,
      failed ? reasonFromTasks(service) : service.updateMessage];
  } else if (service.error) {
    yield [tone, 'has an error', service.error];
  } else if (service.lastRun === 'timed out') {
    yield [tone, 'has failed', 'Its last run timed out.'];
  } else if (isJob(service) || service.schedule) {
    yield [tone, tone === 'bad' ? 'has failed' : 'has not completed', reasonFromTasks(service)];
  } else if (service.running < service.wanted) {
    yield [tone, `runs ${number(service.running)} of ${plural(service.wanted, 'replica')}`, reasonFromTasks(service)];
  } else {
    yield [tone, status.text === 'Restarting' ? 'keeps restarting' : 'cannot finish its update', reasonFromTasks(service)];
  }
}

/** @param {import('./types.js').Volume} volume @returns {Generator<Finding>} */
function* volumeFindings(volume) {
  if (volume.missing) {
    yield ['bad', 'is missing', `The host ${volume.holderName} no longer has it.`];
  } else if (state.nodes.get(volume.holder)?.state === 'down') {
    yield ['bad', 'is not available', `Its data is on ${volume.holderName}, which is down.`];
  }
  if (volume.moveError) yield ['warn', 'was not moved', volume.moveError];
  if (volume.standbyError) yield ['warn', 'has no current standby copy', volume.standbyError];
}

/** @param {import('./types.js').Network} network @returns {Generator<Finding>} */
function* networkFindings(network) {
  if (network.error) yield ['bad', 'has an error', network.error];
  if (network.warning) yield ['warn', 'has a warning', network.warning];
  if (network.fullness) yield ['warn', 'is running out of addresses', `At least ${network.fullness} % of them are in use.`];
}

/** @returns {Problem[]} */
function findProblems() {
  /** @type {Problem[]} */
  const found = [];
  /** @param {string} kind @param {string} name @param {Iterable<Finding>} findings @param {string[]} path */
  const add = (kind, name, findings, path) => {
    for (const [tone, what, reason] of findings) found.push({ tone, kind, name, what, reason: sentence(reason), link: href(...path) });
  };
  for (const node of state.nodes.values()) add('Host', nodeName(node.id), nodeFindings(node), ['hosts', node.id]);
  for (const service of state.services.values()) add('Service', service.name, serviceFindings(service), ['services', service.id]);
  for (const volume of state.volumes.values()) add('Volume', volume.name, volumeFindings(volume), ['volumes']);
  for (const network of state.networks.values()) add('Network', network.name, networkFindings(network), ['networks']);
  // A host's problem comes before those of services, because it is often their cause.
  return found.sort((a, b) => SEVERITY[a.tone] - SEVERITY[b.tone] || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) ||
    compareNames(a.name, b.name));
}

/** Capitalizes a daemon's message, unless it begins with a path or the like. @param {string} reason */
export function sentence(reason) {
  return /^[a-z]+ /.test(reason) ? capitalize(reason) : reason;
}

let cache = { key: '', found: /** @type {Problem[]} */ ([]) };

/** All problems, the worst first. */
export function problems() {
  const key = `${state.revision} ${Math.floor(Date.now() / 1000)}`;
  if (cache.key !== key) cache = { key, found: findProblems() };
  return cache.found;
}
