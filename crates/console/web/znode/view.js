// Shows one znode and its actions, and follows its changes.

import { NO_OWNER, call, isKind } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { bytes, dateTime, number } from "../lib/format.js";
import { join, nameOf } from "../lib/paths.js";
import { poll } from "../lib/poll.js";
import { canWrite } from "../lib/session.js";
import { button, card, emptyState, showError, facts, loading, sessionLink, znodeHeader } from "../lib/widgets.js";
import { readRecipe } from "../recipes/recognize.js";
import { recipeCard } from "../recipes/view.js";
import { aclView, editAcl } from "./acl.js";
import { canUndo, undoLastEdit } from "./change.js";
import { FORMATS, detect, fromBase64 } from "./codec.js";
import { createZnode } from "./create.js";
import { dataView, editData } from "./data.js";
import { compareSubtree, copySubtree, deleteSubtree, download, exportSubtree, importSubtree } from "./subtree.js";

/** @import { Stat, Znode } from "../lib/api.js" */

const REFRESH_MS = 1000;
const RECIPE_REFRESH_MS = 2000;

/** Recognizing a recipe lists the children, so a larger znode is left to the recipes page. */
const RECIPE_CHILDREN_MAX = 10_000;

/**
 * @param {HTMLElement} root
 * @param {string} path
 * @param {AbortSignal} signal
 * @param {() => void} onWrite Called after the user changed the tree.
 */
export function showZnode(root, path, signal, onWrite) {
  const [problem, actions, body] = [h("div"), h("div", { class: "actions" }), h("div", { class: "stack" }, loading())];
  const [recipe, statCard, aclCard] = [recipePanel(path, signal), h("div"), h("div")];
  fill(root, znodeHeader(path, actions), problem, body);
  /** @type {Znode | undefined} */
  let shown;
  /** Identifies the shown data and ACL, or the error in their place. */
  let shownKey = "";

  function onDone() {
    shownKey = "";
    refresh();
    onWrite();
  }

  const data = dataCard(path, onDone);

  async function update() {
    const [{ stat, error } = {}] = await call("stats", { paths: [path] }, signal);
    const key = stat ? `${stat.cZxid} ${stat.mZxid} ${stat.aclVersion}` : (error ?? "");
    if (key !== shownKey) await load(key);
    fill(problem);
    if (!shown) return;
    patch(statCard, card("Stat", [], statView(stat ?? shown.stat)));
    recipe.setChildren(shown.isReadable ? (stat ?? shown.stat).numChildren : 0);
  }

  /** @param {string} key */
  async function load(key) {
    try {
      const znode = await call("get", { path }, signal);
      await data.show(znode);
      fill(actions, actionButtons(path, onDone));
      fill(
        aclCard,
        card("ACL", [canWrite() && button("Edit ACL", () => editAcl(path, znode, onDone))], aclView(znode.acl)),
      );
      if (!shown) fill(body, recipe.element, data.element, statCard, aclCard);
      [shown, shownKey] = [znode, key];
    } catch (error) {
      if (!isKind(error, "NoNode") && !isKind(error, "NoAuth")) throw error;
      [shown, shownKey] = [undefined, key];
      fill(actions);
      fill(body, absence(path, isKind(error, "NoAuth"), onDone));
    }
  }

  const refresh = poll(
    signal,
    () => REFRESH_MS,
    update,
    (error) => showError(problem, error),
  );
}

/** @param {string} path @param {boolean} isDenied @param {() => void} onDone */
function absence(path, isDenied, onDone) {
  if (isDenied)
    return emptyState(
      "Permission denied",
      "The ACL does not let this session read the znode. Sign in as a user who may.",
    );
  return emptyState("This znode does not exist", canWrite() && button("Create it", () => createZnode(path, onDone)));
}

/** Shows the recipe that the znode's children form, if any. @param {string} path @param {AbortSignal} signal */
function recipePanel(path, signal) {
  const element = h("div");
  let children = 0;
  async function update() {
    const found = children > 0 && children <= RECIPE_CHILDREN_MAX ? await readRecipe(path, signal) : undefined;
    patch(element, found && recipeCard(found));
  }
  // The znode's view reports connection problems.
  const refresh = poll(
    signal,
    () => RECIPE_REFRESH_MS,
    update,
    () => fill(element),
  );
  /** @param {number} count */
  function setChildren(count) {
    const hasChanged = count !== children;
    children = count;
    if (hasChanged) refresh();
  }
  return { element, setChildren };
}

/** @param {string} path @param {() => void} onDone */
function actionButtons(path, onDone) {
  const isRemovable = canWrite() && path !== "/";
  return [
    canUndo(path) && button("Undo last edit", () => undoLastEdit(onDone)),
    canWrite() && button("New child", () => createZnode(join(path, ""), onDone)),
    isRemovable && button("Copy", () => copySubtree(path, false, onDone)),
    isRemovable && button("Move", () => copySubtree(path, true, onDone)),
    button("Compare", () => compareSubtree(path)),
    button("Export", () => exportSubtree(path)),
    canWrite() && button("Import", () => importSubtree(path, onDone)),
    isRemovable && button("Delete", () => deleteSubtree(path, onDone), "danger"),
  ];
}

/**
 * The data with its choice of formats. A choice lasts when the data changes.
 * @param {string} path
 * @param {() => void} onDone
 */
function dataCard(path, onDone) {
  /** @type {Znode} */
  let znode;
  let [chosen, format] = ["", "text"];
  const content = h("div");
  const tabs = Object.entries(FORMATS).map(([name, label]) => ({
    name,
    element: button(label, () => {
      chosen = name;
      show(znode);
    }),
  }));
  const edit = button("Edit", () => editData(path, znode, format, onDone), "primary");
  const save = button("Download", () => download(nameOf(path), fromBase64(znode.data)));

  /** @param {Znode} next */
  async function show(next) {
    const wanted = chosen || detect(fromBase64(next.data), path);
    [znode, format] = [next, wanted];
    for (const tab of tabs) tab.element.ariaPressed = String(tab.name === format);
    [edit.hidden, save.hidden] = [!canWrite() || !next.isReadable, !next.data];
    const view = await dataView(next, wanted);
    if (znode === next && format === wanted) patch(content, view);
  }
  const choices = h(
    "div",
    { class: "segments", role: "group", "aria-label": "Format" },
    tabs.map((tab) => tab.element),
  );
  return { element: card("Data", [choices, save, edit], content), show };
}

/** @param {Stat} stat */
function statView(stat) {
  const mono = (/** @type {string} */ text) => h("span", { class: "mono" }, text);
  return facts([
    ["Ephemeral owner", stat.ephemeralOwner === NO_OWNER ? "none" : sessionLink(stat.ephemeralOwner)],
    ["Size", bytes(stat.dataLength)],
    ["Children", number(stat.numChildren)],
    ["Created", dateTime(stat.ctime)],
    ["Modified", dateTime(stat.mtime)],
    ["Data version", stat.dataVersion],
    ["Child version", stat.cversion],
    ["ACL version", stat.aclVersion],
    ["cZxid", mono(stat.cZxid)],
    ["mZxid", mono(stat.mZxid)],
    ["pZxid", mono(stat.pZxid)],
  ]);
}
