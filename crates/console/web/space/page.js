// The Space page: shows what fills the tree, and leads to its cleanup.

import { fill, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { ancestors, decodeName, nameOf } from "../lib/paths.js";
import { znodeUrl } from "../lib/routes.js";
import { button, emptyState, errorNotice, notice } from "../lib/widgets.js";
import { openCleanup } from "./cleanup.js";
import { progressView, runJob } from "./job.js";
import { Scan, findScan, forgetScans, rememberScan } from "./model.js";
import { directoryView, spaceLink } from "./view.js";

/** @import { Page, Route } from "../lib/routes.js" */
/** @import { Metric } from "./model.js" */

/** @type {Page} */
export function spacePage(root, route, signal) {
  const page = new SpacePage(root, signal);
  page.show(route);
  return (next) => page.show(next);
}

function introduction() {
  const hint = t("A scan reads the stat of every znode below this path, but no data. You can cancel it at any time.");
  return h("section", { class: "card" }, emptyState(t("See what fills the tree"), hint));
}

class SpacePage {
  #signal;
  #path = "";
  /** @type {Metric} */
  #metric = "memory";
  /** Cancels the scan that is running. @type {AbortController | undefined} */
  #running;

  #heading = h("h1", { tabindex: -1 });
  #znodeLink = h("a", {}, t("Open in the tree"));
  #status = h("div");
  #announcement = h("span", { class: "offscreen", role: "status" });
  #body = h("div", { class: "stack" });

  /** One button starts and cancels a scan, so that it keeps the focus. @type {HTMLButtonElement} */
  #scanButton = button("", () => (this.#running ? this.#cancel() : this.#scan()));
  /** @type {HTMLButtonElement} */
  #cleanButton = button(t("Clean up…"), () => this.#cleanUp());

  /** @param {HTMLElement} root @param {AbortSignal} signal */
  constructor(root, signal) {
    this.#signal = signal;
    const actions = h("div", { class: "actions" }, this.#znodeLink, this.#scanButton, this.#cleanButton);
    fill(root, h("header", {}, this.#heading, actions, this.#announcement), this.#status, this.#body);
  }

  /** @param {Route} route */
  show({ path, query }) {
    const previous = this.#path;
    this.#path = path;
    this.#metric = query.get("by") === "znodes" ? "znodes" : "memory";

    if (path === previous) {
      this.#draw();
      /** @type {HTMLElement | null} */
      const choice = this.#body.querySelector("[aria-pressed=true]");
      choice?.focus();
      return;
    }

    // A click in the navigation alone must not walk the whole tree of a busy ensemble.
    this.#stop();
    if (path === "/" || findScan(path)) this.#draw();
    else this.#scan();

    // The link that led here is gone.
    if (previous) this.#heading.focus();
  }

  #draw() {
    const path = this.#path;
    const scan = findScan(path);
    const row = scan?.rows.get(path);

    const link = (/** @type {string} */ it) => spaceLink(it, this.#metric, visible(decodeName(nameOf(it))));
    const crumbs = [...ancestors(path), path].flatMap((it, depth) => [depth > 1 && "/", link(it)]);
    fill(this.#heading, crumbs);
    this.#znodeLink.href = znodeUrl(path);

    const repeat = scan?.root === path ? t("Scan again") : t("Scan this directory");
    const start = scan ? repeat : t("Scan");
    fill(this.#scanButton, this.#running ? t("Cancel") : start);
    this.#scanButton.classList.toggle("primary", !scan && !this.#running);
    this.#cleanButton.hidden = !row?.canClean;

    fill(this.#body, scan && row ? directoryView(scan, row, this.#metric) : !this.#running && introduction());
  }

  async #scan() {
    this.#stop();
    this.#running = new AbortController();
    const signal = AbortSignal.any([this.#signal, this.#running.signal]);

    const progress = progressView(t("Scanning…"));
    fill(this.#status, h("section", { class: "card" }, progress.element));
    this.#draw();

    try {
      const reply = await runJob("space-scan", { path: this.#path }, signal, progress.update);
      if (!reply || signal.aborted) return;
      rememberScan(new Scan(this.#path, reply));
      fill(this.#status);
      fill(this.#announcement, t("The scan is complete."));
    } catch (error) {
      if (signal.aborted) return;
      fill(this.#status, errorNotice(error));
    }

    this.#running = undefined;
    this.#draw();
  }

  #stop() {
    this.#running?.abort();
    this.#running = undefined;
    fill(this.#status);
    fill(this.#announcement);
  }

  #cancel() {
    this.#stop();
    fill(this.#status, notice(t("The scan was canceled."), "accent"));
    this.#draw();
  }

  #cleanUp() {
    const path = this.#path;
    openCleanup(path, () => {
      forgetScans(path);
      if (this.#signal.aborted) return;

      // The browser's Back button works behind a dialog.
      if (path === this.#path) this.#scan();
      else this.#draw();
      this.#heading.focus();
    });
  }
}
