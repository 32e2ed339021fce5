// What surrounds every view: the navigation, the banner, the theme switch and the keyboard shortcuts.

import { byId, h, patch } from './dom.js';
import { clock, number } from './format.js';
import { TONES, report } from './problems.js';
import { state } from './state.js';
import { badge, icon, notice } from './widgets.js';

/** @type {[string, string, import('./widgets.js').IconName][]} */
const SECTIONS = [
  ['Overview', '#/', 'overview'],
  ['Services', '#/services', 'service'],
  ['Volumes', '#/volumes', 'volume'],
  ['Networks', '#/networks', 'network'],
  ['Events', '#/events', 'event'],
];
const THEMES = ['system', 'light', 'dark'];

/** @param {string} section the name of the current one */
export function drawFrame(section) {
  const [worst] = report.Problems;
  patch(byId('nav'), SECTIONS.map(([name, address, symbol]) =>
    h('a', { href: address, 'aria-current': name === section && 'page' }, icon(symbol), name,
      name === 'Overview' && worst && badge(TONES[worst.Severity], number(report.Problems.length + report.Omitted)))));
  const { outage } = state;
  patch(byId('connection'),
    outage ? badge('bad', 'Not live') : badge(state.loaded ? 'ok' : 'busy', state.loaded ? 'Live' : 'Connecting'),
    state.loaded && h('span', null, state.write ? 'Read and write' : 'Read-only'));
  patch(byId('banner'), report.Role === 'deployer' && h('p', { key: 'role', class: 'muted small' },
    'As a deployer, you may not see other stacks, backups, or the problems of hosts and of the cluster.'),
  outage && notice('bad',
    h('strong', null, outage.title), ' ',
    state.loaded && `This page shows what it last knew, as of ${clock(outage.since)}.`,
    h('div', { class: 'small' }, outage.detail)));
}

function startThemeSwitch() {
  const button = byId('theme');
  let theme = 'system';
  const apply = () => {
    document.documentElement.dataset.theme = theme;
    button.setAttribute('aria-label', `Theme: ${theme}`);
    patch(button, icon('theme'), h('span', null, `Theme: ${theme}`));
  };
  try {
    theme = THEMES.find((name) => name === localStorage.getItem('theme')) ?? theme;
  } catch {
    // A browser that blocks storage starts with the system's theme.
  }
  apply();
  button.addEventListener('click', () => {
    theme = THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length] ?? 'system';
    apply();
    try {
      localStorage.setItem('theme', theme);
    } catch {
      // The choice then lasts until the page is reloaded.
    }
  });
}

/** @param {KeyboardEvent} event */
function focusFilter(event) {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target instanceof Element && event.target.closest('input, textarea, select, dialog')) return;
  const input = document.querySelector('main input[type="search"]');
  if (!(input instanceof HTMLInputElement)) return;
  event.preventDefault();
  input.focus();
  input.select();
}

export function startFrame() {
  startThemeSwitch();
  document.addEventListener('keydown', focusFilter);
  byId('skip').addEventListener('click', () => byId('view').focus());
}
