// A modal dialog with one or more steps.

import { fill, h } from "./dom.js";
import { button, errorNotice, loading } from "./widgets.js";

/**
 * @typedef {object} Step
 * @property {import("./dom.js").Child[]} content
 * @property {string} [action] The label of the main button.
 * @property {() => unknown} [run] Runs the action. An error is shown in the dialog.
 * @property {boolean} [isDangerous]
 * @property {() => void} [back]
 */

export class Dialog {
  #element;
  #form = h("form");
  #problem = h("div", { class: "problem" });
  #isBusy = false;
  #hasEdits = false;

  /** Opens a dialog that shows that it is loading. @param {string} title @param {string} [style] */
  constructor(title, style) {
    this.#element = h("dialog", { class: style, "aria-label": title }, h("h2", {}, title), this.#form);
    this.#element.addEventListener("close", () => this.#element.remove());
    this.#element.addEventListener(
      "input",
      (event) => (this.#hasEdits ||= event.target instanceof HTMLTextAreaElement),
    );
    // Escape must not discard typed data, or hide the outcome of a write.
    this.#element.addEventListener("cancel", (event) => (this.#hasEdits || this.#isBusy) && event.preventDefault());
    document.body.append(this.#element);
    this.#element.showModal();
    this.show({ content: [loading()] });
  }

  /** @param {Step} step */
  show({ content, action, run, isDangerous, back }) {
    const main = action && h("button", { class: isDangerous ? "danger solid" : "primary" }, action);
    const cancel = button(action ? "Cancel" : "Close", () => this.close());
    fill(this.#problem);
    fill(
      this.#form,
      h("div", { class: "content" }, content),
      this.#problem,
      h("footer", {}, back && button("Back", back, "back"), cancel, main),
    );
    this.#form.onsubmit = (event) => {
      event.preventDefault();
      if (run) this.#submit(run);
    };
    /** @type {HTMLElement | null} */
    const input = this.#form.querySelector("[autofocus]");
    (input ?? (isDangerous || !main ? cancel : main)).focus();
  }

  /** Shows the step that `prepare` returns, or its error. @param {() => Promise<Step>} prepare */
  load(prepare) {
    prepare().then(
      (step) => this.show(step),
      (error) => this.show({ content: [errorNotice(error)] }),
    );
  }

  /** @param {() => unknown} run */
  async #submit(run) {
    if (this.#isBusy) return;
    this.#setBusy(true);
    fill(this.#problem);
    try {
      await run();
    } catch (error) {
      fill(this.#problem, errorNotice(error));
    }
    this.#setBusy(false);
  }

  /** @param {boolean} isBusy */
  #setBusy(isBusy) {
    this.#isBusy = isBusy;
    this.#form.ariaBusy = String(isBusy);
    for (const it of this.#form.querySelectorAll("footer button")) it.toggleAttribute("disabled", isBusy);
    if (!isBusy && !this.#form.contains(document.activeElement)) this.#form.querySelector("button")?.focus();
  }

  close() {
    this.#element.close();
  }
}
