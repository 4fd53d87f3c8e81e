// A line chart over time, with a legend that shows the values under the pointer.

import { fill, h, svg } from "../lib/dom.js";
import { t } from "../lib/i18n.js";

/** @typedef {(number | null)[]} Values */
/** @typedef {{ name: string, values: Values, part?: Values }} Series `part` is a second, dashed line. */
/** @typedef {(value: number) => string} Format */
/** @typedef {{ title: string, times: number[], series: Series[], marks: number[], format: Format }} Plot */

const [WIDTH, HEIGHT] = [600, 100];
const COLORS = 7;
const SPAN_MIN_MS = 60_000;

/** A longer time between two samples, as while the tab was hidden, breaks the lines. */
const GAP_MS = 15_000;

export class Chart {
  element = h("section", { class: "card chart" });
  #title = h("h2");
  #area = h("div", { class: "area" });
  #legend = h("div", { class: "legend" });
  /** @type {Plot | undefined} */
  #plot;
  /** The pointer's position, as a fraction of the width. @type {number | undefined} */
  #pointer;

  constructor() {
    fill(this.element, h("header", {}, this.#title), this.#area, this.#legend);
    this.#area.addEventListener("pointermove", (event) => {
      const { left, width } = this.#area.getBoundingClientRect();
      this.#point((event.clientX - left) / width);
    });
    this.#area.addEventListener("pointerleave", () => this.#point(undefined));
  }

  /** @param {number | undefined} pointer */
  #point(pointer) {
    this.#pointer = pointer;
    if (this.#plot) this.draw(this.#plot);
  }

  /** @param {Plot} plot */
  draw(plot) {
    this.#plot = plot;
    const { title, times, series, marks, format } = plot;
    const end = times.at(-1) ?? 0;
    const span = Math.max(SPAN_MIN_MS, end - (times[0] ?? 0));
    const x = (/** @type {number} */ time) => WIDTH * (1 - (end - time) / span);
    const top = roundUp(Math.max(...series.flatMap((it) => [...it.values, ...(it.part ?? [])].map(Number))));
    const pointed = times.findIndex((time) => x(time) >= WIDTH * (this.#pointer ?? Infinity));
    const shown = pointed < 0 ? times.length - 1 : pointed;
    const rule = (/** @type {number} */ time, /** @type {string} */ style) =>
      svg("path", { class: style, d: `M${x(time)} 0V${HEIGHT}` });
    const line = (/** @type {Values} */ values, /** @type {string} */ style) => {
      const points = values.map((value, at) => {
        if (value === null) return "";
        const time = times[at] ?? 0;
        const isJoined = typeof values[at - 1] === "number" && time - (times[at - 1] ?? 0) < GAP_MS;
        return `${isJoined ? "L" : "M"}${x(time).toFixed(1)} ${(HEIGHT * (1 - value / top)).toFixed(1)}h0`;
      });
      return svg("path", { class: `line ${style}`, d: points.join("") });
    };
    const lines = series.flatMap(({ values, part }, index) => {
      const color = `color-${index % COLORS}`;
      return part ? [line(values, color), line(part, `${color} part`)] : [line(values, color)];
    });
    this.#title.textContent = title;
    fill(
      this.#area,
      svg(
        "svg",
        { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": title },
        svg("path", { class: "grid", d: [0, HEIGHT / 2, HEIGHT].map((y) => `M0 ${y}H${WIDTH}`).join("") }),
        ...marks.filter((time) => time > end - span && time <= end).map((time) => rule(time, "mark")),
        ...(pointed < 0 ? [] : [rule(times[pointed] ?? 0, "cursor")]),
        ...lines,
      ),
      h("span", { class: "scale" }, format(top)),
      h("span", { class: "span" }, t("last {minutes} min", { minutes: Math.round(span / SPAN_MIN_MS) })),
    );
    fill(
      this.#legend,
      series.map(({ name, values, part }, index) => {
        const figures = part ? [values[shown], part[shown]] : [values[shown]];
        const text = figures.map((value) => (typeof value === "number" ? format(value) : "–")).join(" / ");
        return h("span", { class: `color-${index % COLORS}` }, `${name} `, h("b", {}, text));
      }),
    );
  }
}

/** The next of 1, 2, 5, 10, … that leaves room above a value. @param {number} value */
function roundUp(value) {
  const least = value * 1.1 || 1;
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((step) => step * power >= least) ?? 10);
}
