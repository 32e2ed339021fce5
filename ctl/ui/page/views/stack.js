// The page of one stack.

import { stackActions } from '../actions.js';
import { h, patch } from '../dom.js';
import { compareNames, imageName, number, plural } from '../format.js';
import { problemNotice, problemsOf } from '../problems.js';
import { state } from '../state.js';
import { SEVERITY, finishedReplicas, serviceStatus } from '../status.js';
import { badge, card, href, pageHead, showMore, table } from '../widgets.js';
import { historyPanel } from './history.js';
import { logsPanel } from './logs.js';
import { safeguardsPanel } from './safeguards.js';
import { detailTabs, mountAbsent, ports, replicas } from './service.js';
import { nameInStack, taskTable, updateCard } from './tasks.js';
import { timelinePanel } from './timeline.js';
import { usagePanel } from './usage.js';

/** @typedef {import('../types.js').Service} Service */

const CARDS_MAX = 5;

/** @param {Service} service */
function serviceRow(service) {
  const { tone, text } = serviceStatus(service);
  const reason = problemsOf(service).length === 0 && service.cause;
  return h('tr', { key: service.id },
    h('td', null, h('a', { class: 'task-name', href: href('services', service.id) }, h('strong', null, nameInStack(service)))),
    h('td', null, badge(tone, text), reason && h('p', { class: 'small muted wrap task-error' }, reason)),
    h('td', null, replicas(service)),
    h('td', { class: 'mono', title: service.image }, imageName(service.image)),
    h('td', { class: 'nowrap' }, ports(service)));
}

/** @param {string} name @param {Service[]} services */
function subtitle(name, services) {
  const names = new Set(services.map((service) => service.name));
  const running = services.reduce((sum, service) => sum + service.running, 0);
  const wanted = services.reduce((sum, service) => sum + service.wanted - finishedReplicas(service), 0);
  const networks = [...state.networks.values()].filter((network) => network.stack === name).length;
  const volumes = [...state.volumes.values()].filter((volume) => volume.services.some((user) => names.has(user))).length;
  return [plural(services.length, 'service'), `${number(running)} of ${plural(wanted, 'task')} running`,
    networks > 0 && plural(networks, 'network'), volumes > 0 && plural(volumes, 'volume')].filter(Boolean).join(' · ');
}

/** @param {HTMLElement} root @param {{name: string, tab?: string}} params */
export function mount(root, { name, tab = '' }) {
  /** @type {Service[]} */
  let members = [];
  let limit = 50;
  const services = () => members;
  const newPanel = () => (tab === 'logs' ? logsPanel(services, '', { stack: name }) : tab === 'history' ? historyPanel('stacks', name, services) : null);
  /** @type {ReturnType<typeof newPanel>} */
  let panel = null;
  const usage = usagePanel(services, () => { if (!panel) update(); });
  const tasks = taskTable(usage, update);
  const timeline = timelinePanel(name, update);
  const safeguards = safeguardsPanel(name, update);
  /** @type {ReturnType<typeof mountAbsent> | null} */
  let absent = null;

  function overview() {
    return [
      ...problemsOf(...members).slice(0, CARDS_MAX).map(problemNotice),
      h('div', { key: 'services', id: 'stack-services' },
        card('Services', table(['Service', 'State', 'Replicas', 'Image', 'Ports'], members.slice(0, limit).map(serviceRow)),
          showMore(limit, members.length, () => { limit *= 2; update(); }))),
      ...members.map((service) => updateCard(service, true)).filter(Boolean).slice(0, CARDS_MAX),
      timeline.draw(),
      safeguards.draw(members),
      usage.draw(),
      tasks(members),
    ];
  }

  function update() {
    members = [...state.services.values()].filter((service) => service.stack === name).sort((a, b) => compareNames(a.name, b.name));
    /** @type {[string, string][]} */
    const crumbs = [['Services', href('services')]];
    const [worst] = members.map(serviceStatus)
      .sort((a, b) => SEVERITY[a.tone] - SEVERITY[b.tone] || Number(a.text === 'Completed') - Number(b.text === 'Completed'));
    if (!worst) {
      panel?.close();
      panel = null;
      absent ??= mountAbsent(root, 'stack', name, tab);
      absent.update();
      return;
    }
    absent?.close();
    absent = null;
    panel ??= newPanel();
    const partly = worst.text === 'Failed' && members.some((service) => service.running > 0);
    const badges = partly ? badge('warn', 'Degraded') : badge(worst.tone, worst.text);
    patch(root, pageHead(name, { crumbs, badges, subtitle: subtitle(name, members), actions: stackActions(name) }),
      detailTabs('stacks', name, tab), panel ? panel.element : overview());
    panel?.update();
  }

  return {
    update,
    close() {
      for (const part of [panel, usage, timeline, safeguards, absent]) part?.close();
    },
  };
}
