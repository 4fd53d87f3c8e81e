// The history tab of a znode: the changes in its subtree, and what was deleted.

import { call } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { dateTime, visible } from "../lib/format.js";
import { historyUrl } from "../lib/routes.js";
import { canWrite } from "../lib/session.js";
import {
  button,
  card,
  emptyState,
  errorNotice,
  loading,
  messageOf,
  notice,
  select,
  table,
  truncation,
  znodeHeader,
} from "../lib/widgets.js";
import { actionBadge, undoSubtree } from "./undo.js";

/** @import { PastChange, Timeline } from "../lib/api.js" */

const PERIODS = { "1h": "Last hour", "1d": "Last day", "7d": "Last week", "": "All history" };

/** @type {Record<string, string>} */
const CAUSES = { multi: "in a multi", sessionEnd: "its session ended", cleanup: "removed by the server" };

/** The choice lasts when another znode is shown. */
let period = "1h";

/**
 * Each load makes a server read its logs, so this view does not poll.
 * @param {HTMLElement} root
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {() => void} onWrite Called after the user changed the tree.
 */
export function showHistory(root, path, signal, onWrite) {
  const [body, periods] = [h("div", { class: "stack" }), select(PERIODS, period)];
  const undo = button("Undo to…", () => undoSubtree(path, undefined, onDone));
  [periods.ariaLabel, periods.onchange, undo.hidden] = ["Period", load, true];
  fill(root, znodeHeader(path, h("div", { class: "actions" }, periods, button("Refresh", load), undo), true), body);

  function onDone() {
    onWrite();
    load();
  }

  async function load() {
    const placeholder = loading();
    period = periods.value;
    fill(body, placeholder);
    const reply = call("history", { path, since: period || null }, signal);
    const content = await reply.then((timeline) => timelineView(timeline, onDone), errorNotice);
    // A later load has removed the placeholder.
    if (placeholder.isConnected) fill(body, content);
    undo.hidden = !canWrite();
  }
  load();
}

/** @param {Timeline} timeline @param {() => void} onDone */
function timelineView({ changes, total, deleted, notes }, onDone) {
  /** @param {string} label @param {PastChange} change */
  const undoButton = (label, { path, before, operation }) =>
    canWrite() && button(label, () => undoSubtree(path, { to: before, prune: operation === "create" }, onDone));
  const gone = deleted.map((it) => [link(it.path), dateTime(it.timeMs), visible(it.client), undoButton("Restore", it)]);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return [
    ...notes.map((note) => notice(visible(messageOf(note)))),
    gone.length > 0 && card("Recently deleted", [], table(["Znode", "Time", "Client", "#"], gone)),
    card(
      "Changes",
      [h("span", { class: "hint" }, `Newest first; times in ${zone}`)],
      changes.map((it) => changeView(it, it.cause !== "sessionEnd" && undoButton("Undo from here", it))),
      total === 0 && emptyState("No changes in this period"),
      truncation(changes.length, total),
    ),
  ];
}

/** @param {string} path */
const link = (path) => h("a", { href: historyUrl(path), class: "mono" }, visible(path));

/** @param {PastChange} change @param {import("../lib/dom.js").Child} undo */
function changeView({ operation, path, timeMs, zxid, session, client, cause, diff }, undo) {
  const origin = [dateTime(timeMs), `zxid ${zxid}`, `session ${session}`, visible(client), CAUSES[cause]];
  return h(
    "article",
    { class: "change" },
    h("header", {}, actionBadge(operation), link(path), undo),
    h("div", { class: "hint" }, origin.filter(Boolean).join(" · ")),
    diff && h("div", { class: "diff" }, diff.split("\n").filter(Boolean).map(diffLine)),
  );
}

/** @param {string} line @param {number} index */
function diffLine(line, index) {
  const [mark, text] = [line.charAt(0), line.slice(1)];
  if (mark === "@") return (index > 0 || !/^@@ -[01],/.test(line)) && h("div", { class: "gap" }, line);
  if (mark === "\\") return h("div", { class: "gap" }, text);
  return h(mark === "+" ? "ins" : mark === "-" ? "del" : "div", {}, `${mark} ${text}`);
}
