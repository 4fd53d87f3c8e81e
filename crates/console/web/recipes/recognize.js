// Recognizes the recipes of Curator, kazoo, Spring Cloud and Rookeeper by the children of a znode.

import { NO_OWNER, call } from "../lib/api.js";
import { join, nameOf, parentOf } from "../lib/paths.js";

/** @import { Entry } from "../lib/api.js" */

/**
 * @typedef {object} Participant
 * @property {string} path
 * @property {string} role Such as `holder`, `waiting` or `UP`.
 * @property {string} label
 * @property {string} owner
 * @property {number} since
 *
 * @typedef {{ kind: string, path: string, total: number, participants: Participant[] }} Recipe
 */

/** The number of children that are read, from the head of the queue. */
const SHOWN_MAX = 50;

/** The names of the children of each recipe that is known by them. */
const NAMES = Object.entries({
  Lock: /(lock-|__lock__|__rlock__|__READ__|__WRIT__)-?\d{9,10}$/,
  Election: /(latch-|^n_|candidate-?)-?\d{9,10}$/,
  Semaphore: /lease--?\d{9,10}$/,
  Queue: /^(queue-|qn-|entry-).*\d{9,10}$/,
});

/** Curator's `LeaderSelector` and kazoo's `Election` are locks, so only the path tells them apart. */
const ELECTION_PATH = /elect|leader|master/i;

/**
 * The kind of recipe that the names of a znode's children reveal, and the pattern of these names.
 * @param {string} path
 * @param {string[]} names
 */
export function kindByNames(path, names) {
  const [kind, pattern] = NAMES.find(([, it]) => names.some((name) => it.test(name))) ?? [];
  return { kind: kind === "Lock" && ELECTION_PATH.test(path) ? "Election" : kind, pattern };
}

/** True if a znode can be a member of a group or an instance of a service. @param {string} path @param {Entry} entry */
export const mayBeMember = (path, { stat }) =>
  stat !== undefined &&
  (stat.ephemeralOwner !== NO_OWNER || (stat.dataLength > 0 && nameOf(parentOf(parentOf(path))) === "services"));

/** The counter is signed, and becomes negative when it overflows. @param {string} name */
const sequenceOf = (name) => Number(/((?<=[-_])-\d{9,10}|\d{10})$/.exec(name)?.[0]);

/** @param {string} path @param {AbortSignal} signal @returns {Promise<Recipe | undefined>} */
export async function readRecipe(path, signal) {
  const [{ names: all = [] } = {}] = await call("scan", { paths: [path] }, signal);
  const { kind: named, pattern } = kindByNames(path, all);
  const names = pattern ? all.filter((name) => pattern.test(name)) : all;
  // The names of queue items sort by priority. Those of waiters start with a random prefix.
  if (named && named !== "Queue") names.sort((one, other) => sequenceOf(one) - sequenceOf(other));
  const paths = names.slice(0, SHOWN_MAX).map((name) => join(path, name));
  const entries = paths.length > 0 ? await call("previews", { paths }, signal) : [];
  const children = entries
    .map((entry, index) => ({ ...entry, path: paths[index] ?? "" }))
    .filter((it) => it.error !== "NoNode");
  const kind = named ?? kindByContent(children);
  if (!kind || children.length === 0) return undefined;
  const readers = children.findIndex((it) => !/__READ__|__rlock__/.test(nameOf(it.path)));
  const holders = readers < 0 ? children.length : Math.max(1, readers);
  const participants = children.map(({ path, stat, text = "" }, index) => ({
    path,
    owner: stat?.ephemeralOwner ?? NO_OWNER,
    since: stat?.ctime ?? 0,
    ...describe(kind, index < holders, text),
  }));
  return { kind, path, total: names.length, participants };
}

/** @param {Entry[]} children */
function kindByContent(children) {
  if (children.every((it) => parseInstance(it.text ?? ""))) return "Service";
  return children.every(({ stat }) => stat && stat.ephemeralOwner !== NO_OWNER) ? "Group" : undefined;
}

/** @param {string} kind @param {boolean} isFirst @param {string} text */
function describe(kind, isFirst, text) {
  const label = text
    .replace(/[\p{Cc}\ufffd]+/gu, " ")
    .trim()
    .slice(0, 80);
  /** The role of the first participants, and of the others. @type {Record<string, [string, string]>} */
  const roles = {
    Lock: ["holder", "waiting"],
    Election: ["leader", "candidate"],
    Semaphore: ["lease", "lease"],
    Queue: ["head", "queued"],
  };
  return (kind === "Service" && parseInstance(text)) || { role: roles[kind]?.[isFirst ? 0 : 1] ?? "member", label };
}

/** Reads the JSON of Curator's service discovery, with Spring Cloud's status. @param {string} text */
function parseInstance(text) {
  try {
    const { serviceType, address, port, sslPort, enabled, payload } = JSON.parse(text);
    const status = enabled === false ? "DISABLED" : (payload?.metadata?.instance_status ?? "UP");
    return serviceType ? { role: String(status), label: `${address}:${port ?? sslPort}` } : undefined;
  } catch {
    return undefined;
  }
}
