// Translates the English messages of the console's process and of the servers.

import { language } from "./i18n.js";
import chinese from "./messages.zh.js";

/** A longer line stays in English, which bounds the time to match it. */
const LENGTH_MAX = 1000;
const PLACEHOLDER = /\{(\w+)\}/g;

const PATTERNS = Object.entries(chinese).map(([english, text]) => {
  const source = english
    .replace(/[.*+?^$()|[\]\\]/g, "\\$&")
    .replace(PLACEHOLDER, (_, name) => `(?<${name}>${name === "count" ? "\\d+" : ".+?"})`);
  return { pattern: new RegExp(`^${source}$`), text };
});

/** Parts that have no translation are kept. @param {string} message */
export const translateMessage = (message) => (language === "zh" ? message.replace(/.+/g, translateLine) : message);

/** @param {string} line @returns {string} */
function translateLine(line) {
  const found = line.length <= LENGTH_MAX && PATTERNS.find(({ pattern }) => pattern.test(line));
  if (!found) return line;
  const values = found.pattern.exec(line)?.groups ?? {};
  return found.text.replace(PLACEHOLDER, (_, name) => {
    const value = values[name] ?? "";
    return /^[A-Z]/.test(name) ? translateLine(value) : value;
  });
}
