// Recognizes the recipes of Curator, kazoo, Spring Cloud, Dubbo, Solr and Rookeeper by the children of a znode.

import { NO_OWNER, call } from "../lib/api.js";
import { join, nameOf, parentOf } from "../lib/paths.js";
import {
  LOCK_OR_ELECTION,
  candidateOf,
  inNaturalOrder,
  inTurn,
  isReader,
  kindByNames,
  mayBeGroup,
  mixesKinds,
} from "./layouts.js";
import { parseDubbo, parseInstance } from "./services.js";

/** @import { Entry } from "../lib/api.js" */

/**
 * @typedef {object} Participant
 * @property {string} path
 * @property {string} role Such as `holder`, `waiting` or `UP`.
 * @property {string} label
 * @property {string[]} [parameters]
 * @property {string} owner
 * @property {number} since
 *
 * @typedef {{ kind: string, path: string, total: number, participants: Participant[], isMixed: boolean }} Recipe
 */

/** The number of children that are read, from the head of the queue. */
const SHOWN_MAX = 50;

/** True if a znode can be a member of a group or an instance of a service. @param {string} path @param {Entry} entry */
export const mayBeMember = (path, { stat }) =>
  stat !== undefined &&
  (stat.ephemeralOwner !== NO_OWNER || (stat.dataLength > 0 && nameOf(parentOf(parentOf(path))) === "services"));

/** @param {string} path @param {AbortSignal} signal @returns {Promise<Recipe | undefined>} */
export async function readRecipe(path, signal) {
  const [{ names: all = [], application } = {}] = await call("scan", { paths: [path] }, signal);
  const { kind: named, names: found } = kindByNames(path, all, application);
  const names = named && named !== "Dubbo" ? inTurn(found) : inNaturalOrder(found);
  const paths = names.slice(0, SHOWN_MAX).map((name) => join(path, name));
  const entries = paths.length > 0 ? await call("previews", { paths }, signal) : [];
  const children = entries
    .map((entry, index) => ({ ...entry, path: paths[index] ?? "" }))
    .filter((it) => it.error !== "NoNode");
  const kind = named ?? kindByContent(children);
  if (!kind || children.length === 0) return undefined;
  // A waiter's znode must end with its session.
  const hasWaiters = ["Lock", "Election", LOCK_OR_ELECTION, "Semaphore"].includes(kind);
  if (hasWaiters && children.every((it) => it.stat?.ephemeralOwner === NO_OWNER)) return undefined;
  const readers = children.findIndex((it) => !isReader(nameOf(it.path)));
  let holders = readers < 0 ? children.length : Math.max(1, readers);
  if (kind === "Semaphore") holders = Math.max(1, names.length - Number(await hasContender(path, signal)));
  const participants = children.map(({ path, stat, text = "" }, index) => ({
    path,
    owner: stat?.ephemeralOwner ?? NO_OWNER,
    since: stat?.ctime ?? 0,
    ...describe(kind, index < holders, nameOf(path), text),
  }));
  return { kind, path, total: names.length, participants, isMixed: mixesKinds(all) };
}

/**
 * The next client of a semaphore already has a lease znode, and holds the lock beside them while it waits.
 * @param {string} leases
 * @param {AbortSignal} signal
 */
async function hasContender(leases, signal) {
  const [locks] = await call("stats", { paths: [join(parentOf(leases), "locks")] }, signal);
  return Boolean(locks?.stat?.numChildren);
}

/** @param {(Entry & { path: string })[]} children */
function kindByContent(children) {
  if (children.every((it) => parseInstance(it.text ?? ""))) return "Service";
  if (!mayBeGroup(children.map((it) => nameOf(it.path)))) return undefined;
  return children.every(({ stat }) => stat && stat.ephemeralOwner !== NO_OWNER) ? "Group" : undefined;
}

/** @param {string} kind @param {boolean} isFirst @param {string} name @param {string} text */
function describe(kind, isFirst, name, text) {
  const label = (text || candidateOf(name))
    .replace(/[\p{Cc}\ufffd]+/gu, " ")
    .trim()
    .slice(0, 80);
  /** The role of the first participants, and of the others. @type {Record<string, [string, string]>} */
  const roles = {
    Lock: ["holder", "waiting"],
    Election: ["leader", "candidate"],
    [LOCK_OR_ELECTION]: ["holderOrLeader", "waiting"],
    Semaphore: ["lease", "waiting"],
    Queue: ["head", "queued"],
  };
  const instance = kind === "Dubbo" ? parseDubbo(name) : kind === "Service" && parseInstance(text);
  return instance || { role: roles[kind]?.[isFirst ? 0 : 1] ?? "member", label };
}
