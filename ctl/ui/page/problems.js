// The leader's list of problems (ctl/ops/problems.h).

import { errorText, getJson } from './api.js';
import { capitalize } from './format.js';

/** @typedef {{Code: string, Severity: 'notice' | 'warning' | 'critical', Kind: string, ID: string, Name: string,
 *   Summary: string, Detail: string}} Problem */
/** A tone, the end of a sentence that begins with the subject, and the reason. @typedef {[import('./widgets.js').Tone, string, string]} Finding */

export const TONES = /** @type {const} */ ({ notice: 'busy', warning: 'warn', critical: 'bad' });
const STALE_MS = 20000;

/** @type {{Healthy: boolean, Frozen: boolean, Problems: Problem[], Omitted: number, Unchecked: string[], NoBackups: boolean, Role: string, at: number,
 *   FloatingAddresses: {Address: string, Node: string, State: 'held' | 'moving' | 'unheld'}[]}} */
export const report = { Healthy: false, Frozen: false, Problems: [], Omitted: 0, Unchecked: [], NoBackups: false, Role: '', at: 0, FloatingAddresses: [] };

export async function loadProblems() {
  try {
    Object.assign(report, { FloatingAddresses: [] }, await getJson('/api/problems', AbortSignal.timeout(STALE_MS)), { at: Date.now() });
  } catch (error) {
    Object.assign(report, { at: 0, FloatingAddresses: [], Unchecked: [errorText(error)] });
  }
}

/** Chooses the words for something that is absent: a deployer may only be unable to see it. @param {string} text @param {string} forDeployer */
export function absent(text, forDeployer) {
  return report.Role === 'deployer' ? forDeployer : text;
}

export function isStale() {
  return Date.now() - report.at > STALE_MS;
}

/** An object's open problems, the worst first. @param {{id: string}} subject @returns {Finding[]} */
export function findingsOf({ id }) {
  return report.Problems.filter(({ ID }) => ID === id).map(({ Severity, Summary, Detail }) => [TONES[Severity], Summary, Detail]);
}

/** Capitalizes a daemon's message, unless it begins with a path or the like. @param {string} reason */
export function sentence(reason) {
  return /^[a-z]+ /.test(reason) ? capitalize(reason) : reason;
}
