// The leader's list of problems (ctl/ops/problems.h).

import { errorText, getJson } from './api.js';
import { h } from './dom.js';
import { capitalize } from './format.js';
import { href, notice, timeAgo } from './widgets.js';

/** @typedef {{Code: string, Severity: 'notice' | 'warning' | 'critical', Kind: string, ID: string, Name: string,
 *   Summary: string, Explanation: string, Command: string, Detail: string, StartedAt: string}} Problem */

export const TONES = /** @type {const} */ ({ notice: 'busy', warning: 'warn', critical: 'bad' });
const STALE_MS = 20000;

/** @type {{Healthy: boolean, Frozen: boolean, Problems: Problem[], Upcoming: Problem[], Omitted: number, Unchecked: string[], NoBackups: boolean, Role: string, at: number,
 *   PausedRoutes: {Name: string, Allow: string[]}[],
 *   FloatingAddresses: {Address: string, Node: string, State: 'held' | 'moving' | 'unheld'}[]}} */
export const report = { Healthy: false, Frozen: false, Problems: [], Upcoming: [], Omitted: 0, Unchecked: [], NoBackups: false, Role: '', at: 0, PausedRoutes: [], FloatingAddresses: [] };

export async function loadProblems() {
  try {
    Object.assign(report, { FloatingAddresses: [] }, await getJson('/api/problems', AbortSignal.timeout(STALE_MS)), { at: Date.now() });
  } catch (error) {
    Object.assign(report, { at: 0, Upcoming: [], PausedRoutes: [], FloatingAddresses: [], Unchecked: [errorText(error)] });
  }
}

/** Chooses the words for something that is absent: a deployer may only be unable to see it. @param {string} text @param {string} forDeployer */
export function absent(text, forDeployer) {
  return report.Role === 'deployer' ? forDeployer : text;
}

/** @param {string} address A route's name and path. */
export function isPaused(address) {
  return report.PausedRoutes.some(({ Name }) => Name === address.split('/')[0]);
}

export function isStale() {
  return Date.now() - report.at > STALE_MS;
}

/** The open problems of some objects, the worst first. @param {...({id: string} | undefined)} subjects */
export function problemsOf(...subjects) {
  return report.Problems.filter(({ ID }) => subjects.some((subject) => subject?.id === ID));
}

/** A leader of 0.6.0 sends only Detail, which has the cause and the advice. @param {Problem} problem */
export function causeOf({ Explanation, Command, Detail }) {
  return sentence(Explanation || Command ? Explanation : Detail) || 'The cause is not known.';
}

/** What is wrong, the cause if it is known, and the leader's command. @param {Problem} problem @param {'p' | 'h2'} [heading] */
export function problemLines(problem, heading = 'p') {
  const { Code, Kind, ID, Name, Summary, Command } = problem;
  const path = { node: ['hosts', ID], service: ['services', ID], volume: ['volumes'], mirror: ['volumes'], network: ['networks'] }[Kind] ?? [];
  return h('div', { class: 'problem' },
    h(heading, null, `${Kind === 'node' ? 'Host' : capitalize(Kind)} `, h('a', { href: Code === 'path-failing' ? href('networks') : href(...path) }, Name), ` ${Summary}`),
    h('p', { class: 'muted' }, causeOf(problem)), Command && h('code', { class: 'command' }, Command));
}

/** @param {Problem} problem */
export function problemNotice(problem) {
  return notice(TONES[problem.Severity], problemLines(problem));
}

/** What needs attention soon, and since when. @param {string} [id] of one subject */
export function upcomingNotices(id) {
  return report.Upcoming.filter(({ ID }) => !id || ID === id)
    .map((problem) => notice('busy', problemLines(problem), h('p', { class: 'muted small' }, 'This began ', timeAgo(problem.StartedAt), '.')));
}

/** Capitalizes a daemon's message, unless it begins with a path or the like. @param {string} reason */
export function sentence(reason) {
  return /^[a-z]+ /.test(reason) ? capitalize(reason) : reason;
}
