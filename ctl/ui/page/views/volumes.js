// Volumes: which host holds each, whether its mirror is safe, and how recent its standby copy and its backup are.

import { failoverAction } from '../actions.js';
import { h, patch } from '../dom.js';
import { bytes, compareNames, number, plural } from '../format.js';
import { absent, problemNotice, problemsOf } from '../problems.js';
import { state } from '../state.js';
import { movePhase } from '../status.js';
import { badge, empty, filterBox, matches, pageHead, showMore, timeAgo } from '../widgets.js';
import { cell, hostLink, muted, PAGE_ROWS, records, serviceLinks } from './records.js';

/** @typedef {import('../types.js').Volume} Volume */
/** @typedef {{volume: Volume, users: import('../types.js').Service[], tone: import('../widgets.js').Tone, status: string,
 *   problems: import('../problems.js').Problem[]}} Row */

const HEADINGS = ['Name', 'Status', 'Holder', 'Size', 'Used by', 'Standby', 'Last backup'];

/** @type {Record<Volume['state'], [import('../widgets.js').Tone, string]>} */
const STATES = {
  moving: ['busy', 'Moving'], 'failing over': ['busy', 'Failing over'], removing: ['busy', 'Removing'],
  'node removed': ['bad', 'Host removed'], 'node down': ['bad', 'Host down'], missing: ['bad', 'Missing'],
  claimed: ['ok', 'In use'], released: ['idle', 'Released'], unused: ['idle', 'Unused'],
};

/** @returns {Row[]} those that need attention first */
function allRows() {
  const services = new Map([...state.services.values()].map((service) => [service.name, service]));
  return [...state.volumes.values()].map((volume) => {
    const users = [...new Set(volume.services)].flatMap((name) => services.get(name) ?? []);
    const [tone, status] = STATES[volume.state];
    return { volume, users, tone, status, problems: problemsOf(volume, volume.mirror) };
  }).sort((a, b) => Number(b.problems.length > 0) - Number(a.problems.length > 0)
    || compareNames(a.volume.name, b.volume.name) || compareNames(a.volume.holderName, b.volume.holderName));
}

/** @param {Row} row */
function rowView({ volume, users, tone, status, problems }) {
  return [
    h('tr', { key: volume.id },
      h('td', null, h('strong', null, volume.name)),
      cell('Status', badge(tone, status), volume.move && h('div', { class: 'muted small' }, movePhase(volume))),
      cell('Holder', hostLink(volume.holder, volume.holderName), volume.move && ` → ${volume.moveTo}`),
      // An empty volume is recorded as one byte.
      cell('Size', volume.size > 0 ? bytes(volume.size > 1 ? volume.size : 0) : muted('Not measured')),
      cell('Used by', serviceLinks(users), users.length > 0 && !volume.mounted && muted(' (an earlier version)')),
      cell('Standby', volume.mirror
        ? badge(volume.mirror.safe ? 'ok' : 'warn', `Mirror: ${volume.mirror.state}`)
        : !volume.standby ? muted('None') : volume.standbyReachable ? volume.standby : badge('warn', `${volume.standby}: out of reach`),
        volume.standbyAt > 0 && h('span', { class: 'muted' }, ', copied ', timeAgo(volume.standbyAt)), failoverAction(volume)),
      cell('Last backup', volume.backedUpAt > 0 ? timeAgo(volume.backedUpAt) : muted('Never'))),
    problems[0] && h('tr', { key: `${volume.id} errors`, class: 'detail' }, h('td', { colspan: HEADINGS.length }, problems.map(problemNotice))),
  ];
}

/** @param {Row[]} rows */
function summary(rows) {
  const count = (/** @type {(row: Row) => unknown} */ test) => number(rows.filter(test).length);
  const size = rows.reduce((sum, row) => sum + (row.volume.size > 1 ? row.volume.size : 0), 0);
  const stat = (/** @type {string} */ label, /** @type {string} */ value, rest = '') => h('div', { class: 'card stat' },
    h('span', { class: 'stat-label' }, label), h('span', { class: 'stat-value' }, value, h('small', null, rest)));
  const ofAll = ` of ${number(rows.length)}`;
  return h('div', { class: 'stats', key: 'summary' },
    stat('Data', bytes(size), ` in ${plural(rows.length, 'volume')}`),
    rows.some((row) => row.volume.mirror)
      ? stat('Safe on a mirror', count((row) => row.volume.mirror?.safe), ofAll)
      : stat('With a standby copy', count((row) => row.volume.standbyReachable), ofAll),
    stat('With a backup', count((row) => row.volume.backedUpAt), ofAll),
    stat('Need attention', count((row) => row.problems[0])));
}

/** @param {HTMLElement} root */
export function mount(root) {
  let filter = '';
  let limit = PAGE_ROWS;

  function update() {
    const all = allRows();
    const rows = all.filter(({ volume, status }) =>
      matches(filter, volume.name, volume.holderName, volume.standby, status, ...volume.services));
    const box = filterBox('Filter volumes', (text) => { filter = text; update(); });
    patch(root,
      pageHead('Volumes', { subtitle: 'The local volumes of services, and the hosts that hold their data.', actions: box }),
      all.length > 0 && summary(all),
      h('div', { class: 'card', key: 'list' },
        all.length === 0 && empty(absent('There are no volumes', 'Your stacks have no volumes'), 'A volume appears here when a service has mounted it.',
          'ctl service update --mount-add source=data,target=/data SERVICE'),
        all.length > 0 && rows.length === 0 && empty('No volume matches the filter'),
        rows.length > 0 && records(HEADINGS, rows.slice(0, limit).map(rowView)),
        showMore(limit, rows.length, () => { limit += PAGE_ROWS; update(); })));
  }

  return { update, close() {} };
}
