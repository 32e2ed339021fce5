// The list of services, grouped by stack.

import { h, patch } from '../dom.js';
import { capitalize, compareNames, imageName, number, plural } from '../format.js';
import { absent, causeOf, problemsOf, sentence } from '../problems.js';
import { state } from '../state.js';
import { SEVERITY, finishedReplicas, isJob, isProblem, isRolling, serviceStatus, updatedReplicas } from '../status.js';
import { badge, empty, href, icon, listControls, matches, meter, pageHead, table, tag } from '../widgets.js';

/** @typedef {import('../types.js').Service} Service */
/** @typedef {{service: Service} & import('../status.js').Status} Entry */

const SERVICES_AT_ONCE = 50;
const PORTS_AT_MOST = 3;
const HEADINGS = ['Service', 'State', 'Replicas', 'Image', 'Ports'];

/** @param {import('../types.js').Port} port */
function portText({ published, target, protocol }) {
  return `${published || '*'} → ${target}${protocol === 'tcp' ? '' : `/${protocol}`}`;
}

/** @param {Entry} entry */
function replicas({ service, tone }) {
  if (service.schedule) return h('code', { class: 'nowrap muted', title: 'Schedule' }, service.schedule);
  const finished = service.running === 0 ? finishedReplicas(service) : 0;
  const job = isJob(service) || finished > 0;
  const part = finished || (job ? service.completed : service.running);
  let whole = service.wanted;
  if (isJob(service)) whole = service.mode === 'global-job' ? service.completed + service.wanted : service.replicas;
  return h('div', { class: 'replicas' },
    meter(part, whole, job ? 'Completions' : 'Running replicas', part >= whole && service.state !== 'update-failed' ? 'ok' : tone),
    h('span', { class: 'nowrap' }, `${number(part)} / ${number(whole)}`, job && ' done'));
}

/** @param {Service} service */
function updateProgress(service) {
  const updated = Math.min(updatedReplicas(service), service.wanted);
  return h('div', { class: 'progress small muted' }, meter(updated, service.wanted, 'Updated replicas'),
    `${number(updated)} of ${number(service.wanted)} ${service.updateState.startsWith('rollback') ? 'rolled back' : 'updated'}`);
}

/** @param {Entry} entry */
function serviceRow(entry) {
  const { service, tone, text } = entry;
  const [worst] = problemsOf(service);
  const reason = worst ? `${capitalize(worst.Summary)}. ${causeOf(worst)}` : sentence(service.cause);
  return h('tr', { key: service.id, class: 'service' },
    h('td', null,
      h('div', { class: 'row' }, h('a', { class: 'name wrap', href: href('services', service.id) }, service.name),
        service.mode !== 'replicated' && tag(service.mode.replace('replicated-', '').replace('-', ' '))),
      reason && h('div', { class: 'reason muted small', title: reason }, reason)),
    h('td', null, badge(tone, text), isRolling(service) && updateProgress(service)),
    h('td', null, replicas(entry)),
    h('td', null, h('code', { class: 'image truncate', title: service.image }, imageName(service.image))),
    h('td', null, h('div', { class: 'row ports' }, service.ports.slice(0, PORTS_AT_MOST).map((port) => tag(portText(port))),
      service.ports.length > PORTS_AT_MOST && tag(`+ ${service.ports.length - PORTS_AT_MOST} more`))));
}

/** @param {string} stack @param {Entry[]} members all of its services, drawn or not @param {number} drawn */
function stackRow(stack, members, drawn) {
  const troubled = members.filter(isProblem);
  const count = plural(members.length, 'service');
  return h('tr', { key: `stack ${stack}`, class: 'stack' }, h('th', { colspan: HEADINGS.length, scope: 'rowgroup' },
    h('div', { class: 'row' }, icon(stack ? 'stack' : 'service'),
      stack ? h('a', { class: 'wrap', href: href('stacks', stack) }, stack) : 'Not in a stack',
      h('span', { class: 'muted small' }, drawn < members.length ? `${number(drawn)} of ${count}` : count),
      troubled[0] && badge(troubled[0].tone, plural(troubled.length, 'problem')))));
}

/** @param {Entry[]} entries @returns {Map<string, Entry[]>} */
function byStack(entries) {
  const stacks = new Map();
  for (const entry of entries) {
    if (!stacks.has(entry.service.stack)) stacks.set(entry.service.stack, []);
    stacks.get(entry.service.stack).push(entry);
  }
  return stacks;
}

/** Problems and updates come first, so that they are drawn however long the list is. @returns {Entry[]} */
function sortedEntries() {
  const rank = (/** @type {Entry} */ { tone }) => Math.min(SEVERITY[tone], SEVERITY.ok);
  return [...state.services.values()].map((service) => ({ service, ...serviceStatus(service) }))
    .sort((a, b) => rank(a) - rank(b) || Number(!a.service.stack) - Number(!b.service.stack) ||
      compareNames(a.service.stack, b.service.stack) || compareNames(a.service.name, b.service.name));
}

/** @param {HTMLElement} root */
export function mount(root) {
  const list = listControls(SERVICES_AT_ONCE, update);

  /** @param {Entry[]} all @param {Map<string, Entry[]>} stacks */
  function content(all, stacks) {
    if (all.length === 0) {
      return empty(absent('There are no services yet', 'Your stacks have no services yet'), 'Deploy a Compose file, and its services appear here.', 'ctl stack deploy -c compose.yml NAME');
    }
    const found = all.filter(({ service, text }) => !list.text() ||
      matches(list.text(), service.name, service.stack, imageName(service.image), service.mode, text, ...service.ports.map(portText)));
    if (found.length === 0) return empty('No service matches the filter', 'It looks at names, stacks, states, images and ports.');
    const rows = [...byStack(list.shown(found))].flatMap(([stack, entries]) =>
      [stackRow(stack, stacks.get(stack) ?? [], entries.length), ...entries.map(serviceRow)]);
    return [table(HEADINGS, rows), list.more(found)];
  }

  function update() {
    const all = sortedEntries();
    const stacks = byStack(all);
    const subtitle = `${plural(all.length, 'service')}, ${plural(stacks.size - Number(stacks.has('')), 'stack')}`;
    patch(root,
      pageHead('Stacks and services', { subtitle, actions: all.length > 0 && list.box('Filter services') }),
      h('section', { class: 'card service-list' }, content(all, stacks)));
  }

  return { update, close() {} };
}
