// The dialog that plans an undo, and applies the plan that it has shown.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { badge, checkbox, field, notice, option, table, textInput, toast, truncation } from "../lib/widgets.js";

/** @import { UndoPlan } from "../lib/api.js" */
/** @import { Step } from "../lib/dialog.js" */

/** @type {Record<string, string>} */
const TONES = { create: "good", setData: "accent", setAcl: "accent", delete: "bad", skip: "warn" };

/** @param {string} action */
export const actionBadge = (action) => badge(action, TONES[action]);

/**
 * @param {string} path
 * @param {{ to: string, prune: boolean } | undefined} choice Without one, the dialog asks first.
 * @param {() => void} onDone
 */
export function undoSubtree(path, choice, onDone) {
  const dialog = new Dialog(`Undo ${visible(path)}`, "wide");
  const [moment, prune] = [textInput(choice?.to, { autofocus: true, required: true }), checkbox(choice?.prune)];
  const prepare = async () => review(await call("undo", { path, to: moment.value, prune: prune.checked }));

  function ask() {
    const hint = "A zxid, an age such as 10m, or a time. Without a zone, that of the console's machine applies.";
    dialog.show({
      content: [field("Return to", moment), h("p", { class: "hint" }, hint), option("Delete newer znodes", prune)],
      action: "Show plan",
      run: async () => dialog.show(await prepare()),
    });
  }

  /** @param {UndoPlan} plan @param {string} [problem] @returns {Step} */
  function review(plan, problem) {
    const content = [problem && notice(problem, "bad"), ...planView(plan)];
    if (plan.requests === 0) return { content, back: ask };
    return { content, back: ask, action: "Apply", isDangerous: true, run: () => apply(plan) };
  }

  /** @param {UndoPlan} shown */
  async function apply(shown) {
    const plan = await call("undo", { path, to: shown.to, prune: prune.checked, fingerprint: shown.fingerprint });
    if (!plan.isApplied) {
      const changed = visible(firstDifference(plan, shown) ?? firstDifference(shown, plan) ?? path);
      return dialog.show(review(plan, `Nothing was written: ${changed} has changed. This is the new plan.`));
    }
    dialog.close();
    toast(`${visible(path)} is back at ${plan.toText}.`);
    onDone();
  }

  if (choice) dialog.load(prepare);
  else ask();
}

/** The first path that `one` writes, and `other` does not in that way. @param {UndoPlan} one @param {UndoPlan} other */
function firstDifference(one, other) {
  const known = new Set(other.rows.map((row) => JSON.stringify(row)));
  return one.rows.find((row) => row.action !== "keep" && !known.has(JSON.stringify(row)))?.path;
}

/** @param {UndoPlan} plan */
function planView({ toText, summary, notes, rows, total }) {
  const cells = rows.map(({ action, path, detail }) => [
    actionBadge(action),
    h("span", { class: "mono" }, visible(path)),
    visible(detail),
  ]);
  return [
    h("p", {}, `Back to ${toText}. ${summary}`),
    ...notes.map((note) => notice(visible(note))),
    total > 0 && table(["Action", "Znode", "Detail"], cells),
    truncation(rows.length, total),
  ];
}
