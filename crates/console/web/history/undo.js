// The dialog that plans an undo, and applies the plan that it has shown.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { badge, button, checkbox, field, notice, option, table, textInput, toast, truncation } from "../lib/widgets.js";
import { unifiedDiffViews } from "../znode/diff.js";
import { znodeCount } from "../znode/subtree.js";

/** @import { UndoPlan } from "../lib/api.js" */
/** @import { Step } from "../lib/dialog.js" */

/**
 * @typedef {{ before: string, count: number }} Others
 *
 * @typedef {object} Choice
 * @property {string} to
 * @property {boolean} prune
 * @property {boolean} missingOnly
 * @property {string} [deletedBy] A session. What others have deleted since that moment stays deleted.
 * @property {Others | null} [others] The deletes that such an undo leaves out.
 */

/** @type {Record<string, string>} */
const TONES = { create: "good", setData: "accent", setAcl: "accent", delete: "bad", skip: "warn" };

/** @type {Record<string, string>} */
const ACTIONS = {
  create: t("create"),
  setData: t("setData"),
  setAcl: t("setAcl"),
  delete: t("delete"),
  counter: t("counter"),
  keep: t("keep"),
  skip: t("skip"),
};

/** @param {string} action */
export const actionBadge = (action) => badge(ACTIONS[action] ?? action, TONES[action]);

/**
 * @param {string} path
 * @param {Choice | undefined} choice Without one, the dialog asks first.
 * @param {() => void} onDone
 */
export function undoSubtree(path, choice, onDone) {
  const dialog = new Dialog(t("Undo {path}", { path: visible(path) }), "wide");
  dialog.nameEnsemble();
  const [moment, prune] = [textInput(choice?.to, { autofocus: true, required: true }), checkbox(choice?.prune)];
  const missingOnly = checkbox(choice?.missingOnly);
  prune.onchange = () => (missingOnly.checked = false);
  missingOnly.onchange = () => (prune.checked = false);
  const deletedBy = () => (missingOnly.checked && moment.value === choice?.to ? choice.deletedBy : undefined);
  const leftOut = () => (deletedBy() ? (choice?.others ?? undefined) : undefined);
  const flags = () => ({ prune: prune.checked, missingOnly: missingOnly.checked, deletedBy: deletedBy() });
  const prepare = async () => review(await call("undo", { path, to: moment.value, ...flags() }));

  function ask() {
    const text = t("A zxid, an age such as 10m, or a time. Without a zone, that of the console's machine applies.");
    const hint = h("p", { class: "hint" }, text);
    dialog.show({
      content: [
        field(t("Return to"), moment),
        hint,
        option(t("Only create missing znodes"), missingOnly),
        option(t("Delete newer znodes"), prune),
      ],
      action: t("Show plan"),
      run: async () => dialog.show(await prepare()),
    });
  }

  /** @param {UndoPlan} plan @param {string} [problem] @returns {Promise<Step>} */
  async function review(plan, problem) {
    const scope = missingOnly.checked && h("p", {}, t("Only missing znodes are restored. No data is overwritten."));
    const others = offerOthers(leftOut(), include);
    const content = [problem && notice(problem, "bad"), scope, others, ...(await planView(plan))];
    if (plan.requests === 0) return { content, back: ask };
    return { content, back: ask, action: t("Apply"), isDangerous: true, run: () => apply(plan) };
  }

  /** @param {Others} others */
  function include(others) {
    [choice, moment.value] = [undefined, others.before];
    dialog.load(prepare);
  }

  /** @param {UndoPlan} shown */
  async function apply(shown) {
    const plan = await call("undo", { path, to: shown.to, ...flags(), fingerprint: shown.fingerprint });
    if (!plan.isApplied) {
      const changed = visible(firstDifference(plan, shown) ?? firstDifference(shown, plan) ?? path);
      const problem = t("Nothing was written: {path} has changed. This is the new plan.", { path: changed });
      return dialog.show(await review(plan, problem));
    }
    dialog.close();
    toast(
      missingOnly.checked
        ? describeRestore(path, plan, leftOut())
        : t("{path} is back at {moment}.", { path: visible(path), moment: plan.toText }),
    );
    onDone();
  }

  if (choice) dialog.load(prepare);
  else ask();
}

/**
 * No history tells an interrupted deletion from the work of an application, so the user decides.
 * @param {Others | undefined} others @param {(others: Others) => void} include
 */
function offerOthers(others, include) {
  if (!others) return undefined;
  const count = number(others.count);
  const text = t("Other deletes in this subtree, earlier or by other clients, are left out: {count}.", { count });
  const offer = button(t("Include them"), () => include(others));
  return notice(h("span", {}, text, " ", offer));
}

/** @param {string} path @param {UndoPlan} plan @param {Others | undefined} others */
function describeRestore(path, { created = 0, preempted }, others) {
  const sentences = [
    t("Restored {znodes} in {path}.", { znodes: znodeCount(created), path: visible(path) }),
    preempted &&
      t("Other clients have created {znodes} first, with their own data.", { znodes: znodeCount(preempted) }),
    others && t("Other deletes that are not undone: {count}.", { count: number(others.count) }),
  ];
  return sentences.filter(Boolean).join(" ");
}

/** The first path that `one` writes, and `other` does not in that way. @param {UndoPlan} one @param {UndoPlan} other */
function firstDifference(one, other) {
  const known = new Set(other.rows.map((row) => JSON.stringify(row)));
  return one.rows.find((row) => row.action !== "keep" && !known.has(JSON.stringify(row)))?.path;
}

/** @param {UndoPlan} plan */
async function planView({ toText, summary, notes, rows, total }) {
  const diffs = await unifiedDiffViews(rows.map((it) => it.diff));
  const cells = rows.map(({ action, path, detail }, index) => [
    actionBadge(action),
    h("span", { class: "mono" }, visible(path)),
    diffs[index] || visible(translateMessage(detail)),
  ]);
  return [
    h("p", {}, t("Back to {moment}. {summary}", { moment: toText, summary: translateMessage(summary) })),
    ...notes.map((note) => notice(visible(translateMessage(note)))),
    total > 0 && table([t("Action"), t("Znode"), t("Detail")], cells),
    truncation(rows.length, total),
  ];
}
