// Parts of the tables of Volumes, Networks and Events.

import { h } from '../dom.js';
import { state } from '../state.js';
import { href, table } from '../widgets.js';

/** @typedef {import('../dom.js').Child} Child */

export const PAGE_ROWS = 100;
const SERVICES_MAX = 6;

/** A table that turns into labelled lists on a phone. @param {string[]} headings @param {Child} rows */
export function records(headings, rows) {
  return h('div', { class: 'records' }, table(headings, rows));
}

/** @param {string} label the column's heading @param {...Child} children */
export function cell(label, ...children) {
  return h('td', { 'data-label': label }, h('div', null, ...children));
}

/** @param {string} text */
export function muted(text) {
  return h('span', { class: 'muted' }, text);
}

/** @param {string} id @param {string} name for a host that was removed */
export function hostLink(id, name) {
  const node = state.nodes.get(id);
  return node ? h('a', { href: href('hosts', id) }, node.name) : name;
}

/** @param {{id: string, name: string}[]} services */
export function serviceLinks(services) {
  if (services.length === 0) return muted('None');
  return h('div', null,
    services.slice(0, SERVICES_MAX).map(({ id, name }, index) =>
      [index > 0 && ', ', h('a', { href: href('services', id) }, name)]),
    services.length > SERVICES_MAX && muted(` and ${services.length - SERVICES_MAX} more`));
}
