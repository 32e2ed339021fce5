// The overview of the cluster.

import { patch } from '../dom.js';
import { pageHead } from '../widgets.js';

/** @param {HTMLElement} root */
export function mount(root) {
  return { update: () => patch(root, pageHead('Overview')), close() {} };
}
