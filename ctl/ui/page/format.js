// Numbers, sizes and times as text.

const numbers = new Intl.NumberFormat('en', { maximumFractionDigits: 2 });

/** @param {number} value */
export function number(value) {
  return numbers.format(value);
}

/** "1 task", "2 tasks". @param {number} count @param {string} noun */
export function plural(count, noun, nouns = `${noun}s`) {
  return `${number(count)} ${count === 1 ? noun : nouns}`;
}

/** "1.5 GiB". @param {number} count */
export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), units.length - 1);
  const value = count / 1024 ** power;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[power]}`;
}

/** "0.25". @param {number} nanoCpus */
export function cpus(nanoCpus) {
  return number(nanoCpus / 1e9);
}

/** "3 minutes". @param {number} milliseconds */
export function duration(milliseconds) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  if (seconds < 60) return plural(seconds, 'second');
  if (seconds < 3600) return plural(Math.floor(seconds / 60), 'minute');
  if (seconds < 2 * 86400) return plural(Math.floor(seconds / 3600), 'hour');
  return plural(Math.floor(seconds / 86400), 'day');
}

/** @typedef {number | string} Time milliseconds since 1970, or RFC 3339 */

/** "3 minutes ago". @param {Time} time */
export function ago(time) {
  const passed = Date.now() - new Date(time).getTime();
  return passed < 5000 ? 'just now' : `${duration(passed)} ago`;
}

/** "23:14:16", in the local time zone. @param {Time} time */
export function timeOfDay(time) {
  return new Date(time).toTimeString().slice(0, 8);
}

/** "2026-03-01 23:14:16". @param {Time} time */
export function dateAndTime(time) {
  const date = new Date(time);
  const day = [date.getFullYear(), date.getMonth() + 1, date.getDate()].map((part) => String(part).padStart(2, '0'));
  return `${day.join('-')} ${timeOfDay(time)}`;
}

/** The time of day, with the date unless it is today. @param {Time} time */
export function clock(time) {
  return new Date(time).toDateString() === new Date().toDateString() ? timeOfDay(time) : dateAndTime(time);
}

/** Spells out the marks that would change the direction of the text around them. @param {string} text */
export function withoutMarks(text) {
  return text.replace(/\p{Bidi_Control}/gu, (mark) => `\\u${mark.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** @param {string} id */
export function shortId(id) {
  return id.slice(0, 12);
}

/** An image's name without the digest, unless the digest is its only version. @param {string} image */
export function imageName(image) {
  const [name = '', digest] = image.split('@');
  return digest && !/:[^/]+$/.test(name) ? `${name}@${digest.slice(0, 19)}` : name;
}

/** @param {string} text */
export function capitalize(text) {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Orders names so that "web2" comes before "web10". */
export const compareNames = new Intl.Collator('en', { numeric: true }).compare;
