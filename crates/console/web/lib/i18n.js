// The language of the page. English text is the key; each folder has its Chinese text in `zh.js`.

import cluster from "../cluster/zh.js";
import changes from "../history/zh.js";
import recipes from "../recipes/zh.js";
import sessions from "../sessions/zh.js";
import shell from "../shell/zh.js";
import space from "../space/zh.js";
import trace from "../trace/zh.js";
import tree from "../tree/zh.js";
import znode from "../znode/zh.js";
import lib from "./zh.js";

const STORAGE_KEY = "language";

const FOLDERS = [cluster, changes, lib, recipes, sessions, shell, space, trace, tree, znode];

/** @type {Map<string, string>} */
const CHINESE = new Map(FOLDERS.flatMap(Object.entries));

/** The user's choice, or else the first of the browser's languages that the console has. */
export const language =
  [localStorage.getItem(STORAGE_KEY), ...navigator.languages]
    .map((tag) => tag?.toLowerCase().split("-")[0])
    .find((code) => code === "en" || code === "zh") ?? "en";

/** Reloads the page in the other language. */
export function switchLanguage() {
  localStorage.setItem(STORAGE_KEY, language === "zh" ? "en" : "zh");
  location.reload();
}

/**
 * Translates a text, and fills in its `{placeholders}`.
 * @param {string} english One double-quoted literal, so that the test of the translations finds it.
 * @param {Record<string, string | number | bigint>} [values]
 */
export function t(english, values = {}) {
  const text = language === "zh" ? (CHINESE.get(english) ?? english) : english;
  return text.replace(/\{(\w+)\}/g, (placeholder, name) => String(values[name] ?? placeholder));
}
