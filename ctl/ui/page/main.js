// Starts the page and shows the view that the address names.

import { errorText } from './api.js';
import { byId, h, patch } from './dom.js';
import { drawFrame, startFrame } from './frame.js';
import { watchHealth } from './health.js';
import { connect, state, subscribe } from './state.js';
import { empty, pageHead } from './widgets.js';

/**
 * A view is mounted once the state is loaded. update() is called right after mount(), after
 * changes of the state, and every few seconds so that relative times stay true.
 * @typedef {{update: () => void, close: () => void}} View
 * @typedef {{mount: (root: HTMLElement, params: any) => View}} ViewModule
 * @typedef {() => Promise<ViewModule>} Loader
 */

// The first view loads alone. The others follow soon, so that they also open once the server is gone.
const OTHER_VIEWS_AFTER_MS = 2000;

/**
 * A path, its section in the navigation and its view. ":name" is a parameter, ":name?" an optional one.
 * @type {[string, string, Loader][]}
 */
const ROUTES = [
  ['', 'Overview', () => import('./views/overview.js')],
  ['hosts/:id', 'Overview', () => import('./views/host.js')],
  ['services', 'Services', () => import('./views/services.js')],
  ['volumes', 'Volumes', () => import('./views/volumes.js')],
  ['networks', 'Networks', () => import('./views/networks.js')],
  ['events', 'Events', () => import('./views/events.js')],
  ['services/:id/:tab?/:task?', 'Services', () => import('./views/service.js')],
  ['stacks/:name/:tab?', 'Services', () => import('./views/stack.js')],
];

/** @type {ViewModule} */
const notFound = {
  mount: (root) => ({
    update: () => patch(root, pageHead('Page not found'),
      h('div', { class: 'card' }, empty('There is no page at this address', h('a', { href: '#/' }, 'Go to the overview')))),
    close() {},
  }),
};

const loadNotFound = async () => notFound;

/** @type {ViewModule} */
const notLoaded = {
  mount: (root) => ({
    update: () => patch(root, pageHead('This view was not loaded'),
      h('div', { class: 'card' }, empty('The page could not reach "ctl ui"', 'Check that it is still running, and reload the page.'))),
    close() {},
  }),
};

/** @type {Map<Loader, ViewModule>} */
const modules = new Map();

/** @param {Loader} loader */
async function load(loader) {
  if (modules.has(loader)) return;
  modules.set(loader, await loader().catch((error) => {
    reportError(error);
    return notLoaded;
  }));
  if (route.loader === loader) draw();
}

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
    const parts = location.hash.slice(1).replace(/\?.*/, '').split('/').filter(Boolean).map(decodeURIComponent);
    for (const [pattern, section, loader] of ROUTES) {
      const params = matchRoute(pattern, parts);
      if (params) return { section, loader, params };
    }
  } catch {
    // An address with a broken escape sequence names no view.
  }
  return { section: '', loader: loadNotFound, params: {} };
}

const root = byId('view');
let route = findRoute();
/** @type {View | null} */
let view = null;

function draw() {
  drawFrame(route.section);
  const module = modules.get(route.loader);
  if (!state.loaded || !module) {
    patch(root, empty(state.outage && module ? 'There is nothing to show yet' : 'Loading the cluster…'));
    return;
  }
  try {
    if (!view) {
      root.replaceChildren();
      view = module.mount(root, route.params);
    }
    view.update();
  } catch (error) {
    // The view would otherwise stay as it was, and look current.
    root.replaceChildren(empty('This view cannot be shown', errorText(error)));
    reportError(error);
  }
}

window.addEventListener('hashchange', () => {
  const fromTabs = document.activeElement?.closest('.tabs');
  view?.close();
  view = null;
  route = findRoute();
  load(route.loader);
  draw();
  window.scrollTo(0, 0);
  const tab = fromTabs && root.querySelector('.tabs [aria-current]');
  (tab instanceof HTMLElement ? tab : root).focus({ preventScroll: true });
});
load(route.loader).then(() => window.setTimeout(() => ROUTES.forEach(([, , loader]) => load(loader)), OTHER_VIEWS_AFTER_MS));
startFrame();
subscribe(draw);
connect();
watchHealth(draw);
draw();
