// Converts between a znode's bytes and the text of each format.

import { t } from "../lib/i18n.js";
import { UTF_8, asText, detectCharset, encodeText } from "./charset.js";

export const FORMATS = {
  text: t("Text"),
  json: "JSON",
  yaml: "YAML",
  xml: "XML",
  hex: t("Hex"),
  gzip: "gzip",
  zlib: "zlib",
};

/** @type {Record<string, CompressionFormat>} */
const COMPRESSIONS = { gzip: "gzip", zlib: "deflate" };

/** The limit on decompressed data. */
const UNPACKED_BYTES_MAX = 8 << 20;

/** A browser inflates a whole chunk at once, to at most about 1,000 times its size. */
const PACKED_CHUNK_BYTES = 1024;

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** @typedef {{ format: string, charset: string }} Coding */

/** @param {string} format */
export const isCompressed = (format) => format in COMPRESSIONS;

/** How to edit data that the text editor refuses. Hex shows the bytes still compressed. @param {string} format */
export const editingAdvice = (format) =>
  isCompressed(format) ? t("decompress and edit it outside the console") : t("edit it as Hex");

/** Null data has no bytes. @param {string | null} base64 @returns {Bytes} */
export const fromBase64 = (base64) => Uint8Array.from(atob(base64 ?? ""), (it) => it.charCodeAt(0));

/** @param {Bytes} bytes */
export function toBase64(bytes) {
  let text = "";
  for (let start = 0; start < bytes.length; start += 8192)
    text += String.fromCharCode(...bytes.subarray(start, start + 8192));
  return btoa(text);
}

/** Removes a byte order mark. @param {string} text */
export const withoutMark = (text) => text.replace(/^\ufeff/, "");

/** Guesses the format of text. @param {string} text @param {string} name */
export function detectSyntax(text, name) {
  if (/^\s*[[{]/.test(text) && !jsonProblem(text)) return "json";
  if (/^\s*<[?!\w]/.test(text) && />\s*$/.test(text)) return "xml";
  return /\.ya?ml$/.test(name) || /^(---|[\w.-]+:( .*)?)\r?\n./m.test(text.slice(0, 1000)) ? "yaml" : "text";
}

/**
 * Guesses what the user has not chosen.
 * @param {Bytes} bytes @param {string} name @param {Partial<Coding>} chosen @returns {Promise<Coding>}
 */
export async function detect(bytes, name, chosen) {
  const format = chosen.format ?? (await detectCompression(bytes));
  const plain = await unpack(bytes, format ?? "text").catch(() => bytes);
  // Without a guess the data is shown as Hex, and the user can still choose a charset.
  const charset = chosen.charset ?? (await detectCharset(plain).catch(() => undefined)) ?? UTF_8;
  if (format) return { format, charset };
  const text = asText(bytes, charset);
  if (text === undefined && !chosen.charset) return { format: "hex", charset };
  return { format: detectSyntax(withoutMark(text ?? ""), name), charset };
}

/** @param {Bytes} bytes */
async function detectCompression(bytes) {
  const [first = 0, second = 0] = bytes;
  if (first === 0x1f && second === 0x8b) return "gzip";
  if ((first & 0x8f) !== 8 || (256 * first + second) % 31 !== 0) return undefined;
  // Text such as `x^2` also starts like zlib data.
  return unpack(bytes, "zlib").then(
    () => "zlib",
    (error) => (error instanceof RangeError ? "zlib" : undefined),
  );
}

/** @param {string} text */
export function jsonProblem(text) {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : t("invalid JSON");
  }
}

/** Returns the text that a format shows, or fails if the data has none. @param {Bytes} bytes @param {Coding} coding */
export async function decode(bytes, { format, charset }) {
  if (format === "hex") return hexLines(bytes, (row) => toHex(row));
  const text = asText(await unpack(bytes, format), charset);
  if (text !== undefined) return text;
  if (!isCompressed(format))
    throw new Error(t("the data is not {charset} text; choose another charset, or Hex", { charset }));
  const advice = editingAdvice(format);
  throw new Error(t("the data is not {charset} text; choose another charset, or {advice}", { charset, advice }));
}

/**
 * Returns the encoder for an edit of `bytes`. Fails if it would change what the user does not.
 * @param {Bytes} bytes @param {Coding} coding
 */
export async function exactEncoder(bytes, { format, charset }) {
  if (format === "hex") return undefined;
  const plain = await unpack(bytes, format);
  const encoder = (/** @type {string} */ text) => encodeText(text, charset, plain);
  if (toBase64(await encoder(asText(plain, charset) ?? "")) === toBase64(plain)) return encoder;
  const advice = editingAdvice(format);
  throw new Error(t("saving as {charset} would change other bytes of the data; {advice}", { charset, advice }));
}

/**
 * @param {string} text @param {Coding} coding @param {(text: string) => Promise<Bytes>} [encoder]
 * @returns {Promise<Bytes>}
 */
export async function encode(text, { format, charset }, encoder) {
  if (format === "hex") {
    const digits = text.replace(/\s/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2 === 1)
      throw new Error(t("hex data needs pairs of the digits 0-9 and a-f"));
    return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  }
  const plain = await (encoder?.(text) ?? encodeText(text, charset));
  const compression = COMPRESSIONS[format];
  if (!compression) return plain;
  return new Uint8Array(
    await new Response(new Blob([plain]).stream().pipeThrough(new CompressionStream(compression))).arrayBuffer(),
  );
}

/** Formats 16 bytes per line, with offsets and ASCII. @param {Bytes} bytes */
export function hexDump(bytes) {
  const ascii = (/** @type {Bytes} */ row) => String.fromCharCode(...row).replace(/[^ -~]/g, ".");
  return hexLines(
    bytes,
    (row, offset) => `${offset.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(47)}  ${ascii(row)}`,
  );
}

/** @param {Bytes} row */
const toHex = (row) => Array.from(row, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

/** @param {Bytes} bytes @param {(row: Bytes, offset: number) => string} format */
const hexLines = (bytes, format) =>
  Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) =>
    format(bytes.subarray(16 * line, 16 * line + 16), 16 * line),
  ).join("\n");

/** Decompresses data if its format is compressed. @param {Bytes} bytes @param {string} format */
export async function unpack(bytes, format) {
  const compression = COMPRESSIONS[format];
  if (!compression || bytes.length === 0) return bytes;
  let start = 0;
  const source = new ReadableStream({
    pull: (stream) =>
      start < bytes.length ? stream.enqueue(bytes.subarray(start, (start += PACKED_CHUNK_BYTES))) : stream.close(),
  });
  const reader = source.pipeThrough(new DecompressionStream(compression)).getReader();
  const chunks = [];
  for (let length = 0; length <= UNPACKED_BYTES_MAX;) {
    const { value } = await reader
      .read()
      .catch(() => Promise.reject(new Error(t("the data is not valid {format}", { format }))));
    if (!value) return new Uint8Array(await new Blob(chunks).arrayBuffer());
    chunks.push(value);
    length += value.length;
  }
  await reader.cancel();
  throw new RangeError(t("the data decompresses to more than {limit} MiB", { limit: UNPACKED_BYTES_MAX >> 20 }));
}
