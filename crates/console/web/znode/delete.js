// The dialog that deletes subtrees. It says whether this tab can undo that, and then offers the undo.

import { undoSubtree } from "../history/undo.js";
import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath, parentOf } from "../lib/paths.js";
import { znodeUrl } from "../lib/routes.js";
import { messageOf, notice, toast } from "../lib/widgets.js";
import { amount, requestFor, selectionList, size } from "./subtree.js";

/** @import { Extent } from "../lib/api.js" */
/** @import { Scope } from "./subtree.js" */

const PROSPECTS = {
  yes: t("You can undo this while the servers keep their history, unless an ACL forbids creating the znodes."),
  denied: t("You cannot undo this in this session. The superuser can restore the znodes from History."),
  no: t("This console cannot undo it."),
  unknown: t("It is not known whether this can be undone."),
};

/** @param {Scope} scope @param {() => void} onDone */
export function deleteSubtree(scope, onDone) {
  const { path, selected } = scope;
  const dialog = new Dialog(
    selected ? t("Delete the selected znodes") : t("Delete {path}", { path: visible(decodePath(path)) }),
    selected && "wide",
  );
  dialog.nameEnsemble();

  dialog.load(async () => {
    const extent = await call("count", requestFor(scope));
    const prospect = checkUndo(path, extent, dialog.signal);

    async function run() {
      const deleted = await call("delete", { ...requestFor(scope), znodes: extent.znodes });
      const choice = { to: deleted.before, prune: false, missingOnly: true, deletedBy: deleted.session };
      const undo = { label: t("Undo"), run: () => undoSubtree(path, choice, onDone) };
      toast(t("Deleted {znodes}.", amount(deleted)), prospect.mayUndo ? undo : undefined);

      dialog.close();
      location.hash = znodeUrl(selected ? path : parentOf(path));
      onDone();
    }

    const content = [
      h("p", {}, t("This deletes {znodes} with {size} of data.", size(extent))),
      prospect.element,
      extent.unreadable > 0 &&
        notice(t("{znodes} cannot be listed, so the delete may stop partway.", amount({ znodes: extent.unreadable }))),
      extent.ephemerals > 0 &&
        notice(
          t("Ephemeral znodes that running clients own here: {count}. No undo restores them.", {
            count: number(extent.ephemerals),
          }),
        ),
      selected && selectionList(selected),
    ];
    return { content, action: t("Delete {znodes}", amount(extent)), isDangerous: true, run };
  });
}

/**
 * Asks whether this tab could undo a deletion. That reads the history, so the dialog does not wait for it.
 * @param {string} path
 * @param {Extent} extent
 * @param {AbortSignal} signal
 */
function checkUndo(path, extent, signal) {
  const element = h("div", { class: "prospect", role: "status" });
  const prospect = { element, mayUndo: extent.ephemerals < extent.znodes };
  if (!prospect.mayUndo) return prospect;

  /** @param {keyof typeof PROSPECTS} state @param {unknown} reason */
  function show(state, reason) {
    prospect.mayUndo = state === "yes" || state === "unknown";
    const hint = Boolean(reason) && h("p", { class: "hint" }, visible(messageOf(reason)));
    fill(element, h("p", {}, PROSPECTS[state]), hint);
  }

  fill(element, h("p", { class: "hint" }, t("Checking whether this can be undone…")));
  call("can-undo", { path }, signal).then(
    ({ state, message }) => show(state, message),
    (error) => show("unknown", error),
  );
  return prospect;
}
