// Converts between bytes and text. Browsers encode only UTF-8, so the other encoders invert the
// browser's decoders.

import { t } from "../lib/i18n.js";

/** @import { Bytes } from "./codec.js" */

export const UTF_8 = "UTF-8";
const MULTIBYTE = ["GBK", "GB18030", "Big5", "Shift_JIS", "EUC-KR"];
const NAMES = [UTF_8, ...MULTIBYTE, "windows-1252", "windows-1251", "UTF-16LE", "UTF-16BE"];
export const CHARSETS = Object.fromEntries(NAMES.map((name) => [name, name]));

/** GB18030 numbers its four-byte codes: first those of the basic plane, and later U+10000 onward. */
const GB18030_BASIC_CODES = 39_420;
const GB18030_FIRST_SUPPLEMENTARY = 189_000;

/** Returns the text, or nothing if the bytes are binary. @param {Bytes} bytes @param {string} charset */
export function asText(bytes, charset) {
  try {
    const text = new TextDecoder(charset, { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Recognizes UTF-8, UTF-16 with a byte order mark, and common Chinese characters in GBK. @param {Bytes} bytes */
export function detectCharset(bytes) {
  const isCommonGbk = () => {
    const high = bytes.filter((byte) => byte >= 0x80);
    const others = asText(bytes, "GBK")?.replace(/\p{ASCII}/gu, "") ?? "";
    // Both bytes of a common character are above ASCII, unlike an accent before a Latin letter.
    return high.length >= 1.8 * others.length && /\p{Script=Han}/u.test(others) && !/\p{Co}/u.test(others);
  };
  if (asText(bytes, UTF_8) !== undefined) return UTF_8;
  const marked = ["UTF-16LE", "UTF-16BE"].find((charset) => asText(bytes, charset)?.startsWith("\ufeff"));
  return marked ?? (isCommonGbk() ? "GBK" : undefined);
}

/** @param {number} index */
const fourBytes = (index) =>
  [0x81 + index / 12_600, 0x30 + ((index / 1260) % 10), 0x81 + ((index / 10) % 126), 0x30 + (index % 10)].map(
    Math.floor,
  );

/**
 * All byte sequences that may be a character. Of two for one character, the usual one is first.
 * @param {string} charset
 */
function* sequences(charset) {
  // Big5 repeats some characters below 0xa4, and Shift_JIS repeats its IBM extensions at 0xed.
  const isUnusual = (/** @type {number} */ lead) =>
    Number(charset === "Big5" ? lead < 0xa1 || lead === 0xa2 : charset === "Shift_JIS" && [0xed, 0xee].includes(lead));
  const leads = Array.from({ length: MULTIBYTE.includes(charset) ? 126 : 0 }, (_, index) => 0x81 + index);
  for (const lead of leads.sort((one, other) => isUnusual(one) - isUnusual(other))) {
    for (let trail = 0x40; trail < 0xff; trail++) yield [lead, trail];
  }
  for (let byte = 0; byte <= 0xff; byte++) yield [byte];
  for (let index = 0; charset === "GB18030" && index < GB18030_BASIC_CODES; index++) yield fourBytes(index);
}

/**
 * The bytes of each character; where there is a choice, those of `sample`.
 * @param {string} charset @param {Bytes} sample
 */
function encodingTable(charset, sample) {
  const decoder = new TextDecoder(charset, { ignoreBOM: true });
  /** @type {Map<string, number[]>} */
  const table = new Map();
  for (const bytes of sequences(charset)) {
    const character = decoder.decode(Uint8Array.from(bytes));
    if (character !== "\ufffd" && !table.has(character)) table.set(character, bytes);
  }
  for (let start = 0, end = 1; end <= sample.length; end++) {
    const isAscii = (sample[start] ?? 0) < 0x80;
    const character = isAscii ? "" : decoder.decode(sample.subarray(end - 1, end), { stream: true });
    if (character) table.set(character, [...sample.subarray(start, end)]);
    if (character || isAscii) start = end;
  }
  return table;
}

/**
 * Returns an encoder that fails for a character that the charset lacks.
 * @param {string} charset
 * @param {Bytes} sample Valid text in that charset, whose characters keep their bytes.
 * @returns {(text: string) => Bytes}
 */
export function textEncoder(charset, sample = new Uint8Array()) {
  if (charset === UTF_8) return (text) => new TextEncoder().encode(text);
  if (charset.startsWith("UTF-16")) return (text) => encodeUtf16(text, charset === "UTF-16LE");
  const table = encodingTable(charset, sample);
  /** @param {string} character */
  function encode(character) {
    const [bytes, supplementary] = [table.get(character), (character.codePointAt(0) ?? 0) - 0x10000];
    if (bytes) return bytes;
    if (charset === "GB18030" && supplementary >= 0) return fourBytes(GB18030_FIRST_SUPPLEMENTARY + supplementary);
    throw new Error(t("{charset} has no character “{character}”", { charset, character }));
  }
  return (text) => Uint8Array.from([...text].flatMap(encode));
}

/** @param {string} text @param {boolean} isLittleEndian */
function encodeUtf16(text, isLittleEndian) {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let index = 0; index < text.length; index++) view.setUint16(2 * index, text.charCodeAt(index), isLittleEndian);
  return new Uint8Array(view.buffer);
}
