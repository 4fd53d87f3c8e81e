// A modal dialog with one or more steps.

import { fill, h } from "./dom.js";
import { t } from "./i18n.js";
import { ensembleName, session } from "./session.js";
import { button, errorNotice, loading } from "./widgets.js";

/**
 * @typedef {object} Step
 * @property {import("./dom.js").Child[]} content
 * @property {string} [action] The label of the main button.
 * @property {() => unknown} [run] Runs the action. An error is shown in the dialog.
 * @property {boolean} [isDangerous]
 * @property {() => void} [back]
 * @property {() => void} [stop] Stops the work of this step. Until the next step, it takes the place of closing.
 */

export class Dialog {
  #element;
  #form = h("form");
  #problem = h("div", { class: "problem" });
  #isBusy = false;
  #open = new AbortController();
  /** Aborts when the dialog closes. */
  signal = this.#open.signal;
  /** @type {(() => void) | undefined} */
  #stop;
  /** Tells whether closing the dialog would lose what the user entered. */
  hasEdits = () => false;

  /** Opens a dialog that shows that it is loading. @param {string} title @param {string} [style] */
  constructor(title, style) {
    this.#element = h("dialog", { class: style, "aria-label": title }, h("h2", {}, title), this.#form);
    const { signal } = this.#open;
    // Browsers let a page refuse only the first `cancel` event, so Escape is handled before it.
    addEventListener("keydown", (event) => this.#handleKey(event), { signal });
    addEventListener("beforeunload", (event) => this.hasEdits() && event.preventDefault(), { signal });
    // The browser can still close the dialog, as for the back gesture of a phone.
    this.#element.addEventListener("close", () => (this.#mayDismiss() ? this.close() : this.#element.showModal()), {
      signal,
    });
    document.body.append(this.#element);
    this.#element.showModal();
    this.show({ content: [loading()] });
  }

  /** Names the ensemble above every step, so that the user notices a tab of the wrong one. */
  nameEnsemble() {
    const name = ensembleName ? `${ensembleName} (${session.servers})` : session.servers;
    const text = t("Ensemble: {name}", { name });
    this.#element.ariaDescription = text;
    this.#form.before(h("p", { class: "target" }, text));
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    const isOnTop = [...document.querySelectorAll("dialog")].at(-1) === this.#element;
    if (event.key !== "Escape" || event.isComposing || !isOnTop) return;
    event.preventDefault();
    if (this.#stop) this.#stop();
    else if (this.#mayDismiss()) this.close();
  }

  /** A busy dialog stays, because it shows the outcome of a write. */
  #mayDismiss() {
    return !this.#isBusy && !this.#stop && (!this.hasEdits() || confirm(t("Discard your changes?")));
  }

  /** @param {Step} step */
  show({ content, action, run, isDangerous, back, stop }) {
    this.#stop = stop;
    const main = action && h("button", { class: isDangerous ? "danger solid" : "primary" }, action);
    const cancel = stop ? button(t("Stop"), stop) : button(action ? t("Cancel") : t("Close"), () => this.close());
    fill(this.#problem);
    fill(
      this.#form,
      h("div", { class: "content" }, content),
      this.#problem,
      h("footer", {}, back && button(t("Back"), back, "back"), cancel, main),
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
    const focused = document.activeElement;
    this.#setBusy(true);
    fill(this.#problem);
    try {
      await run();
    } catch (error) {
      fill(this.#problem, errorNotice(error));
    }
    this.#setBusy(false);
    if (this.#form.contains(document.activeElement)) return;
    // A button loses the focus while it is disabled.
    if (focused instanceof HTMLElement && this.#form.contains(focused)) focused.focus();
    else this.#form.querySelector("button")?.focus();
  }

  /** @param {boolean} isBusy */
  #setBusy(isBusy) {
    this.#isBusy = isBusy;
    this.#form.ariaBusy = String(isBusy);
    for (const it of this.#form.querySelectorAll("footer button")) it.toggleAttribute("disabled", isBusy);
  }

  close() {
    this.#open.abort();
    this.#element.close();
    this.#element.remove();
  }
}
