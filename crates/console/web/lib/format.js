// Formats numbers, times and names for display.

import { t } from "./i18n.js";

const NONE = "–";
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number | null | undefined} value */
export const number = (value) => value?.toLocaleString("en", { maximumFractionDigits: 1 }) ?? NONE;

/** @param {number} value */
export const compact = (value) => COMPACT.format(value);

/** @param {number} share From 0 to 1. */
export const percent = (share) => (share < 0.001 ? "<0.1%" : `${(100 * share).toFixed(1)}%`);

/** @param {number} value */
export function bytes(value) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(value, 1)) / 10));
  return `${number(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** The local date and time, in ISO order. @param {number} ms */
export const dateTime = (ms) => (ms > 0 ? new Date(ms).toLocaleString("sv") : NONE);

/** The local hour and minute. @param {number} ms */
export const clockTime = (ms) => new Date(ms).toLocaleTimeString("sv", { timeStyle: "short" });

/** The local time, to the millisecond. @param {number} ms */
export const preciseTime = (ms) => `${new Date(ms).toTimeString().slice(0, 8)}.${String(ms % 1000).padStart(3, "0")}`;

/** A length of time in its two largest units. @param {number} ms */
export function duration(ms) {
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const days = Math.floor(hours / 24);

  if (days > 0) return t("{days} d {hours} h", { days: number(days), hours: hours % 24 });
  if (hours > 0) return t("{hours} h {minutes} min", { hours, minutes: minutes % 60 });
  return t("{minutes} min {seconds} s", { minutes, seconds: seconds % 60 });
}

/** Escapes the characters that would hide or reorder a name. @param {string} text */
export const visible = (text) =>
  text.replace(
    /[\p{Cc}\p{Bidi_Control}\u200b\ufeff]/gu,
    (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
