// The dialog of an action: it asks for the plan, shows it with the command, and applies it.

import { ApiError, errorText, postJson } from './api.js';
import { h, patch } from './dom.js';
import { ago } from './format.js';
import { isRisky, planView } from './plan.js';
import { sentence } from './problems.js';
import { notice } from './widgets.js';

/**
 * @typedef {object} Change
 * @property {string} action As ctl/ui/action.c names it.
 * @property {string} target An ID, or the name of a stack.
 * @property {string} verb The text of its buttons.
 * @property {string} title
 * @property {string} [about]
 * @property {string} [warning] What it loses.
 * @property {string} [copy] The ID of the copy that a failover takes.
 * @property {string} [revision] The one that a rollback starts with.
 * @property {{label: string, value: number}} [count] The number that scaling starts from.
 */

/** @typedef {{Revision: string, Time: string, Change: string, Outcome: string, Current: boolean}} Revision */

/**
 * @typedef {object} Answer
 * @property {string} command
 * @property {string} version
 * @property {string} revision
 * @property {Revision[]} [revisions]
 * @property {import('./plan.js').Plan} [plan]
 * @property {string} [refusal]
 */

const TYPING_PAUSE_MS = 250;
const TOAST_MS = 5000;

const toasts = document.body.appendChild(h('div', { class: 'toasts', role: 'status' }));

/** A failure stays until the user dismisses it. @param {'ok' | 'bad'} tone @param {string} text */
function toast(tone, text) {
  const element = toasts.appendChild(notice(tone, text));
  if (tone === 'ok') window.setTimeout(() => element.remove(), TOAST_MS);
  else element.append(h('button', { class: 'button', type: 'button', onclick: () => element.remove() }, 'Dismiss'));
}

/** Selects the command instead if the browser denies access to the clipboard. @param {Event} event */
async function copyCommand(event) {
  const button = /** @type {HTMLElement} */ (event.currentTarget);
  const code = /** @type {HTMLElement} */ (button.previousElementSibling);
  try {
    await navigator.clipboard.writeText(code.textContent ?? '');
    button.textContent = 'Copied';
  } catch {
    window.getSelection()?.selectAllChildren(code);
    button.textContent = 'Press Ctrl+C';
  }
}

/** @param {string} command */
function commandView(command) {
  return h('section', { key: 'command' },
    h('h3', null, 'The same on the command line'),
    h('div', { class: 'copy' },
      h('code', { class: 'command' }, command),
      h('button', { class: 'button', type: 'button', onclick: copyCommand }, 'Copy')));
}

/** @param {Revision} row */
function revisionText({ Revision: revision, Time: time, Change: what, Outcome: outcome }) {
  const failed = outcome === 'paused' || outcome === 'rolled back';
  return `Revision ${revision}, ${ago(time)}${failed ? ` (${outcome})` : ''}: ${what}`;
}

class ChangeDialog {
  /** The plan on the screen and what was asked for. @type {{request: object, answer: Answer} | null} */
  shown = null;
  /** Counts the edits, so that the plan for an earlier input is never applied. */
  edits = 0;
  current = false;
  asking = false;
  applying = false;
  timer = 0;
  planError = '';
  applyError = '';

  /** @param {Change} change */
  constructor(change) {
    this.change = change;
    this.count = h('input', {
      id: 'change-count', type: 'number', min: 0, step: 1, required: true, inputmode: 'numeric',
      value: change.count?.value, autofocus: true, oninput: () => this.edit(),
    });
    this.revision = h('select', { id: 'change-revision', onchange: () => this.edit() },
      h('option', { value: change.revision ?? '' }));
    this.revisionField = h('div', { class: 'field', hidden: true },
      h('label', { for: 'change-revision' }, 'Return to'), this.revision);
    this.body = h('div', { class: 'column', 'aria-live': 'polite' });
    this.confirm = h('button', { type: 'submit' });
    this.cancel = h('button', { class: 'button', type: 'button', autofocus: !change.count, onclick: () => this.dialog.close() }, 'Cancel');
    const onsubmit = (/** @type {Event} */ event) => {
      event.preventDefault();
      this.apply();
    };
    this.dialog = h('dialog', { class: 'change', 'aria-labelledby': 'change-title', onclose: () => this.dialog.remove() },
      h('form', { onsubmit },
        h('div', { class: 'dialog-head' },
          h('h2', { id: 'change-title' }, change.title), change.about && h('p', { class: 'muted' }, change.about)),
        h('div', { class: 'dialog-body' }, change.count && this.countField(change.count), this.revisionField, this.body),
        h('div', { class: 'dialog-foot' }, this.cancel, this.confirm)));
  }

  /** @param {{label: string, value: number}} count */
  countField({ label, value }) {
    const stepper = (/** @type {number} */ step, /** @type {string} */ name, /** @type {string} */ sign) => h('button', {
      class: 'button', type: 'button', 'aria-label': name,
      onclick: () => {
        if (this.applying) return;
        this.count.stepUp(step);
        this.edit();
      },
    }, sign);
    return h('div', { class: 'field' }, h('label', { for: 'change-count' }, label),
      h('div', { class: 'row' }, stepper(-1, 'Fewer', '−'), this.count, stepper(1, 'More', '+'),
        h('span', { class: 'muted' }, `currently ${value}`)));
  }

  edit() {
    this.edits++;
    this.current = false;
    this.planError = this.applyError = '';
    window.clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.ask(), TYPING_PAUSE_MS);
    this.draw();
  }

  /** The leader computes one plan at a time, so the next request waits for this one. */
  async ask() {
    if (this.asking || !this.dialog.open) return;
    const { edits, change: { action, target, count, copy } } = this;
    const replicas = count && this.count.valueAsNumber;
    const request = { action, target, replicas, copy, revision: this.revision.value };
    this.asking = true;
    try {
      if (replicas !== undefined && !(Number.isSafeInteger(replicas) && replicas >= 0)) {
        throw new Error('Enter a whole number, 0 or more.');
      }
      this.shown = { request, answer: await postJson('/api/changes/plan', request) };
      this.planError = '';
    } catch (error) {
      this.shown = null;
      this.planError = errorText(error);
    }
    this.asking = false;
    if (edits !== this.edits) {
      window.clearTimeout(this.timer);
      this.ask();
      return;
    }
    this.current = true;
    if (this.shown) this.drawRevisions(this.shown.answer);
    this.draw();
  }

  async apply() {
    if (!this.shown || this.confirm.disabled) return;
    const { request, answer: { version, revision } } = this.shown;
    this.applying = true;
    this.applyError = '';
    this.draw();
    try {
      await postJson('/api/changes/apply', { ...request, version, revision });
      this.dialog.close();
      toast('ok', `${this.change.title}: the managers have accepted the change.`);
      return;
    } catch (error) {
      const outdated = error instanceof ApiError && error.status === 409;
      this.applyError = outdated ? errorText(error) : `The change was not confirmed: ${errorText(error)}`;
    }
    if (!this.dialog.open) {
      toast('bad', `${this.change.title}: ${this.applyError}`);
      return;
    }
    this.applying = this.current = false;
    this.draw();
    this.cancel.focus();
    this.ask();
  }

  /** @param {Answer} answer */
  drawRevisions({ revisions = [], revision }) {
    const earlier = revisions.filter((row) => !row.Current).reverse();
    this.revisionField.hidden = earlier.length === 0 && !revision;
    patch(this.revision,
      (this.change.action === 'rollback' || !revision) && h('option', { key: '', value: '' }, 'The last settings that worked'),
      earlier.map((row) => h('option', { key: row.Revision, value: row.Revision }, revisionText(row))));
    this.revision.value = revision;
  }

  draw() {
    const answer = this.shown?.answer;
    const plan = answer?.plan;
    const problem = this.planError || answer?.refusal;
    const changes = plan && (plan.Objects.length > 0 || ['promote', 'failover'].includes(this.change.action)
      || plan.Services.some((service) => service.Action !== 'none'));
    patch(this.body,
      this.change.warning && notice('warn', this.change.warning),
      this.applyError && notice('warn', this.applyError),
      h('section', { key: 'plan', class: 'plan', 'aria-busy': String(!this.current) },
        h('h3', null, 'Plan'),
        problem && notice('bad', sentence(problem), ' ', h('button', { class: 'link', type: 'button', onclick: () => this.edit() }, 'Try again')),
        plan && (changes ? planView(plan) : h('p', { class: 'plan-note muted' }, 'Nothing would change.')),
        !problem && !plan && h('p', { class: 'plan-note muted' }, 'The leader is computing the plan…')),
      answer && commandView(answer.command));
    this.count.disabled = this.revision.disabled = this.applying;
    this.confirm.disabled = !this.current || !changes || this.applying;
    this.confirm.className = `button ${this.change.action === 'drain' || this.change.warning || (plan && isRisky(plan)) ? 'danger' : 'primary'}`;
    this.confirm.textContent = this.applying ? 'Applying…' : this.change.verb;
  }
}

/** @param {Change} change */
export function openChange(change) {
  const view = new ChangeDialog(change);
  view.draw();
  document.body.appendChild(view.dialog).showModal();
  view.count.select();
  view.ask();
}

window.addEventListener('hashchange', () => {
  /** @type {HTMLDialogElement | null} */ (document.querySelector('dialog.change'))?.close();
});
