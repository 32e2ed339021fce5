// The parts that several views are made of. Their styles are in style.css.

import { h, svg } from './dom.js';
import { ago, dateAndTime, number, withoutMarks } from './format.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {'ok' | 'busy' | 'warn' | 'bad' | 'idle'} Tone */

const CIRCLE = 'M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0';
// Each tone has a shape of its own, so that no state is told by colour alone.
const ICONS = {
  ok: 'M5 12.5l4.5 4.5L19 7.5',
  busy: `${CIRCLE}M12 7v5l3 2`,
  warn: 'M12 3.5L2.5 20h19zM12 10v4M12 17v.1',
  bad: 'M8 2.5h8L21.5 8v8L16 21.5H8L2.5 16V8zM9 9l6 6M15 9l-6 6',
  idle: 'M7 12h10',
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  host: 'M4 4h16v7H4zM4 13h16v7H4zM8 7.5v.1M8 16.5v.1',
  service: 'M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  stack: 'M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5',
  volume: 'M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0',
  network: 'M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4',
  event: 'M3 12h4l3-8 4 16 3-8h4',
  leader: 'M12 3l2.7 5.8 6.3.8-4.6 4.3 1.2 6.3L12 17l-5.6 3.2 1.2-6.3L3 9.6l6.3-.8z',
  search: 'M17 10.5a6.5 6.5 0 1 1-13 0 6.5 6.5 0 0 1 13 0M15.5 15.5L20 20',
  theme: `${CIRCLE}M12 3v18M12 8h7M12 12h9M12 16h7`,
};

/** @typedef {keyof typeof ICONS} IconName */

/** @param {IconName} name */
export function icon(name) {
  return svg('svg', { class: 'icon', viewBox: '0 0 24 24', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));
}

/** A state, with its colour and its shape. @param {Tone} tone @param {string} text */
export function badge(tone, text) {
  return h('span', { class: `badge ${tone}` }, icon(tone), text);
}

/** A fact that is no state, such as a role or a label. @param {...Child} children */
export function tag(...children) {
  return h('span', { class: 'tag' }, ...children);
}

/** @param {number} value @param {number} total @param {string} label for screen readers @param {Tone} [tone] */
export function meter(value, total, label, tone) {
  const percent = total > 0 ? Math.min(100, Math.round((100 * value) / total)) : 0;
  return h('div', { class: `meter ${tone ?? ''}`, role: 'meter', 'aria-label': label, 'aria-valuenow': percent },
    h('div', { style: { width: `${percent}%` } }));
}

/** The address of a view: href('services', id, 'logs'). @param {...string} parts */
export function href(...parts) {
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

/** "3 minutes ago", with the exact time as a tooltip. @param {import('./format.js').Time} time */
export function timeAgo(time) {
  return h('time', { title: dateAndTime(time) }, ago(time));
}

/**
 * The head of a view. It also names the browser's tab.
 * @param {string} title
 * @param {{crumbs?: [string, string][], badges?: Child, subtitle?: Child, actions?: Child}} [parts]
 *   a crumb is a text and an address
 */
export function pageHead(title, { crumbs, badges, subtitle, actions } = {}) {
  const tab = `${withoutMarks(title)} · Skep`;
  if (document.title !== tab) document.title = tab;
  return h('div', { class: 'page-head' },
    h('div', null,
      crumbs && h('nav', { class: 'crumbs', 'aria-label': 'Breadcrumb' },
        crumbs.map(([text, address]) => h('a', { href: address }, text))),
      h('div', { class: 'row' }, h('h1', null, title), badges),
      subtitle ? h('p', { class: 'muted' }, subtitle) : null),
    actions ? h('div', { class: 'row' }, actions) : null);
}

/** A card with a heading. Wrap content other than a table in `.card-body`. @param {Child} title @param {...Child} children */
export function card(title, ...children) {
  return h('section', { class: 'card' }, h('h2', { class: 'card-head' }, title), ...children);
}

/** @param {string[]} headings @param {Child} rows `tr` elements with keys */
export function table(headings, rows) {
  return h('div', { class: 'table-wrap' },
    h('table', null,
      h('thead', null, h('tr', null, headings.map((text) => h('th', { scope: 'col' }, text)))),
      h('tbody', null, rows)));
}

/** Names with their values. An empty value is left out. @param {[string, Child][]} pairs */
export function facts(pairs) {
  return h('dl', { class: 'facts' }, pairs.filter(([, value]) => value || value === 0)
    .map(([name, value]) => [h('dt', null, name), h('dd', null, value)]));
}

/** @param {[string, string][]} links texts and addresses @param {string} current an address */
export function tabs(links, current) {
  return h('nav', { class: 'tabs' }, links.map(([text, address]) =>
    h('a', { href: address, 'aria-current': address === current && 'page' }, text)));
}

/** Says that there is nothing to show, and what to do. @param {string} title @param {Child} [text] @param {string} [command] */
export function empty(title, text, command) {
  return h('div', { class: 'empty' },
    h('strong', null, title), text ? h('p', null, text) : null, command && h('code', { class: 'command' }, command));
}

/** @param {Tone} tone @param {...Child} children */
export function notice(tone, ...children) {
  return h('div', { class: `notice ${tone}` }, icon(tone), h('div', null, ...children));
}

/** The filter that the key "/" reaches. @param {string} label @param {(text: string) => void} onChange */
export function filterBox(label, onChange, value = '') {
  const oninput = (/** @type {Event} */ event) => onChange(/** @type {HTMLInputElement} */ (event.currentTarget).value);
  return h('label', { class: 'filter', key: 'filter' }, icon('search'),
    h('input', { type: 'search', placeholder: label, 'aria-label': label, spellcheck: 'false', value, oninput }),
    h('kbd', { 'aria-hidden': 'true' }, '/'));
}

/** The last filter's words. One filter is applied to thousands of rows in turn. */
let parsed = { filter: '', words: [''] };

/** Whether each word of a filter occurs in one of the texts. @param {string} filter @param {...string} texts */
export function matches(filter, ...texts) {
  if (!filter) return true;
  if (parsed.filter !== filter) parsed = { filter, words: filter.toLowerCase().split(/\s+/) };
  const all = texts.join(' ').toLowerCase();
  return parsed.words.every((word) => all.includes(word));
}

/** The foot of a list that is drawn in part. @param {number} shown @param {number} total @param {() => void} onMore */
export function showMore(shown, total, onMore) {
  return total > shown && h('div', { class: 'more', key: 'more' },
    h('span', { class: 'muted' }, `Showing ${number(shown)} of ${number(total)}`),
    h('button', { class: 'button', type: 'button', onclick: onMore }, 'Show more'));
}

/**
 * The filter and the length of a long list. The browser's history keeps the filter for going back.
 * @param {number} step how many items to show at first, and to add @param {() => void} redraw
 */
export function listControls(step, redraw) {
  let limit = step;
  let text = String(history.state?.filter ?? '');
  return {
    text: () => text,
    /** @param {string} label */
    box: (label) => filterBox(label, (value) => {
      text = value;
      limit = step;
      redraw();
      history.replaceState({ filter: value }, '');
    }, text),
    /** @template T @param {T[]} items */
    shown: (items) => items.slice(0, limit),
    /** @param {unknown[]} items */
    more: (items) => showMore(limit, items.length, () => {
      limit += step;
      redraw();
    }),
  };
}
