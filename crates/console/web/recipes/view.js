// Shows the participants of a recipe.

import { NO_OWNER } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { count, dateTime, visible } from "../lib/format.js";
import { nameOf } from "../lib/paths.js";
import { badge, card, sessionLink, table, truncation, znodeLink } from "../lib/widgets.js";

/** What a participant of each kind is called. @type {Record<string, string>} */
const NOUNS = { Queue: "item", Group: "member", Service: "instance", Semaphore: "lease" };

const TONES = new Map([
  ["holder", "accent"],
  ["leader", "accent"],
  ["head", "accent"],
  ["lease", "accent"],
  ["UP", "good"],
  ["OUT_OF_SERVICE", "warn"],
  ["DISABLED", "warn"],
  ["DOWN", "bad"],
]);

/** @param {import("./recognize.js").Recipe} recipe */
export function recipeCard({ kind, path, total, participants }) {
  const rows = participants.map((it) => [
    badge(it.role, TONES.get(it.role)),
    h("span", { class: "label" }, visible(it.label)),
    // A waiter's name starts with a random id, which tells nothing.
    h(
      "span",
      { class: "label" },
      znodeLink(it.path, nameOf(it.path).replace(/^(_c_[0-9a-f-]{37}|[0-9a-f]{32})(?=.)/, "…")),
    ),
    it.owner === NO_OWNER ? "–" : sessionLink(it.owner),
    h("span", { class: "nowrap" }, dateTime(it.since)),
  ]);
  const headings = ["Status", kind === "Service" ? "Address" : "Data", "Znode", "Session", "Since"];
  const summary = h("span", { class: "hint" }, count(total, NOUNS[kind] ?? "participant"));
  const element = card(
    h("span", {}, `${kind} `, znodeLink(path)),
    [summary],
    table(headings, rows),
    truncation(rows.length, total),
  );
  element.classList.add("recipe");
  return element;
}
