// The past of an ensemble or of one member, as the console's process remembers it: charts and events.

import { call } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { bytes, compact, dateTime } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { poll } from "../lib/poll.js";
import { currentRoute } from "../lib/routes.js";
import { button, card, emptyState, truncation } from "../lib/widgets.js";
import { Chart } from "./chart.js";
import { listEvents, toMark } from "./events.js";
import { memberName } from "./monitor.js";
import { nextBinary, nextDecimal } from "./scale.js";

/** @import { Measure, Past } from "../lib/api.js" */
/** @import { Plot } from "./chart.js" */
/** @import { Unit } from "./scale.js" */

const HOUR_MS = 3_600_000;
const SHORTEST = { name: "5m", label: t("5 min"), ms: 300_000 };
const RANGES = [
  SHORTEST,
  { name: "1h", label: t("1 hour"), ms: HOUR_MS },
  { name: "6h", label: t("6 hours"), ms: 6 * HOUR_MS },
  { name: "24h", label: t("24 hours"), ms: 24 * HOUR_MS },
];

/** A longer range changes too slowly to be worth a request per second. */
const REFRESH_MS = 1000;
const LONG_REFRESH_MS = 5000;

const MNTR_HINT = t("Add mntr to 4lw.commands.whitelist to plot current latency, fsync time and the size of the data.");

/** @type {Unit} */
const COUNT = { format: compact, roundUp: (least) => nextDecimal(Math.max(1, least)) };
/** @type {Unit} */
const MILLISECONDS = { format: (value) => `${compact(value)} ms`, roundUp: nextDecimal };
/** @type {Unit} */
const BYTES = { format: bytes, roundUp: (least) => nextBinary(Math.max(1, least)) };

export class PastView {
  element = h("div", { class: "stack", hidden: true });
  /** The newest event, for a place that is in view without scrolling. */
  lastEvent = h("div", { role: "status" });

  #address;
  #refresh;
  /** Undefined until the first reply, unless the URL has a range. */
  #range = RANGES.find((it) => it.name === currentRoute().query.get("range"));
  #choices = RANGES.map((range) => ({ range, element: button(range.label, () => this.#choose(range)) }));
  /** @type {Chart[]} */
  #charts = [];
  #since = h("span", { class: "hint" });
  #grid = h("div", { class: "columns" });
  #hint = h("p", { class: "hint" });
  #events = h("div");

  /** @param {AbortSignal} signal @param {string} [address] Of the only member to show. */
  constructor(signal, address) {
    this.#address = address;

    const choices = this.#choices.map((it) => it.element);
    const ranges = h("div", { class: "segments", role: "group", "aria-label": t("Period") }, choices);
    const bar = h("div", { class: "ranges" }, ranges, this.#since);
    fill(this.element, bar, this.#grid, this.#hint, card(t("Events"), [], this.#events));

    // The header reports that the console is unreachable.
    this.#refresh = poll(
      signal,
      () => (this.#range === SHORTEST ? REFRESH_MS : LONG_REFRESH_MS),
      () => this.#update(signal),
      () => {},
    );
  }

  /** @param {typeof SHORTEST} range */
  #choose(range) {
    this.#range = range;
    history.replaceState(null, "", `${location.hash.split("?")[0] || "#/cluster"}?range=${range.name}`);
    this.#refresh();
  }

  /** @param {AbortSignal} signal @returns {Promise<void>} */
  async #update(signal) {
    const range = this.#range ?? SHORTEST;
    const past = await call("series", { rangeMs: range.ms }, signal);

    // People open the console after something has happened, so the first range has the latest event.
    const ageMs = past.nowMs - (past.events[0]?.timeMs ?? past.nowMs);
    this.#range ??= RANGES.find((it) => ageMs < it.ms) ?? SHORTEST;
    if (this.#range !== range) return this.#update(signal);

    this.#draw(past);
  }

  /** @param {Past} past */
  #draw(past) {
    const address = this.#address;
    this.element.hidden = false;
    for (const { range, element } of this.#choices) element.ariaPressed = String(range === this.#range);
    patch(this.#since, past.startedMs > past.fromMs && t("Recorded since {time}", { time: dateTime(past.startedMs) }));

    // An election concerns every member.
    const events = past.events.filter((it) => !address || it.address === address || it.kind === "election").map(toMark);
    const none = emptyState(t("No events"), t("The console keeps the elections and outages of the last 24 hours."));
    patch(this.lastEvent, listEvents(events.slice(0, 1)));
    patch(
      this.#events,
      events.length > 0 ? listEvents(events) : none,
      !address && truncation(events.length, past.eventsTotal),
    );

    const marks = events.filter((it) => it.timeMs >= past.fromMs).reverse();
    const plots = choosePlots(past, address);
    while (this.#charts.length > plots.length) this.#charts.pop()?.element.remove();
    for (const [index, plot] of plots.entries()) {
      const chart = (this.#charts[index] ??= new Chart());
      if (!chart.element.parentNode) this.#grid.append(chart.element);
      chart.draw({ ...plot, marks, axis: past });
    }

    patch(this.#hint, has(past, address, "znodes") && !has(past, address, "dataBytes") && MNTR_HINT);
  }
}

/**
 * True if a shown member has reported a measure.
 * @param {Past} past
 * @param {string | undefined} address
 * @param {Measure} measure
 */
const has = (past, address, measure) =>
  past.members.some((it) => (!address || it.address === address) && it[measure].some((value) => value !== null));

/**
 * The charts for what the members report.
 * @param {Past} past
 * @param {string | undefined} address
 * @returns {Omit<Plot, "marks" | "axis">[]}
 */
function choosePlots(past, address) {
  // A member has the same color on its own page as on the ensemble's.
  const members = [...past.members.entries()].filter(([, it]) => !address || it.address === address);

  /** @param {string} title @param {Unit} unit @param {Measure} measure @param {Measure} [part] */
  function plot(title, unit, measure, part) {
    const lines = members.map(([color, it]) => ({
      name: memberName(it),
      color,
      values: it[measure],
      part: part && it[part],
    }));
    return { title, unit, lines };
  }

  const hasMetrics = has(past, address, "dataBytes");
  const hasProcess = has(past, address, "processBytes");
  return [
    plot(t("Requests per second"), COUNT, "requestRate"),
    plot(t("Connections"), COUNT, "connections"),
    hasMetrics
      ? plot(t("Latency"), MILLISECONDS, "latencyMs")
      : plot(t("Average latency since start"), MILLISECONDS, "averageLatencyMs"),
    hasMetrics && plot(t("Fsync time"), MILLISECONDS, "fsyncMs"),
    hasMetrics && hasProcess && plot(t("Process memory / znode data (dashed)"), BYTES, "processBytes", "dataBytes"),
    hasMetrics && !hasProcess && plot(t("Memory for znode data"), BYTES, "dataBytes"),
    !hasMetrics && hasProcess && plot(t("Process memory"), BYTES, "processBytes"),
    plot(t("Znodes"), COUNT, "znodes"),
  ].filter((it) => it !== false);
}
