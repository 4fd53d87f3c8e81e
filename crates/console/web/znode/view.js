// Shows one znode and its actions, and follows its changes.

import { NO_OWNER, call, isKind } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { bytes, dateTime, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodeName, join, nameOf } from "../lib/paths.js";
import { poll } from "../lib/poll.js";
import { canWrite } from "../lib/session.js";
import {
  button,
  card,
  emptyState,
  showError,
  facts,
  loading,
  select,
  sessionLink,
  znodeHeader,
} from "../lib/widgets.js";
import { readRecipe } from "../recipes/recognize.js";
import { recipeCard } from "../recipes/view.js";
import { aclView, editAcl } from "./acl.js";
import { canUndo, undoLastEdit } from "./change.js";
import { CHARSETS, UTF_8 } from "./charset.js";
import { FORMATS, detect, fromBase64 } from "./codec.js";
import { createZnode } from "./create.js";
import { dataView, editData } from "./data.js";
import { deleteSubtree } from "./delete.js";
import { compareSubtree, copySubtree, download, exportSubtree, importSubtree } from "./subtree.js";

/** @import { Stat, Znode } from "../lib/api.js" */
/** @import { Coding } from "./codec.js" */

const REFRESH_MS = 1000;
const RECIPE_REFRESH_MS = 2000;

/** The heading cuts off a longer name. */
const HEADING_NAME_MAX = 56;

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
  const [recipe, statCard, aclTable] = [recipePanel(path, signal), h("div"), h("div")];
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

  // The buttons outlive a reload of the znode, so that they keep the focus or get it back from a dialog.
  const [data, buttons] = [dataCard(path, onDone), actionButtons(path, onDone)];
  const undo = button(t("Undo last edit"), () => undoLastEdit(onDone));
  const aclButton = canWrite() && button(t("Edit ACL"), () => shown && editAcl(path, shown, onDone));
  const aclCard = card("ACL", [aclButton], aclTable);

  async function update() {
    const [{ stat, error } = {}] = await call("stats", { paths: [path] }, signal);
    const key = stat ? `${stat.cZxid} ${stat.mZxid} ${stat.aclVersion}` : (error ?? "");
    if (key !== shownKey) await load(key);
    fill(problem);
    if (!shown) return;
    patch(statCard, card(t("Stat"), [], statView(stat ?? shown.stat)));
    recipe.setChildren(shown.isReadable ? (stat ?? shown.stat).numChildren : 0);
  }

  /** @param {string} key */
  async function load(key) {
    try {
      const znode = await call("get", { path }, signal);
      await data.show(znode);
      if (!canUndo(path) && document.activeElement === undo) buttons[0]?.focus();
      undo.hidden = !canUndo(path);
      patch(aclTable, aclView(znode.acl));
      if (!shown) fill(actions, canWrite() && undo, buttons);
      if (!shown) fill(body, nameCard(nameOf(path)), recipe.element, data.element, statCard, aclCard);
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
      t("Permission denied"),
      t("The ACL does not let this session read the znode. Sign in as a user who may."),
    );
  return emptyState(
    t("This znode does not exist"),
    canWrite() && button(t("Create it"), () => createZnode(path, onDone)),
  );
}

/** A long or encoded name in full, decoded or as it is stored. @param {string} name */
function nameCard(name) {
  const isEncoded = decodeName(name) !== name;
  if (!isEncoded && name.length <= HEADING_NAME_MAX) return undefined;
  const content = h("p", { class: "mono full-name" });
  const [decoded, exact] = [button(t("Decoded"), () => show(false)), button(t("Exact"), () => show(true))];
  /** @param {boolean} isExact */
  function show(isExact) {
    content.textContent = visible(isExact ? name : decodeName(name));
    [decoded.ariaPressed, exact.ariaPressed] = [String(!isExact), String(isExact)];
  }
  show(false);
  return card(t("Name"), [isEncoded && h("div", { class: "segments" }, decoded, exact)], content);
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
    canWrite() && button(t("New child"), () => createZnode(join(path, ""), onDone)),
    isRemovable && button(t("Copy"), () => copySubtree(path, false, onDone)),
    isRemovable && button(t("Move"), () => copySubtree(path, true, onDone)),
    button(t("Compare"), () => compareSubtree(path)),
    button(t("Export"), () => exportSubtree({ path })),
    canWrite() && button(t("Import"), () => importSubtree(path, onDone)),
    isRemovable && button(t("Delete"), () => deleteSubtree({ path }, onDone), "danger"),
  ].filter((it) => it !== false);
}

/**
 * The data with its choice of formats and charsets. A choice lasts when the data changes.
 * @param {string} path
 * @param {() => void} onDone
 */
function dataCard(path, onDone) {
  /** @type {Znode} */
  let znode;
  /** @type {Partial<Coding>} */
  const chosen = {};
  let [coding, draws] = [{ format: "text", charset: UTF_8 }, 0];
  const charsets = select(CHARSETS);
  charsets.ariaLabel = t("Charset");
  charsets.onchange = () => {
    chosen.charset = charsets.value;
    if (chosen.format === "hex") delete chosen.format;
    show(znode);
  };
  const content = h("div");
  const tabs = Object.entries(FORMATS).map(([name, label]) => ({
    name,
    element: button(label, () => {
      chosen.format = name;
      show(znode);
    }),
  }));
  const edit = button(t("Edit"), () => editData(path, znode, coding, onDone), "primary");
  const save = button(t("Download"), () => download(nameOf(path), fromBase64(znode.data)));

  /** @param {Znode} next */
  async function show(next) {
    const draw = ++draws;
    znode = next;
    const wanted = await detect(fromBase64(next.data), path, chosen);
    if (draw !== draws) return;
    [coding, charsets.value] = [wanted, wanted.charset];
    for (const tab of tabs) tab.element.ariaPressed = String(tab.name === coding.format);
    [edit.hidden, save.hidden] = [!canWrite() || !next.isReadable, !next.data];
    const view = await dataView(next, wanted);
    if (draw === draws) patch(content, view);
  }
  const choices = h(
    "div",
    { class: "segments", role: "group", "aria-label": t("Format") },
    tabs.map((tab) => tab.element),
  );
  return { element: card(t("Data"), [choices, charsets, save, edit], content), show };
}

/** @param {Stat} stat */
function statView(stat) {
  const mono = (/** @type {string} */ text) => h("span", { class: "mono" }, text);
  return facts([
    [t("Ephemeral owner"), stat.ephemeralOwner === NO_OWNER ? t("none") : sessionLink(stat.ephemeralOwner)],
    [t("Size"), bytes(stat.dataLength)],
    [t("Children"), number(stat.numChildren)],
    [t("Created"), dateTime(stat.ctime)],
    [t("Modified"), dateTime(stat.mtime)],
    [t("Data version"), stat.dataVersion],
    [t("Child version"), stat.cversion],
    [t("ACL version"), stat.aclVersion],
    ["cZxid", mono(stat.cZxid)],
    ["mZxid", mono(stat.mZxid)],
    ["pZxid", mono(stat.pZxid)],
  ]);
}
