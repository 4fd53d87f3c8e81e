// Draws the rows of the tree that are in view, and handles the keyboard.

import { NO_OWNER } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { ancestors, decodeName, decodePath, nameOf, parentOf } from "../lib/paths.js";
import { poll } from "../lib/poll.js";
import { errorNotice } from "../lib/widgets.js";
import { labels } from "./label.js";
import { TreeModel } from "./model.js";
import { Selection } from "./selection.js";

/** Equal to the height of `.row` in the style sheet. */
const ROW_PX = 26;
const INDENT_PX = 14;
const OVERSCAN_ROWS = 8;
const REFRESH_MS = 1000;

/** The widths of a character of a name, of a row's padding with its toggle, and of a tag or a count. */
const CHARACTER_PX = 8;
const MARGINS_PX = 38;
const TAG_PX = 66;

/** The stats of new rows are read once scrolling has paused for this long. */
const SCROLL_PAUSE_MS = 80;

/** Letters typed within this time form one prefix to jump to. */
const TYPING_MS = 1000;

export class TreeView {
  element = h("div", { class: "tree", role: "tree", tabindex: 0, "aria-label": t("Znode tree") });
  problem = h("div");
  selection = new Selection(() => this.#draw());
  #content = h("div", { class: "rows" });
  #window = h("div");
  /** The index of the first row in the window. */
  #first = 0;
  #selected = "/";
  #isRevealing = false;
  #typed = { prefix: "", at: 0 };
  #scrollTimer = 0;
  #model;
  #onSelect;

  /** @param {(path: string, isBrowsing: boolean) => void} onSelect @param {AbortSignal} signal */
  constructor(onSelect, signal) {
    this.#onSelect = onSelect;
    this.#model = new TreeModel(() => this.#handleChange(), signal);
    const task = () => this.#model.refresh(this.#inView().paths).then(() => fill(this.problem));
    this.refresh = poll(signal, () => REFRESH_MS, task, this.#report);
    this.element.append(this.#content);
    this.#content.append(this.#window);
    this.element.addEventListener("scroll", () => {
      this.#draw();
      clearTimeout(this.#scrollTimer);
      this.#scrollTimer = setTimeout(this.refresh, SCROLL_PAUSE_MS);
    });
    this.element.addEventListener("keydown", (event) => this.#handleKey(event));
    this.element.addEventListener("click", (event) => this.#handleClick(event));
    const resizes = new ResizeObserver(() => this.#draw());
    resizes.observe(this.element);
    signal.addEventListener("abort", () => resizes.disconnect());
    this.#expand("/");
  }

  /** Selects a path, and scrolls to it. @param {string} path */
  select(path) {
    this.#selected = path;
    this.#isRevealing = true;
    if (!this.#model.rows.includes(path)) this.#model.reveal(path).then(this.refresh, this.#report);
    this.#handleChange();
  }

  /** Draws the rows, and scrolls to a new selection once it has a row. */
  #handleChange() {
    this.selection.retain(this.#model.rows);
    this.#draw();
    const index = this.#isRevealing ? this.#model.rows.indexOf(this.#selected) : -1;
    if (index < 0) return;
    this.#isRevealing = false;
    const { scrollTop, clientHeight } = this.element;
    const top = index * ROW_PX;
    const nearest = Math.min(top, Math.max(scrollTop, top + ROW_PX - clientHeight));
    this.element.scrollTop = Math.abs(nearest - scrollTop) > clientHeight ? top - clientHeight / 2 : nearest;
  }

  #report = (/** @type {unknown} */ error) => patch(this.problem, errorNotice(error));

  /** @param {string} path */
  #expand(path) {
    this.#model.expand(path).then(this.refresh, this.#report);
  }

  /** @param {string} path */
  #toggle(path) {
    if (this.#model.isExpanded(path)) this.#model.collapse(path);
    else this.#expand(path);
  }

  #inView() {
    const first = Math.max(0, Math.floor(this.element.scrollTop / ROW_PX) - OVERSCAN_ROWS);
    const length = Math.ceil(this.element.clientHeight / ROW_PX) + 2 * OVERSCAN_ROWS;
    return { first, paths: this.#model.rows.slice(first, first + length) };
  }

  #draw() {
    this.#content.style.height = `${this.#model.rows.length * ROW_PX}px`;
    const { first, paths } = this.#inView();
    const texts = this.#labels(paths);
    this.#moveWindow(first);
    patch(
      this.#window,
      paths.map((path) => this.#row(path, texts.get(path))),
    );
    this.element.setAttribute("aria-activedescendant", paths.includes(this.#selected) ? "selected-row" : "");
  }

  /**
   * Shifts the elements with their rows. `patch` compares by position, and would otherwise replace all of them.
   * @param {number} first
   */
  #moveWindow(first) {
    const distance = Math.min(Math.abs(first - this.#first), this.#window.childElementCount);
    for (let moved = 0; moved < distance; moved++) {
      if (first > this.#first) this.#window.firstChild?.remove();
      else this.#window.prepend(h("div"));
    }
    this.#first = first;
    this.#window.style.transform = `translateY(${first * ROW_PX}px)`;
  }

  /** @param {string[]} paths */
  #labels(paths) {
    const widthPx = this.element.clientWidth - MARGINS_PX - TAG_PX;
    const entries = [...new Set(paths.map(parentOf))].flatMap((parent) => {
      const siblings = paths.filter((path) => path !== "/" && parentOf(path) === parent);
      const columns = Math.floor((widthPx - (ancestors(parent).length + 1) * INDENT_PX) / CHARACTER_PX);
      return labels(siblings.map(nameOf), columns).map((text, index) => /** @type {const} */ ([siblings[index], text]));
    });
    return new Map(entries);
  }

  /** @param {string} path */
  #row(path, label = path) {
    const { stat, error } = this.#model.entries.get(path) ?? {};
    const [depth, isSelected] = [ancestors(path).length, path === this.#selected];
    const hasChildren = stat ? stat.numChildren > 0 : this.#model.isExpanded(path) && !error;
    const attributes = {
      class: "row",
      role: "treeitem",
      "data-path": path,
      title: visible(decodePath(path)),
      "aria-checked": depth > 0 && String(this.selection.has(path)),
      id: isSelected && "selected-row",
      "aria-level": depth + 1,
      "aria-selected": String(isSelected),
      "aria-expanded": hasChildren && String(this.#model.isExpanded(path)),
    };
    const row = h(
      "div",
      attributes,
      depth > 0 && h("span", { class: "check", title: t("Select to delete or export") }),
      h("span", { class: this.#model.isLoading(path) ? "toggle busy" : "toggle" }),
      h("span", { class: "name" }, label),
      error === "NoAuth" && h("span", { class: "tag" }, t("no access")),
      stat && stat.ephemeralOwner !== NO_OWNER && h("span", { class: "tag" }, t("ephemeral")),
      stat && stat.numChildren > 0 && h("span", { class: "count" }, number(stat.numChildren)),
    );
    row.style.paddingLeft = `${4 + depth * INDENT_PX}px`;
    return row;
  }

  /** @param {MouseEvent} event */
  #handleClick({ target, shiftKey, ctrlKey, metaKey }) {
    const path = target instanceof Element ? target.closest(".row")?.getAttribute("data-path") : null;
    if (!path || !(target instanceof Element)) return;
    if (shiftKey) return this.selection.extend(this.#model.rows, this.#selected, path);
    if (ctrlKey || metaKey || target.matches(".check")) return this.selection.toggle(path);
    if (target.matches(".toggle") || path === this.#selected) return this.#toggle(path);
    this.#onSelect(path, false);
    this.#expand(path);
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const [{ rows }, path] = [this.#model, this.#selected];
    const [index, page] = [rows.indexOf(path), Math.floor(this.element.clientHeight / ROW_PX)];
    const hasShownChild = parentOf(rows[index + 1] ?? "/") === path && index + 1 < rows.length;
    const move = (/** @type {number} */ to) =>
      this.#onSelect(rows[Math.max(0, Math.min(rows.length - 1, to))] ?? "/", true);
    /** @type {Record<string, () => void>} */
    const actions = {
      ArrowDown: () => move(index + 1),
      ArrowUp: () => move(index - 1),
      PageDown: () => move(index + page),
      PageUp: () => move(index - page),
      Home: () => move(0),
      End: () => move(rows.length),
      ArrowRight: () => (hasShownChild ? move(index + 1) : this.#expand(path)),
      ArrowLeft: () => (hasShownChild ? this.#model.collapse(path) : this.#onSelect(parentOf(path), true)),
      Escape: () => this.selection.clear(),
      " ": () => index >= 0 && this.selection.toggle(path),
      Enter: () => this.#toggle(path),
    };
    const isLetter = event.key === " " ? performance.now() - this.#typed.at <= TYPING_MS : event.key.length === 1;
    const action = isLetter ? () => this.#jump(event.key, index) : actions[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  }

  /** Selects the next row whose name starts with the typed letters. @param {string} letter @param {number} index */
  #jump(letter, index) {
    const isFirst = performance.now() - this.#typed.at > TYPING_MS;
    const prefix = (isFirst ? "" : this.#typed.prefix) + letter.toLowerCase();
    this.#typed = { prefix, at: performance.now() };
    const matches = (/** @type {string} */ path) => decodeName(nameOf(path)).toLowerCase().startsWith(prefix);
    const found = this.#model.rows.slice(index + Number(isFirst)).find(matches) ?? this.#model.rows.find(matches);
    if (found) this.#onSelect(found, true);
  }
}
