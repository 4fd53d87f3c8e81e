// The dialog that creates a znode.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/i18n.js";
import { znodeUrl } from "../lib/routes.js";
import { checkbox, field, option, select, textInput, toast } from "../lib/widgets.js";
import { OPEN_ACL, aclEditor } from "./acl.js";
import { CHARSETS } from "./charset.js";
import { FORMATS, encode, toBase64 } from "./codec.js";
import { dataEditor, findProblem } from "./data.js";

/** @type {Record<string, string>} */
const HINTS = {
  persistent: t("Stays until it is deleted."),
  ephemeral: t("Belongs to this tab's session, and ends with it."),
  container: t("Is deleted after its last child."),
  ttl: t("Is deleted if it has no children and is not changed for this long."),
};

/** @param {string} start The start of the path. @param {() => void} onDone */
export function createZnode(start, onDone) {
  const dialog = new Dialog(t("Create a znode"), "wide");
  const path = textInput(start, { class: "mono", required: true, autofocus: true });
  const mode = select({
    persistent: t("Persistent"),
    ephemeral: t("Ephemeral"),
    container: t("Container"),
    ttl: t("With TTL"),
  });
  const ttl = h("input", { type: "number", min: 1, value: 60, required: true });
  const [ttlField, hint, sequential] = [field(t("TTL in seconds"), ttl), h("p", { class: "hint" }), checkbox()];
  const [format, data, acl] = [select(FORMATS), dataEditor(""), aclEditor(OPEN_ACL)];
  const charset = select(CHARSETS);
  data.className = "short";
  format.onchange = () => (charset.disabled = format.value === "hex");
  dialog.hasEdits = () => data.value !== "" || path.value !== start || acl.hasEdits();

  function showMode() {
    ttlField.hidden = ttl.disabled = mode.value !== "ttl";
    sequential.disabled = mode.value === "container";
    sequential.checked &&= !sequential.disabled;
    const parents = t("Missing parents are created as persistent znodes with the same ACL.");
    hint.textContent = `${HINTS[mode.value]} ${parents}`;
  }

  async function run() {
    const problem = await findProblem(data.value, format.value);
    if (problem) throw new Error(problem);
    const created = await call("create", {
      path: path.value,
      data: toBase64(await encode(data.value, { format: format.value, charset: charset.value })),
      acl: await acl.read(),
      mode: mode.value,
      isSequential: sequential.checked,
      ttlMs: 1000 * Number(ttl.value),
    });
    dialog.close();
    toast(t("Created {path}.", { path: created.path }));
    location.hash = znodeUrl(created.path);
    onDone();
  }

  mode.onchange = showMode;
  showMode();
  const choices = h(
    "div",
    { class: "toolbar" },
    field(t("Mode"), mode),
    ttlField,
    field(t("Format"), format),
    field(t("Charset"), charset),
    option(t("Sequential"), sequential),
  );
  const access = h("details", {}, h("summary", {}, "ACL"), acl.element);
  dialog.show({
    content: [field(t("Path"), path), choices, hint, field(t("Data"), data), access],
    action: t("Create"),
    run,
  });
  path.setSelectionRange(start.length, start.length);
}
