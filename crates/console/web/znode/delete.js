// The dialog that deletes subtrees. It says whether this tab can undo that, and then offers the undo.

import { undoSubtree } from "../history/undo.js";
import { BATCH, call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath, parentOf } from "../lib/paths.js";
import { znodeUrl } from "../lib/routes.js";
import { button, errorNotice, messageOf, notice, toast } from "../lib/widgets.js";
import { amount, requestFor, selectionList, size } from "./subtree.js";

/** @import { Extent } from "../lib/api.js" */
/** @import { Scope } from "./subtree.js" */

const PROSPECTS = {
  yes: t("You can undo this while the servers keep their history, unless an ACL forbids creating the znodes."),
  each: t("You can restore each of these subtrees from its History, but not all at once."),
  denied: t("You cannot undo this in this session. The superuser can restore the znodes from History."),
  no: t("This console cannot undo it."),
  unknown: t("It is not known whether this can be undone."),
};

/**
 * The start of each deletion that has stopped partway, by its request. The undo of a repetition goes back to it.
 * @type {Map<string, { to: string, deletedBy: string }>}
 */
const unfinished = new Map();

/** @param {Scope} scope @param {() => void} onDone */
export function deleteSubtree(scope, onDone) {
  const { path, selected } = scope;
  const dialog = new Dialog(
    selected ? t("Delete the selected znodes") : t("Delete {path}", { path: visible(decodePath(path)) }),
    selected && "wide",
  );
  dialog.nameEnsemble();

  /** @param {Extent} extent @param {{ mayUndo: boolean }} prospect */
  async function run(extent, { mayUndo }) {
    const deleted = await call("delete", { ...requestFor(scope), znodes: extent.znodes });
    const earlier = unfinished.get(path);
    const start = earlier?.deletedBy === deleted.session ? earlier : { to: deleted.before, deletedBy: deleted.session };

    function undo() {
      dialog.close();
      unfinished.delete(path);
      const root = selected?.length === 1 ? (selected[0] ?? path) : path;
      undoSubtree(root, { ...start, prune: false, missingOnly: true }, onDone);
    }

    if (deleted.problem) {
      unfinished.set(path, start);
      const content = [
        h("h3", {}, t("The deletion is incomplete")),
        errorNotice(deleted.problem),
        mayUndo && h("p", {}, button(t("Undo"), undo)),
      ];
      dialog.show({ content, action: t("Delete the rest…"), run: async () => dialog.show(await prepare()) });
      return onDone();
    }

    unfinished.delete(path);
    toast(t("Deleted {znodes}.", amount(deleted)), mayUndo ? { label: t("Undo"), run: undo } : undefined);
    dialog.close();
    location.hash = znodeUrl(selected ? path : parentOf(path));
    onDone();
  }

  /** @returns {Promise<import("../lib/dialog.js").Step>} */
  async function prepare() {
    // An attempt that has stopped partway may have deleted some of the selected subtrees.
    if (unfinished.has(path)) scope = await withoutDeleted(scope);
    const extent = await call("count", requestFor(scope));
    const prospect = checkUndo(scope, extent, dialog.signal);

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
      scope.selected && selectionList(scope.selected),
    ];
    const action = t("Delete {znodes}", amount(extent));
    return { content, action, isDangerous: true, run: () => run(extent, prospect) };
  }

  dialog.load(prepare);
}

/** @param {Scope} scope @returns {Promise<Scope>} */
async function withoutDeleted({ path, selected }) {
  if (!selected) return { path };
  const kept = [];
  for (let start = 0; start < selected.length; start += BATCH) {
    const paths = selected.slice(start, start + BATCH);
    const entries = await call("stats", { paths });
    kept.push(...paths.filter((_, index) => entries[index]?.error !== "NoNode"));
  }
  return { path, selected: kept.length > 0 ? kept : selected };
}

/**
 * Asks whether this tab could undo a deletion. That reads the history, so the dialog does not wait for it.
 * @param {Scope} scope
 * @param {Extent} extent
 * @param {AbortSignal} signal
 */
function checkUndo(scope, extent, signal) {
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
  call("can-undo", requestFor(scope), signal).then(
    ({ state, message }) => show(state, message),
    (error) => show("unknown", error),
  );
  return prospect;
}
