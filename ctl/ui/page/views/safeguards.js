// A project's backups, certificates and mirror. Only a current verdict of the cluster is green.

import { h } from '../dom.js';
import { ago, capitalize, compareNames, dateAndTime } from '../format.js';
import { TONES, isStale, problemLines, report, sentence } from '../problems.js';
import { state } from '../state.js';
import { badge, card } from '../widgets.js';
import { remote } from './remote.js';

/**
 * @typedef {import('../widgets.js').Tone} Tone
 * @typedef {import('../types.js').Volume} Volume
 * @typedef {{type: number, name: string, at: number, checkedAt?: number, error?: string}} Item
 * @typedef {{repository: 'set' | 'none' | 'hidden', scheduled?: boolean, items?: Item[], drills?: string[]}} Backups
 * @typedef {{service: string, route: string, state: string, expiresAt: number, secret: string, error: string}} Certificate
 */

const REFRESH_MS = 20000;
const ITEM_TYPES = ['State', 'Volume', 'Folder', 'Dump of', 'Image']; // BackupItem.Type
const VOLUME = 1;
/** @type {Record<string, Tone>} */
const ROUTE_TONES = { ready: 'ok', pending: 'busy', 'renewal-failing': 'warn', failed: 'bad' };

/** @param {string} name @param {Tone} tone @param {string} verdict @param {...(string | false | undefined)} details */
function row(name, tone, verdict, ...details) {
  return h('li', null, h('div', { class: 'toolbar' }, h('strong', null, name), badge(tone === 'ok' && state.outage ? 'idle' : tone, capitalize(verdict))),
    details.map((text) => text && h('p', { class: 'small muted' }, sentence(text))));
}

/** @param {...import('../dom.js').Child} text */
function remark(...text) {
  return h('li', { class: 'muted' }, ...text);
}

/** @param {RegExp} codes @param {(string | undefined)[]} ids */
function problems(codes, ids) {
  if (isStale()) return remark('The list of problems is not current.');
  return report.Problems.filter(({ Code, Kind, ID }) => codes.test(Code) && (Kind === 'cluster' || ids.includes(ID)))
    .map((problem) => h('li', { class: `toned ${TONES[problem.Severity]}` }, problemLines(problem)));
}

/** @param {Backups} backups @param {Volume[]} volumes */
function backupRows({ repository, scheduled, items = [], drills = [] }, volumes) {
  /** @type {Item[]} */
  const all = [...items, ...volumes.filter(({ name }) => !items.some((item) => item.type === VOLUME && item.name === name))
    .map(({ name, backedUpAt }) => ({ type: VOLUME, name, at: backedUpAt }))];
  return [
    all.map(({ type, name, at, checkedAt, error }) => row(`${ITEM_TYPES[type] ?? ''} ${name}`, error || !at ? 'warn' : 'idle', at ? `saved ${ago(at)}` : 'never saved',
      error && `The last run failed: ${error}`, at > 0 && checkedAt !== undefined && `Last check: ${checkedAt ? ago(checkedAt) : 'never'}`)),
    drills.map((text) => remark(sentence(capitalize(text)))),
    repository === 'set' && all.length === 0 && remark('No backup of this project is recorded.'),
    repository === 'hidden' ? remark('Only admins see the schedule, the checks, and the backups of dumps and folders.')
      : !scheduled && remark(repository === 'none' ? 'The cluster makes no backups by itself' : "The cluster's schedule is off", '. See ', h('code', null, 'ctl backup configure'), '.'),
  ];
}

/** @param {Certificate} certificate */
function certificateRow({ route, state: verdict, expiresAt, secret, error }) {
  return row(route, ROUTE_TONES[verdict] ?? 'idle', verdict, expiresAt ? `Valid until ${dateAndTime(expiresAt)}` : 'No certificate', secret && `From the secret ${secret}`, error);
}

/** @param {Volume} volume */
function mirrorRow({ name, mirror, holderName, standby, standbyAt, standbyReachable }) {
  if (mirror) return row(name, mirror.safe ? 'ok' : 'warn', mirror.state);
  return row(name, 'idle', 'no mirror', `Its host is ${holderName}.`,
    standby && `Its standby copy on ${standby} ${standbyReachable ? `was made ${ago(standbyAt)}` : 'is out of reach'}.`);
}

/** @template T @param {import('./remote.js').Remote<T>} answer @param {(value: T) => import('../dom.js').Child} rows */
function once(answer, rows) {
  if (!document.hidden) answer.want(String(Math.floor(Date.now() / REFRESH_MS)));
  if (answer.error || state.outage) return remark('This is not known now. ', sentence(answer.error));
  return answer.value ? rows(answer.value) : remark('Loading…');
}

/** @param {string} title @param {...import('../dom.js').Child} rows */
function list(title, ...rows) {
  return card(title, h('ul', { class: 'safeguards', id: title.toLowerCase() }, ...rows));
}

/** @param {string} stack @param {() => void} redraw */
export function safeguardsPanel(stack, redraw) {
  const backups = remote(`/api/stacks/${encodeURIComponent(stack)}/backups`, redraw);
  /** @type {import('./remote.js').Remote<Certificate[]>} */
  const certificates = remote('/api/certificates', redraw);
  return {
    /** @param {import('../types.js').Service[]} services */
    draw(services) {
      const volumes = [...state.volumes.values()].filter((volume) => services.some(({ name }) => volume.services.includes(name))).sort((a, b) => compareNames(a.name, b.name));
      const ids = [...services.map(({ id }) => id), ...volumes.flatMap(({ id, mirror }) => [id, mirror?.id])];
      return h('div', { class: 'columns thirds', key: 'safeguards' },
        list('Backups', problems(/backup|backed-up|data-changed/, ids), once(backups, (value) => backupRows(value, volumes))),
        list('Certificates', services.some(({ routes }) => routes.length > 0)
          ? once(certificates, (all) => all.filter(({ service }) => ids.includes(service)).map(certificateRow)) : remark('This project has no HTTPS route.')),
        list('Mirror', problems(/mirror/, ids), volumes.length > 0 ? volumes.map(mirrorRow) : remark('This project has no volume on a mirror.')));
    },
    close() {
      backups.close();
      certificates.close();
    },
  };
}
