// The cluster page: members, plots and events.

import { fill, h, patch } from "../lib/dom.js";
import { bytes, compact, dateTime, number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { badge, card, emptyState, facts, loading, notice, numeric, table } from "../lib/widgets.js";
import { Chart } from "./chart.js";
import { epochOf, findIn, isServing, memberName, monitor, primaryOf, stateName } from "./monitor.js";

/** @import { Member, Sample } from "../lib/api.js" */
/** @typedef {(now: Member, before: Member | undefined, seconds: number) => number | null | undefined} Measure */

const MNTR_HINT = t("Add mntr to 4lw.commands.whitelist to plot the size of the data and current latency.");

/** @type {Record<string, string>} */
const TONES = {
  healthy: "good",
  degraded: "warn",
  diverged: "bad",
  unavailable: "bad",
  unreachable: "bad",
  leader: "accent",
  standalone: "accent",
  follower: "good",
  observer: "good",
  down: "bad",
};

/** @param {Sample} sample */
export const healthBadge = (sample) => badge(stateName(sample.health), TONES[sample.health]);

/** @type {import("../lib/routes.js").Page} */
export function clusterPage(root, _route, signal) {
  const [summary, members, events] = [h("section", { class: "card summary" }, loading()), h("div"), h("div")];
  const charts = [new Chart(), new Chart(), new Chart(), new Chart()];
  const [hint, lastEvent] = [h("p", { class: "hint" }), h("div", { role: "status" })];
  fill(root, summary);
  function draw() {
    const sample = monitor.latest;
    if (!sample) return;
    if (!members.isConnected) {
      const grid = h(
        "div",
        { class: "columns" },
        charts.map((chart) => chart.element),
      );
      root.append(card(t("Members"), [lastEvent], members), grid, hint, card(t("Events"), [], events));
    }
    const hasMetrics = monitor.samples.some((it) => it.members.some((member) => member.metrics));
    patch(summary, describeEnsemble(sample));
    patch(members, describeMembers(sample));
    patch(lastEvent, listEvents(monitor.events.slice(0, 1)));
    patch(
      events,
      monitor.events.length > 0
        ? listEvents(monitor.events)
        : emptyState(t("No events"), t("Elections and outages appear here as they happen.")),
    );
    patch(hint, !hasMetrics && MNTR_HINT);
    for (const [index, plot] of plots(sample, hasMetrics).entries()) charts[index]?.draw(plot);
  }
  monitor.follow(draw, signal);
  draw();
}

/** @param {Sample} sample */
function describeEnsemble(sample) {
  const [primary, before] = [primaryOf(sample), monitor.samples.at(-2)];
  const earlier = before && primaryOf(before)?.zxid;
  const isComparable = before && earlier && primary?.zxid && epochOf(earlier) === epochOf(primary.zxid);
  const writes = isComparable ? Number(BigInt(primary.zxid ?? 0) - BigInt(earlier)) : -1;
  const rate = before && writes >= 0 ? Math.round((1000 * writes) / (sample.timeMs - before.timeMs)) : null;
  const serving = sample.members.filter(isServing).length;
  return facts([
    [t("Health"), healthBadge(sample)],
    [t("Serving"), t("{serving} of {total}", { serving, total: sample.members.length })],
    [t("Leader"), primary?.role === "standalone" ? t("standalone") : primary ? memberName(primary) : t("none")],
    [t("Epoch"), number(primary?.zxid ? epochOf(primary.zxid) : null)],
    [t("Writes/s"), number(rate)],
    [t("Znodes"), number(primary?.znodes)],
  ]);
}

/** @param {Sample} sample */
function describeMembers({ members }) {
  const figures = [t("Lag"), t("Latency avg/max"), t("Connections")].map(numeric);
  const headings = ["ID", t("Role"), t("Address"), t("Zxid"), ...figures, t("Version")];
  const rows = members.map((it) => [
    number(it.id),
    badge(stateName(it.role), TONES[it.role] ?? "warn"),
    h("span", { class: "mono nowrap" }, it.address ?? t("unknown")),
    h("span", { class: "mono nowrap" }, it.zxid ?? "–"),
    number(it.lag),
    it.latencyAvgMs === null ? "–" : `${number(it.latencyAvgMs)} / ${number(it.latencyMaxMs)} ms`,
    number(it.connections),
    h("span", { class: "nowrap", title: it.version ?? "" }, it.version?.replace(/-+[0-9a-f]{7,}.*|,.*/, "") ?? "–"),
  ]);
  return [table(headings, rows), ...members.flatMap(describeProblems)];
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

  // The error of a member that is kept out repeats that finding.
  const error = !member.findings.some((it) => it.id === "kept-out") && member.error;
  return [...findings, ...member.unchecked.map(notChecked), error && h("p", { class: "hint" }, about(error))];
}

/** @param {typeof monitor.events} events */
const listEvents = (events) =>
  h(
    "ul",
    { class: "events" },
    events.map(({ date, text, tone }) => h("li", { class: tone }, h("time", {}, dateTime(date)), text)),
  );

/** The increase of a counter, unless it was reset. @param {number | null} [now] @param {number | null} [before] */
const increase = (now, before) =>
  typeof now === "number" && typeof before === "number" && now >= before ? now - before : NaN;

/** @type {Measure} */
function currentLatency({ metrics }, before) {
  const requests = increase(metrics?.latencyCount, before?.metrics?.latencyCount);
  return requests === 0 ? 0 : increase(metrics?.latencySumMs, before?.metrics?.latencySumMs) / requests;
}

/** @param {Sample} latest @param {boolean} hasMetrics */
function plots(latest, hasMetrics) {
  const { samples, events } = monitor;
  const [times, marks] = [samples.map((it) => it.timeMs), events.map((it) => it.timeMs)];
  /** @param {string} title @param {(value: number) => string} format @param {Measure} measure */
  function plot(title, format, measure) {
    const series = latest.members.map((member) => ({
      name: memberName(member),
      values: samples.map((sample, index) => {
        const [now, before] = [findIn(member, sample), samples[index - 1]];
        const value = now && measure(now, findIn(member, before), (sample.timeMs - (before?.timeMs ?? 0)) / 1000);
        return typeof value === "number" && Number.isFinite(value) ? value : null;
      }),
    }));
    return { title, times, series, marks, format };
  }
  function memory() {
    const process = plot(t("Process memory"), bytes, (now) => now.processBytes);
    const data = plot(t("Memory for znode data"), bytes, (now) => now.metrics?.dataBytes);
    const hasProcess = process.series.some((it) => it.values.some(Boolean));
    if (!hasProcess) return hasMetrics ? data : plot(t("Znodes"), compact, (now) => now.znodes);
    if (!hasMetrics) return process;
    const series = process.series.map((it, index) => ({ ...it, part: data.series[index]?.values }));
    return { ...process, title: t("Process memory / znode data (dashed)"), series };
  }
  /** @type {Measure} */
  const requestRate = (now, before, seconds) => increase(now.received, before?.received) / seconds;
  const ms = (/** @type {number} */ value) => `${compact(value)} ms`;
  return [
    plot(t("Requests per second"), compact, requestRate),
    hasMetrics
      ? plot(t("Latency"), ms, currentLatency)
      : plot(t("Average latency since start"), ms, (now) => now.latencyAvgMs),
    plot(t("Connections"), compact, (now) => now.connections),
    memory(),
  ];
}
