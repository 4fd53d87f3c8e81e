// Shows and edits an ACL. An entry is text in the shell's form, `scheme:id:cdrwa`.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath } from "../lib/paths.js";
import {
  badge,
  button,
  checkbox,
  errorNotice,
  field,
  notice,
  option,
  select,
  table,
  textInput,
  toast,
  truncation,
} from "../lib/widgets.js";
import { focused, review } from "./change.js";
import { znodeCount } from "./subtree.js";

/** @import { Znode } from "../lib/api.js" */

export const OPEN_ACL = ["world:anyone:cdrwa"];

const PERMISSIONS = Object.entries({ c: t("create"), d: t("delete"), r: t("read"), w: t("write"), a: t("admin") });

/** An example of an id for each scheme. @type {Record<string, string>} */
const SCHEMES = {
  world: "anyone",
  auth: t("your identities"),
  digest: "user:hash",
  ip: "10.0.0.0/8",
  sasl: "user",
  x509: "CN=app",
};

/** @param {string} entry */
function parse(entry) {
  const [, scheme = "", id = "", letters = ""] = /^([^:]*):(.*):(\w*)$/s.exec(entry) ?? [];
  return { scheme, id, letters };
}

/** @param {string[]} acl */
export const aclView = (acl) =>
  table(
    [t("Scheme"), "ID", t("Permissions")],
    acl.map(parse).map(({ scheme, id, letters }) => [
      scheme,
      h("span", { class: "mono" }, visible(id)),
      h(
        "span",
        { class: "badges" },
        PERMISSIONS.map(([letter, name]) => letters.includes(letter) && badge(name)),
      ),
    ]),
  );

/** @param {string[]} acl */
export function aclEditor(acl) {
  const list = h("div", { class: "acl-entries" });
  /** Reads the entry of each row. @type {Map<HTMLElement, () => string>} */
  const rows = new Map();
  /** @param {string} entry */
  function add(entry) {
    const { scheme, id, letters } = parse(entry);
    const schemes = select(Object.fromEntries([...Object.keys(SCHEMES), scheme].map((it) => [it, it])), scheme);
    const name = textInput(id, { class: "mono", "aria-label": "ID", placeholder: SCHEMES[scheme] });
    const boxes = PERMISSIONS.map(([letter, label]) => ({ letter, label, box: checkbox(letters.includes(letter)) }));
    schemes.ariaLabel = t("Scheme");
    schemes.onchange = () =>
      Object.assign(name, {
        value: schemes.value === "world" ? "anyone" : "",
        placeholder: SCHEMES[schemes.value] ?? "",
      });
    const remove = button(t("Remove"), () => rows.delete(row) && row.remove());
    const row = h(
      "div",
      { class: "acl-entry" },
      schemes,
      name,
      h(
        "span",
        {},
        boxes.map((it) => option(it.label, it.box)),
      ),
      remove,
    );
    rows.set(
      row,
      () => `${schemes.value}:${name.value}:${boxes.map((it) => (it.box.checked ? it.letter : "")).join("")}`,
    );
    list.append(row);
  }
  acl.forEach(add);
  const entries = () => [...rows.values()].map((read) => read());
  const initial = entries().join();
  const digest = digestHelper(add);
  return {
    hasEdits: () => entries().join() !== initial || digest.hasInput(),
    element: h(
      "div",
      { class: "stack" },
      list,
      h(
        "div",
        {},
        button(t("Add entry"), () => add("world:anyone:r")),
      ),
      digest.element,
    ),
    async read() {
      if (digest.hasInput()) await digest.addEntry();
      if (rows.size === 0) throw new Error(t("an ACL needs at least one entry"));
      return entries();
    },
  };
}

/** Computes the id of a `digest` entry from a password. @param {(entry: string) => void} add */
function digestHelper(add) {
  const [user, password, problem] = [
    textInput(),
    h("input", { type: "password", autocomplete: "new-password" }),
    h("div"),
  ];
  async function addEntry() {
    if (!/^[^:]+$/.test(user.value)) throw new Error(t("enter a user name without a colon"));
    add(`digest:${(await call("digest", { user: user.value, password: password.value })).id}:cdrwa`);
    user.value = password.value = "";
    fill(problem);
  }
  const compute = () => addEntry().catch((error) => fill(problem, errorNotice(error)));
  const inputs = h(
    "div",
    { class: "toolbar" },
    field(t("User"), user),
    field(t("Password"), password),
    button(t("Add digest entry"), compute),
  );
  inputs.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    compute();
  });
  const element = h("details", {}, h("summary", {}, t("Add a user with a password")), inputs, problem);
  return { element, addEntry, hasInput: () => Boolean(user.value || password.value) };
}

/** @param {string} path @param {Znode} before @param {() => void} onDone */
export function editAcl(path, before, onDone) {
  const [dialog, editor] = [
    new Dialog(t("ACL of {path}", { path: visible(decodePath(path)) }), "wide"),
    aclEditor(before.acl),
  ];
  const recursive = checkbox();
  dialog.hasEdits = editor.hasEdits;
  async function run() {
    const after = { ...before, acl: await editor.read() };
    const isOpen = after.acl
      .map(parse)
      .some(({ scheme, letters }) => ["world", "auth"].includes(scheme) && letters.includes("a"));
    const warning = isOpen
      ? undefined
      : t("Only the listed identities with admin permission can change this ACL again, or undo this edit.");
    if (recursive.checked) {
      const preview = await previewSubtree(dialog, { path, acl: after.acl }, isOpen, onDone);
      return dialog.show({ ...preview, back: () => dialog.show(step) });
    }
    const change = { path, part: /** @type {const} */ ("acl"), before, after, onDone };
    dialog.show(await review(dialog, change, { warning, back: () => dialog.show(step) }));
  }
  const step = {
    content: [editor.element, option(t("Also replace the ACLs of all descendants"), recursive)],
    action: t("Review changes"),
    run,
  };
  dialog.show(step);
}

/**
 * The step that lists the znodes of a subtree whose ACL would be replaced.
 * @param {Dialog} dialog
 * @param {{ path: string, acl: string[] }} request
 * @param {boolean} isOpen True if this session surely keeps the admin permission.
 * @param {() => void} onDone
 */
async function previewSubtree(dialog, request, isOpen, onDone) {
  const { rows, total, unchanged, fingerprint } = await call("preview-acls", request);
  if (total === 0) throw new Error(t("all znodes of the subtree already have this ACL"));
  async function run() {
    const { znodes } = await call("set-acls", { ...request, fingerprint }).finally(onDone);
    dialog.close();
    toast(t("Changed the ACL of {znodes}.", { znodes: znodeCount(znodes) }));
  }
  const mono = (/** @type {string} */ text, style = "") => h("div", { class: `mono ${style}` }, visible(text));
  const znodes = znodeCount(total);
  const content = [
    focused(notice(t("This change is not atomic, and “Undo last edit” does not revert it."))),
    !isOpen && notice(t("Only the listed identities with admin permission can change these ACLs again.")),
    h("h3", {}, t("New ACL")),
    aclView(request.acl),
    h("h3", {}, t("{znodes} to change, {count} with this ACL already", { znodes, count: number(unchanged) })),
    table(
      [t("Path"), t("Current ACL")],
      rows.map(({ path, acl }) => [mono(decodePath(path)), acl.map((entry) => mono(entry, "nowrap"))]),
    ),
    truncation(rows.length, total),
  ];
  return { content, action: t("Change {znodes}", { znodes }), isDangerous: true, run };
}
