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
  semaphoreLayout,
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
  const layout = semaphoreLayout(path, all);
  if (layout) {
    const [leases, lock] = await Promise.all([layout.leases, layout.lock].map((it) => listAll(it, signal)));
    const hasLeases = leases && (leases.length === 0 || semaphoreLayout(layout.leases, leases));
    if (hasLeases && lock) return readSemaphore(layout, leases, lock, signal);
  }

  const { kind: named, names: found } = kindByNames(path, all, application);
  const names = named && named !== "Dubbo" ? inTurn(found) : inNaturalOrder(found);
  const children = await readChildren(path, names, signal);
  const kind = named ?? kindByContent(children);
  if (!kind || children.length === 0) return undefined;
  // A waiter's znode must end with its session.
  if (hasWaiters(kind) && children.every((it) => it.stat?.ephemeralOwner === NO_OWNER)) return undefined;
  const readers = children.findIndex((it) => !isReader(nameOf(it.path)));
  const holders = readers < 0 || kind === "Semaphore" ? children.length : Math.max(1, readers);
  const participants = children.map((child, index) => toParticipant(kind, child, index < holders));
  return { kind, path, total: names.length, participants, isMixed: mixesKinds(all) };
}

/** True if the participants queue for something. @param {string} kind */
export const hasWaiters = (kind) => ["Lock", "Election", LOCK_OR_ELECTION, "Semaphore"].includes(kind);

/** The names of the children, unless the znode is missing. @param {string} path @param {AbortSignal} signal */
const listAll = async (path, signal) => (await call("scan", { paths: [path] }, signal))[0]?.names;

/** Reads the first of the children. @param {string} parent @param {string[]} names @param {AbortSignal} signal */
async function readChildren(parent, names, signal) {
  const paths = names.slice(0, SHOWN_MAX).map((name) => join(parent, name));
  const entries = paths.length > 0 ? await call("previews", { paths }, signal) : [];
  return entries.map((entry, index) => ({ ...entry, path: paths[index] ?? "" })).filter((it) => it.error !== "NoNode");
}

/** @param {string} kind @param {Entry & { path: string }} child @param {boolean} isFirst @returns {Participant} */
const toParticipant = (kind, { path, stat, text = "" }, isFirst) => ({
  path,
  owner: stat?.ephemeralOwner ?? NO_OWNER,
  since: stat?.ctime ?? 0,
  ...describe(kind, isFirst, nameOf(path), text),
});

/**
 * @param {{ leases: string, lock: string }} layout
 * @param {string[]} leaseNames
 * @param {string[]} lockNames
 * @param {AbortSignal} signal
 * @returns {Promise<Recipe | undefined>}
 */
async function readSemaphore(layout, leaseNames, lockNames, signal) {
  const leases = await readChildren(layout.leases, inTurn(leaseNames), signal);
  const waiters = await readChildren(layout.lock, inTurn(lockNames), signal);

  // Curator's first waiter creates its lease early, and keeps the lock until that lease is granted.
  const [lease, waiter] = [leases.at(-1)?.stat, waiters[0]?.stat];
  const isEarly =
    lease && waiter && lease.ephemeralOwner === waiter.ephemeralOwner && BigInt(lease.cZxid) > BigInt(waiter.cZxid);
  const holders = isEarly ? leases.slice(0, -1) : leases;

  const kind = "Semaphore";
  const participants = [...holders, ...waiters].map((it, index) => toParticipant(kind, it, index < holders.length));
  const total = leaseNames.length - Number(Boolean(isEarly)) + lockNames.length;
  return participants.length > 0 ? { kind, path: layout.leases, total, participants, isMixed: false } : undefined;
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
