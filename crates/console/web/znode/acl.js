// Shows and edits an ACL. An entry is text in the shell's form, `scheme:id:cdrwa`.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { badge, button, checkbox, errorNotice, field, option, select, table, textInput } from "../lib/widgets.js";
import { review } from "./change.js";

/** @import { Znode } from "../lib/api.js" */

export const OPEN_ACL = ["world:anyone:cdrwa"];

const PERMISSIONS = Object.entries({ c: "create", d: "delete", r: "read", w: "write", a: "admin" });

/** An example of an id for each scheme. @type {Record<string, string>} */
const SCHEMES = {
  world: "anyone",
  auth: "your identities",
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
    ["Scheme", "ID", "Permissions"],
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
    schemes.ariaLabel = "Scheme";
    schemes.onchange = () =>
      Object.assign(name, {
        value: schemes.value === "world" ? "anyone" : "",
        placeholder: SCHEMES[schemes.value] ?? "",
      });
    const remove = button("Remove", () => rows.delete(row) && row.remove());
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
  return {
    element: h(
      "div",
      { class: "stack" },
      list,
      h(
        "div",
        {},
        button("Add entry", () => add("world:anyone:r")),
      ),
      digestHelper(add),
    ),
    read() {
      if (rows.size === 0) throw new Error("an ACL needs at least one entry");
      return [...rows.values()].map((read) => read());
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
  async function compute() {
    try {
      if (!/^[^:]+$/.test(user.value)) throw new Error("enter a user name without a colon");
      add(`digest:${(await call("digest", { user: user.value, password: password.value })).id}:cdrwa`);
      user.value = password.value = "";
      fill(problem);
    } catch (error) {
      fill(problem, errorNotice(error));
    }
  }
  const inputs = h(
    "div",
    { class: "toolbar" },
    field("User", user),
    field("Password", password),
    button("Add digest entry", compute),
  );
  inputs.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    compute();
  });
  return h("details", {}, h("summary", {}, "Add a user with a password"), inputs, problem);
}

/** @param {string} path @param {Znode} before @param {() => void} onDone */
export function editAcl(path, before, onDone) {
  const [dialog, editor] = [new Dialog(`ACL of ${visible(path)}`, "wide"), aclEditor(before.acl)];
  async function run() {
    const after = { ...before, acl: editor.read() };
    const isOpen = after.acl
      .map(parse)
      .some(({ scheme, letters }) => ["world", "auth"].includes(scheme) && letters.includes("a"));
    const warning = isOpen
      ? undefined
      : "Only the listed identities with admin permission can change this ACL again, or undo this edit.";
    const change = { path, part: /** @type {const} */ ("acl"), format: "text", before, after, onDone };
    dialog.show(await review(dialog, change, { warning, back: () => dialog.show(step) }));
  }
  const step = { content: [editor.element], action: "Review changes", run };
  dialog.show(step);
}
