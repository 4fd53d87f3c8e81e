// Shows a znode's data in a format, and edits it.

import { call, isKind } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { button, emptyState, messageOf, notice, toast } from "../lib/widgets.js";
import { review } from "./change.js";
import { decode, detectSyntax, encode, fromBase64, hexDump, jsonProblem, toBase64 } from "./codec.js";
import { color, indent, indentJson, isMinifiedJson, minifyJson, xmlProblem } from "./syntax.js";

/** @import { Znode } from "../lib/api.js" */

const DATA_BYTES_USUAL = 1_040_000;
const TOO_LARGE =
  "A server closes the connection for a write of about 1 MiB or more, unless its jute.maxbuffer is raised.";

/** @param {Znode} znode @param {string} format */
export async function dataView({ data, isReadable }, format) {
  if (!isReadable) return emptyState("Permission denied", "The ACL does not allow this session to read the data.");
  if (!data) return emptyState(data === null ? "No data (null)" : "No data");
  if (format === "hex") return h("pre", { class: "data hex", tabindex: 0 }, hexDump(fromBase64(data)));
  try {
    const text = await decode(fromBase64(data), format);
    const syntax = format === "gzip" ? detectSyntax(text, "") : format;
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
    toast("This YAML is too long for a syntax check.");
    return null;
  }
}

/** Describes why text is not valid in a format. @param {string} text @param {string} format */
export async function findProblem(text, format) {
  let problem;
  if (format === "json") problem = jsonProblem(text);
  if (format === "xml") problem = xmlProblem(text);
  if (format === "yaml") problem = await yamlProblem(text);
  return problem ? `This is not valid ${format.toUpperCase()}: ${problem}` : undefined;
}

/** A text area in which Ctrl-Enter submits the form. @param {string} text */
export function dataEditor(text) {
  const area = h("textarea", { "aria-label": "Data", spellcheck: "false" });
  area.value = text;
  area.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) area.form?.requestSubmit();
  });
  return area;
}

/** @param {string} path @param {Znode} before @param {string} format @param {() => void} onDone */
export function editData(path, before, format, onDone) {
  const dialog = new Dialog(`Edit ${visible(path)}`, "wide");
  dialog.load(async () => {
    const original = await decode(fromBase64(before.data), format);
    // A text area turns every line ending into LF, so only a uniform one can be restored.
    const ending = original.includes("\r") ? "\r\n" : "\n";
    if (original.replace(/\r\n?|\n/g, ending) !== original)
      throw new Error("the data has mixed line endings; edit it as Hex");
    const isMinified = format === "json" && isMinifiedJson(original);
    const [area, hint] = [dataEditor(isMinified ? indentJson(original) : original), h("div")];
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
      if (text === original) throw new Error("nothing has changed");
      const bytes = await encode(text, format);
      const after = { ...before, data: toBase64(bytes) };
      const extras = {
        warning: bytes.length > DATA_BYTES_USUAL ? TOO_LARGE : await findProblem(text, format),
        back: () => dialog.show(step),
      };
      dialog.show(await review(dialog, { path, part: "data", format, before, after, onDone }, extras));
    }
    const tools = isMinified
      ? h("p", { class: "hint" }, "The JSON is stored on one line, and is saved that way.")
      : format === "json" && h("div", {}, button("Indent", reformat));
    const step = { content: [area, tools, hint], action: "Review changes", run };
    return step;
  });
}
