// Converts between a znode's bytes and the text of each format.

export const FORMATS = { text: "Text", json: "JSON", yaml: "YAML", xml: "XML", hex: "Hex", gzip: "gzip" };

/** The limit on decompressed data. */
const GUNZIP_BYTES_MAX = 8 << 20;

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

/** Null data has no bytes. @param {string | null} base64 @returns {Bytes} */
export const fromBase64 = (base64) => Uint8Array.from(atob(base64 ?? ""), (it) => it.charCodeAt(0));

/** @param {Bytes} bytes */
export function toBase64(bytes) {
  let text = "";
  for (let start = 0; start < bytes.length; start += 8192)
    text += String.fromCharCode(...bytes.subarray(start, start + 8192));
  return btoa(text);
}

/** Returns the text, or nothing if the bytes are binary. @param {Bytes} bytes */
function asText(bytes) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Guesses the format of text. @param {string} text @param {string} name */
export function detectSyntax(text, name) {
  if (/^\s*[[{]/.test(text) && !jsonProblem(text)) return "json";
  if (/^\s*<[?!\w]/.test(text) && />\s*$/.test(text)) return "xml";
  return /\.ya?ml$/.test(name) || /^(---|[\w.-]+:( .*)?)\r?\n./m.test(text.slice(0, 1000)) ? "yaml" : "text";
}

/** Guesses the format of a znode's data. @param {Bytes} bytes @param {string} name */
export function detect(bytes, name) {
  if (bytes[0] === 0x1f && bytes[1] === 0x8b) return "gzip";
  const text = asText(bytes);
  return text === undefined ? "hex" : detectSyntax(text, name);
}

/** @param {string} text */
export function jsonProblem(text) {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : "invalid JSON";
  }
}

/** Returns the text that a format shows, or fails if the data has none. @param {Bytes} bytes @param {string} format */
export async function decode(bytes, format) {
  if (format === "hex") return hexLines(bytes, (row) => toHex(row));
  const text = asText(format === "gzip" && bytes.length > 0 ? await gunzip(bytes) : bytes);
  if (text === undefined) throw new Error("the data is not UTF-8 text; choose Hex");
  return text;
}

/** @param {string} text @param {string} format @returns {Promise<Bytes>} */
export async function encode(text, format) {
  if (format === "hex") {
    const digits = text.replace(/\s/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2 === 1)
      throw new Error("hex data needs pairs of the digits 0-9 and a-f");
    return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  }
  if (format !== "gzip") return new TextEncoder().encode(text);
  return new Uint8Array(
    await new Response(new Blob([text]).stream().pipeThrough(new CompressionStream("gzip"))).arrayBuffer(),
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

/** @param {Bytes} bytes */
async function gunzip(bytes) {
  const reader = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip")).getReader();
  const chunks = [];
  for (let length = 0; length <= GUNZIP_BYTES_MAX;) {
    const { value } = await reader.read().catch(() => Promise.reject(new Error("the data is not valid gzip")));
    if (!value) return new Uint8Array(await new Blob(chunks).arrayBuffer());
    chunks.push(value);
    length += value.length;
  }
  await reader.cancel();
  throw new Error(`the data decompresses to more than ${GUNZIP_BYTES_MAX >> 20} MiB`);
}
