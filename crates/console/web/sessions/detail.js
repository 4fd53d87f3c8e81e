// One session: its client, its trace, its znodes, and the button that closes it.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h, patch } from "../lib/dom.js";
import { dateTime, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { canWrite } from "../lib/session.js";
import { button, card, emptyState, facts, notice, toast, truncation } from "../lib/widgets.js";
import { traceCard } from "../trace/view.js";
import { byteRate, errorsOf, identitiesOf, serverPathLink, sessionBadge } from "./cells.js";
import { ROWS_MAX } from "./model.js";

/** @import { SessionsModel } from "./model.js" */

/**
 * Returns the function that draws the model. The trace stays in place between the parts that it redraws.
 * @param {SessionsModel} model @param {string} id @param {HTMLElement} content @param {AbortSignal} signal
 */
export function sessionView(model, id, content, signal) {
  const [summary, columns] = [h("div"), h("div", { class: "columns" })];
  return () => {
    if (!summary.isConnected) fill(content, summary, traceCard({ id }, signal), columns);
    patch(summary, describeSession(model, id));
    patch(columns, describePaths(model, id));
  };
}

/** @param {SessionsModel} model @param {string} id */
function describeSession(model, id) {
  const [row] = model.rows;
  const name = h("span", { class: "mono" }, visible(id));
  const title = h("span", {}, t("Session"), " ", name, " ", row && sessionBadge(row));
  const canClose = canWrite() && (row || !model.isComplete);
  const close = canClose && button(t("Close session"), () => confirm(model, id), "danger");
  const absent = model.isComplete
    ? emptyState(t("The session has ended"))
    : emptyState(
        t("No connection is known"),
        t("The session has ended, is reconnecting, or is on a server that does not report it."),
      );
  const tools = [h("a", { href: "#/sessions" }, t("All sessions")), close];
  return card(title, tools, row ? listFacts(model, row) : absent);
}

/** @param {SessionsModel} model @param {string} id */
function describePaths(model, id) {
  const [row] = model.rows;
  const ephemerals = row?.ephemeralPaths ?? model.ephemerals.get(id);
  const watches = row?.watchPaths ?? model.watches.get(id);
  return [
    card(t("Ephemeral znodes"), [], listPaths(ephemerals, row?.ephemerals, t("No ephemeral znodes are known"))),
    card(t("Watches"), [], listPaths(watches, row?.watches, t("No watches are known"))),
  ];
}

/** @param {number | null | undefined} ms */
const seconds = (ms) => (typeof ms === "number" ? `${number(ms / 1000)} s` : number(ms));

/** @param {SessionsModel} model @param {import("../lib/api.js").SessionRow} row */
function listFacts({ connections }, row) {
  const connection = connections.get(row.id);
  /** @type {[string, string][]} */
  const latest = connection
    ? [
        [t("Average latency"), `${number(connection.latencyMs)} ms`],
        [t("Last operation"), connection.lastOperation],
      ]
    : [];
  return facts([
    [t("Client"), h("span", { class: "mono" }, row.address ?? "–")],
    [t("Identities"), identitiesOf(row)],
    [t("Server"), String(row.member ?? "–")],
    [t("Connected since"), dateTime(row.connectedSinceMs ?? 0)],
    [t("Timeout"), seconds(row.timeoutMs)],
    [t("Idle"), seconds(row.idleMs)],
    [t("Requests"), number(row.requests)],
    [t("Requests/s"), number(row.requestsPerSecond)],
    [t("Errors"), errorsOf(row)],
    [t("Errors/s"), number(row.errorsPerSecond)],
    [t("In/s"), byteRate(row.bytesInPerSecond)],
    [t("Out/s"), byteRate(row.bytesOutPerSecond)],
    [t("Queued"), number(row.queued)],
    [t("Watches"), number(row.watches)],
    ...latest,
  ]);
}

/** @param {Iterable<string> | undefined} paths @param {number | null | undefined} total @param {string} none */
function listPaths(paths, total, none) {
  const shown = [...(paths ?? [])].sort().slice(0, ROWS_MAX);
  if (shown.length === 0) return [emptyState(none)];
  const items = shown.map((path) => h("li", {}, serverPathLink(path)));
  return [h("ul", { class: "paths" }, items), truncation(shown.length, total ?? 0)];
}

/** @param {SessionsModel} model @param {string} id */
function confirm({ rows: [row] }, id) {
  const dialog = new Dialog(t("Close session"));
  dialog.nameEnsemble();
  const [count, client] = [row?.ephemerals, row?.address ?? t("an unknown client")];
  const counted = count === 1 ? t("1 ephemeral znode") : t("{count} ephemeral znodes", { count: number(count) });
  const znodes = typeof count === "number" ? counted : t("its ephemerals");
  dialog.show({
    content: [
      h("p", {}, t("This ends session {id} of {client}, and deletes {znodes}.", { id: visible(id), client, znodes })),
      notice(t("Others can take its locks at once, even before its client has noticed.")),
    ],
    action: t("Close session"),
    isDangerous: true,
    async run() {
      await call("close-session", { id });
      dialog.close();
      toast(t("Closed session {id}", { id }));
      location.hash = "#/sessions";
    },
  });
}
