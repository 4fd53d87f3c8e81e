// Indents and colors JSON, YAML and XML. Both work on tokens, so a large number or an entity stays
// as it was written.

import { h } from "../lib/dom.js";
import { t } from "../lib/i18n.js";
import { jsonProblem } from "./codec.js";

/** Longer text is shown without colors and as it is stored. */
const STYLED_LENGTH_MAX = 128 << 10;

/** Deeper levels are not indented further, which bounds the size of the result. */
const INDENT_MAX = 40;

const JSON_TOKEN = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const XML_TOKEN = /<!--[^]*?(?:-->|$)|<!\[CDATA\[[^]*?(?:\]\]>|$)|<(?:[^<>"']|"[^"<]*"|'[^'<]*')*>|[^<]+|</g;

/** The name of the group that matches is the class of the token. @type {Record<string, RegExp>} */
const COLORS = {
  json: /(?<key>"(?:[^"\\]|\\.)*"(?=\s*:))|(?<string>"(?:[^"\\]|\\.)*")|(?<literal>[\w.+-]+)/g,
  yaml: /(?<comment>(?<!\S)#.*)|(?<key>(?<![\w./-])[\w./-]+(?=:(?:\s|$)))|(?<string>"[^"\n]*"|'[^'\n]*')|(?<literal>(?<= )(?:-?[\d.]+|true|false|null)$)/gm,
  xml: /(?<comment><!--[^]*?(?:-->|$))|(?<key><[/?]?[\w:.-]+|[/?]?>)|(?<string>(?<==)"[^"<]*")/g,
};

const newline = (/** @type {number} */ depth) => `\n${"  ".repeat(Math.max(0, Math.min(depth, INDENT_MAX)))}`;

/** Indents valid JSON. @param {string} text */
export function indentJson(text) {
  let depth = 0;
  return (text.match(JSON_TOKEN) ?? [])
    .map((token) => {
      if (token === "{" || token === "[") return token + newline(++depth);
      if (token === "}" || token === "]") return newline(--depth) + token;
      return token === "," ? token + newline(depth) : token === ":" ? ": " : token;
    })
    .join("");
}

/** Removes the white space between the tokens of valid JSON. @param {string} text */
export const minifyJson = (text) =>
  (text.match(JSON_TOKEN) ?? []).map((token) => (token.startsWith('"') ? token : token.replace(/\s/g, ""))).join("");

/** True for JSON without white space, which is edited and compared in indented form. @param {string} text */
export const isMinifiedJson = (text) =>
  text.length <= STYLED_LENGTH_MAX && !jsonProblem(text) && minifyJson(text) === text;

const isOpening = (/** @type {string} */ token) => /^<[^/?!]/.test(token) && !token.endsWith("/>");

/** Indents XML that is on one line. @param {string} text */
function indentXml(text) {
  if (text.trim().includes("\n")) return text;
  let [depth, previous] = [0, ""];
  return (text.match(XML_TOKEN) ?? [])
    .map((token) => {
      const isClosing = token.startsWith("</");
      if (isClosing) depth--;
      const isBetweenTags = token.startsWith("<") && previous.startsWith("<") && !(isClosing && isOpening(previous));
      const indented = isBetweenTags ? newline(depth) + token : token;
      if (isOpening(token)) depth++;
      previous = token;
      return indented;
    })
    .join("");
}

/** Returns the first tag that is not matched, if any. @param {string} text */
export function xmlProblem(text) {
  const open = [];
  for (const token of text.match(XML_TOKEN) ?? []) {
    const name = /^<\/?([^\s/>]*)/.exec(token)?.[1];
    if (token === "<") return t("a tag is not complete");
    if (isOpening(token)) open.push(name);
    else if (token.startsWith("</") && open.pop() !== name) return t("{tag} has no matching start tag", { tag: token });
  }
  return open.length > 0 ? t("{tag} is not closed", { tag: `<${open.at(-1)}>` }) : undefined;
}

/** Indents valid JSON, and XML that is on one line. @param {string} text @param {string} syntax */
export function indent(text, syntax) {
  if (text.length > STYLED_LENGTH_MAX) return text;
  return syntax === "json" ? indentJson(text) : syntax === "xml" ? indentXml(text) : text;
}

/** Splits text into plain and colored parts. @param {string} text @param {string} syntax */
export function color(text, syntax) {
  const pattern = COLORS[syntax];
  if (!pattern || text.length > STYLED_LENGTH_MAX) return [text];
  const parts = [];
  let end = 0;
  for (const match of text.matchAll(pattern)) {
    const style = Object.entries(match.groups ?? {}).find(([, value]) => value)?.[0];
    parts.push(text.slice(end, match.index), h("span", { class: style }, match[0]));
    end = match.index + match[0].length;
  }
  return [...parts, text.slice(end)];
}
