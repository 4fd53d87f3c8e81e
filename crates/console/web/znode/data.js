// Shows a znode's data in a format, and edits it.

import { call, isKind } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath } from "../lib/paths.js";
import { button, emptyState, messageOf, notice, toast, truncation } from "../lib/widgets.js";
import { review } from "./change.js";
import { asText } from "./charset.js";
import {
  decode,
  detectSyntax,
  editingAdvice,
  encode,
  exactEncoder,
  fromBase64,
  hexDump,
  isCompressed,
  jsonProblem,
  toBase64,
  unpack,
  withoutMark,
} from "./codec.js";
import { color, indent, indentJson, isMinifiedJson, minifyJson, xmlProblem } from "./syntax.js";

/** @import { Znode } from "../lib/api.js" */
/** @import { Bytes, Coding } from "./codec.js" */

const DATA_BYTES_USUAL = 1_040_000;
const TOO_LARGE = t(
  "A server closes the connection for a write of about 1 MiB or more, unless its jute.maxbuffer is raised.",
);

/** Of larger decompressed data that is binary, only the start is shown. */
const UNPACKED_HEX_BYTES_MAX = 256 << 10;

/** @param {Bytes} bytes */
const hexView = (bytes) => h("pre", { class: "data hex", tabindex: 0 }, hexDump(bytes));

/** @param {Bytes} plain @param {string} charset */
function unpackedHexView(plain, charset) {
  const shown = plain.subarray(0, UNPACKED_HEX_BYTES_MAX);
  const hint = notice(t("The decompressed data is not {charset} text. These are its bytes.", { charset }));
  return h("div", {}, hint, hexView(shown), truncation(shown.length, plain.length));
}

/** @param {Znode} znode @param {Coding} coding */
export async function dataView({ data, isReadable }, coding) {
  const { format, charset } = coding;
  if (!isReadable)
    return emptyState(t("Permission denied"), t("The ACL does not allow this session to read the data."));
  if (!data) return emptyState(data === null ? t("No data (null)") : t("No data"));
  if (format === "hex") return hexView(fromBase64(data));
  try {
    const plain = await unpack(fromBase64(data), format);
    if (isCompressed(format) && asText(plain, charset) === undefined) return unpackedHexView(plain, charset);
    const text = withoutMark(await decode(plain, { format: "text", charset }));
    const syntax = isCompressed(format) ? detectSyntax(text, "") : format;
    const problem = syntax === "yaml" ? undefined : await findProblem(text, syntax);
    const content = problem ? text : color(indent(text, syntax), syntax);
    return h("div", {}, problem && notice(problem), h("pre", { class: "data", tabindex: 0 }, content));
  } catch (error) {
    return notice(messageOf(error));
  }
}

/** A text that is too long to check can still be saved. @param {string} text */
async function yamlProblem(text) {
  try {
    return (await call("check-yaml", { text })).problem;
  } catch (error) {
    if (!isKind(error, "TooLarge")) throw error;
    toast(t("This YAML is too long for a syntax check."));
    return null;
  }
}

/** Describes why text is not valid in a format. @param {string} text @param {string} format */
export async function findProblem(text, format) {
  let problem;
  if (format === "json") problem = jsonProblem(text);
  if (format === "xml") problem = xmlProblem(text);
  if (format === "yaml") problem = await yamlProblem(text);
  return problem ? t("This is not valid {format}: {problem}", { format: format.toUpperCase(), problem }) : undefined;
}

/** A text area in which Ctrl-Enter submits the form. @param {string} text */
export function dataEditor(text) {
  const area = h("textarea", { "aria-label": t("Data"), spellcheck: "false" });
  area.value = text;
  area.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) area.form?.requestSubmit();
  });
  return area;
}

/** @param {string} path @param {Znode} before @param {Coding} coding @param {() => void} onDone */
export function editData(path, before, coding, onDone) {
  const dialog = new Dialog(t("Edit {path}", { path: visible(decodePath(path)) }), "wide");
  dialog.load(async () => {
    const stored = await decode(fromBase64(before.data), coding);
    const encoder = await exactEncoder(fromBase64(before.data), coding);
    // A byte order mark is invisible, so it is kept out of the editor.
    const mark = stored.startsWith("\ufeff") ? "\ufeff" : "";
    const original = stored.slice(mark.length);
    const format = isCompressed(coding.format) ? detectSyntax(original, "") : coding.format;
    // A text area turns every line ending into LF, so only a uniform one can be restored.
    const ending = /\r\n?/.exec(original)?.[0] ?? "\n";
    if (original.replace(/\r\n?|\n/g, ending) !== original)
      throw new Error(t("the data has mixed line endings; {advice}", { advice: editingAdvice(coding.format) }));
    const isMinified = format === "json" && isMinifiedJson(original);
    const [area, hint] = [dataEditor(isMinified ? indentJson(original) : original), h("div")];
    const initial = area.value;
    dialog.hasEdits = () => area.value !== initial;
    area.autofocus = true;
    area.setSelectionRange(0, 0);
    function reformat() {
      const problem = jsonProblem(area.value);
      fill(hint, problem && notice(problem));
      if (!problem) area.value = indentJson(area.value);
    }
    async function run() {
      const text =
        isMinified && !jsonProblem(area.value) ? minifyJson(area.value) : area.value.replaceAll("\n", ending);
      if (text === original) throw new Error(t("nothing has changed"));
      const bytes = await encode(mark + text, coding, encoder);
      const after = { ...before, data: toBase64(bytes) };
      const extras = {
        warning: bytes.length > DATA_BYTES_USUAL ? TOO_LARGE : await findProblem(text, format),
        back: () => dialog.show(step),
      };
      dialog.show(await review(dialog, { path, part: "data", coding, before, after, onDone }, extras));
    }
    const tools = isMinified
      ? h("p", { class: "hint" }, t("The JSON is stored on one line, and is saved that way."))
      : format === "json" && h("div", {}, button(t("Indent"), reformat));
    const step = { content: [area, tools, hint], action: t("Review changes"), run };
    return step;
  });
}
