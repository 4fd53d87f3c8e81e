// A line chart over time, with marks for events. A pointer, a finger or the arrow keys select a moment.

import { fill, h, patch, svg } from "../lib/dom.js";
import { clockTime, dateTime } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { timeTicks, valueTicks } from "./scale.js";

/** @import { Unit } from "./scale.js" */
/** @import { Mark } from "./events.js" */
/** @typedef {(number | null)[]} Values */

/**
 * @typedef {{ name: string, color: number, values: Values, part?: Values }} Line `part` is a second, dashed line.
 *
 * @typedef {object} Plot
 * @property {string} title
 * @property {Unit} unit
 * @property {Line[]} lines
 * @property {Mark[]} marks The oldest first.
 * @property {{ fromMs: number, nowMs: number, gapMs: number, times: number[] }} axis
 */

/** The drawing is a square of this size, stretched to its box. So a coordinate is also a percentage. */
const SIZE = 100;
const COLORS = 7;

/** The room for a label of the time axis, and for a label of marks. */
const TICK_PX = 56;
const LABEL_PX = 120;
const LABEL_LINES = 2;

/** Marks that are this close look like one, and share a label. */
const SAME_MOMENT_PX = 3;

/** The readout lists the events within this distance of the selected moment. */
const REACH_PX = 10;
const READOUT_EVENTS_MAX = 6;

/** The points by which each key moves the selection. @type {Record<string, number>} */
const KEYS = { ArrowLeft: -1, ArrowRight: 1, PageDown: -10, PageUp: 10, Home: -Infinity, End: Infinity };

export class Chart {
  element = h("section", { class: "card chart" });
  #title = h("h2");
  #area = h("div", { class: "area", tabindex: 0, role: "slider", "aria-valuemin": 0 });
  #drawing = h("div");
  #readout = h("div");
  #legend = h("div", { class: "legend" });
  /** @type {Plot | undefined} */
  #plot;
  /** @type {number | undefined} */
  #selectedMs;

  constructor() {
    const area = this.#area;
    fill(area, this.#drawing, this.#readout);
    fill(this.element, h("header", {}, this.#title), area, this.#legend);

    area.onpointerdown = (event) => this.#handlePointer(event);
    area.onpointermove = (event) => this.#handlePointer(event);
    area.onkeydown = (event) => this.#handleKey(event);

    // A finger leaves as soon as it is lifted, and only then can its user read the values.
    area.onpointerleave = (event) => event.pointerType === "touch" || this.#select(undefined);
    area.onpointercancel = () => this.#select(undefined);
    area.onblur = () => this.#select(undefined);

    // The width decides how many labels fit, and it is zero while the chart is hidden.
    new ResizeObserver(() => this.#plot && this.draw(this.#plot)).observe(area);
  }

  /** @param {PointerEvent} event */
  #handlePointer(event) {
    if (!this.#plot) return;
    const { left, width } = this.#area.getBoundingClientRect();
    const { fromMs, nowMs } = this.#plot.axis;
    this.#select(fromMs + ((nowMs - fromMs) * (event.clientX - left)) / width);

    // The focus ends the selection in any other chart.
    if (event.pointerType === "touch") this.#area.focus({ preventScroll: true });
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    if (event.key === "Escape") this.#select(undefined);
    const move = KEYS[event.key];
    if (!move || !this.#plot || event.altKey || event.metaKey) return;
    event.preventDefault();

    const { times } = this.#plot.axis;
    const current = this.#selectedMs === undefined ? times.length : nearestIndex(times, this.#selectedMs);
    this.#select(times[clamp(current + move, 0, times.length - 1)]);
  }

  /** @param {number | undefined} timeMs */
  #select(timeMs) {
    this.#selectedMs = timeMs;
    if (this.#plot) this.#drawSelection(this.#plot);
  }

  /** @param {Plot} plot */
  draw(plot) {
    this.#plot = plot;
    patch(this.#title, plot.title);
    this.#area.ariaLabel = plot.title;

    fill(this.#drawing, drawPlot(plot, this.#area.clientWidth));
    patch(this.#legend, listValues(plot, plot.axis.times.length - 1));
    this.#drawSelection(plot);
  }

  /** @param {Plot} plot */
  #drawSelection(plot) {
    const { times, nowMs } = plot.axis;
    const index = nearestIndex(times, this.#selectedMs ?? nowMs);
    const values = listValues(plot, index).map((it) => it.textContent);

    this.#area.ariaValueMax = String(Math.max(0, times.length - 1));
    this.#area.ariaValueNow = String(index);
    // A text that followed the newest values would be read aloud at every sample.
    const isSelected = this.#selectedMs !== undefined;
    this.#area.ariaValueText = isSelected ? [dateTime(times[index] ?? 0), ...values].join(", ") : t("now");

    fill(this.#readout, this.#selectedMs !== undefined && drawReadout(plot, this.#selectedMs, this.#area.clientWidth));
  }
}

/** @param {number} value @param {number} least @param {number} most */
const clamp = (value, least, most) => Math.max(least, Math.min(most, value));

/** @param {number[]} times @param {number} timeMs */
function nearestIndex(times, timeMs) {
  const distances = times.map((it) => Math.abs(it - timeMs));
  return Math.max(0, distances.indexOf(Math.min(...distances)));
}

/** @param {Plot} plot @param {number} timeMs */
const xOf = ({ axis }, timeMs) => clamp((SIZE * (timeMs - axis.fromMs)) / (axis.nowMs - axis.fromMs), 0, SIZE);

/**
 * The content security policy allows no style attribute, so positions are set as properties.
 * @param {HTMLElement} element
 * @param {"left" | "right" | "top"} side
 * @param {number} percent
 */
function place(element, side, percent) {
  element.style[side] = `${percent}%`;
  return element;
}

/** The grid, the lines, the marks, and the labels of all three. @param {Plot} plot @param {number} widthPx */
function drawPlot(plot, widthPx) {
  const { axis, unit, lines, marks } = plot;
  const values = lines.flatMap((it) => [...it.values, ...(it.part ?? [])]);
  const levels = valueTicks(Math.max(0, ...values.map(Number)), unit);
  const yOf = (/** @type {number} */ value) => SIZE * (1 - value / (levels.at(-1) ?? 1));
  const ticks = timeTicks(axis.fromMs, axis.nowMs, widthPx / TICK_PX);

  const grid = [...levels.map((it) => `M0 ${yOf(it)}H${SIZE}`), ...ticks.map((it) => `M${xOf(plot, it)} ${SIZE}v4`)];
  const rules = marks.map((it) => svg("path", { class: `mark ${it.tone}`, d: `M${xOf(plot, it.timeMs)} -4V${SIZE}` }));
  const paths = lines.flatMap(({ color, values, part = [] }) => [
    svg("path", { class: `line color-${color % COLORS}`, d: trace(plot, values, yOf) }),
    svg("path", { class: `line color-${color % COLORS} part`, d: trace(plot, part, yOf) }),
  ]);

  const frame = { viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: "none" };
  return [
    svg("svg", frame, svg("path", { class: "grid", d: grid.join("") }), ...rules, ...paths),
    ...levels.map((it) => place(h("span", { class: "level" }, unit.format(it)), "top", yOf(it))),
    ...ticks.map((it) => place(h("span", { class: "tick" }, clockTime(it)), "left", xOf(plot, it))),
    ...labelMarks(plot, widthPx),
  ];
}

/**
 * The path of a line. It breaks where a member did not answer, or the console took no sample.
 * @param {Plot} plot
 * @param {Values} values
 * @param {(value: number) => number} yOf
 */
function trace(plot, values, yOf) {
  const { times, gapMs } = plot.axis;
  const points = values.map((value, index) => {
    if (value === null) return "";
    const timeMs = times[index] ?? 0;
    const isJoined = typeof values[index - 1] === "number" && timeMs - (times[index - 1] ?? 0) <= gapMs;
    // The segment without length makes a lone point visible.
    return `${isJoined ? "L" : "M"}${xOf(plot, timeMs).toFixed(2)} ${yOf(value).toFixed(1)}h0`;
  });
  return points.join("");
}

/**
 * A label ends at the marks that it names. Where two would overlap, the graver and then the newer one gets the room,
 * and only the readout names the other.
 * @param {Plot} plot
 * @param {number} widthPx
 */
function labelMarks(plot, widthPx) {
  const width = Math.min(SIZE, (SIZE * LABEL_PX) / widthPx);
  const sameMoment = (SIZE * SAME_MOMENT_PX) / widthPx;

  /** @type {{ x: number, end: number, marks: Mark[] }[]} */
  const labels = [];
  for (const mark of plot.marks.toReversed().sort((one, other) => other.weight - one.weight)) {
    const x = xOf(plot, mark.timeMs);
    // The margin of the value axis has room for half a label.
    const end = Math.max(x, width / 2);

    const shared = labels.find((it) => Math.abs(it.x - x) <= sameMoment);
    if (shared) shared.marks.push(mark);
    else if (labels.every((it) => Math.abs(it.end - end) >= width)) labels.push({ x, end, marks: [mark] });
  }

  return labels.map(({ end, marks }) => {
    const rows = marks.slice(0, LABEL_LINES).map((it) => h("span", { class: it.tone }, it.label));
    const label = place(h("div", { class: "marks" }, rows.reverse()), "right", SIZE - end);
    label.style.width = `${width}%`;
    return label;
  });
}

/** The name and the value of each line at one point. @param {Plot} plot @param {number} index */
function listValues({ lines, unit }, index) {
  return lines.map(({ name, color, values, part }) => {
    const figures = part ? [values[index], part[index]] : [values[index]];
    const text = figures.map((value) => (typeof value === "number" ? unit.format(value) : "–")).join(" / ");
    return h("span", { class: `key color-${color % COLORS}` }, `${name} `, h("b", {}, text));
  });
}

/** The cursor, with the values and events at it. @param {Plot} plot @param {number} wantedMs @param {number} widthPx */
function drawReadout(plot, wantedMs, widthPx) {
  const { times, fromMs, nowMs, gapMs } = plot.axis;
  const reachMs = ((nowMs - fromMs) * REACH_PX) / widthPx;

  // Far from every sample, the nearest one says nothing about the moment.
  const index = nearestIndex(times, wantedMs);
  const isSampled = Math.abs((times[index] ?? Infinity) - wantedMs) <= Math.max(gapMs, reachMs);
  const timeMs = isSampled ? (times[index] ?? wantedMs) : wantedMs;

  const events = plot.marks.filter((it) => Math.abs(it.timeMs - timeMs) <= reachMs).slice(-READOUT_EVENTS_MAX);
  const box = h(
    "div",
    { class: "readout" },
    h("time", {}, dateTime(timeMs)),
    isSampled ? listValues(plot, index) : h("span", {}, t("No samples")),
    events.map((it) => h("span", { class: it.tone }, it.text)),
  );

  const x = xOf(plot, timeMs);
  const cursor = place(h("div", { class: "cursor" }), "left", x);
  // The left side has more room, because of the value axis.
  return [cursor, x < 0.4 * SIZE ? place(box, "left", x) : place(box, "right", SIZE - x)];
}
