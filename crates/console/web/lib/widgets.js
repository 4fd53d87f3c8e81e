// Small elements that all pages use.

import { h, patch } from "./dom.js";
import { number, visible } from "./format.js";
import { t } from "./i18n.js";
import { translateMessage } from "./messages.js";
import { ancestors, decodePath, nameOf } from "./paths.js";
import { historyUrl, sessionUrl, spaceUrl, traceUrl, znodeUrl } from "./routes.js";

/** @import { Child } from "./dom.js" */

/** @param {string} label @param {() => unknown} onclick @param {string} [style] */
export const button = (label, onclick, style) => h("button", { type: "button", class: style, onclick }, label);

/** @param {string} text @param {string} [tone] `good`, `warn`, `bad` or `accent`. */
export const badge = (text, tone = "") => h("span", { class: `badge ${tone}` }, text);

/** @param {Child} text @param {string} [tone] */
export const notice = (text, tone = "warn") =>
  h("p", { class: `notice ${tone}`, role: tone === "bad" ? "alert" : "status" }, text);

export const loading = () => h("div", { class: "state loading", role: "status" }, t("Loading…"));

/** @param {string} title @param {...Child} hint */
export const emptyState = (title, ...hint) =>
  h("div", { class: "state" }, h("strong", {}, title), hint.length > 0 && h("p", {}, ...hint));

/** @param {unknown} error */
export function messageOf(error) {
  const text = translateMessage(error instanceof Error ? error.message : String(error));
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** @param {unknown} error */
export const errorNotice = (error) => notice(messageOf(error), "bad");

/**
 * Shows the error of a live view in `slot`, and ends the loading state beside it.
 * @param {Element} slot
 * @param {unknown} error
 */
export function showError(slot, error) {
  patch(slot, errorNotice(error));
  slot.parentElement?.querySelector(".loading")?.remove();
}

/** @param {string} path @param {string} [label] */
export const znodeLink = (path, label = path) =>
  h("a", { href: znodeUrl(path), class: "mono", title: visible(path) }, visible(decodePath(label)));

/**
 * The path of a znode, its actions and its tabs.
 * @param {string} path @param {Child} actions @param {"current" | "history" | "trace"} [shown]
 */
export function znodeHeader(path, actions, shown = "current") {
  const crumbs = [...ancestors(path), path].flatMap((it, depth) => [depth > 1 && "/", znodeLink(it, nameOf(it))]);
  const tabs = [
    h("a", { href: znodeUrl(path), "aria-current": shown === "current" && "page" }, t("Current")),
    h("a", { href: historyUrl(path), "aria-current": shown === "history" && "page" }, t("History")),
    h("a", { href: traceUrl(path), "aria-current": shown === "trace" && "page" }, t("Trace")),
    h("a", { href: spaceUrl(path) }, t("Space")),
  ];
  return h("header", {}, h("h1", {}, crumbs), actions, h("nav", { "aria-label": t("Znode") }, tabs));
}

/** @param {string} id */
export const sessionLink = (id) => h("a", { href: sessionUrl(id), class: "mono nowrap" }, id);

/** @param {string} label @param {HTMLElement} control */
export const field = (label, control) => h("label", { class: "field" }, h("span", {}, label), control);

/** @param {string} label @param {HTMLInputElement} box */
export const option = (label, box) => h("label", { class: "option" }, box, label);

export const checkbox = (checked = false) => h("input", { type: "checkbox", checked });

/** @param {string} [value] @param {import("./dom.js").Attributes} [attributes] */
export const textInput = (value = "", attributes = {}) =>
  h("input", { value, spellcheck: "false", autocomplete: "off", autocapitalize: "off", ...attributes });

/** @param {Record<string, string>} labels The label of each value. @param {string} [selected] */
export const select = (labels, selected) =>
  h(
    "select",
    {},
    Object.entries(labels).map(([value, label]) => h("option", { value, selected: value === selected }, label)),
  );

/** @param {Child} title @param {Child[]} tools @param {...(Child | Child[])} content */
export const card = (title, tools, ...content) =>
  h("section", { class: "card" }, h("header", {}, h("h2", {}, title), tools), ...content);

/** @param {[string, Child][]} pairs */
export const facts = (pairs) =>
  h(
    "dl",
    { class: "facts" },
    pairs.map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))),
  );

/** Marks the heading of a numeric column. @param {string} heading */
export const numeric = (heading) => `#${heading}`;

/**
 * A table that scrolls sideways in a narrow window. It takes the focus, so that keys can scroll it.
 * @param {string[]} headings One that starts with `#` is of a numeric column.
 * @param {(Child | Child[])[][]} rows
 */
export function table(headings, rows) {
  const style = headings.map((heading) => heading.startsWith("#") && "number");
  const head = headings.map((heading, index) => h("th", { class: style[index] }, heading.replace("#", "")));
  const body = rows.map((row) =>
    h(
      "tr",
      {},
      row.map((cell, index) => h("td", { class: style[index] }, cell)),
    ),
  );
  const content = h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body));
  return h("div", { class: "table", tabindex: 0 }, content);
}

/** Says how much of a list is shown, if not all. @param {number} shown @param {number} total */
export const truncation = (shown, total) =>
  total > shown &&
  h("p", { class: "hint" }, t("Showing {shown} of {total}.", { shown: number(shown), total: number(total) }));

const TOAST_MS = 6000;

/**
 * Confirms an action for a few seconds. With an offer, it stays until it is dismissed or replaced.
 * @param {string} text
 * @param {{ label: string, run: () => void }} [offer]
 */
export function toast(text, offer) {
  const element = h("div", { class: "toast", role: "status" }, text);
  document.querySelector(".toast")?.remove();
  document.body.append(element);

  if (offer) element.append(button(offer.label, offer.run), button(t("Dismiss"), () => element.remove()));
  else setTimeout(() => element.remove(), TOAST_MS);
}
