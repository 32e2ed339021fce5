// The parts that all charts share. A chart's drawing area is 100 units wide and high.

import { h, svg } from '../dom.js';
import { number } from '../format.js';

export const MINUTE_MS = 60000;

/** Rounds up to a value that suits the top of an axis. @param {number} value */
export function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 3, 4, 6, 8].find((step) => step * unit >= value) ?? 10);
}

/**
 * Draws a series. A dotted line joins its parts, because an empty stretch would look like an outage.
 * @param {[number, number][][]} parts ages and values @param {number} span @param {number} top
 */
export function curves(parts, span, top) {
  const placed = parts.map((points) => points.map(([age, value]) => [(100 - (100 * age) / span).toFixed(2), (100 - (100 * value) / top).toFixed(2)]));
  return placed.flatMap((xy, index) => {
    const line = `M${xy.join('L')}h0`;
    const before = placed[index - 1]?.at(-1);
    return [svg('path', { class: 'area', d: `${line}V100H${xy[0]?.[0]}z` }), svg('path', { class: 'curve', d: line }),
      before && svg('path', { class: 'gap', d: `M${before}L${xy[0]}` })];
  });
}

/** @param {number} age */
function ageLabel(age) {
  return age % MINUTE_MS === 0 || age > MINUTE_MS ? `${number(age / MINUTE_MS)} min ago` : `${age / 1000} s ago`;
}

/**
 * Returns the axes and the drawing area, as children of an element with the class "chart".
 * @param {{label: string, span: number, top: number, text: (value: number) => string, ticks?: string[]}} axes
 * @param {...import('../dom.js').Child} drawing
 */
export function plot({ label, span, top, text, ticks = [ageLabel(span), ageLabel(span / 2), 'now'] }, ...drawing) {
  return [
    h('div', { class: 'y-axis', 'aria-hidden': 'true' }, [top, top / 2, 0].map((value) => h('span', null, value ? text(value) : '0'))),
    svg('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
      svg('path', { class: 'grid', d: 'M0 0H100M0 50H100M0 100H100' }), ...drawing),
    h('div', { class: 'x-axis', 'aria-hidden': 'true' }, ticks.map((tick) => h('span', null, tick))),
  ];
}
