// Finds what is wrong in the cluster, and why. The limits of ages are those of deploy/monitoring/alerts.yml.

import { ago, capitalize, clock, compareNames, duration, few, number, plural } from './format.js';
import { failingPaths, health } from './health.js';
import { state, tasksOfService } from './state.js';
import {
  SEVERITY, hasEnded, hasFailed, isJob, isProblem, isRetired, isWanted, nodeName, recentFailures, serviceStatus, taskReason,
  taskStatus,
} from './status.js';
import { href } from './widgets.js';

/** @typedef {import('./types.js').Node} Node */
/** @typedef {import('./types.js').Service} Service */
/** @typedef {import('./widgets.js').Tone} Tone */
/** A tone, the end of a sentence that begins with the subject, and the reason. @typedef {[Tone, string, string]} Finding */
/** @typedef {{tone: Tone, kind: string, name: string, what: string, reason: string, link: string}} Problem */

const KINDS = ['Cluster', 'Host', 'Service', 'Volume', 'Network'];
const MINUTE_MS = 60000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const BACKUP_AGE_MAX_MS = 2 * DAY_MS;
const FIRST_BACKUP_MS = 60 * MINUTE_MS;
const STANDBY_INTERVALS_MAX = 3;
const FIRST_STANDBY_MS = 15 * MINUTE_MS;
const ROOT_LIFE_MIN_MS = 30 * DAY_MS;
// Nodes renew their certificates before 80 % of the lifetime has passed.
const CERTIFICATE_AGE_MAX = 0.85;

/** @param {import('./types.js').Cluster} cluster @returns {Generator<Finding>} */
function* clusterFindings(cluster) {
  const { rootExpiresAt, backedUpAt } = health;
  const now = Date.now();
  if (rootExpiresAt > 0 && rootExpiresAt - now < ROOT_LIFE_MIN_MS) {
    yield ['bad', rootExpiresAt > now ? `has a root CA that expires in ${duration(rootExpiresAt - now)}` : 'has an expired root CA',
      'All certificates end with it. Run "ctl swarm ca --rotate".'];
  }
  if (backedUpAt !== null && now - backedUpAt > BACKUP_AGE_MAX_MS && now - cluster.createdAt > FIRST_BACKUP_MS) {
    yield ['warn', 'has no recent backup',
      `${backedUpAt ? `The last one was made ${ago(backedUpAt)}` : 'None was made yet'}. Run "ctl cluster backup FILE" on a manager.`];
  }
}

/**
 * Names the host that has the most failing paths first, because it is their likely cause, and names each path once.
 * @returns {Generator<[string, Finding]>} with the host's ID
 */
function* pathFindings() {
  let paths = failingPaths();
  while (paths.length > 0) {
    /** @type {Map<string, Set<string>>} */
    const peers = new Map();
    for (const { from, to } of paths) {
      peers.set(from, (peers.get(from) ?? new Set()).add(to));
      peers.set(to, (peers.get(to) ?? new Set()).add(from));
    }
    const [host, others] = [...peers].reduce((a, b) => ((b[1].size - a[1].size || compareNames(a[0], b[0])) > 0 ? b : a));
    const own = (/** @type {{from: string, to: string}} */ path) => path.from === host || path.to === host;
    const networks = [...new Set(paths.filter(own).map((path) => state.networks.get(path.network)?.name ?? ''))].sort(compareNames);
    yield [host, ['bad', `cannot reach ${few([...others].map(nodeName).sort(compareNames))}`,
      `Packets are lost in the ${networks.length > 1 ? 'networks' : 'network'} ${few(networks)}. Check the firewalls between these hosts.`]];
    paths = paths.filter((path) => !own(path));
  }
}

/** @param {Node} node @returns {Generator<Finding>} */
export function* nodeFindings(node) {
  if (isRetired(node)) return;
  if (node.state !== 'ready') {
    const since = node.since ? `Since ${clock(node.since)}` : '';
    const reason = [since, node.message].filter(Boolean).join(': ');
    yield node.state === 'down' ? ['bad', 'is down', reason] : ['warn', 'is not connected', reason];
  } else {
    if (node.reachability === 'unreachable') yield ['bad', 'is unreachable as a manager', 'The leader gets no answer from its manager.'];
    if (node.diskFull) yield ['warn', 'takes no new tasks', node.diskFull];
    if (node.faults.length > 0) yield ['warn', 'is impaired', node.faults.join('; ')];
  }
  const { certificateIssuedAt: issued, certificateExpiresAt: expires } = node;
  if (expires && expires < Date.now()) {
    yield ['bad', 'has an expired certificate', `It expired ${ago(expires)}. See "ctl swarm renew".`];
  } else if (issued && expires && Date.now() - issued > CERTIFICATE_AGE_MAX * (expires - issued)) {
    yield ['warn', `has a certificate that expires in ${duration(expires - Date.now())}`,
      'It was not renewed in time. Run "journalctl -u skep-agentd -u skep-managerd" on the host.'];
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

/** @param {import('./types.js').Volume} volume @returns {string} what is wrong with its standby copy, or "" */
function standbyProblem(volume) {
  const interval = health.standbyIntervals[volume.id];
  if (volume.standbyError || !interval) return volume.standbyError;
  if (volume.standbyAt > 0) {
    return Date.now() - volume.standbyAt > STANDBY_INTERVALS_MAX * interval
      ? `The copy on ${volume.standby} was taken ${ago(volume.standbyAt)}, but is due every ${duration(interval)}.` : '';
  }
  const young = [...state.services.values()]
    .some((service) => volume.services.includes(service.name) && Date.now() - service.updatedAt < FIRST_STANDBY_MS);
  return young || volume.move ? '' : 'No copy was made yet.';
}

/** @param {import('./types.js').Volume} volume @returns {Generator<Finding>} */
export function* volumeFindings(volume) {
  const claimed = volume.services.length > 0;
  const holder = state.nodes.get(volume.holder);
  if (volume.missing) {
    yield ['bad', 'is missing', `The host ${volume.holderName} no longer has it.`];
  } else if (holder ? holder.state === 'down' && (claimed || !isRetired(holder)) : claimed) {
    yield ['bad', 'is not available', `Its data is on ${volume.holderName}, which ${holder ? 'is down' : 'was removed'}.`];
  }
  if (volume.moveError) yield ['warn', 'was not moved', volume.moveError];
  const standby = standbyProblem(volume);
  if (standby) yield ['warn', 'has no current standby copy', standby];
  // A volume that was never backed up may be a cache.
  if (claimed && volume.backedUpAt > 0 && Date.now() - volume.backedUpAt > BACKUP_AGE_MAX_MS) {
    yield ['warn', 'has no recent backup', `The last one was made ${ago(volume.backedUpAt)}. Run "ctl volume backup ${volume.name} FILE".`];
  }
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
  if (state.cluster) add('Cluster', state.cluster.name, clusterFindings(state.cluster), []);
  for (const [id, finding] of pathFindings()) add('Host', nodeName(id), [finding], ['networks']);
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
  const key = `${state.revision} ${health.revision} ${Math.floor(Date.now() / 1000)}`;
  if (cache.key !== key) cache = { key, found: findProblems() };
  return cache.found;
}
