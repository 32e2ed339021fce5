// Starts the page and shows the view that the address names.

import { byId, h, patch } from './dom.js';
import { drawFrame, startFrame } from './frame.js';
import { connect, state, subscribe } from './state.js';
import { empty, pageHead } from './widgets.js';
import * as host from './views/host.js';
import * as events from './views/events.js';
import * as networks from './views/networks.js';
import * as overview from './views/overview.js';
import * as volumes from './views/volumes.js';
import * as services from './views/services.js';
import * as service from './views/service.js';
import * as stack from './views/stack.js';

/**
 * A view is mounted once the state is loaded. update() is called right after mount(), after
 * changes of the state, and every few seconds so that relative times stay true.
 * @typedef {{update: () => void, close: () => void}} View
 * @typedef {{mount: (root: HTMLElement, params: any) => View}} ViewModule
 */

/**
 * A path, its section in the navigation and its view. ":name" is a parameter, ":name?" an optional one.
 * @type {[string, string, ViewModule][]}
 */
const ROUTES = [
  ['', 'Overview', overview],
  ['hosts/:id', 'Overview', host],
  ['services', 'Services', services],
  ['volumes', 'Volumes', volumes],
  ['networks', 'Networks', networks],
  ['events', 'Events', events],
  ['services/:id/:tab?/:task?', 'Services', service],
  ['stacks/:name/:tab?', 'Services', stack],
];

/** @type {ViewModule} */
const notFound = {
  mount: (root) => ({
    update: () => patch(root, pageHead('Page not found'),
      h('div', { class: 'card' }, empty('There is no page at this address', h('a', { href: '#/' }, 'Go to the overview')))),
    close() {},
  }),
};

/** @param {string} pattern @param {string[]} parts @returns {Record<string, string> | null} */
function matchRoute(pattern, parts) {
  const expected = pattern.split('/').filter(Boolean);
  if (parts.length > expected.length) return null;
  /** @type {Record<string, string>} */
  const params = {};
  for (const [index, word] of expected.entries()) {
    const part = parts[index];
    if (word.startsWith(':') && part !== undefined) params[word.replace(/[:?]/g, '')] = part;
    else if (word !== part && !word.endsWith('?')) return null;
  }
  return params;
}

function findRoute() {
  try {
    const parts = location.hash.slice(1).split('/').filter(Boolean).map(decodeURIComponent);
    for (const [pattern, section, module] of ROUTES) {
      const params = matchRoute(pattern, parts);
      if (params) return { section, module, params };
    }
  } catch {
    // An address with a broken escape sequence names no view.
  }
  return { section: '', module: notFound, params: {} };
}

const root = byId('view');
let route = findRoute();
/** @type {View | null} */
let view = null;

function draw() {
  drawFrame(route.section);
  if (!state.loaded) {
    patch(root, empty(state.outage ? 'There is nothing to show yet' : 'Loading the cluster…'));
    return;
  }
  if (!view) {
    root.replaceChildren();
    view = route.module.mount(root, route.params);
  }
  view.update();
}

window.addEventListener('hashchange', () => {
  const fromTabs = document.activeElement?.closest('.tabs');
  view?.close();
  view = null;
  route = findRoute();
  draw();
  window.scrollTo(0, 0);
  const tab = fromTabs && root.querySelector('.tabs [aria-current]');
  (tab instanceof HTMLElement ? tab : root).focus({ preventScroll: true });
});
startFrame();
subscribe(draw);
connect();
draw();
