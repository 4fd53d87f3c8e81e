// Joins the list of sessions with what four-letter words add, where those are enabled.

import { call } from "../lib/api.js";
import { t } from "../lib/i18n.js";
import { parseConnections, parseNamespaces, parsePaths } from "./words.js";

/** @import { SessionRow, Survey, WordResponse } from "../lib/api.js" */

export const ROWS_MAX = 200;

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
  sort = "requests";
  filter = "";
  /** The order and the filter with which `rows` were read. */
  query = "";
  /** @type {Survey} */
  survey = { sessions: [], total: 0, paths: [], problems: [], isDenied: false };
  /** @type {SessionRow[]} */
  rows = [];
  connections = parseConnections([]);
  ephemerals = parsePaths([]);
  watches = parsePaths([]);
  reads = new Rates();
  writes = new Rates();
  /** The last responses to each word. @type {Map<string, WordResponse[]>} */
  responses = new Map();
  #listsDueAt = 0;

  /** @param {string} [id] The only session to list. */
  constructor(id) {
    this.id = id;
  }

  /** @param {AbortSignal} signal */
  async refresh(signal) {
    await this.#sendWords(signal);
    const { id, sort, filter } = this;
    const also = filter ? [...idsWith(this.ephemerals, filter), ...idsWith(this.watches, filter)] : [];
    this.survey = await call("sessions", { id, sort, filter, also: also.slice(0, ROWS_MAX) }, signal);
    this.query = `${sort} ${filter}`;
    const { sessions, total } = this.survey;
    // Of a Java server's sessions, only `dump` shows those without a connection.
    const owners = this.isComplete || total > sessions.length ? [] : idsWith(this.ephemerals, filter);
    const unlisted = owners.filter((it) => it === (id ?? it) && !sessions.some((row) => row.id === it));
    /** @type {SessionRow[]} */
    const rows = [...sessions, ...unlisted.map((it) => ({ id: it, state: "unknown" }))];
    this.rows = rows.map((row) => ({
      ...row,
      ephemerals: row.ephemerals ?? this.ephemerals.get(row.id)?.size ?? (this.has("dump") ? 0 : null),
      watches: row.watches ?? this.watches.get(row.id)?.size ?? (this.has("wchc") ? 0 : null),
    }));
    if (sort === "watches" || sort === "ephemerals") {
      this.rows.sort((one, other) => (other[sort] ?? 0) - (one[sort] ?? 0));
    }
  }

  /** @param {AbortSignal} signal */
  async #sendWords(signal) {
    const send = async (/** @type {string} */ word) => {
      const responses = await call("word", { word }, signal);
      this.responses.set(word, responses);
      return responses;
    };
    const [cons, mntr] = await Promise.all([this.id ? send("cons") : [], send("mntr")]);
    this.connections = parseConnections(cons);
    this.reads.update(parseNamespaces(mntr, "read"));
    this.writes.update(parseNamespaces(mntr, "write"));
    if (performance.now() < this.#listsDueAt) return;
    const [dump, wchc] = await Promise.all([send("dump"), send("wchc")]);
    [this.ephemerals, this.watches] = [parsePaths(dump), parsePaths(wchc)];
    this.#listsDueAt = performance.now() + Math.max(...[...dump, ...wchc].map((it) => it.text.length)) / BYTES_PER_MS;
  }

  get isComplete() {
    return this.survey.problems.length === 0;
  }

  /** True if a member answers the word. @param {string} word */
  has(word) {
    return this.responses.get(word)?.some((it) => !it.problem);
  }

  /** Describes the words that are disabled, and the members that did not respond. */
  get problems() {
    const disabled = [...this.responses]
      .filter(([, all]) => all.some((it) => it.isDisabled))
      .map(([word]) => word)
      .sort();
    const failed = [...this.responses.values()].flat().filter((it) => it.problem && !it.isDisabled);
    const { problems, isDenied } = this.survey;
    const unnamed = failed.filter((it) => !problems.some((text) => text.includes(`${it.address}: ${it.problem}`)));
    const words = disabled.join(", ");
    const remedy = t("Add {words} to 4lw.commands.whitelist on the servers to show more to every client.", { words });
    return [
      ...(isDenied ? [t("Sign in as the superuser to see everything.")] : []),
      ...problems,
      ...new Set(unnamed.map((it) => `${it.address}: ${it.problem}`)),
      ...(disabled.length > 0 && !this.isComplete ? [remedy] : []),
    ];
  }
}

/** The sessions with a path that contains `text`. @param {Map<string, Set<string>>} paths @param {string} text */
const idsWith = (paths, text) =>
  [...paths].filter(([, all]) => [...all].some((path) => path.includes(text))).map(([id]) => id);
