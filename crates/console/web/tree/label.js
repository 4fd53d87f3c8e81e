// Shortens a name to the width of its row, and keeps the parts that tell it from its siblings.

import { visible } from "../lib/format.js";
import { decodeName } from "../lib/paths.js";

/** The most characters that are kept on each side of a difference. */
const MARGIN_MAX = 24;

/** The columns that text takes. East Asian characters take two. @param {string} text */
const width = (text) => text.length + (text.match(/[\u2e80-\ud7ff\uff00-\uff60]/g)?.length ?? 0);

/** The labels of siblings that are in view together. @param {string[]} names @param {number} columns */
export function labels(names, columns) {
  const decoded = names.map(decodeName);
  const isAmbiguous = (/** @type {string} */ text) => decoded.indexOf(text) !== decoded.lastIndexOf(text);
  const texts = decoded.map((text, index) => visible(isAmbiguous(text) ? (names[index] ?? "") : text));
  const shared = texts.slice(1).map((text, index) => commonLength(text, texts[index] ?? ""));
  return texts.map((text, index) => {
    if (width(text) <= columns) return text;
    const points = [...forks(shared.slice(0, index).reverse()), ...forks(shared.slice(index))];
    return fit(
      text,
      [...new Set(points)].sort((one, other) => one - other),
      columns,
    );
  });
}

/** @param {string} one @param {string} other */
function commonLength(one, other) {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length++;
  return length;
}

/** Where a name departs from ever more distant ones. @param {number[]} shared The common lengths of neighbors. */
function forks(shared) {
  let least = Infinity;
  return shared.map((length) => (least = Math.min(least, length)));
}

/** The style sheet cuts off the end. @param {string} text @param {number[]} points @param {number} columns */
function fit(text, points, columns) {
  if (points.length === 0) return text;
  for (let margin = MARGIN_MAX; ; margin--) {
    let [label, position] = ["", 0];
    for (const point of points) {
      const [start, end] = wordAround(text, point, margin);
      label += start > position + 1 ? `…${text.slice(start, end)}` : text.slice(position, end);
      position = Math.max(position, end);
    }
    if (width(text.slice(0, position)) < columns) return text;
    const spare = columns - width(label) - Number(position < text.length);
    if (spare < 0 && margin > 0) continue;
    const head = [...text.slice(0, Math.max(0, Math.min(spare, wordAround(text, points[0] ?? 0, margin)[0])))];
    while (head.length > 0 && (width(head.join("")) > spare || !label.startsWith("…"))) head.pop();
    return head.join("") + label + text.slice(position);
  }
}

/**
 * The range of an address or a parameter.
 * @param {string} text @param {number} point @param {number} margin @returns {[number, number]}
 */
function wordAround(text, point, margin) {
  let [start, end] = [point, point + 1];
  const isInWord = (/** @type {number} */ index) => !"/?&,; ".includes(text[index] ?? " ");
  const splitsCharacter = (/** @type {number} */ index) => (text.codePointAt(index - 1) ?? 0) > 0xffff;
  while ((point - start < margin && isInWord(start - 1)) || splitsCharacter(start)) start--;
  while ((end - point <= margin && isInWord(end)) || splitsCharacter(end)) end++;
  return [start, end];
}
