// Shows the changes between two texts with their context: lines, and within them characters.

import { h } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { notice } from "../lib/widgets.js";
import { align, commonEnds } from "./align.js";

/** @import { Change } from "./align.js" */
/** @typedef {{ text: string, isChanged?: boolean }} Part */

const CONTEXT_LINES = 3;
const CONTEXT_CHARACTERS = 60;
const SHOWN_LINES_MAX = 5000;

/** In a unified diff: removed lines together with any lines that replace them, or else one line. */
const SECTION = /(?:-[^\n]*\n?)+(?:\+[^\n]*\n?)*|[^\n]+/g;

/** Splits lines into words, each with the punctuation after it. @param {string[]} lines @returns {string[]} */
const words = (lines) => lines.join("\n").match(/\n|\w+[!-/:-@[-^`{-~ ]*|[^]/gu) ?? [];

/** @param {string} before @param {string} after */
export async function diffView(before, after) {
  if (before === after) return h("p", { class: "hint" }, t("No differences"));
  const [old, now] = [before ? before.split("\n") : [], after ? after.split("\n") : []];
  const [changes = []] = await align([[old, now]]);
  /** @type {[string[], string[]][]} */
  const blocks = changes.map(([from, to, start, end]) =>
    from === to || start === end ? [[], []] : [words(old.slice(from, to)), words(now.slice(start, end))],
  );
  const inner = await align(blocks);
  /** @type {HTMLElement[]} */
  const rows = [];
  let [position, omitted] = [0, 0];
  /** @param {"del" | "ins"} tag @param {Part[][]} lines */
  function add(tag, lines) {
    const shown = lines.slice(0, Math.max(0, Math.min(SHOWN_LINES_MAX / 2, SHOWN_LINES_MAX - rows.length)));
    rows.push(...shown.map((line) => row(tag, line)));
    omitted += lines.length - shown.length;
  }
  const whole = (/** @type {string} */ text) => [{ text, isChanged: true }];
  for (const [index, [from, to, start, end]] of changes.entries()) {
    if (rows.length < SHOWN_LINES_MAX) rows.push(...context(old.slice(position, from), index > 0, true));
    const [removed = [], added = []] =
      from === to || start === end
        ? [old.slice(from, to).map(whole), now.slice(start, end).map(whole)]
        : markChanges(blocks[index] ?? [[], []], inner[index] ?? []);
    add("del", removed);
    add("ins", added);
    position = to;
  }
  return h(
    "div",
    { class: "stack" },
    omitted > 0 && notice(t("Changed lines that are not shown: {count}.", { count: number(omitted) })),
    h("div", { class: "diff", tabindex: 0 }, rows, context(old.slice(position), true, false)),
  );
}

/** The unchanged lines next to a change. @param {string[]} lines @param {boolean} follows @param {boolean} precedes */
function context(lines, follows, precedes) {
  const [head, tail] = [follows ? CONTEXT_LINES : 0, precedes ? CONTEXT_LINES : 0];
  const [hidden, plain] = [lines.length - head - tail, (/** @type {string} */ text) => row("div", [{ text }])];
  if (hidden <= 1) return lines.map(plain);
  const gap = h("div", { class: "gap" }, t("{count} lines not shown", { count: number(hidden) }));
  return [...lines.slice(0, head).map(plain), gap, ...lines.slice(head + hidden).map(plain)];
}

/** Returns the lines of each side. @param {[string[], string[]]} block Words. @param {Change[]} changes */
function markChanges([old, now], changes) {
  /** @type {[Part[][], Part[][]]} */
  const sides = [[[]], [[]]];
  let [position, equal] = [0, ""];
  for (const [from, to, start, end] of changes) {
    const [removed, added] = [[...old.slice(from, to).join("")], [...now.slice(start, end).join("")]];
    const [head, tail] = commonEnds(removed, added);
    equal += old.slice(position, from).join("") + removed.slice(0, head).join("");
    for (const [index, lines] of sides.entries()) {
      const characters = index === 0 ? removed : added;
      append(lines, equal, false);
      append(lines, characters.slice(head, characters.length - tail).join(""), true);
    }
    [position, equal] = [to, removed.slice(removed.length - tail).join("")];
  }
  for (const lines of sides) append(lines, equal + old.slice(position).join(""), false);
  return sides;
}

/** @param {Part[][]} lines @param {string} more @param {boolean} isChanged */
function append(lines, more, isChanged) {
  for (const [index, text] of more.split("\n").entries()) {
    if (index > 0) lines.push([]);
    if (text) lines.at(-1)?.push({ text, isChanged });
  }
}

/** @param {"del" | "ins" | "div"} tag @param {Part[]} parts */
function row(tag, parts) {
  const content = parts.flatMap(({ text, isChanged }) =>
    isChanged ? [parts.length > 1 ? h("mark", {}, text) : text] : shorten(text),
  );
  return h(tag, {}, { del: "- ", ins: "+ ", div: "  " }[tag], content);
}

/** Leaves out the middle of long unchanged text. @param {string} text */
function shorten(text) {
  const characters = [...text];
  const hidden = characters.length - 2 * CONTEXT_CHARACTERS;
  if (hidden < CONTEXT_CHARACTERS) return [text];
  const gap = h("span", { class: "gap" }, t("… {count} characters …", { count: number(hidden) }));
  return [characters.slice(0, CONTEXT_CHARACTERS).join(""), gap, characters.slice(-CONTEXT_CHARACTERS).join("")];
}

/**
 * Shows diffs that the console's process has computed by lines. One request finds the changed words of all.
 * @param {(string | null | undefined)[]} diffs
 */
export async function unifiedDiffViews(diffs) {
  const sections = diffs.map((diff) => (diff?.match(SECTION) ?? []).map((it) => it.split("\n").filter(Boolean)));
  const blocks = sections.flat().filter(isReplacement).map(wordsOfSides);
  const changes = await align(blocks);
  const marked = blocks.map((block, index) => markChanges(block, changes[index] ?? [])).values();

  /** @param {string[]} section @param {number} index */
  function rowsOf(section, index) {
    if (!isReplacement(section)) return section.map((line) => unifiedLine(line, index));
    const [removed = [], added = []] = marked.next().value ?? [];
    return [...removed.map((parts) => row("del", parts)), ...added.map((parts) => row("ins", parts))];
  }

  return sections.map((it) => it.length > 0 && h("div", { class: "diff", tabindex: 0 }, it.flatMap(rowsOf)));
}

/** @param {string[]} section */
const isReplacement = (section) => section[0]?.[0] === "-" && section.at(-1)?.[0] === "+";

/** @param {string[]} lines @returns {[string[], string[]]} */
function wordsOfSides(lines) {
  const side = (/** @type {string} */ sign) => words(lines.filter((it) => it[0] === sign).map((it) => it.slice(1)));
  return [side("-"), side("+")];
}

/** @param {string} line @param {number} index */
function unifiedLine(line, index) {
  const [mark, text] = [line.charAt(0), line.slice(1)];
  if (mark === "@") return (index > 0 || !/^@@ -[01],/.test(line)) && h("div", { class: "gap" }, line);
  if (mark === "\\") return h("div", { class: "gap" }, translateMessage(text.trim()));
  return h(mark === "+" ? "ins" : mark === "-" ? "del" : "div", {}, `${mark} ${text}`);
}
