// What the rows of the state mean to a person: a tone and a word for each task, host and service.

import { capitalize, shortId } from './format.js';
import { state, tasksOfNode, tasksOfService } from './state.js';

/** @typedef {import('./types.js').Node} Node */
/** @typedef {import('./types.js').Service} Service */
/** @typedef {import('./types.js').Task} Task */
/** @typedef {import('./widgets.js').Tone} Tone */
/** @typedef {{tone: Tone, text: string}} Status */

/** Sorts the worst first. @type {Record<Tone, number>} */
export const SEVERITY = { bad: 0, warn: 1, busy: 2, ok: 3, idle: 4 };

const RECENT_MS = 5 * 60 * 1000;
const CRASH_LOOP_FAILURES = 3;
const FAILED = new Set(['failed', 'rejected', 'orphaned']);
const ENDED = new Set([...FAILED, 'complete', 'shutdown', 'remove']);

/** @param {Task} task */
export function hasEnded(task) {
  return ENDED.has(task.state);
}

/** @param {Task} task */
export function hasFailed(task) {
  return FAILED.has(task.state);
}

/** Whether the task is meant to run now or soon. @param {Task} task */
export function isWanted(task) {
  return task.desired !== 'shutdown' && task.desired !== 'remove';
}

/** @param {string} id */
export function nodeName(id) {
  return state.nodes.get(id)?.name || shortId(id);
}

/** "web.2". @param {Task} task */
export function taskName(task) {
  const name = state.services.get(task.service)?.name ?? shortId(task.service || task.id);
  return task.slot ? `${name}.${task.slot}` : name;
}

/** @param {Task} task @returns {Status} */
export function taskStatus(task) {
  if (hasEnded(task)) return { tone: hasFailed(task) ? 'bad' : 'idle', text: capitalize(task.state) };
  if (state.nodes.get(task.node)?.state === 'down') return { tone: 'bad', text: 'Host down' };
  if (!isWanted(task)) return { tone: 'idle', text: 'Stopping' };
  if (task.state === 'running') return task.unready ? { tone: 'warn', text: 'Not ready' } : { tone: 'ok', text: 'Running' };
  // The engine's state "ready" means created but not started, which reads as the opposite.
  return { tone: task.error ? 'warn' : 'busy', text: task.state === 'ready' ? 'Waiting to start' : capitalize(task.state) };
}

/** A drained worker may be switched off on purpose. @param {Node} node */
export function isRetired(node) {
  return node.state === 'down' && node.availability === 'drain' && node.role !== 'manager';
}

/** How many tasks a drain has yet to move or stop. @param {Node} node */
export function tasksToDrain(node) {
  return node.availability === 'drain' && node.state === 'ready' ? tasksOfNode(node.id).filter((task) => !hasEnded(task)).length : 0;
}

/** @param {Node} node @returns {Status} */
export function nodeStatus(node) {
  if (isRetired(node)) return { tone: 'idle', text: 'Drained, down' };
  if (node.state === 'down') return { tone: 'bad', text: 'Down' };
  if (node.reachability === 'unreachable') return { tone: 'bad', text: 'Unreachable' };
  if (node.state !== 'ready') return { tone: 'warn', text: capitalize(node.state) };
  if (node.diskFull) return { tone: 'warn', text: 'Disk full' };
  if (node.faults.length > 0) return { tone: 'warn', text: 'Impaired' };
  if (node.availability === 'drain') return tasksToDrain(node) > 0 ? { tone: 'busy', text: 'Draining' } : { tone: 'idle', text: 'Drained' };
  if (node.availability === 'pause') return { tone: 'idle', text: 'Paused' };
  return { tone: 'ok', text: 'Ready' };
}

/** @param {Service} service */
export function isJob(service) {
  return service.mode.endsWith('-job');
}

/** Whether an update or a rollback has begun and not ended. @param {Service} service */
export function isRolling(service) {
  return service.updateState !== '' && !service.updateState.endsWith('completed');
}

/** How many replicas run the current spec. @param {Service} service */
export function updatedReplicas(service) {
  return tasksOfService(service.id).filter((task) => task.state === 'running' && isWanted(task) && !task.outdated).length;
}

/** How many replicas have exited for good and with success, as a Compose project's migration does. @param {Service} service */
export function finishedReplicas(service) {
  if (!service.mayExit || service.mode !== 'replicated' || service.running >= service.wanted) return 0;
  /** @type {Map<number, Task>} */
  const latest = new Map();
  for (const task of tasksOfService(service.id)) {
    const other = latest.get(task.slot);
    if (!other || (hasEnded(other) && (!hasEnded(task) || task.since > other.since))) latest.set(task.slot, task);
  }
  const count = [...latest.values()].filter((task) => task.state === 'complete' && task.desired !== 'remove').length;
  return Math.min(count, service.wanted - service.running);
}

/** @param {Task} task @returns {string} why it failed or waits, or "" */
export function taskReason(task) {
  return task.error ?? (task.exitCode ? `exit code ${task.exitCode}` : '');
}

/** The failures of the current spec in the last minutes, newest first. @param {Task[]} tasks */
export function recentFailures(tasks) {
  const oldest = Date.now() - RECENT_MS;
  return tasks.filter((task) => hasFailed(task) && !task.outdated && task.since > oldest).sort((a, b) => b.since - a.since);
}

/** Whether missing replicas are on their way and nothing has gone wrong. @param {Service} service @param {Task[]} tasks */
function isStarting(service, tasks) {
  const oldest = Date.now() - RECENT_MS;
  const missing = tasks.filter((task) => isWanted(task) && taskStatus(task).tone !== 'ok');
  if (recentFailures(tasks).length > 0) return false;
  if (missing.length === 0) return service.updatedAt > oldest && !tasks.some((task) => task.state === 'complete' && !task.outdated);
  return missing.every((task) => task.since > oldest && taskStatus(task).tone === 'busy');
}

/** @param {Service} service @param {Task[]} tasks @returns {Status} */
function jobStatus(service, tasks) {
  if (service.lastRun === 'failed' || service.lastRun === 'timed out') return { tone: 'bad', text: 'Last run failed' };
  if (service.running > 0) return { tone: 'busy', text: 'Running' };
  const next = tasks.filter((task) => isWanted(task) && !hasEnded(task));
  if (next.some((task) => task.error)) return { tone: 'warn', text: 'Waiting' };
  if (next.length > 0) return recentFailures(tasks).length > 0 ? { tone: 'warn', text: 'Retrying' } : { tone: 'busy', text: 'Starting' };
  if (service.schedule) return { tone: 'idle', text: 'Scheduled' };
  const complete = service.completed >= (service.mode === 'global-job' ? 1 : service.replicas);
  if (complete) return { tone: 'ok', text: 'Completed' };
  return tasks.some(hasFailed) ? { tone: 'bad', text: 'Failed' } : { tone: 'idle', text: 'Not started' };
}

/** @param {Service} service @returns {Status} */
export function serviceStatus(service) {
  if (service.stopped) return { tone: 'idle', text: 'Stopped' };
  if (service.updateState === 'paused' && service.canary !== 'waiting') return { tone: 'bad', text: 'Update paused' };
  if (service.updateState === 'rollback_paused') return { tone: 'bad', text: 'Rollback paused' };
  if (service.error) return { tone: 'bad', text: 'Error' };
  const tasks = tasksOfService(service.id);
  if (isJob(service) || service.schedule) return jobStatus(service, tasks);
  if (service.canary === 'waiting' && service.running >= service.wanted) return { tone: 'busy', text: 'Awaiting promotion' };
  if (isRolling(service) && service.canary !== 'waiting') {
    const stuck = tasks.some((task) => isWanted(task) && task.state === 'pending' && task.error);
    const what = service.updateState === 'updating' ? 'Update' : 'Rollback';
    if (stuck) return { tone: 'warn', text: `${what} waiting` };
    return { tone: 'busy', text: what === 'Update' ? 'Updating' : 'Rolling back' };
  }
  if (service.wanted === 0) return { tone: 'idle', text: 'No replicas' };
  const finished = finishedReplicas(service);
  if (finished === service.wanted) return { tone: 'ok', text: 'Completed' };
  if (service.running + finished < service.wanted) {
    if (isStarting(service, tasks)) return { tone: 'busy', text: 'Starting' };
    return service.running > 0 ? { tone: 'warn', text: 'Degraded' } : { tone: 'bad', text: 'Down' };
  }
  // A task that crashes again and again is running for part of the time.
  if (recentFailures(tasks).length >= CRASH_LOOP_FAILURES) return { tone: 'warn', text: 'Restarting' };
  return { tone: 'ok', text: 'Running' };
}

/** @type {Record<string, string>} */
const MOVE_PHASES = {
  copying: 'The data is copied while its tasks run.',
  stopping: 'Its tasks are stopping.',
  syncing: 'The last changes are copied.',
  activating: 'The copy becomes the volume.',
};

/** @param {import('./types.js').Volume} volume */
export function movePhase(volume) {
  return MOVE_PHASES[volume.movePhase] ?? '';
}

/** @param {{tone: Tone}} status */
export function isProblem({ tone }) {
  return tone === 'bad' || tone === 'warn';
}
