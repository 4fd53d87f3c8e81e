// Converts between bytes and text. Browsers encode only UTF-8, so the console's process supplies
// the bytes of new characters. It also guesses the charset, as it does for a search.

import { BATCH, call } from "../lib/api.js";
import { t } from "../lib/i18n.js";

/** @import { Bytes } from "./codec.js" */

export const UTF_8 = "UTF-8";
const MULTIBYTE = ["GBK", "GB18030", "Big5", "Shift_JIS", "EUC-KR"];
const NAMES = [UTF_8, ...MULTIBYTE, "windows-1252", "windows-1251", "UTF-16LE", "UTF-16BE"];
export const CHARSETS = Object.fromEntries(NAMES.map((name) => [name, name]));

/** The bytes from which a charset is guessed. */
const SAMPLE_BYTES = 32 << 10;

/** Returns the text, or nothing if the bytes are binary. @param {Bytes} bytes @param {string} charset */
export function asText(bytes, charset) {
  try {
    const text = new TextDecoder(charset, { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns nothing for binary data, and for text whose charset the user must choose. @param {Bytes} bytes */
export async function detectCharset(bytes) {
  if (asText(bytes, UTF_8) !== undefined) return UTF_8;
  const start = bytes.findIndex((byte) => byte >= 0x80);
  if (start < 0) return undefined;

  const data = btoa(String.fromCharCode(...bytes.subarray(start, start + SAMPLE_BYTES)));
  const { charset } = await call("detect-charset", { data, isCut: bytes.length > start + SAMPLE_BYTES });
  return charset && asText(bytes, charset) !== undefined ? charset : undefined;
}

/**
 * The bytes of each character of `sample` that is not ASCII. Some characters have two codes.
 * @param {string} charset @param {Bytes} sample
 */
function codesOf(charset, sample) {
  const decoder = new TextDecoder(charset, { ignoreBOM: true });
  /** @type {Map<string, number[] | null | undefined>} */
  const codes = new Map();
  for (let start = 0, end = 1; end <= sample.length; end++) {
    const isAscii = (sample[start] ?? 0) < 0x80;
    const character = isAscii ? "" : decoder.decode(sample.subarray(end - 1, end), { stream: true });
    if (character) codes.set(character, [...sample.subarray(start, end)]);
    if (character || isAscii) start = end;
  }
  return codes;
}

/**
 * Encodes text, and fails for a character that the charset lacks.
 * @param {string} text @param {string} charset
 * @param {Bytes} sample Valid text in that charset, whose characters keep their bytes.
 * @returns {Promise<Bytes>}
 */
export async function encodeText(text, charset, sample = new Uint8Array()) {
  if (charset === UTF_8) return new TextEncoder().encode(text);
  if (charset.startsWith("UTF-16")) return encodeUtf16(text, charset === "UTF-16LE");

  const codes = codesOf(charset, sample);
  const added = [...new Set(text)].filter((character) => character > "\x7f" && !codes.has(character));
  for (let start = 0; start < added.length; start += BATCH) {
    const batch = added.slice(start, start + BATCH);
    const reply = await call("encode-characters", { charset, text: batch.join("") });
    batch.forEach((character, index) => codes.set(character, reply.codes[index]));
  }

  /** @param {string} character */
  function encode(character) {
    const bytes = character > "\x7f" ? codes.get(character) : [character.charCodeAt(0)];
    if (!bytes) throw new Error(t("{charset} has no character “{character}”", { charset, character }));
    return bytes;
  }
  return Uint8Array.from([...text].flatMap(encode));
}

/** @param {string} text @param {boolean} isLittleEndian */
function encodeUtf16(text, isLittleEndian) {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let index = 0; index < text.length; index++) view.setUint16(2 * index, text.charCodeAt(index), isLittleEndian);
  return new Uint8Array(view.buffer);
}
