// One session: its client, its znodes, and the button that closes it.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { count, dateTime, number, visible } from "../lib/format.js";
import { canWrite } from "../lib/session.js";
import { button, card, emptyState, facts, notice, toast, truncation } from "../lib/widgets.js";
import { byteRate, identitiesOf, serverPathLink, sessionBadge } from "./cells.js";
import { ROWS_MAX } from "./model.js";

/** @import { SessionsModel } from "./model.js" */

/** @param {SessionsModel} model @param {string} id */
export function describeSession(model, id) {
  const [row] = model.rows;
  const title = h("span", {}, "Session ", h("span", { class: "mono" }, visible(id)), " ", row && sessionBadge(row));
  const close = canWrite() && (row || !model.isComplete) && button("Close session", () => confirm(model, id), "danger");
  const absent = model.isComplete
    ? emptyState("The session has ended")
    : emptyState(
        "No connection is known",
        "The session has ended, is reconnecting, or is on a server that does not report it.",
      );
  const ephemerals = row?.ephemeralPaths ?? model.ephemerals.get(id);
  const watches = row?.watchPaths ?? model.watches.get(id);
  return [
    card(title, [h("a", { href: "#/sessions" }, "All sessions"), close], row ? listFacts(model, row) : absent),
    h(
      "div",
      { class: "columns" },
      card("Ephemeral znodes", [], listPaths(ephemerals, row?.ephemerals, "No ephemeral znodes are known")),
      card("Watches", [], listPaths(watches, row?.watches, "No watches are known")),
    ),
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
        ["Average latency", `${number(connection.latencyMs)} ms`],
        ["Last operation", connection.lastOperation],
      ]
    : [];
  return facts([
    ["Client", h("span", { class: "mono" }, row.address ?? "–")],
    ["Identities", identitiesOf(row)],
    ["Server", String(row.member ?? "–")],
    ["Connected since", dateTime(row.connectedSinceMs ?? 0)],
    ["Timeout", seconds(row.timeoutMs)],
    ["Idle", seconds(row.idleMs)],
    ["Requests", number(row.requests)],
    ["Requests/s", number(row.requestsPerSecond)],
    ["In/s", byteRate(row.bytesInPerSecond)],
    ["Out/s", byteRate(row.bytesOutPerSecond)],
    ["Queued", number(row.queued)],
    ["Watches", number(row.watches)],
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
  const dialog = new Dialog("Close session");
  const znodes = typeof row?.ephemerals === "number" ? count(row.ephemerals, "ephemeral znode") : "its ephemerals";
  dialog.show({
    content: [
      h("p", {}, `This ends session ${visible(id)} of ${row?.address ?? "an unknown client"}, and deletes ${znodes}.`),
      notice("Others can take its locks at once, even before its client has noticed."),
    ],
    action: "Close session",
    isDangerous: true,
    async run() {
      await call("close-session", { id });
      dialog.close();
      toast(`Closed session ${id}`);
      location.hash = "#/sessions";
    },
  });
}
