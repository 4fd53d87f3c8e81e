// One line of a trace, with the explanation of a refusal.

import { h } from "../lib/dom.js";
import { bytes, number, preciseTime, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { badge, numeric, sessionLink } from "../lib/widgets.js";
import { serverPathLink } from "../sessions/cells.js";

/** @import { AclRefusal, TraceRow } from "../lib/api.js" */

export const HEADINGS = [
  ...[t("Time"), t("Client"), t("Operation"), t("Path"), t("Result")],
  ...[t("Latency"), t("In / out")].map(numeric),
];

/** What has happened, by the kind and the operation of a line that is no request. @type {Record<string, string>} */
const EVENTS = {
  "watch/set": t("watch set"),
  "watch/fired": t("watch fired"),
  "watch/withheld": t("event withheld"),
  "session/opened": t("session opened"),
  "session/resumed": t("session resumed"),
  "session/authenticated": t("authenticated"),
  "session/disconnected": t("disconnected"),
  "session/ended": t("session ended"),
  "limit/exceeded": t("limit exceeded"),
};

/** @type {Record<string, string>} */
const WATCH_TYPES = {
  data: t("Data watch"),
  children: t("Child watch"),
  persistent: t("Persistent watch"),
  recursive: t("Recursive watch"),
};

/** @type {Record<string, string>} */
const PERMISSIONS = { create: t("create"), delete: t("delete"), read: t("read"), write: t("write"), admin: t("admin") };

/** @param {string} text */
const mono = (text) => h("span", { class: "mono" }, visible(text));

/** A group of rows: the line, and its notes below it. @param {TraceRow} row @param {boolean} hasSession */
export function lineView(row, hasSession) {
  const { session, path, result, latencyMs, bytesIn = 0, bytesOut = 0 } = row;
  const isRequest = latencyMs !== undefined;
  const client = [hasSession && session && sessionLink(session), h("div", { class: "mono" }, row.address ?? "–")];
  const cells = [
    h("td", { class: "mono nowrap" }, preciseTime(row.timeMs)),
    h("td", { class: "nowrap" }, client),
    h("td", { class: "nowrap" }, EVENTS[`${row.kind}/${row.operation}`] ?? mono(row.operation)),
    h("td", { class: "path" }, path && serverPathLink(path)),
    h("td", {}, result === "ok" ? isRequest && mono(result) : badge(result, "bad")),
    h("td", { class: "number" }, isRequest && `${latencyMs.toFixed(2)} ms`),
    h("td", { class: "number" }, isRequest && `${bytes(bytesIn)} / ${bytes(bytesOut)}`),
  ];

  const notes = notesOf(row).flatMap((note) => (note ? [h("div", {}, note)] : []));
  const below = h("tr", { class: "notes" }, h("td"), h("td", { colspan: cells.length - 1 }, notes));
  return h("tbody", {}, h("tr", {}, cells), notes.length > 0 && below);
}

/** @param {TraceRow} row */
function notesOf(row) {
  const { kind, operation, member, identities, refusal, limits, multi } = row;
  const isArrival = kind === "session" && ["opened", "resumed"].includes(operation);
  return [
    isArrival && member !== null && t("On server {member}", { member }),
    describeDetail(row),
    ...(refusal ? explain(refusal, identities) : []),
    kind === "session" && identities.length > 0 && describeClient(identities),
    limits && t("Client limit: {rules}", { rules: visible(alternatives(limits)) }),
    ...(multi?.operations.map(mono) ?? []),
    multi &&
      multi.count > multi.operations.length &&
      t("Other operations: {count}", { count: number(multi.count - multi.operations.length) }),
  ];
}

/** @param {TraceRow} row */
function describeDetail({ kind, detail }) {
  if (!detail) return undefined;
  if (kind === "session") return visible(translateMessage(detail));
  return (kind === "watch" && WATCH_TYPES[detail]) || mono(detail);
}

/** @param {AclRefusal} refusal @param {string[]} identities */
function explain({ permission, znode, acl, entryCount, wrongPassword }, identities) {
  const needed = alternatives(permission.split(" or ").map((name) => PERMISSIONS[name] ?? name));
  const entries = visible([...acl, ...(entryCount > acl.length ? ["…"] : [])].join(", "));
  return [
    t("Needs the {needed} permission on {znode}, whose ACL is {entries}.", { needed, znode: visible(znode), entries }),
    describeClient(identities),
    wrongPassword && t("The ACL allows this user, but with another password."),
  ];
}

/** @param {string[]} identities */
const describeClient = (identities) =>
  identities.length > 0
    ? t("The client is {identities}.", { identities: visible(identities.join(", ")) })
    : t("The client is anonymous.");

/** @param {string[]} names At least one. */
const alternatives = (names) => names.reduce((one, other) => t("{one} or {other}", { one, other }));
