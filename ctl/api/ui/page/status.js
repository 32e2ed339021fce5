// What the rows of the state mean to a person: a tone and a word for each task, host and service.

import { capitalize, shortId } from './format.js';
import { state, tasksOfService } from './state.js';

/** @typedef {import('./types.js').Node} Node */
/** @typedef {import('./types.js').Service} Service */
/** @typedef {import('./types.js').Task} Task */
/** @typedef {import('./widgets.js').Tone} Tone */
/** @typedef {{tone: Tone, text: string}} Status */

/** Sorts the worst first. @type {Record<Tone, number>} */
export const SEVERITY = { bad: 0, warn: 1, busy: 2, ok: 3, idle: 4 };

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
  const text = capitalize(task.state);
  if (hasEnded(task)) return { tone: hasFailed(task) ? 'bad' : 'idle', text };
  if (state.nodes.get(task.node)?.state === 'down') return { tone: 'bad', text: 'Host down' };
  if (!isWanted(task)) return { tone: 'idle', text: 'Stopping' };
  if (task.state === 'running') return task.unready ? { tone: 'warn', text: 'Not ready' } : { tone: 'ok', text };
  // The engine's state "ready" means created but not started, which reads as the opposite.
  return { tone: task.error ? 'warn' : 'busy', text: task.state === 'ready' ? 'Waiting to start' : text };
}

/** @param {Node} node @returns {Status} */
export function nodeStatus(node) {
  if (node.state === 'down') return { tone: 'bad', text: 'Down' };
  if (node.reachability === 'unreachable') return { tone: 'bad', text: 'Unreachable' };
  if (node.state !== 'ready') return { tone: 'warn', text: capitalize(node.state) };
  if (node.diskFull) return { tone: 'warn', text: 'Disk full' };
  if (node.faults.length > 0) return { tone: 'warn', text: 'Impaired' };
  if (node.availability === 'drain') return { tone: 'idle', text: 'Drain' };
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

/** @param {Service} service @returns {Status} */
export function serviceStatus(service) {
  if (service.stopped) return { tone: 'idle', text: 'Stopped' };
  if (service.updateState === 'paused') return { tone: 'bad', text: 'Update paused' };
  if (service.updateState === 'rollback_paused') return { tone: 'bad', text: 'Rollback paused' };
  if (service.canary === 'waiting') return { tone: 'busy', text: 'Awaiting promotion' };
  if (service.updateState === 'updating') return { tone: 'busy', text: 'Updating' };
  if (service.updateState === 'rollback_started') return { tone: 'busy', text: 'Rolling back' };
  if (service.wanted === 0) return { tone: 'idle', text: 'No replicas' };
  if (service.running < service.wanted) return { tone: service.running ? 'warn' : 'bad', text: service.running ? 'Degraded' : 'Down' };
  return { tone: 'ok', text: 'Running' };
}
