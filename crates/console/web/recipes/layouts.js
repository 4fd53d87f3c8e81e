// What the names of znodes reveal about a recipe. Many applications use similar names for other things.

import { decodeName, decodePath } from "../lib/paths.js";
import { parseDubbo } from "./services.js";

/** The names of the children of each recipe that is known by them. */
const NAMES = Object.entries({
  // Not ClickHouse's `block-` or `abandonable_lock-`, which only reserve numbers.
  Lock: /((^|-)lock[-_]|__r?lock__|__READ__|__WRIT__)-?\d{9,10}$/,
  Election: /(^|-)(latch-|n_|candidate[-_]?)-?\d{9,10}$/,
  Semaphore: /(^|-)lease--?\d{9,10}$/,
  Queue: /^(queue-(\|.*\||[01][0-9A-F]{8})?|qn-|entry-\d{3}-)-?\d{9,10}$/,
});

/** `rookeeper elect`, Curator's `LeaderSelector` and kazoo's `Election` have the znodes of a plain lock. */
export const LOCK_OR_ELECTION = "LockOrElection";

/** A ClickHouse replica works on its tasks in any order. */
const REPLICATION_TASKS = /\/replicas\/[^/]+\/queue$/;

/**
 * The kind of recipe that the names of a znode's children reveal, and the names that take part.
 * @param {string} path
 * @param {string[]} all
 * @param {string} [application] The owner of the znode.
 * @returns {{ kind?: string, names: string[] }}
 */
export function kindByNames(path, all, application) {
  if (application === "Dubbo" && all.some(parseDubbo)) {
    return { kind: "Dubbo", names: all.filter(parseDubbo) };
  }
  const [kind, pattern] = NAMES.find(([, it]) => all.some((name) => it.test(name))) ?? [];
  if (!kind || !pattern || REPLICATION_TASKS.test(path)) return { names: all };
  const names = all.filter((name) => pattern.test(name));
  return { kind: kind === "Lock" && !names.some(isReaderOrWriter) ? LOCK_OR_ELECTION : kind, names };
}

/** Kazoo's semaphore has its lock beside its leases, at their path with this suffix. */
const KAZOO_LOCK = "-__lock__";

/**
 * A semaphore has a directory of leases, and a lock at which its waiters queue. Returns both paths, if `path` with the
 * children `names` may be one of the two.
 * @param {string} path
 * @param {string[]} names
 */
export function semaphoreLayout(path, names) {
  const [, parent] = /^(.*)\/(leases|locks)$/.exec(path) ?? [];
  const isKazoo = names.length > 0 && names.every((name) => /^[0-9a-f]{32}$/.test(name));
  if (isKazoo) return { leases: path, lock: path + KAZOO_LOCK };
  if (path.endsWith(KAZOO_LOCK)) return { leases: path.slice(0, -KAZOO_LOCK.length), lock: path };
  const isCurator = parent !== undefined && names.every((name) => /-(lease|lock)--?\d{9,10}$/.test(name));
  return isCurator ? { leases: `${parent}/leases`, lock: `${parent}/locks` } : undefined;
}

/** The names of the locks and elections of Curator and kazoo. Each kind waits only for its own. */
const WAITERS = [/-lock--?\d{9,10}$/, /latch--?\d{9,10}$/, /__(READ|WRIT)__-?\d{9,10}$/, /__r?lock__-?\d{9,10}$/];

/** True if a path can have two holders or leaders. @param {string[]} names */
export const mixesKinds = (names) => WAITERS.filter((kind) => names.some((name) => kind.test(name))).length > 1;

/** @param {string} name */
const isReaderOrWriter = (name) => isReader(name) || /__WRIT__|(^|[-_])write-lock[-_]/.test(name);

/** @param {string} name */
export const isReader = (name) => /__READ__|__rlock__|(^|[-_])read-lock[-_]/.test(name);

/**
 * False if ephemeral children are numbered for another purpose, or if one alone marks a role or a state.
 * @param {string[]} names
 */
export function mayBeGroup(names) {
  const isMarker = /^(leader|master|controller|owner|(is_)?active|(.*[-_])?lock|.*Lock)$/.test(names[0] ?? "");
  const isNumbered = names.some((it) => /(?<!\d)0\d{9}$|^block-\d+$/.test(it) && !MEMBER.test(it));
  const isTableLock = names.some((it) => /^(read|write)-.*\d{10}$/.test(it));
  return !isNumbered && !isTableLock && !(isMarker && names.length === 1);
}

/** The sequential names that members give themselves. */
const MEMBER = /member|server|node|worker|instance|host|:\d/i;

/** The counter is signed, and becomes negative when it overflows. @param {string} name */
const sequenceOf = (name) => Number(/((?<=[-_|])-\d{9,10}|\d{10})$/.exec(name)?.[0]);

/** An item's priority or due time. An id between the bars does not count. @param {string} name */
function rankOf(name) {
  const match = /^(?:queue-\|([0-9A-F]{11})\||queue-([01][0-9A-F]{8})(?=.{10})|entry-(\d{3})-)/.exec(name);
  return parseInt(match?.slice(1).join("") ?? "0", 16);
}

/** Puts waiters or items in the order in which their turns come. @param {string[]} names */
export function inTurn(names) {
  const keyed = names.toSorted().map((name) => ({ name, rank: rankOf(name), sequence: sequenceOf(name) }));
  return keyed.sort((one, other) => one.rank - other.rank || one.sequence - other.sequence).map((it) => it.name);
}

const NATURAL_ORDER = new Intl.Collator("en", { numeric: true });

/** Sorts names or paths as they are shown, with 2 before 10. @param {string[]} names */
export function inNaturalOrder(names) {
  const keyed = names.map((name) => ({ name, shown: decodePath(name) }));
  return keyed.sort((one, other) => NATURAL_ORDER.compare(one.shown, other.shown)).map((it) => it.name);
}

/** Solr's candidates have no data; they are called `SESSION-NAME-n_NUMBER`. @param {string} name */
export const candidateOf = (name) => decodeName(/^-?\d+-(.+)-n_\d+$/.exec(name)?.[1] ?? "");
