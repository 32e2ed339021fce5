// The settings of a service, named as the options of `ctl service create` are.

import { h } from '../dom.js';
import { capitalize, shortId } from '../format.js';
import { card, facts, tag, timeAgo } from '../widgets.js';
import { remote } from './remote.js';

/** @typedef {{settings: {Field: string, Item: string, New: string}[], build: {at: number, pushed: boolean} | null}} Settings */

/** The card "Details" shows these, and "force" only counts restarts. */
const LEFT_OUT = /^(name|mode|replicas|image|network|publish|force|(limit|reserve)-(cpu|memory))$/;

/** @param {Settings['settings']} settings @returns {[string, import('../dom.js').Child][]} */
function byField(settings) {
  const fields = new Set(settings.map((setting) => setting.Field).filter((field) => !LEFT_OUT.test(field)));
  return [...fields].map((field) => {
    const own = settings.filter((setting) => setting.Field === field);
    if (field === 'env') return [field, h('span', { class: 'row mono' }, own.map(({ Item: name }) => tag(name)))];
    return [field, own.map(({ Item: item, New: value }) => h('div', { class: 'mono' }, item && [h('strong', null, item), ' '], value))];
  });
}

/** @param {string} id @param {() => void} redraw */
export function settingsPanel(id, redraw) {
  /** @type {import('./remote.js').Remote<Settings>} */
  const answer = remote(`/api/services/${encodeURIComponent(id)}/settings`, redraw);
  return {
    /** Tells the builds of an image apart, which all have one name. @param {import('../types.js').Service} service */
    build(service) {
      const build = answer.value?.build;
      return build && [h('span', { class: 'mono' }, shortId(service.image.split('@sha256:')[1] ?? '')),
        build.pushed ? ', pushed ' : ', built ', timeAgo(build.at)];
    },
    /** @param {import('../types.js').Service} service */
    draw(service) {
      answer.want(String(service.specVersion));
      return h('div', { key: 'settings', id: 'settings' },
        card(['Settings', h('span', { class: 'head-note' }, 'Variables are shown without their values')], h('div', { class: 'card-body' },
          answer.error && h('p', { class: 'toned warn' }, capitalize(answer.error)),
          answer.value && facts(byField(answer.value.settings)))));
    },
    close: answer.close,
  };
}
