// Shows the participants of a recipe.

import { NO_OWNER } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { dateTime, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { nameOf } from "../lib/paths.js";
import { badge, card, notice, sessionLink, table, truncation, znodeLink } from "../lib/widgets.js";
import { LOCK_OR_ELECTION } from "./layouts.js";
import { hasWaiters } from "./recognize.js";

/** @type {Record<string, string>} */
const TITLES = {
  Lock: t("Lock"),
  Election: t("Election"),
  [LOCK_OR_ELECTION]: t("Lock or election"),
  Semaphore: t("Semaphore"),
  Queue: t("Queue"),
  Group: t("Group"),
  Service: t("Service"),
  Dubbo: t("Dubbo service"),
};

/** Any other status of a service instance is the application's text, and stays as it is. */
const ROLES = new Map([
  ["holder", t("holder")],
  ["holderOrLeader", t("holder or leader")],
  ["waiting", t("waiting")],
  ["leader", t("leader")],
  ["candidate", t("candidate")],
  ["lease", t("lease")],
  ["head", t("head")],
  ["queued", t("queued")],
  ["member", t("member")],
  ["consumer", t("consumer")],
  ["UP", t("UP")],
  ["DISABLED", t("DISABLED")],
]);

const TONES = new Map([
  ["holder", "accent"],
  ["holderOrLeader", "accent"],
  ["leader", "accent"],
  ["head", "accent"],
  ["lease", "accent"],
  ["UP", "good"],
  ["OUT_OF_SERVICE", "warn"],
  ["DISABLED", "warn"],
  ["DOWN", "bad"],
]);

/** @param {import("./recognize.js").Recipe} recipe */
export function recipeCard({ kind, path, total, participants, isMixed }) {
  const [shared, isService] = [sharedParameters(participants), kind === "Service" || kind === "Dubbo"];
  const rows = participants.map((it) => [
    badge(ROLES.get(it.role) ?? visible(it.role), TONES.get(it.role)),
    ...(isService ? [addressCell(it, shared)] : dataAndNameCells(it)),
    it.owner === NO_OWNER ? "–" : sessionLink(it.owner),
    h("span", { class: "nowrap" }, dateTime(it.since)),
  ]);
  // No znode tells when a waiter's turn has come.
  const time = hasWaiters(kind) ? t("Requested") : t("Since");
  const headings = [t("Status"), ...(isService ? [t("Address")] : [t("Data"), t("Znode")]), t("Session"), time];
  const summary = h("span", { class: "hint" }, summarize(isService ? "Service" : kind, total));
  const element = card(
    h("span", {}, `${TITLES[kind]} `, znodeLink(path)),
    [summary],
    isMixed &&
      notice(t("Another kind of lock or election also uses this path. The kinds do not wait for each other.")),
    table(headings, rows),
    shared.size > 0 && h("p", { class: "hint" }, t("Parameters of every row:"), parameterList([...shared])),
    truncation(rows.length, total),
  );
  element.classList.add("recipe");
  return element;
}

/** @param {import("./recognize.js").Participant} instance @param {Set<string>} shared */
const addressCell = ({ path, label, parameters = [] }, shared) => [
  h("span", { class: "label" }, znodeLink(path, label)),
  parameterList(parameters.filter((it) => !shared.has(it))),
];

/** @param {import("./recognize.js").Participant} participant */
function dataAndNameCells({ path, label }) {
  // A waiter's name starts with a random id, which tells nothing.
  const name = nameOf(path).replace(/^(_c_[0-9a-f-]{37}|[0-9a-f]{32})(?=.)/, "…");
  return [visible(label), znodeLink(path, name)].map((it) => h("span", { class: "label" }, it));
}

/** Instances have most parameters in common. @param {import("./recognize.js").Participant[]} participants */
function sharedParameters(participants) {
  const sets = participants.map((it) => new Set(it.parameters));
  return new Set([...(sets[0] ?? [])].filter((parameter) => sets.every((it) => it.has(parameter))));
}

/** @param {string[]} parameters */
const parameterList = (parameters) =>
  parameters.length > 0 && h("span", { class: "parameters hint mono" }, visible(parameters.join("  ")));

/** @param {string} kind @param {number} total */
function summarize(kind, total) {
  const [isOne, count] = [total === 1, number(total)];
  if (kind === "Queue") return isOne ? t("1 item") : t("{count} items", { count });
  if (kind === "Group") return isOne ? t("1 member") : t("{count} members", { count });
  if (kind === "Service") return isOne ? t("1 instance") : t("{count} instances", { count });
  return isOne ? t("1 participant") : t("{count} participants", { count });
}
