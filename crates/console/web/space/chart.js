// An icicle chart that grows to the right, so that names have room. A cell's height is its share.

import { h } from "../lib/dom.js";
import { bytes, number, percent, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath } from "../lib/paths.js";
import { spaceUrl } from "../lib/routes.js";
import { divide } from "./model.js";

/** @import { Metric, Part, Row, Scan } from "./model.js" */
/** @typedef {{ part: Part, path: string, level: number, top: number, share: number, color: number }} Cell */

const COLUMNS = [t("First level"), t("Second level"), t("Third level")];

/** A smaller subtree would be too thin to click, so it joins the remainder. */
const SHARE_MIN = 0.012;

/** The height in which a cell has room for two lines. */
const CELL_PX = 52;

/** The series color after these is gray. */
const COLORS = 6;

/** @param {Part} part @param {number} rank */
export const colorOf = (part, rank) => (part.row ? rank % COLORS : COLORS);

/** @param {Scan} scan @param {Row} root @param {Metric} metric */
function layOut(scan, root, metric) {
  /** @type {Cell[]} */
  const cells = [];

  /** @param {Row} directory @param {Cell} [parent] */
  function place(directory, parent) {
    const shown = scan.childrenOf(directory, metric).filter((it) => it[metric] >= SHARE_MIN * root[metric]);
    const level = parent ? parent.level + 1 : 0;

    let top = parent?.top ?? 0;
    for (const [rank, part] of divide(directory, shown).entries()) {
      const share = part[metric] / root[metric];
      const color = parent?.color ?? colorOf(part, rank);
      const cell = { part, path: (part.row ?? directory).path, level, top, share, color };
      cells.push(cell);
      if (part.row && level + 1 < COLUMNS.length) place(part.row, cell);
      top += share;
    }
  }

  place(root);
  return cells;
}

/**
 * The chart, or a sentence if no column would have two cells to compare.
 * @param {Scan} scan
 * @param {Row} root
 * @param {Metric} metric
 */
export function overview(scan, root, metric) {
  const cells = layOut(scan, root, metric);
  const large = cells.filter((it) => it.share >= SHARE_MIN);
  const hasRivals = new Set(large.map((it) => it.level)).size < large.length;
  return hasRivals ? icicle(scan, root, cells, metric) : h("p", { class: "verdict" }, describe(root, large.at(-1)));
}

/** @param {Row} root @param {Cell | undefined} deepest The innermost of the large cells. */
function describe(root, deepest) {
  if (!deepest) return t("Nearly all of it is the data of {path} itself.", { path: visible(decodePath(root.path)) });

  const values = { share: percent(deepest.share), path: visible(decodePath(deepest.path)) };
  return deepest.part.row
    ? t("{share} is in {path}.", values)
    : t("{share} is in {path} and its children, of which the scan found none that stands out.", values);
}

/**
 * Only a pointer operates the chart. The table has its links for the keyboard and screen readers.
 * @param {Scan} scan
 * @param {Row} root
 * @param {Cell[]} cells
 * @param {Metric} metric
 */
function icicle(scan, root, cells, metric) {
  const levels = 1 + Math.max(...cells.map((it) => it.level));

  const elements = cells.map(({ part, path, level, top, share, color }) => {
    const memory = bytes(part.memory);
    const znodes = part.znodes === 1 ? t("1 znode") : t("{count} znodes", { count: number(part.znodes) });
    const isLarge = scan.largeLists.some((it) => it.path === part.row?.path);
    const element = h(
      "div",
      {
        class: `cell color-${color} level-${level} ${part.row ? "" : "rest"}`,
        title: `${part.row ? visible(decodePath(path)) : part.label}\n${memory} · ${znodes}`,
        "data-path": path !== root.path && path,
        onclick: () => location.assign(spaceUrl(path, metric)),
      },
      h(
        "div",
        {},
        h("b", { class: part.row && "mono" }, isLarge && h("i", {}, "!"), part.label),
        h("span", {}, `${percent(share)} · ${metric === "memory" ? memory : znodes}`),
      ),
    );

    element.style.top = `${100 * top}%`;
    element.style.height = `${100 * share}%`;
    element.style.left = `${(100 * level) / levels}%`;
    element.style.width = `${100 / levels}%`;
    return element;
  });

  // A few cells need little height, and would look like bare slabs with more.
  const label = t("Chart of the subtrees in the table");
  const chart = h("div", { class: "icicle", role: "img", "aria-label": label }, elements);
  const thinnest = Math.min(...cells.map((it) => it.share).filter((share) => share >= SHARE_MIN));
  chart.style.maxHeight = `${CELL_PX / thinnest}px`;

  const headings = COLUMNS.slice(0, levels).map((it) => h("span", {}, it));
  const caption =
    metric === "memory"
      ? t("The height of a box is its share of the memory. Select a box to open it.")
      : t("The height of a box is its share of the znodes. Select a box to open it.");
  return h("figure", {}, h("div", { class: "levels" }, headings), chart, h("figcaption", { class: "hint" }, caption));
}
