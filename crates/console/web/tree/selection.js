// The znodes that are checked in the tree, and the actions on all of them.

import { fill, h } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { ancestors, join, parentOf } from "../lib/paths.js";
import { canWrite } from "../lib/session.js";
import { button } from "../lib/widgets.js";
import { deleteSubtree } from "../znode/delete.js";
import { exportSubtree } from "../znode/subtree.js";

export class Selection {
  element = h("div", { class: "selection", hidden: true });
  /** @type {Set<string>} */
  #paths = new Set();
  /** The row from which a range extends. */
  #anchor = "";
  #onChange;

  /** @param {() => void} onChange */
  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** @param {string} path */
  has(path) {
    return this.#paths.has(path);
  }

  /** @param {string} path */
  toggle(path) {
    if (!this.#paths.delete(path)) this.#paths.add(path);
    this.#anchor = path;
    this.#draw();
  }

  /**
   * Checks the rows from the last toggled one, or else from `current`.
   * @param {string[]} rows @param {string} current @param {string} path
   */
  extend(rows, current, path) {
    const ends = [this.has(this.#anchor) && rows.includes(this.#anchor) ? this.#anchor : current, path];
    const indexes = ends.map((it) => rows.indexOf(it)).filter((index) => index >= 0);
    // An ancestor of an end would include znodes outside of the range.
    const above = ends.flatMap(ancestors);
    for (const row of rows.slice(Math.min(...indexes), Math.max(...indexes) + 1)) {
      if (!above.includes(row)) this.#paths.add(row);
    }
    this.#draw();
  }

  /** Drops the znodes that are gone or collapsed, so that no hidden one is deleted. @param {string[]} rows */
  retain(rows) {
    const kept = this.#paths.size > 0 ? rows.filter((path) => this.has(path)) : [];
    if (kept.length === this.#paths.size) return;
    this.#paths = new Set(kept);
    this.#draw();
  }

  clear() {
    this.retain([]);
  }

  /** The topmost checked znodes, and their nearest common ancestor. */
  #scope() {
    const selected = [...this.#paths].filter((path) => !ancestors(path).some((it) => this.has(it)));
    let path = parentOf(selected[0] ?? "/");
    while (!selected.every((it) => it.startsWith(join(path, "")))) path = parentOf(path);
    return { path, selected };
  }

  #draw() {
    this.#paths.delete("/");
    this.element.hidden = this.#paths.size === 0;
    fill(
      this.element,
      h("span", { role: "status" }, t("{count} selected", { count: number(this.#paths.size) })),
      button(t("Export"), () => exportSubtree(this.#scope())),
      canWrite() && button(t("Delete"), () => deleteSubtree(this.#scope(), () => this.clear()), "danger"),
      button(t("Deselect"), () => this.clear()),
    );
    this.#onChange();
  }
}
