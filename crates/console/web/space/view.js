// Shows one directory of a scan: its sums, its warnings, and its children as a chart and a table.

import { fill, h } from "../lib/dom.js";
import { bytes, dateTime, number, percent, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath } from "../lib/paths.js";
import { spaceUrl } from "../lib/routes.js";
import { badge, button, card, emptyState, facts, notice, numeric, table } from "../lib/widgets.js";
import { colorOf, overview } from "./chart.js";
import { divide, isWithin } from "./model.js";

/** @import { LargeList, Metric, Part, Row, Scan } from "./model.js" */

/** The rows of the table, until the user asks for more. */
const ROWS_FIRST = 10;

/** The table's badges lead to any further large lists. */
const LIST_NOTICES_MAX = 3;

/** @param {string} path @param {Metric} metric @param {string} [label] */
export const spaceLink = (path, metric, label = visible(decodePath(path))) =>
  h("a", { href: spaceUrl(path, metric), class: "mono", title: visible(path) }, label);

/** @param {number} count @param {string[]} samples */
export function unreadableNotice(count, samples) {
  if (count === 0) return undefined;

  const text = t("Znodes hidden by ACLs: {count}. Their data and descendants are left out.", { count: number(count) });
  const paths = [...samples.map(visible), ...(count > samples.length ? ["…"] : [])].join(", ");
  return notice(h("span", {}, text, " ", samples.length > 0 && h("span", { class: "mono" }, paths)));
}

/** @param {LargeList} list @param {Metric} metric */
function listNotice(list, metric) {
  const size = bytes(list.bytes);
  const text = list.isTooLong
    ? t("has a child list of {size}. Java clients cannot read it with their default limit of 1 MiB.", { size })
    : t("has a child list of {size}, close to the 1 MiB that Java clients can read by default.", { size });
  return h("p", { class: `notice ${list.isTooLong ? "bad" : "warn"}` }, spaceLink(list.path, metric), " ", text);
}

/** @param {Row} row */
function summary(row) {
  const sums = facts([
    [t("Estimated memory"), bytes(row.memory)],
    [t("Znodes"), number(row.znodes)],
    [t("Children"), number(row.children)],
    [t("Ephemerals"), number(row.ephemerals)],
    [t("Data"), bytes(row.dataBytes)],
    [t("Last write"), h("time", {}, dateTime(row.newestMs))],
  ]);
  return h("section", { class: "card summary" }, sums);
}

/** @param {Scan} scan @param {Part} part @param {number} rank @param {Metric} metric */
function nameCell(scan, part, rank, metric) {
  const { row, label } = part;
  const list = row && scan.largeLists.find((it) => isWithin(it.path, row.path));
  return h(
    "div",
    { class: `part-name color-${colorOf(part, rank)}` },
    row ? spaceLink(row.path, metric, label) : label,
    row && row.applications.length > 0 && badge(row.applications.join(", "), "accent"),
    list && (list.isTooLong ? badge(t("list too long"), "bad") : badge(t("long list"), "warn")),
    row && row.unreadable > 0 && badge(t("incomplete")),
  );
}

/** @param {Scan} scan @param {Row} directory @param {Metric} metric */
function childTable(scan, directory, metric) {
  const children = scan.childrenOf(directory, metric);
  const headings = [t("Name"), numeric(t("Memory")), numeric(t("Znodes")), numeric(t("Share"))];
  const element = h("div", { class: "parts" });

  /** @param {number} count */
  function show(count) {
    const rows = divide(directory, children.slice(0, count)).map((part, rank) => {
      const share = percent(part[metric] / directory[metric]);
      return [nameCell(scan, part, rank, metric), bytes(part.memory), number(part.znodes), share];
    });
    fill(element, table(headings, rows), count < children.length && button(t("Show more"), showAll));
    element.querySelector("table")?.setAttribute("aria-label", t("Largest subtrees"));
  }

  function showAll() {
    show(children.length);
    element.querySelectorAll("a")[ROWS_FIRST]?.focus();
  }

  show(ROWS_FIRST);
  return element;
}

/** @param {Row} row @param {Metric} metric */
function metricChooser(row, metric) {
  const choices = Object.entries({ memory: t("By memory"), znodes: t("By count") }).map(([name, label]) => {
    const choice = button(label, () => location.replace(spaceUrl(row.path, name)));
    choice.ariaPressed = String(name === metric);
    return choice;
  });
  return h("div", { class: "segments", role: "group", "aria-label": t("Order") }, choices);
}

/** @param {Scan} scan @param {Row} row @param {Metric} metric */
export function directoryView(scan, row, metric) {
  const lists = scan.largeLists.filter((it) => isWithin(it.path, row.path)).slice(0, LIST_NOTICES_MAX);
  const hidden = scan.unreadable.filter((it) => isWithin(it, row.path));

  const content =
    row.children > 0
      ? h("div", { class: "breakdown" }, overview(scan, row, metric), childTable(scan, row, metric))
      : emptyState(row.unreadable > 0 ? t("Permission denied") : t("This znode has no children"));

  const lacksDetail = scan.root !== row.path && scan.childrenOf(row, metric).length < row.children;
  const footer = h(
    "p",
    { class: "hint" },
    t("Scanned at {time}.", { time: dateTime(scan.timeMs) }),
    " ",
    lacksDetail && t("Scan this directory for more detail."),
  );

  return [
    summary(row),
    row.applications.length > 0 &&
      notice(t("This subtree has znodes of {names}.", { names: row.applications.join(", ") }), "accent"),
    ...lists.map((it) => listNotice(it, metric)),
    unreadableNotice(row.unreadable, hidden),
    card(t("Largest subtrees"), [row.children > 0 && metricChooser(row, metric)], content, footer),
  ];
}
