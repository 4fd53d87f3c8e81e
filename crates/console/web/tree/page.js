// The tree page: the tree beside the selected znode.

import { showHistory } from "../history/view.js";
import { fill, h } from "../lib/dom.js";
import { t } from "../lib/i18n.js";
import { normalize } from "../lib/paths.js";
import { currentRoute, znodeUrl } from "../lib/routes.js";
import { textInput } from "../lib/widgets.js";
import { showTrace } from "../trace/view.js";
import { showZnode } from "../znode/view.js";
import { TreeView } from "./view.js";

/** @type {import("../lib/routes.js").Page} */
export function treePage(root, route, signal) {
  const detail = h("div", { class: "detail" });
  const address = textInput("", { class: "mono", "aria-label": t("Go to path"), placeholder: t("Go to path") });
  let shown = new AbortController();
  signal.addEventListener("abort", () => shown.abort());

  /** @param {string} path */
  function show(path) {
    shown.abort();
    shown = new AbortController();
    address.value = path;
    tree.select(path);
    const { query } = currentRoute();
    const showTab = query.has("history") ? showHistory : query.has("trace") ? showTrace : showZnode;
    showTab(detail, path, shown.signal, tree.refresh);
  }

  /** @param {string} path @param {boolean} isBrowsing True for a key, which adds no entry to the history. */
  function navigate(path, isBrowsing) {
    history[isBrowsing ? "replaceState" : "pushState"](null, "", znodeUrl(path));
    show(path);
  }

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    navigate(normalize(address.value), false);
    tree.element.focus();
  }

  const tree = new TreeView(navigate, signal);
  fill(
    root,
    h("aside", {}, h("form", { onsubmit }, address), tree.problem, tree.element, tree.selection.element),
    detail,
  );
  show(route.path);
  tree.element.focus();
  return ({ path }) => show(path);
}
