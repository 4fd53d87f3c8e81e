// The dialog that deletes leftovers: the filter, the plan, the confirmation and the outcome.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { bytes, dateTime, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { canWrite } from "../lib/session.js";
import {
  button,
  checkbox,
  errorNotice,
  facts,
  field,
  notice,
  numeric,
  option,
  select,
  table,
  textInput,
} from "../lib/widgets.js";
import { progressView, runJob } from "./job.js";
import { unreadableNotice } from "./view.js";

/**
 * @typedef {object} Plan
 * @property {number} id
 * @property {number} cutoffMs
 * @property {number} scanned
 * @property {number} planned
 * @property {number} withData
 * @property {number} memory
 * @property {{ pattern: string, count: number, example: string }[]} groups
 * @property {number} omittedGroups
 * @property {{ name: string, count: number, example: string }[]} applications
 * @property {number} keptEphemeral
 * @property {number} keptWithChildren
 * @property {number} keptInDoubt
 * @property {{ count: number, samples: string[] }} unreadable
 * @property {string[]} warnings
 * @property {string} command
 */

/** @param {string} path @param {() => void} onChange Called when the dialog closes, if it has applied a plan. */
export const openCleanup = (path, onChange) => new CleanupDialog(path, onChange).showFilter();

/** @param {number} count */
const countZnodes = (count) => (count === 1 ? t("1 znode") : t("{count} znodes", { count: number(count) }));

/** @param {string[]} items */
function list(items) {
  const elements = items.map((it) => h("li", {}, it));
  return h("ul", {}, elements);
}

/** @param {Plan} plan */
function groupsView(plan) {
  const rows = plan.groups.map(({ pattern, count, example }) => [
    number(count),
    h("span", { class: "mono" }, visible(pattern), count > 1 && h("span", { class: "hint" }, visible(example))),
  ]);
  const omitted = t("Groups that are not shown: {count}.", { count: number(plan.omittedGroups) });

  return h(
    "section",
    { class: "groups" },
    h("h3", {}, t("Groups")),
    rows.length > 1 &&
      h("p", { class: "hint" }, t("Check the rare groups first: they are the most likely to be in use.")),
    table([numeric(t("Znodes")), t("Pattern and example")], rows),
    plan.omittedGroups > 0 && h("p", { class: "hint" }, omitted),
  );
}

/** @param {Plan["applications"][number]} owned */
function refusalView({ name, count }) {
  const fact = t("{name} owns {count} of these znodes, and can fail or lose data without them.", {
    name,
    count: number(count),
  });
  return notice(`${fact} ${t("Only the command line can apply this plan, with --force.")}`, "bad");
}

/** @param {string} title @param {string} command */
function commandView(title, command) {
  const text = h("pre", { class: "mono" }, visible(command));
  const copyButton = button(t("Copy"), copy);

  async function copy() {
    try {
      await navigator.clipboard.writeText(command);
      fill(copyButton, t("Copied"));
    } catch {
      // A page on plain HTTP has no clipboard.
      getSelection()?.selectAllChildren(text);
    }
  }
  return h("section", {}, h("h3", {}, title), h("div", { class: "command" }, text, copyButton));
}

/** @param {string} undo */
const undoView = (undo) => commandView(t("To bring them back, run this on a member, and then add --yes"), undo);

/** @param {Plan} plan */
function planView(plan) {
  const isEmpty = plan.planned === 0;
  const counts = facts([
    [t("To delete"), number(plan.planned)],
    [t("Of those, with data"), number(plan.withData)],
    [t("Estimated memory"), bytes(plan.memory)],
    [t("Scanned"), number(plan.scanned)],
    [t("Unchanged since"), h("time", {}, dateTime(plan.cutoffMs))],
  ]);
  const kept = t("Matches that stay: {ephemeral} ephemeral, {parents} with children, {doubtful} of uncertain age.", {
    ephemeral: number(plan.keptEphemeral),
    parents: number(plan.keptWithChildren),
    doubtful: number(plan.keptInDoubt),
  });
  const warnings = list(plan.warnings.map(translateMessage));

  return [
    ...plan.applications.map(refusalView),
    isEmpty && notice(t("Nothing to delete."), "accent"),
    !isEmpty && !canWrite() && notice(t("This console is read-only, so it cannot apply the plan."), "accent"),
    h("div", { class: "summary" }, counts),
    plan.keptEphemeral + plan.keptWithChildren + plan.keptInDoubt > 0 && h("p", { class: "hint" }, kept),
    unreadableNotice(plan.unreadable.count, plan.unreadable.samples),
    !isEmpty && groupsView(plan),
    !isEmpty && h("div", { class: "notice warn" }, h("h3", {}, t("An old, empty znode can still be")), warnings),
    commandView(t("The same plan on the command line"), plan.command),
  ];
}

class CleanupDialog {
  #path;
  #dialog;
  #hasApplied = false;

  #age = h("input", { type: "number", value: 7, min: 0, max: 99_999, required: true, autofocus: true });
  #unit = select({ m: t("minutes"), h: t("hours"), d: t("days") }, "d");
  #name = textInput("", { class: "mono", placeholder: "*" });
  #isEmpty = checkbox(true);

  /** @param {string} path @param {() => void} onChange */
  constructor(path, onChange) {
    this.#path = path;
    this.#dialog = new Dialog(t("Clean up {path}", { path: visible(path) }), "cleanup");
    this.#dialog.nameEnsemble();

    // The page can take the focus only once the dialog is gone.
    this.#dialog.signal.addEventListener("abort", () => this.#hasApplied && queueMicrotask(onChange));
  }

  showFilter() {
    const fields = [
      field(t("Unchanged for more than"), this.#age),
      field(t("Unit"), this.#unit),
      field(t("Name, with * and ? (optional)"), this.#name),
    ];
    const scope = t("Only direct children are deleted. Ephemeral znodes and znodes with children stay.");

    this.#dialog.show({
      content: [
        notice(
          t("First find out who writes here; see History. Age and emptiness do not show that a znode is unused."),
        ),
        h("div", { class: "toolbar" }, fields),
        option(t("Only znodes without data"), this.#isEmpty),
        h("p", { class: "hint" }, scope),
      ],
      action: t("Show plan"),
      run: () => void this.#makePlan(),
    });
  }

  async #makePlan() {
    const filter = {
      path: this.#path,
      age: `${this.#age.valueAsNumber}${this.#unit.value}`,
      onlyChildren: true,
      isEmpty: this.#isEmpty.checked,
      name: this.#name.value || undefined,
    };

    const running = new AbortController();
    const progress = progressView(t("Scanning…"));
    this.#dialog.show({ content: [progress.element], stop: () => running.abort() });

    try {
      const plan = await runJob("space-plan", filter, running.signal, progress.update);
      if (plan) this.#showPlan(plan);
      else this.showFilter();
    } catch (error) {
      this.#dialog.show({ content: [errorNotice(error)], back: () => this.showFilter() });
    }
  }

  /** @param {Plan} plan */
  #showPlan(plan) {
    const canApply = plan.planned > 0 && plan.applications.length === 0 && canWrite();
    const next = canApply ? { action: t("Continue"), run: () => this.#confirm(plan) } : {};

    // With the focus here, a screen reader starts at the plan, and the arrow keys scroll it.
    const content = h("div", { class: "stack", tabindex: -1, autofocus: true }, planView(plan));
    this.#dialog.show({ content: [content], back: () => this.showFilter(), ...next });
  }

  /** @param {Plan} plan */
  async #confirm(plan) {
    const { undo } = await call("space-prepare", { plan: plan.id });
    const znodes = countZnodes(plan.planned);

    this.#dialog.show({
      content: [
        h("p", {}, t("This deletes {znodes}. Any that has changed since the plan is skipped.", { znodes })),
        undoView(undo),
        option(t("No application needs these znodes"), h("input", { type: "checkbox", required: true })),
      ],
      action: t("Delete {znodes}", { znodes }),
      isDangerous: true,
      run: () => void this.#apply(plan, undo),
      back: () => this.#showPlan(plan),
    });
  }

  /** @param {Plan} plan @param {string} undo */
  async #apply(plan, undo) {
    const running = new AbortController();
    const progress = progressView(t("Deleting…"));
    this.#dialog.show({ content: [progress.element, undoView(undo)], stop: () => running.abort() });
    this.#hasApplied = true;

    const problem = h("div");
    let last = { done: 0, deleted: 0 };
    await runJob("space-apply", { plan: plan.id }, running.signal, (status) => {
      last = status;
      progress.update(status);
    }).catch((error) => fill(problem, errorNotice(error)));

    // The batch that was in flight at a stop may have been applied without being counted.
    const znodes = countZnodes(last.deleted);
    const skipped = last.done - last.deleted;
    const outcome =
      last.done === plan.planned
        ? notice(t("Deleted {znodes}.", { znodes }), problem.hasChildNodes() ? "warn" : "good")
        : notice(t("Stopped after deleting at least {znodes}. A new plan finds the rest.", { znodes }));

    this.#dialog.show({
      content: [
        problem,
        outcome,
        skipped > 0 && h("p", {}, t("Skipped as changed or protected: {count}.", { count: number(skipped) })),
        undoView(undo),
      ],
      back: () => this.showFilter(),
    });
  }
}
