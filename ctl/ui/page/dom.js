// Builds and updates elements. A string always becomes a text node, so no name can become markup.

import { withoutMarks } from './format.js';

/** @typedef {Node | string | number | null | undefined | false} Leaf */
/** @typedef {Leaf | readonly (Leaf | readonly (Leaf | readonly Leaf[])[])[]} Child */

/**
 * Attributes by name (true sets one; false, null and undefined leave it out), and:
 * `onclick` and the like are listeners; `style` maps CSS property names to values; `key` identifies
 * an element among its siblings for patch(); with `frozen`, patch() leaves the element as it is
 * for as long as its key is the same.
 * @typedef {Record<string, unknown>} Props
 */

/** @type {WeakMap<Node, Props>} */
const propsOf = new WeakMap();
const NOT_ATTRIBUTES = new Set(['key', 'frozen']);

/** Calls the element's current listener, which patch() may have replaced. @param {Event} event */
function dispatch(event) {
  const listener = propsOf.get(/** @type {Node} */ (event.currentTarget))?.[`on${event.type}`];
  if (typeof listener === 'function') listener(event);
}

/** @param {HTMLElement | SVGElement} element @param {string} name @param {unknown} value */
function setProp(element, name, value) {
  if (NOT_ATTRIBUTES.has(name)) return;
  // An option ignores the attribute once the user has chosen it.
  if (name === 'selected' && element instanceof HTMLOptionElement) element.selected = Boolean(value);
  if (name.startsWith('on')) {
    element.addEventListener(name.slice(2), dispatch);
  } else if (name === 'style') {
    element.removeAttribute('style');
    for (const [property, text] of Object.entries(value ?? {})) element.style.setProperty(property, String(text));
  } else if (value === false || value === null || value === undefined) {
    element.removeAttribute(name);
  } else {
    element.setAttribute(name, value === true ? '' : withoutMarks(String(value)));
  }
}

/** @param {HTMLElement | SVGElement} element @param {Props} props */
function setProps(element, props) {
  const old = propsOf.get(element) ?? {};
  for (const name in old) if (!(name in props)) setProp(element, name, undefined);
  for (const name in props) if (props[name] !== old[name]) setProp(element, name, props[name]);
  propsOf.set(element, props);
}

/** @param {readonly unknown[]} children @param {Node[]} nodes @returns {Node[]} */
function toNodes(children, nodes = []) {
  for (const child of children) {
    if (Array.isArray(child)) toNodes(child, nodes);
    else if (child instanceof Node) nodes.push(child);
    else if (child || child === 0) nodes.push(document.createTextNode(withoutMarks(String(child))));
  }
  return nodes;
}

/**
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag @param {Props | null} [props] @param {...Child} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function h(tag, props, ...children) {
  const element = document.createElement(tag);
  setProps(element, props ?? {});
  for (const node of toNodes(children)) element.appendChild(node);
  return element;
}

/** Like h(), for SVG. @param {string} tag @param {Props | null} [props] @param {...Child} children */
export function svg(tag, props, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  setProps(element, props ?? {});
  for (const node of toNodes(children)) element.appendChild(node);
  return element;
}

/** Makes `old` look like `fresh` if it can. @param {Node} old @param {Node} fresh @returns {Node} the one to show */
function reuse(old, fresh) {
  if (old === fresh || old.nodeName !== fresh.nodeName) return fresh;
  if (old instanceof Text) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return old;
  }
  const props = propsOf.get(fresh);
  if (!props || Boolean(props.frozen) !== Boolean(propsOf.get(old)?.frozen)) return fresh;
  if (!props.frozen) {
    setProps(/** @type {HTMLElement} */ (old), props);
    patchNodes(old, [...fresh.childNodes]);
  }
  return old;
}

/** @param {Node} parent @param {Node[]} fresh */
function patchNodes(parent, fresh) {
  /** @type {Map<unknown, Node>} */
  const keyed = new Map();
  /** @type {Node[]} */
  const unkeyed = [];
  for (let old = parent.firstChild; old; old = old.nextSibling) {
    const key = propsOf.get(old)?.key;
    if (key !== undefined) keyed.set(key, old);
    else if (!fresh.includes(old)) unkeyed.push(old);
  }
  let next = 0;
  const wanted = fresh.map((node) => {
    if (node.parentNode === parent) return node;
    const key = propsOf.get(node)?.key;
    const old = key === undefined ? unkeyed[next++] : keyed.get(key);
    keyed.delete(key);
    return old ? reuse(old, node) : node;
  });
  const kept = new Set(wanted);
  for (const old of [...parent.childNodes]) if (!kept.has(old)) old.remove();
  let cursor = parent.firstChild;
  for (const node of wanted) {
    if (node === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(node, cursor);
  }
}

/**
 * Makes the children of `parent` look like `children` by changing only what differs, which keeps
 * the focus, the selection and scroll positions. The given elements may be thrown away, so a
 * listener uses `event.currentTarget`, and an element that the caller keeps (a filter's input)
 * belongs outside `parent`.
 * @param {Element} parent @param {...Child} children
 */
export function patch(parent, ...children) {
  const focused = document.activeElement;
  patchNodes(parent, toNodes(children));
  // Moving an element to another position takes its focus away.
  if (focused instanceof HTMLElement && focused.isConnected && document.activeElement !== focused) {
    focused.focus({ preventScroll: true });
  }
}

/** @param {string} id @returns {HTMLElement} an element of index.html */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no element with the ID ${id}`);
  return element;
}
