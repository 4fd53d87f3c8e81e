// Joins what the members report about sessions, and turns their counters into rates.

import { call } from "../lib/api.js";
import { parseConnections, parseNamespaces, parsePaths } from "./words.js";

/** @import { WordResponse } from "../lib/api.js" */

/** A server formats at most this many bytes per millisecond for `dump` and `wchc`, on average. */
const BYTES_PER_MS = 50;

/** The rates of counters between their last two readings. */
class Rates {
  /** @type {Map<string, number>} */
  totals = new Map();
  /** @type {Map<string, number>} */
  perSecond = new Map();
  #readAt = 0;

  /** @param {Map<string, number>} totals */
  update(totals) {
    const seconds = (performance.now() - this.#readAt) / 1000;
    const known = [...totals].filter(([key, total]) => total >= (this.totals.get(key) ?? Infinity));
    this.perSecond = new Map(known.map(([key, total]) => [key, (total - (this.totals.get(key) ?? 0)) / seconds]));
    [this.totals, this.#readAt] = [totals, performance.now()];
  }
}

export class SessionsModel {
  connections = parseConnections([]);
  ephemerals = parsePaths([]);
  watches = parsePaths([]);
  requests = new Rates();
  reads = new Rates();
  writes = new Rates();
  /** The last responses to each word. @type {Map<string, WordResponse[]>} */
  responses = new Map();
  #listsDueAt = 0;

  /** @param {AbortSignal} signal */
  async refresh(signal) {
    const send = async (/** @type {string} */ word) => {
      const responses = await call("word", { word }, signal);
      this.responses.set(word, responses);
      return responses;
    };
    const [cons, mntr] = await Promise.all([send("cons"), send("mntr")]);
    this.connections = parseConnections(cons);
    this.requests.update(new Map([...this.connections].map(([id, { requests }]) => [id, requests])));
    this.reads.update(parseNamespaces(mntr, "read"));
    this.writes.update(parseNamespaces(mntr, "write"));
    if (performance.now() < this.#listsDueAt) return;
    const [dump, wchc] = await Promise.all([send("dump"), send("wchc")]);
    [this.ephemerals, this.watches] = [parsePaths(dump), parsePaths(wchc)];
    this.#listsDueAt = performance.now() + Math.max(...[...dump, ...wchc].map((it) => it.text.length)) / BYTES_PER_MS;
  }

  /** The ids of all known sessions, the busiest first. */
  get ids() {
    const owners = [...this.ephemerals].filter(([, paths]) => paths.size > 0).map(([id]) => id);
    const rate = (/** @type {string} */ id) => Math.round(this.requests.perSecond.get(id) ?? 0);
    return [...new Set([...this.connections.keys(), ...owners])].sort(
      (one, other) => rate(other) - rate(one) || one.localeCompare(other),
    );
  }

  /** Describes the words that are disabled, and the members that did not respond. */
  get problems() {
    const disabled = [...this.responses]
      .filter(([, all]) => all.some((it) => it.isDisabled))
      .map(([word]) => word)
      .sort();
    const failed = [...this.responses.values()].flat().filter((it) => it.problem && !it.isDisabled);
    const problems = [...new Set(failed.map((it) => `${it.address}: ${it.problem}`))];
    const remedy = `This page is incomplete. Add ${disabled.join(", ")} to 4lw.commands.whitelist on the servers.`;
    return disabled.length > 0 ? [remedy, ...problems] : problems;
  }
}
