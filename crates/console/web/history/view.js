// The history tab of a znode: the changes in its subtree, and what was deleted.

import { call, isKind } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { dateTime, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { decodePath } from "../lib/paths.js";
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
import { signIn } from "../shell/account.js";
import { unifiedDiffViews } from "../znode/diff.js";
import { actionBadge, undoSubtree } from "./undo.js";

/** @import { PastChange, Timeline } from "../lib/api.js" */
/** @import { Child } from "../lib/dom.js" */

const PERIODS = { "1h": t("Last hour"), "1d": t("Last day"), "7d": t("Last week"), "": t("All history") };

/** @type {Record<string, string>} */
const CAUSES = { multi: t("in a multi"), sessionEnd: t("its session ended"), cleanup: t("removed by the server") };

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
  const undo = button(t("Undo to…"), () => undoSubtree(path, undefined, onDone));
  [periods.ariaLabel, periods.onchange, undo.hidden] = [t("Period"), load, true];
  const actions = h("div", { class: "actions" }, periods, button(t("Refresh"), load), undo);
  fill(root, znodeHeader(path, actions, "history"), body);

  function onDone() {
    // The reload removes the button of a change, which would drop the focus.
    if (body.contains(document.activeElement)) undo.focus();
    onWrite();
    load();
  }

  async function load() {
    const placeholder = loading();
    period = periods.value;
    fill(body, placeholder);

    let content;
    let isDenied = false;
    try {
      content = await timelineView(path, await call("history", { path, since: period || null }, signal), onDone);
    } catch (error) {
      isDenied = isKind(error, "NoAuth");
      content = isDenied ? denial(error) : errorNotice(error);
    }

    // A later load has removed the placeholder.
    if (placeholder.isConnected) fill(body, content);
    undo.hidden = !canWrite() || isDenied;
  }
  load();
}

/** The header notices a new session, and shows the page anew. @param {unknown} error */
function denial(error) {
  const state = emptyState(t("This session may not read the history"), visible(messageOf(error)));
  state.append(h("p", {}, button(t("Sign in…"), () => signIn(() => {}), "primary")));
  return h("section", { class: "card" }, state);
}

/** @param {string} root @param {Timeline} timeline @param {() => void} onDone */
async function timelineView(root, { changes, total, deleted, notes }, onDone) {
  const diffs = await unifiedDiffViews(changes.map((it) => it.diff));

  /** @param {string} label @param {string} path @param {import("./undo.js").Choice} choice */
  const undoButton = (label, path, choice) => canWrite() && button(label, () => undoSubtree(path, choice, onDone));
  /** @param {PastChange} change */
  const undoFrom = ({ before }) =>
    undoButton(t("Undo from here"), root, { to: before, prune: true, missingOnly: false });
  /** @param {PastChange} change */
  const restore = ({ path, before, session, others }) =>
    undoButton(t("Restore"), path, { to: before, prune: false, missingOnly: true, deletedBy: session, others });

  const gone = deleted.map((it) => [link(it.path), dateTime(it.timeMs), clientName(it.client), restore(it)]);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return [
    ...notes.map((note) => notice(visible(messageOf(note)))),
    gone.length > 0 && card(t("Recently deleted"), [], table([t("Znode"), t("Time"), t("Client"), "#"], gone)),
    card(
      t("Changes"),
      [h("span", { class: "hint" }, t("Newest first; times in {zone}", { zone }))],
      changes.map((it, index) => changeView(it, diffs[index], it.cause !== "sessionEnd" && undoFrom(it))),
      total === 0 && emptyState(t("No changes in this period")),
      truncation(changes.length, total),
    ),
  ];
}

/** @param {string} client */
const clientName = (client) => visible(translateMessage(client));

/** @param {string} path */
const link = (path) =>
  h("a", { href: historyUrl(path), class: "mono", title: visible(path) }, visible(decodePath(path)));

/** @param {PastChange} change @param {Child} diff @param {Child} undo */
function changeView({ operation, path, timeMs, zxid, session: id, client, cause }, diff, undo) {
  const origin = [dateTime(timeMs), `zxid ${zxid}`, t("session {id}", { id }), clientName(client), CAUSES[cause]];
  return h(
    "article",
    { class: "change" },
    h("header", {}, actionBadge(operation), link(path), undo),
    h("div", { class: "hint" }, origin.filter(Boolean).join(" · ")),
    diff,
  );
}
