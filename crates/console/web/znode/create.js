// The dialog that creates a znode.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { znodeUrl } from "../lib/routes.js";
import { checkbox, field, option, select, textInput, toast } from "../lib/widgets.js";
import { OPEN_ACL, aclEditor } from "./acl.js";
import { FORMATS, encode, toBase64 } from "./codec.js";
import { dataEditor, findProblem } from "./data.js";

/** @type {Record<string, string>} */
const HINTS = {
  persistent: "Stays until it is deleted.",
  ephemeral: "Belongs to this tab's session, and ends with it.",
  container: "Is deleted after its last child.",
  ttl: "Is deleted if it has no children and is not changed for this long.",
};

/** @param {string} start The start of the path. @param {() => void} onDone */
export function createZnode(start, onDone) {
  const dialog = new Dialog("Create a znode", "wide");
  const path = textInput(start, { class: "mono", required: true, autofocus: true });
  const mode = select({ persistent: "Persistent", ephemeral: "Ephemeral", container: "Container", ttl: "With TTL" });
  const ttl = h("input", { type: "number", min: 1, value: 60, required: true });
  const [ttlField, hint, sequential] = [field("TTL in seconds", ttl), h("p", { class: "hint" }), checkbox()];
  const [format, data, acl] = [select(FORMATS), dataEditor(""), aclEditor(OPEN_ACL)];
  data.className = "short";

  function showMode() {
    ttlField.hidden = ttl.disabled = mode.value !== "ttl";
    sequential.disabled = mode.value === "container";
    sequential.checked &&= !sequential.disabled;
    hint.textContent = `${HINTS[mode.value]} Missing parents are created as persistent znodes with the same ACL.`;
  }

  async function run() {
    const problem = await findProblem(data.value, format.value);
    if (problem) throw new Error(problem);
    const created = await call("create", {
      path: path.value,
      data: toBase64(await encode(data.value, format.value)),
      acl: acl.read(),
      mode: mode.value,
      isSequential: sequential.checked,
      ttlMs: 1000 * Number(ttl.value),
    });
    dialog.close();
    toast(`Created ${created.path}.`);
    location.hash = znodeUrl(created.path);
    onDone();
  }

  mode.onchange = showMode;
  showMode();
  const choices = h(
    "div",
    { class: "toolbar" },
    field("Mode", mode),
    ttlField,
    field("Format", format),
    option("Sequential", sequential),
  );
  const access = h("details", {}, h("summary", {}, "ACL"), acl.element);
  dialog.show({ content: [field("Path", path), choices, hint, field("Data", data), access], action: "Create", run });
  path.setSelectionRange(start.length, start.length);
}
