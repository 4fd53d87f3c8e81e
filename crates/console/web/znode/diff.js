// Shows the lines that differ between two texts.

import { h } from "../lib/dom.js";
import { count } from "../lib/format.js";

/** @typedef {{ mark: " " | "-" | "+", text: string }} Line */

const CONTEXT_LINES = 3;
const SHOWN_LINES_MAX = 5000;

/** If the table of the comparison would be larger, the changed part is shown as replaced. */
const CELLS_MAX = 4_000_000;

/** @param {Line["mark"]} mark @param {string[]} texts @returns {Line[]} */
const marked = (mark, texts) => texts.map((text) => ({ mark, text }));

/** @param {string[]} old @param {string[]} now */
function compare(old, now) {
  let [start, end] = [0, 0];
  const shorter = Math.min(old.length, now.length);
  while (start < shorter && old[start] === now[start]) start++;
  while (start + end < shorter && old.at(-1 - end) === now.at(-1 - end)) end++;
  const middle = align(old.slice(start, old.length - end), now.slice(start, now.length - end));
  return [...marked(" ", old.slice(0, start)), ...middle, ...marked(" ", old.slice(old.length - end))];
}

/** Keeps the longest common subsequence. @param {string[]} old @param {string[]} now */
function align(old, now) {
  if (old.length * now.length > CELLS_MAX) return [...marked("-", old), ...marked("+", now)];
  const width = now.length + 1;
  const lengths = new Uint16Array((old.length + 1) * width);
  const at = (/** @type {number} */ i, /** @type {number} */ j) => lengths[i * width + j] ?? 0;
  for (let i = old.length - 1; i >= 0; i--) {
    for (let j = now.length - 1; j >= 0; j--) {
      lengths[i * width + j] = old[i] === now[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  /** @type {Line[]} */
  const lines = [];
  let [i, j] = [0, 0];
  while (i < old.length && j < now.length) {
    const mark = old[i] === now[j] ? " " : at(i + 1, j) >= at(i, j + 1) ? "-" : "+";
    lines.push({ mark, text: (mark === "+" ? now[j] : old[i]) ?? "" });
    if (mark !== "+") i++;
    if (mark !== "-") j++;
  }
  return [...lines, ...marked("-", old.slice(i)), ...marked("+", now.slice(j))];
}

/** @param {string} before @param {string} after */
export function diffView(before, after) {
  if (before === after) return h("p", { class: "hint" }, "No differences.");
  const lines = compare(before ? before.split("\n") : [], after ? after.split("\n") : []);
  const isNearChange = (/** @type {number} */ index) =>
    lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some((line) => line.mark !== " ");
  /** @type {import("../lib/dom.js").Child[]} */
  const rows = [];
  let hidden = 0;
  const gap = () => hidden > 0 && h("div", { class: "gap" }, `${count(hidden, "line")} not shown`);
  for (const [index, { mark, text }] of lines.entries()) {
    if (rows.length < 2 * SHOWN_LINES_MAX && isNearChange(index)) {
      rows.push(gap(), h(mark === "+" ? "ins" : mark === "-" ? "del" : "div", {}, `${mark} ${text}`));
      hidden = 0;
    } else {
      hidden++;
    }
  }
  return h("div", { class: "diff" }, rows, gap());
}
