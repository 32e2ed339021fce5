// What the rows of the state mean to a person: a tone and a word for each task, host and service.

import { capitalize, shortId } from './format.js';
import { TONES, problemsOf } from './problems.js';
import { state, tasksOfNode, tasksOfService } from './state.js';

/** @typedef {import('./types.js').Node} Node */
/** @typedef {import('./types.js').Service} Service */
/** @typedef {import('./types.js').Task} Task */
/** @typedef {import('./widgets.js').Tone} Tone */
/** @typedef {{tone: Tone, text: string}} Status */

/** Sorts the worst first. @type {Record<Tone, number>} */
export const SEVERITY = { bad: 0, warn: 1, busy: 2, ok: 3, idle: 4 };

/** @param {Task} task */
export function isServing(task) {
  return task.state === 'running' && !task.unwanted && !task.unready && state.nodes.get(task.node)?.state !== 'down';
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

/** Whether the task came with an update that has failed, or that is being rolled back. @param {Task} task */
function hasUnwantedVersion({ service, outdated }) {
  const { updateState = '', canary } = state.services.get(service) ?? {};
  return outdated ? ['rollback_started', 'rollback_paused'].includes(updateState) : updateState === 'paused' && canary !== 'waiting';
}

/** @param {Task} task @returns {Status} */
export function taskStatus(task) {
  if (task.ended) return { tone: task.failed ? 'bad' : 'idle', text: capitalize(task.state) };
  if (state.nodes.get(task.node)?.state === 'down') return { tone: 'bad', text: 'Host down' };
  if (task.unwanted) return { tone: 'idle', text: 'Stopping' };
  if (task.unready) return { tone: 'warn', text: 'Not ready' };
  if (task.state === 'running') return hasUnwantedVersion(task) ? { tone: 'warn', text: task.outdated ? 'To roll back' : 'Update failed' } : { tone: 'ok', text: 'Running' };
  // The engine's state "ready" means created but not started, which reads as the opposite.
  return { tone: task.error ? 'warn' : 'busy', text: task.state === 'ready' ? 'Waiting to start' : capitalize(task.state) };
}

/** A drained worker may be switched off on purpose. @param {Node} node */
export function isRetired(node) {
  return node.state === 'down' && node.availability === 'drain' && node.role !== 'manager';
}

/** How many tasks a drain has yet to move or stop. @param {Node} node */
export function tasksToDrain(node) {
  return node.availability === 'drain' && node.state === 'ready' ? tasksOfNode(node.id).filter((task) => !task.ended).length : 0;
}

/** @param {Node} node @returns {Status} */
export function nodeStatus(node) {
  if (isRetired(node)) return { tone: 'idle', text: 'Drained, down' };
  if (node.state === 'down') return { tone: 'bad', text: 'Down' };
  if (node.reachability === 'unreachable') return { tone: 'bad', text: 'Unreachable' };
  if (node.state !== 'ready') return { tone: 'warn', text: capitalize(node.state) };
  if (node.unfitFor) return { tone: 'bad', text: `Unfit for ${node.unfitFor}` };
  if (node.diskFull) return { tone: 'warn', text: 'Disk full' };
  if (node.faults.length > 0) return { tone: 'warn', text: 'Impaired' };
  if (node.availability === 'drain') return tasksToDrain(node) > 0 ? { tone: 'busy', text: 'Draining' } : { tone: 'idle', text: 'Drained' };
  if (node.availability === 'pause') return { tone: 'idle', text: 'Paused' };
  return withProblems(node, { tone: 'ok', text: 'Ready' });
}

/** Lets the worst open problem overrule a better status. @param {Node | Service} subject @param {Status} own @returns {Status} */
function withProblems(subject, own) {
  const tone = problemsOf(subject).map(({ Severity }) => TONES[Severity])[0] ?? own.tone;
  return SEVERITY[tone] < SEVERITY[own.tone] ? { tone, text: own.tone === 'ok' && isProblem({ tone }) ? 'Has a problem' : own.text } : own;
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
  return tasksOfService(service.id).filter((task) => task.state === 'running' && !task.unwanted && !task.outdated).length;
}

/** How many replicas have exited for good and with success, as a Compose project's migration does. @param {Service} service */
export function finishedReplicas(service) {
  return service.mode === 'replicated' ? service.finished : 0;
}

/** @param {Task} task @returns {string} why it failed or waits, or "" */
export function taskReason(task) {
  return task.error ?? (task.exitCode ? `exit code ${task.exitCode}` : '');
}

/** How each verdict is shown. @type {Record<string, Tone>} */
const VERDICT_TONES = {
  stopped: 'idle', running: 'ok', completed: 'ok', scheduled: 'idle', 'rolled-back': 'idle', starting: 'busy', updating: 'busy',
  waiting: 'busy', 'awaits-promotion': 'busy', degraded: 'warn', 'update-failed': 'bad', failed: 'bad',
};

/** @param {Service} service @returns {Status} */
export function serviceStatus(service) {
  const text = service.state === 'awaits-promotion' ? 'Awaiting promotion' : capitalize(service.state.replace('-', ' '));
  return withProblems(service, { tone: VERDICT_TONES[service.state] ?? 'warn', text });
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
