// Finds the changes between lists of lines or words. The console's diff library does the search.

import { BATCH, call } from "../lib/api.js";

/** @typedef {[number, number, number, number]} Change The range that is removed, and the range that is added. */

/** The limits of a request. What is beyond them counts as one change. */
const ITEMS_MAX = 400_000;
const PAIRS_MAX = BATCH - 1;

/** Items are sent as characters from here on, where none is a surrogate or needs an escape. */
const FIRST_CODE = 0xe000;

/**
 * The number of equal items at the start, and of further ones at the end.
 * @param {string[]} old @param {string[]} now @returns {[number, number]}
 */
export function commonEnds(old, now) {
  let [start, end] = [0, 0];
  const shorter = Math.min(old.length, now.length);
  while (start < shorter && old[start] === now[start]) start++;
  while (start + end < shorter && old.at(-1 - end) === now.at(-1 - end)) end++;
  return [start, end];
}

/** @param {[string[], string[]][]} pairs @returns {Promise<Change[][]>} */
export async function align(pairs) {
  /** @type {Map<string, string>} */
  const codes = new Map();
  const code = (/** @type {string} */ item) =>
    codes.get(item) ?? codes.set(item, String.fromCodePoint(FIRST_CODE + codes.size)).get(item);
  /** @type {{ before: string[], after: string[] }} */
  const request = { before: [], after: [] };
  let room = ITEMS_MAX;
  const middles = pairs.map(([old, now]) => {
    const [start, end] = commonEnds(old, now);
    const [removed, added] = [old.slice(start, old.length - end), now.slice(start, now.length - end)];
    /** @type {Change} */
    const whole = [0, removed.length, 0, added.length];
    const items = removed.length + added.length;
    if (removed.length * added.length <= 1 || items > room || request.before.length === PAIRS_MAX)
      return { start, whole, index: -1 };
    room -= items;
    request.before.push(removed.map(code).join(""));
    return { start, whole, index: request.after.push(added.map(code).join("")) - 1 };
  });
  const found = request.before.length > 0 ? await call("diff", request) : [];
  return middles.map(({ start, whole, index }) =>
    (found[index] ?? [whole]).map((change) => /** @type {Change} */ (change.map((it) => it + start))),
  );
}
