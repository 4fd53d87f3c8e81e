// Parses the responses to the four-letter words `cons`, `dump`, `wchc` and `mntr`.

/** @import { WordResponse } from "../lib/api.js" */

/** @typedef {{ latencyMs: number, lastOperation: string }} Connection */

/** The connection of each session, from `cons`. @param {WordResponse[]} responses */
export function parseConnections(responses) {
  /** @type {Map<string, Connection>} */
  const connections = new Map();
  for (const { text } of responses) {
    for (const [, list = ""] of text.matchAll(/\]\((.*)\)$/gm)) {
      const fields = Object.fromEntries(list.split(",").map((pair) => pair.split("=")));
      if (fields.sid) connections.set(fields.sid, { latencyMs: Number(fields.avglat), lastOperation: fields.lop });
    }
  }
  return connections;
}

/**
 * The paths of each session: its ephemeral znodes from `dump`, or its watches from `wchc`.
 * @param {WordResponse[]} responses
 */
export function parsePaths(responses) {
  /** @type {Map<string, Set<string>>} */
  const sessions = new Map();
  for (const { text } of responses) {
    let paths = new Set();
    for (const line of text.split("\n")) {
      const id = /^(0x[0-9a-f]+):?$/.exec(line)?.[1];
      if (id) sessions.set(id, (paths = sessions.get(id) ?? new Set()));
      else if (line.startsWith("\t/")) paths.add(line.slice(1));
    }
  }
  return sessions;
}

/**
 * The reads or writes of each top-level znode, from `mntr`. Each member counts its own reads, and
 * every member counts all writes.
 * @param {WordResponse[]} responses
 * @param {"read" | "write"} kind
 */
export function parseNamespaces(responses, kind) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const { text } of responses) {
    for (const [, name, value] of text.matchAll(new RegExp(`^zk_cnt_(.+)_${kind}_per_namespace\\t(\\d+)$`, "gm"))) {
      const others = counts.get(`/${name}`) ?? 0;
      counts.set(`/${name}`, kind === "read" ? others + Number(value) : Math.max(others, Number(value)));
    }
  }
  return counts;
}
