// The cluster page: the members now, and their past. With an address in its path, it shows that member.

import { fill, h, patch } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { memberUrl } from "../lib/routes.js";
import { card, facts, loading, notice, numeric, table } from "../lib/widgets.js";
import { errorOf, showMember, versionOf } from "./member.js";
import { epochOf, isServing, memberName, monitor, primaryOf, stateBadge } from "./monitor.js";
import { PastView } from "./plots.js";

/** @import { Member, Sample } from "../lib/api.js" */

/** @type {import("../lib/routes.js").Page} */
export function clusterPage(root, route, signal) {
  if (route.path !== "/") return showMember(root, route.path.slice(1), signal);

  const summary = h("section", { class: "card summary" }, loading());
  const members = h("div", { class: "members", onclick: openRow });
  const past = new PastView(signal);
  fill(root, summary, past.element);

  function draw() {
    const sample = monitor.latest;
    if (!sample) return;
    if (!members.isConnected) summary.after(card(t("Members"), [past.lastEvent], members));
    patch(summary, describeEnsemble(sample));
    patch(members, describeMembers(sample));
  }

  monitor.follow(draw, signal);
  draw();
}

/** Follows the link of a member's row, unless the user is selecting its text. @param {MouseEvent} event */
function openRow({ target }) {
  if (!(target instanceof Element) || target.closest("a") || getSelection()?.isCollapsed === false) return;
  target.closest("tr")?.querySelector("a")?.click();
}

/** @param {Sample} sample */
function describeEnsemble(sample) {
  const [primary, before] = [primaryOf(sample), monitor.previous];
  const earlier = before && primaryOf(before)?.zxid;
  const isComparable = before && earlier && primary?.zxid && epochOf(earlier) === epochOf(primary.zxid);
  const writes = isComparable ? Number(BigInt(primary.zxid ?? 0) - BigInt(earlier)) : -1;
  const rate = before && writes >= 0 ? Math.round((1000 * writes) / (sample.timeMs - before.timeMs)) : null;
  const serving = sample.members.filter(isServing).length;
  return facts([
    [t("Health"), stateBadge(sample.health)],
    [t("Serving"), t("{serving} of {total}", { serving, total: sample.members.length })],
    [t("Leader"), primary?.role === "standalone" ? t("standalone") : primary ? memberName(primary) : t("none")],
    [t("Epoch"), number(primary?.zxid ? epochOf(primary.zxid) : null)],
    [t("Writes/s"), number(rate)],
    [t("Znodes"), number(primary?.znodes)],
  ]);
}

/** @param {Sample} sample */
function describeMembers({ members, lackingVoters }) {
  const figures = [t("Lag"), t("Latency avg/max"), t("Connections")].map(numeric);
  const headings = ["ID", t("Role"), t("Address"), t("Zxid"), ...figures, t("Version")];
  const rows = members.map((it) => [
    number(it.id),
    stateBadge(it.role),
    it.address ? h("a", { href: memberUrl(it.address), class: "mono nowrap" }, it.address) : t("unknown"),
    h("span", { class: "mono nowrap" }, it.zxid ?? "–"),
    number(it.lag),
    it.latencyAvgMs === null ? "–" : `${number(it.latencyAvgMs)} / ${number(it.latencyMaxMs)} ms`,
    number(it.connections),
    h("span", { class: "nowrap", title: it.version ?? "" }, versionOf(it)),
  ]);
  const lack = t("Voters that must come back for a quorum: at least {count}", { count: lackingVoters ?? 0 });
  return [lackingVoters ? notice(lack, "bad") : null, table(headings, rows), ...members.flatMap(describeProblems)];
}

/** @param {Member} member */
function describeProblems(member) {
  const about = (/** @type {string} */ message) => `${memberName(member)}: ${translateMessage(message)}`;
  const notChecked = (/** @type {string} */ point) => notice(`${t("Not checked")}: ${about(point)}`, "warn");

  const findings = member.findings.map(({ id, severity, problem, remedy }) => {
    // Some translations span the problem and the remedy.
    const message = remedy ? `${problem}; ${remedy}` : problem;
    if (severity === "unchecked") return notChecked(message);
    return notice(`${about(message)} [${id}]`, severity === "note" ? "warn" : "bad");
  });

  const error = errorOf(member);
  return [...findings, ...member.unchecked.map(notChecked), error && h("p", { class: "hint" }, about(error))];
}
