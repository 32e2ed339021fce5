// Shows the plan of a change. docs/reference/updates.md describes its members.

import { h } from './dom.js';
import { capitalize, number, plural } from './format.js';
import { badge, notice, tag } from './widgets.js';

/** @typedef {{Field: string, Item: string, Old: string | null, New: string | null}} FieldChange */
/** @typedef {{Action: string, Slot: number, OldNode: string, Node: string, Waits: string, OldKeepsRunning: boolean}} PlanTask */
/** @typedef {Record<'Start' | 'Replace' | 'Stop' | 'Wait' | 'Keep' | 'Outdated', number>} Counts */
/** @typedef {{Name: string, Action: string, Changes: FieldChange[], TaskCounts: Counts, Tasks: PlanTask[], StopsFirst: boolean, Note: string}} PlanService */
/** @typedef {{Kind: string, Name: string, Action: string, Changes: FieldChange[]}} PlanObject */
/** @typedef {{Name: string, OldNode: string, Node: string}} VolumeMove */
/** @typedef {{Objects: PlanObject[], Services: PlanService[], VolumeMoves: VolumeMove[], Warnings: string[], Incomplete: string}} Plan */

const SERVICES_MAX = 30;
const FIELDS_MAX = 30;
const TASK_LINES_MAX = 8;
const SLOTS_MAX = 4;

/** @param {PlanService} service */
function isUrgent({ Action: action, TaskCounts: counts }) {
  return action === 'remove' || counts.Wait > 0 || (counts.Stop > 0 && counts.Keep + counts.Replace + counts.Start === 0);
}

/** Whether a service would be removed, lose all its tasks, or have tasks that cannot start. @param {Plan} plan */
export function isRisky(plan) {
  return plan.Services.some(isUrgent);
}

/** @param {number} count @param {string} noun */
function more(count, noun) {
  return count > 0 && h('li', { class: 'muted' }, `and ${plural(count, `more ${noun}`)}`);
}

/** Labels that Skep maintains are shown only if nothing else changes. @param {FieldChange[]} changes */
function fieldLines(changes) {
  const own = changes.filter((change) => !/^(com\.docker|io\.skep)\./.test(change.Item));
  const listed = own.length > 0 ? own : changes;
  return [
    ...listed.slice(0, FIELDS_MAX).map(({ Field: field, Item: item, Old: before, New: after }) => h('li', null,
      h('span', { class: 'muted' }, `${field} ${item}`.trim()),
      h('span', { class: 'mono' },
        before !== null && h('del', null, before || (after === null ? 'removed' : '""')),
        before && after === null && h('span', { class: 'muted' }, ' removed'),
        before !== null && after !== null && ' → ',
        after !== null && h('ins', null, after || (before === null ? 'added' : '""')),
        after && before === null && h('span', { class: 'muted' }, ' added')))),
    more(listed.length - FIELDS_MAX, 'field'),
  ];
}

/** @param {PlanTask} task */
function placeOf({ OldNode: from, Node: to }) {
  if (from && to && from !== to) return `from ${from} to ${to}`;
  return from || to ? `on ${from || to}` : '';
}

/** @param {PlanTask} task */
function waitOf(task) {
  if (!task.Waits) return '';
  if (task.Action !== 'replace') return `Would wait: ${task.Waits}`;
  return `The old task would ${task.OldKeepsRunning ? 'keep running' : 'stop'}, and the new one would wait: ${task.Waits}`;
}

/** Tasks with the same fate share a line, and those that wait come first. @param {PlanService} service */
function taskLines({ Name: name, Tasks: tasks, TaskCounts: counts, StopsFirst: stopsFirst }) {
  /** @type {Map<string, {first: PlanTask, slots: number[]}>} */
  const groups = new Map();
  for (const task of [...tasks.filter((t) => t.Waits), ...tasks.filter((t) => !t.Waits)]) {
    const key = JSON.stringify([task.Action, placeOf(task), waitOf(task)]);
    const group = groups.get(key) ?? { first: task, slots: [] };
    group.slots.push(task.Slot);
    groups.set(key, group);
  }
  const listed = [...groups.values()].slice(0, TASK_LINES_MAX);
  const left = counts.Start + counts.Replace + counts.Stop - listed.reduce((sum, group) => sum + group.slots.length, 0);
  return [
    ...listed.map(({ first, slots }) => h('li', null,
      h('span', { class: 'muted' }, first.Action),
      h('span', null,
        first.Slot && slots.length <= SLOTS_MAX ? slots.map((slot) => `${name}.${slot}`).join(', ') : plural(slots.length, 'task'),
        ` ${placeOf(first)}`,
        first.Waits && h('div', { class: 'warn toned' }, waitOf(first))))),
    more(left, 'task'),
    stopsFirst && h('li', { class: 'muted' }, 'The old task stops before the new one starts.'),
    counts.Outdated > 0 && h('li', { class: 'muted' }, `${plural(counts.Outdated, 'task')} would keep the old settings.`),
  ];
}

/** @param {string} name @param {string} what @param {import('./dom.js').Leaf[]} lines */
function item(name, what, lines) {
  return h('div', { class: 'plan-item' },
    h('div', { class: 'row' }, h('strong', null, name), tag(what)), h('ul', null, lines));
}

/** @param {PlanService} service */
function serviceItem(service) {
  const what = service.Action === 'none' || service.Action === 'reschedule' ? 'Service' : `${capitalize(service.Action)} service`;
  return item(service.Name, what,
    [...fieldLines(service.Changes), ...taskLines(service), service.Note && h('li', { class: 'muted' }, capitalize(service.Note))]);
}

/** @param {PlanService[]} services */
function totals(services) {
  /** @type {[keyof Counts, import('./widgets.js').Tone, string][]} */
  const kinds = [['Start', 'ok', 'to start'], ['Replace', 'busy', 'to replace'], ['Stop', 'bad', 'to stop'],
    ['Wait', 'warn', 'would wait'], ['Keep', 'idle', 'unchanged']];
  const badges = kinds.flatMap(([key, tone, text]) => {
    const count = services.reduce((sum, service) => sum + service.TaskCounts[key], 0);
    return count > 0 ? [badge(tone, `${number(count)} ${text}`)] : [];
  });
  return h('div', { class: 'row plan-totals' }, h('span', { class: 'muted' }, badges.length > 0 ? 'Tasks' : 'No task is affected.'), badges);
}

/** @param {Plan} plan */
export function planView(plan) {
  const affected = plan.Services.filter((service) => service.Action !== 'none' || service.Note);
  const services = [...affected.filter(isUrgent), ...affected.filter((service) => !isUrgent(service))];
  return [
    ...plan.Warnings.slice(0, TASK_LINES_MAX).map((text) => notice('warn', text)),
    plan.Incomplete && notice('warn', `The plan is incomplete: ${plan.Incomplete}`),
    h('div', { class: 'plan-items' },
      totals(plan.Services),
      plan.Objects.map((object) => item(object.Name,
        `${capitalize(object.Action)} ${object.Kind === 'node' ? 'host' : object.Kind}`, fieldLines(object.Changes))),
      plan.VolumeMoves.map((move) => item(move.Name, 'Move volume', [h('li', null, `from ${move.OldNode} to ${move.Node}`)])),
      services.slice(0, SERVICES_MAX).map(serviceItem),
      services.length > SERVICES_MAX
        && h('div', { class: 'plan-item muted' }, `and ${plural(services.length - SERVICES_MAX, 'more service')}`)),
  ];
}
