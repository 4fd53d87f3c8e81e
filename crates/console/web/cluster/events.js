// Words the events that the console's process has recorded, for the list and for the charts.

import { h } from "../lib/dom.js";
import { dateTime } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { isServing, memberName, stateName } from "./monitor.js";

/** @import { ClusterEvent } from "../lib/api.js" */

/**
 * @typedef {object} Mark
 * @property {number} timeMs
 * @property {number | null} earliestMs Null if the time is exact.
 * @property {string} text
 * @property {string} label A short form of the text.
 * @property {string} tone
 * @property {number} weight Of labels that would overlap, the heaviest is shown.
 */

/** @type {Record<string, number>} */
const WEIGHTS = { accent: 2, bad: 2, warn: 1, good: 0 };

/** @param {ClusterEvent} event @returns {Mark} */
export function toMark(event) {
  const { text, label = text, tone } = describe(event);
  return { timeMs: event.timeMs, earliestMs: event.earliestMs, text, label, tone, weight: WEIGHTS[tone] ?? 0 };
}

/** @param {ClusterEvent} event @returns {{ text: string, label?: string, tone: string }} */
function describe(event) {
  const name = memberName(event);
  switch (event.kind) {
    case "election":
      return describeElection(name, event.epoch ?? 0);
    case "diverged":
      return { text: t("{name} has diverged", { name }), tone: "bad" };
    case "restart":
      return { text: t("{name} restarted", { name }), tone: "warn" };
    case "rejoin":
      return { text: t("{name} left and rejoined", { name }), label: t("{name} rejoined", { name }), tone: "warn" };
    case "role":
      return describeRole(name, event.role ?? "unknown");
  }
}

/** @param {string} name Empty if the leader is not among the sampled members. @param {number} epoch */
function describeElection(name, epoch) {
  if (!name) {
    return { text: t("A leader was elected in epoch {epoch}", { epoch }), label: t("Election"), tone: "accent" };
  }

  const text = t("{name} became the leader in epoch {epoch}", { name, epoch });
  return { text, label: t("{name} elected", { name }), tone: "accent" };
}

/** @param {string} name @param {string} state */
function describeRole(name, state) {
  const role = stateName(state);
  if (state === "down") return { text: t("{name} is down", { name }), tone: "bad" };
  if (state === "unknown") {
    return { text: t("{name} does not respond", { name }), label: t("{name} is silent", { name }), tone: "bad" };
  }
  if (!isServing({ role: state })) return { text: t("{name} is {role}", { name, role }), tone: "warn" };

  return { text: t("{name} is serving as {role}", { name, role }), label: t("{name} is up", { name }), tone: "good" };
}

/** An event that no member has timed lies between two samples. @param {Mark} mark */
function describeTime({ timeMs, earliestMs }) {
  const [from, to] = [dateTime(earliestMs ?? timeMs), dateTime(timeMs)];
  return from === to ? to : `${from} – ${to.split(" ").at(-1)}`;
}

/** @param {Mark[]} marks */
export const listEvents = (marks) =>
  h(
    "ul",
    { class: "events" },
    marks.map((it) => h("li", { class: it.tone }, h("time", {}, describeTime(it)), " ", it.text)),
  );
