// The time range and the search of a log. Both are part of the address, so that a link leads to the same lines.

import { h } from '../dom.js';
import { dateAndTime } from '../format.js';
import { filterBox } from '../widgets.js';

const TYPING_MS = 400;
const RANGES = [['live', 'Live'], ['15', 'Last 15 minutes'], ['60', 'Last hour'], ['720', 'Last 12 hours'], ['1440', 'Last 24 hours'],
  ['10080', 'Last 7 days'], ['custom', 'From … to …']];

/** Times are in milliseconds, and a log without `since` is live. @param {boolean} removed there is nothing to follow @param {() => void} redraw */
export function logQuery(removed, redraw) {
  const given = new URLSearchParams(location.hash.split('?')[1]);
  const values = { since: Number(given.get('since')) || 0, until: Number(given.get('until')) || 0, search: given.get('search') ?? '' };
  const text = () => Object.entries(values).filter(([, value]) => value).map((pair) => new URLSearchParams([pair.map(String)])).join('&');
  let [range, timer] = [values.since ? 'custom' : 'live', 0];
  let draft = {};

  /** @param {string} choice */
  function choose(choice) {
    range = choice;
    if (range === 'custom' && values.since) return {};
    return { since: range === 'live' ? 0 : Date.now() - 60000 * (Number(range) || 60), until: 0 };
  }

  /** @param {Partial<typeof values>} changes */
  function change(changes) {
    Object.assign(values, changes);
    history.replaceState(null, '', [location.hash.split('?')[0], text()].filter(Boolean).join('?'));
    redraw();
  }

  /** Waits until the typing pauses, because every change makes the hosts read. @param {Partial<typeof values>} changes */
  function typed(changes) {
    window.clearTimeout(timer);
    Object.assign(draft, changes);
    timer = window.setTimeout(() => { change(draft); draft = {}; }, TYPING_MS);
  }

  /** @param {string} label @param {'since' | 'until'} name */
  function timeBox(label, name) {
    const onchange = (/** @type {{currentTarget: HTMLInputElement}} */ event) => typed({ [name]: Math.max(Date.parse(event.currentTarget.value) || 0, Number(name === 'since')) });
    return h('label', { key: name, frozen: true, class: 'row' }, h('span', { class: 'muted' }, label),
      h('input', { type: 'datetime-local', id: name, step: 1, value: values[name] > 0 && dateAndTime(values[name]), onchange }));
  }

  if (removed && !values.since) Object.assign(values, choose('10080'));
  return {
    values,
    text,
    searchBox: filterBox('Search', (search) => typed({ search }), values.search),
    rangeBox: () => h('select', { id: 'range', 'aria-label': 'Time range', onchange: (/** @type {{currentTarget: HTMLSelectElement}} */ event) => change(choose(event.currentTarget.value)) },
      RANGES.slice(Number(removed)).map(([value, label]) => h('option', { value, selected: value === range }, label))),
    timeBoxes: () => range === 'custom' && [timeBox('From', 'since'), timeBox('To', 'until')],
    close: () => window.clearTimeout(timer),
  };
}
