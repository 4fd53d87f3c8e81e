// Reviews and writes a change of a znode's data or ACL, resolves a conflict, and undoes the last one.

import { call, isKind } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath } from "../lib/paths.js";
import { notice, toast } from "../lib/widgets.js";
import { decode, fromBase64, hexDump } from "./codec.js";
import { diffView } from "./diff.js";
import { indentJson, isMinifiedJson } from "./syntax.js";

/** @import { Znode } from "../lib/api.js" */

/**
 * @typedef {object} Change
 * @property {string} path
 * @property {"data" | "acl"} part
 * @property {import("./codec.js").Coding} [coding] How data is decoded for the comparison.
 * @property {Znode} before The znode as the user saw it.
 * @property {Znode} after The same znode, with the part changed.
 * @property {() => void} onDone
 * @property {boolean} [isUndo]
 */

/** The change that reverts the last edit in this tab. @type {Change | undefined} */
let undo;

/** @param {string} path */
export const canUndo = (path) => undo?.path === path;

/** @param {() => void} onDone */
export function undoLastEdit(onDone) {
  if (!undo) return;
  const [change, dialog] = [
    { ...undo, onDone },
    new Dialog(t("Undo the last edit of {path}", { path: visible(decodePath(undo.path)) }), "wide"),
  ];
  dialog.nameEnsemble();
  dialog.load(() => review(dialog, change));
}

/**
 * The step that shows the difference, and writes it if the znode still has the version of `before`.
 * @param {Dialog} dialog
 * @param {Change} change
 * @param {{ warning?: string | undefined, back?: () => void }} [extras]
 * @returns {Promise<import("../lib/dialog.js").Step>}
 */
export async function review(dialog, change, { warning, back } = {}) {
  return {
    content: [warning && notice(warning), await difference(change, change.before, change.after)],
    action: change.isUndo ? t("Undo") : t("Save"),
    run: () => write(dialog, change, back),
    ...(back && { back }),
  };
}

/** Takes a step's focus from Cancel, where a second Enter would discard the edit. @param {HTMLElement} element */
export const focused = (element) => Object.assign(element, { tabIndex: -1, autofocus: true });

/** True if this session could read that part. @param {Znode} znode @param {Change["part"]} part */
const isKnown = (znode, part) => part === "acl" || znode.isReadable;

/** @param {Dialog} dialog @param {Change} change @param {(() => void) | undefined} back */
async function write(dialog, change, back) {
  const { path, part, before, after } = change;
  const { cZxid, dataVersion, aclVersion } = before.stat;
  try {
    const { stat } =
      part === "data"
        ? await call("set", { path, data: after.data, version: dataVersion, cZxid })
        : await call("set-acl", { path, acl: after.acl, version: aclVersion, cZxid });
    // What could not be read cannot be restored.
    const canUndo = !change.isUndo && isKnown(before, part);
    undo = canUndo ? { ...change, before: { ...after, stat }, after: before, isUndo: true } : undefined;
  } catch (error) {
    if (!isKind(error, "BadVersion")) throw error;
    return showConflict(dialog, change, back);
  }
  dialog.close();
  toast(change.isUndo ? t("The edit was undone.") : t("Saved."));
  change.onDone();
}

/** @param {Dialog} dialog @param {Change} change @param {(() => void) | undefined} back */
async function showConflict(dialog, change, back) {
  const current = await call("get", { path: change.path });
  const version = change.part === "data" ? current.stat.dataVersion : current.stat.aclVersion;
  const how =
    current.stat.cZxid === change.before.stat.cZxid
      ? t("Nothing was saved: the znode was changed meanwhile, and is at version {version}.", { version })
      : t("Nothing was saved: the znode was deleted and created again meanwhile, and is at version {version}.", {
          version,
        });
  const comparison = isKnown(current, change.part)
    ? [
        h("h3", {}, t("The other change")),
        await difference(change, change.before, current),
        h("h3", {}, t("What overwriting it would change")),
        await difference(change, current, change.after),
      ]
    : [notice(t("This session may not read the znode now, so the other change cannot be shown or restored."))];
  dialog.show({
    content: [focused(notice(how, "bad")), ...comparison],
    action: t("Overwrite version {version}", { version }),
    isDangerous: true,
    run: () => write(dialog, { ...change, before: current }, back),
    ...(back && { back }),
  });
}

/** @param {Change} change @param {Znode} one @param {Znode} other */
async function difference({ part, coding }, one, other) {
  if (part === "acl") return diffView(one.acl.join("\n"), other.acl.join("\n"));
  const [left, right] = [fromBase64(one.data), fromBase64(other.data)];
  // Data that is not text in this format is compared in hex.
  const texts =
    !coding || coding.format === "hex"
      ? undefined
      : await Promise.all([decode(left, coding), decode(right, coding)]).catch(() => {});
  if (coding?.format === "json" && texts?.every(isMinifiedJson))
    return diffView(indentJson(texts[0]), indentJson(texts[1]));
  return diffView(...(texts ?? [hexDump(left), hexDump(right)]));
}
