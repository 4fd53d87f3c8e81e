// Formats numbers, times and names for display.

const NONE = "–";
const COMPACT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number | null | undefined} value */
export const number = (value) => value?.toLocaleString("en", { maximumFractionDigits: 1 }) ?? NONE;

/** @param {number} value */
export const compact = (value) => COMPACT.format(value);

/** @param {number} value */
export function bytes(value) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(value, 1)) / 10));
  return `${number(value / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** The local date and time, in ISO order. @param {number} ms */
export const dateTime = (ms) => (ms > 0 ? new Date(ms).toLocaleString("sv") : NONE);

/** Escapes the characters that would hide or reorder a name. @param {string} text */
export const visible = (text) =>
  text.replace(
    /[\p{Cc}\p{Bidi_Control}\u200b\ufeff]/gu,
    (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
