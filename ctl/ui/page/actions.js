// The buttons that change the cluster. Each opens a dialog that shows the plan first.

import { openChange } from './change-dialog.js';
import { h } from './dom.js';
import { ago, clock } from './format.js';
import { state } from './state.js';

/** @typedef {import('./change-dialog.js').Change} Change */

/** @param {Change} change @param {boolean} [primary] */
function button(change, primary = false) {
  return h('button', {
    key: change.action,
    class: primary ? 'button primary' : 'button',
    type: 'button',
    'data-action': change.action,
    'aria-haspopup': 'dialog',
    disabled: state.outage !== null,
    title: state.outage?.title,
    onclick: () => openChange(change),
  }, change.revision ? `${change.verb} to ${change.revision}` : change.verb);
}

/** @param {...(HTMLElement | false)} buttons */
function group(...buttons) {
  return h('div', { class: 'row actions', hidden: !state.write }, state.write && buttons);
}

/** @param {string} id @returns {Change} */
function serviceRollback(id) {
  return {
    target: id, action: 'rollback', verb: 'Roll back', title: `Roll back ${state.services.get(id)?.name ?? id}`,
    about: 'A rollback restores settings. It does not restore the data in volumes.',
  };
}

/** @param {string} name @returns {Change} */
function stackRollback(name) {
  return {
    target: name, action: 'rollback-stack', verb: 'Roll back', title: `Roll back the stack ${name}`,
    about: 'All services return to one revision together. The data in volumes is not restored.',
  };
}

/** @param {import('./types.js').Service} service */
export function serviceActions(service) {
  const of = { target: service.id };
  const job = service.mode.endsWith('-job');
  return group(
    service.canary === 'waiting' && button({
      ...of, action: 'promote', verb: 'Promote', title: `Promote the canaries of ${service.name}`,
      about: 'The update continues and replaces the remaining tasks.',
    }, true),
    service.mode.startsWith('replicated') && button({
      ...of, action: 'scale', verb: 'Scale', title: `Scale ${service.name}`,
      count: { label: job ? 'Completions' : 'Replicas', value: service.replicas },
    }),
    button({
      ...of, action: 'restart', verb: 'Restart', title: `Restart ${service.name}`,
      about: job ? 'The job starts over with new tasks.' : 'Every task is replaced, following the update settings of the service.',
    }),
    service.canRollBack && button(serviceRollback(service.id)));
}

/** @param {string} name */
export function stackActions(name) {
  return group(button(stackRollback(name)));
}

/** @param {'services' | 'stacks'} kind @param {string} ref the service's ID or the stack's name @param {string} revision */
export function rollbackAction(kind, ref, revision) {
  const change = kind === 'stacks' ? stackRollback(ref) : serviceRollback(ref);
  return group(button({ ...change, revision }));
}

/** @param {import('./types.js').Node} node */
export function nodeActions(node) {
  const of = { target: node.id };
  return group(
    node.availability !== 'active' && button({
      ...of, action: 'activate', verb: 'Make active', title: `Make ${node.name} active`,
      about: 'The host takes new tasks again. Tasks that run elsewhere stay there.',
    }),
    node.availability !== 'drain' && button({
      ...of, action: 'drain', verb: 'Drain', title: `Drain ${node.name}`,
      about: 'Its tasks move to other hosts together with their volumes, and it takes no new tasks.',
    }));
}

/** Is offered while the data is out of reach and has a standby copy. @param {import('./types.js').Volume} volume */
export function failoverAction(volume) {
  return ['missing', 'node down', 'node removed'].includes(volume.state) && volume.standbyReachable && group(button({
    target: volume.id, copy: volume.standbyId, action: 'failover', verb: 'Fail over', title: `Fail over ${volume.name} to ${volume.standby}`,
    warning: `The standby copy on ${volume.standby} was taken ${ago(volume.standbyAt)} (${clock(volume.standbyAt)}). ` +
      'The tasks lose everything that was written after that, also in the other volumes that they mount.',
    about: `Its tasks start on the copy. If ${volume.holderName} returns with the data, it keeps that aside until "ctl volume prune".`,
  }));
}
