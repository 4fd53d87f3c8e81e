// The page of one member: its state, findings, resources, certificates, past and settings.

import { call, isKind } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { bytes, dateTime, duration, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { poll } from "../lib/poll.js";
import { badge, card, emptyState, facts, loading, notice, numeric, showError, table } from "../lib/widgets.js";
import { memberName, stateBadge } from "./monitor.js";
import { PastView } from "./plots.js";

/** @import { Finding, Member, MemberDetail } from "../lib/api.js" */

const REFRESH_MS = 2000;

const DISKS = { data: t("Data"), log: t("Log") };
const PORTS = { client: t("For clients"), quorum: t("Between members") };

/** @param {HTMLElement} root @param {string} address @param {AbortSignal} signal */
export function showMember(root, address, signal) {
  const heading = h("h1", {}, visible(address));
  const problem = h("div");
  const state = h("div", { class: "stack" }, loading());
  const settings = h("div");
  const past = new PastView(signal, address);
  const rest = h("div", { class: "stack", hidden: true }, past.element, settings);
  fill(root, h("header", {}, heading, h("a", { href: "#/cluster" }, t("All members"))), problem, state, rest);

  async function update() {
    const detail = await call("member", { address }, signal);
    const { member } = detail;

    fill(problem);
    patch(heading, h("b", {}, memberName(member)), " ", member.id !== null && address);
    patch(state, summary(detail), findingsCard(detail), resourceCards(detail));
    patch(settings, settingsCard(detail));
    rest.hidden = false;
  }

  /** @param {unknown} error */
  function onError(error) {
    if (!isKind(error, "NoMember")) return showError(problem, error);
    patch(state, emptyState(t("The ensemble has no member at this address")));
    rest.hidden = true;
  }

  poll(signal, () => REFRESH_MS, update, onError);
}

/** The release, without its build. @param {Member} member */
export const versionOf = ({ version }) => version?.replace(/-+[0-9a-f]{7,}.*|,.*/, "") ?? "–";

/** @param {number | null} value */
const size = (value) => (value === null ? "–" : bytes(value));

/** @param {MemberDetail} detail */
function summary({ member, uptimeMs }) {
  const figures = facts([
    [t("Role"), stateBadge(member.role)],
    [t("Uptime"), uptimeMs === null ? "–" : duration(uptimeMs)],
    [t("Lag"), number(member.lag)],
    [t("Connections"), number(member.connections)],
    [t("Zxid"), h("small", { class: "mono" }, member.zxid ?? "–")],
    [t("Version"), h("small", { title: member.version ?? "" }, versionOf(member))],
  ]);
  return h("section", { class: "card summary" }, figures);
}

/** The error of a member that is kept out repeats that finding. @param {Member} member */
export const errorOf = ({ findings, error }) => !findings.some((it) => it.id === "kept-out") && error;

/** @param {MemberDetail} detail */
function findingsCard({ member, hasChecks }) {
  const error = errorOf(member);
  const items = [
    error && notice(translateMessage(error), "bad"),
    ...member.unchecked.map((point) => notice(`${t("Not checked")}: ${translateMessage(point)}`)),
    ...member.findings.map(findingView),
  ].filter(Boolean);

  const none = hasChecks ? t("Its checks found no problem.") : t("This member reports no findings of its own.");
  return card(t("Findings"), [], items.length > 0 ? items : h("p", { class: "hint" }, none));
}

/** @param {Finding} finding */
function findingView({ id, severity, problem, remedy }) {
  // Some translations span the problem and the remedy, so the remedy is cut from the whole.
  const whole = translateMessage(remedy ? `${problem}; ${remedy}` : problem);
  const advice = translateMessage(remedy);
  const isSeparate = advice !== "" && whole.endsWith(advice);
  const cause = isSeparate ? whole.slice(0, -advice.length).replace(/[;；，] ?$/, "") : whole;

  const name = badge(id, severity === "error" ? "bad" : "warn");
  return h(
    "article",
    { class: "finding" },
    h("p", {}, name, " ", severity === "unchecked" && `${t("Not checked")}: `, cause),
    isSeparate && h("p", {}, h("b", {}, t("Remedy:")), " ", advice),
  );
}

/** @param {MemberDetail} detail */
function resourceCards({ memory, disks, certificates }) {
  const memoryFacts = facts([
    [t("Process"), size(memory.processBytes)],
    [t("Znode data"), size(memory.dataBytes)],
    [t("Counted toward the limit"), size(memory.usedBytes)],
    [t("Limit"), size(memory.limitBytes)],
  ]);

  const diskHeadings = [t("Directory"), ...[t("Files"), t("Free"), t("Capacity")].map(numeric)];
  const diskCells = disks.map((it) => [size(it.filesBytes), size(it.freeBytes), size(it.totalBytes)]);
  // A member with one directory reports it twice.
  const isOneDirectory = Boolean(disks[0]?.filesBytes) && disks[0]?.filesBytes === disks[1]?.filesBytes;
  const diskRows = isOneDirectory
    ? [[t("Data and log"), ...(diskCells[0] ?? [])]]
    : disks.map((it, index) => [DISKS[it.use], ...(diskCells[index] ?? [])]);

  return h(
    "div",
    { class: "resources" },
    card(t("Disk"), [], table(diskHeadings, diskRows)),
    card(t("Memory"), [], memoryFacts),
    card(t("Certificates"), [], certificateList(certificates)),
  );
}

/** @param {MemberDetail["certificates"]} certificates */
function certificateList(certificates) {
  if (!certificates) return h("p", { class: "hint" }, t("This member does not report its certificates."));
  if (certificates.length === 0) return h("p", { class: "hint" }, t("This member does not use TLS."));

  const rows = certificates.map(({ use, expiresMs }) => {
    const leftMs = expiresMs - Date.now();
    return [PORTS[use], dateTime(expiresMs), leftMs > 0 ? duration(leftMs) : badge(t("expired"), "bad")];
  });
  return table([t("Use"), t("Expires"), numeric(t("Time left"))], rows);
}

/** @param {MemberDetail} detail */
function settingsCard({ settings, disabledWords }) {
  if (!settings) {
    const reason = disabledWords.includes("conf")
      ? t("Add conf to 4lw.commands.whitelist to see the settings.")
      : t("This member does not report its settings now.");
    return card(t("Settings"), [], h("p", { class: "hint" }, reason));
  }

  const rows = settings.map((pair) => pair.map((text) => h("span", { class: "mono" }, visible(text))));
  return card(t("Settings"), [], table([t("Name"), t("Value")], rows));
}
