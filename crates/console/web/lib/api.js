// Calls the console's API in this tab's ZooKeeper session.

import { t } from "./i18n.js";
import { ensembleName } from "./session.js";

/**
 * @typedef {object} Stat
 * @property {string} cZxid
 * @property {string} mZxid
 * @property {string} pZxid
 * @property {number} ctime
 * @property {number} mtime
 * @property {number} cversion
 * @property {number} dataVersion
 * @property {number} aclVersion
 * @property {string} ephemeralOwner
 * @property {number} dataLength
 * @property {number} numChildren
 *
 * @typedef {object} Finding
 * @property {string} id
 * @property {"error" | "note" | "unchecked"} severity
 * @property {string} problem
 * @property {string} remedy
 * @property {number | null} peer
 *
 * @typedef {object} Member
 * @property {number | null} id
 * @property {string | null} address
 * @property {string} role
 * @property {string | null} zxid
 * @property {string | null} version
 * @property {string | null} error
 * @property {string | null} divergence
 * @property {Finding[]} findings
 * @property {string[]} unchecked
 * @property {number | null} lag
 * @property {number | null} latencyAvgMs
 * @property {number | null} latencyMaxMs
 * @property {number | null} connections
 * @property {number | null} znodes
 * @property {number | null} received
 * @property {number | null} processBytes
 * @property {{ dataBytes: number, latencySumMs: number, latencyCount: number } | null} metrics
 *
 * @typedef {{ timeMs: number, health: string, lackingVoters: number | null, members: Member[] }} Sample
 *
 * @typedef {object} MemberDetail
 * @property {Member} member
 * @property {boolean} hasChecks False if the member makes no checks, so that no findings say nothing.
 * @property {MaybeNumber} uptimeMs
 * @property {Record<"processBytes" | "usedBytes" | "limitBytes" | "dataBytes", MaybeNumber>} memory
 * @property {({ use: "data" | "log" } & Record<"freeBytes" | "totalBytes" | "filesBytes", MaybeNumber>)[]} disks
 * @property {{ use: "client" | "quorum", expiresMs: number }[] | null} certificates
 * @property {[string, string][] | null} settings
 * @property {string[]} disabledWords
 *
 * @typedef {object} ClusterEvent
 * @property {number} timeMs The latest time that the event can have.
 * @property {MaybeNumber} earliestMs Null if `timeMs` is exact.
 * @property {"election" | "role" | "restart" | "rejoin" | "diverged"} kind
 * @property {MaybeNumber} id
 * @property {MaybeText} address
 * @property {MaybeText} [role]
 * @property {MaybeNumber} [epoch]
 *
 * @typedef {"requestRate" | "averageLatencyMs" | "latencyMs" | "fsyncMs" | "connections" | "znodes"
 *   | "processBytes" | "dataBytes"} Measure
 *
 * @typedef {object} Past What the console's process remembers. Its times are dates.
 * @property {number} fromMs
 * @property {number} nowMs
 * @property {number} startedMs
 * @property {number} gapMs Points that are further apart have a hole between them.
 * @property {number[]} times
 * @property {({ id: MaybeNumber, address: string } & Record<Measure, MaybeNumber[]>)[]} members
 * @property {ClusterEvent[]} events Of the last 24 hours, the newest first.
 * @property {number} eventsTotal
 *
 * @typedef {number | null} MaybeNumber
 * @typedef {string | null} MaybeText
 * @typedef {{ servers: string, isReadOnly: boolean, state: string, session: MaybeText, cause: MaybeText }} Status
 * @typedef {{ stat: Stat, acl: string[], isReadable: boolean, data: MaybeText }} Znode
 * @typedef {{ id: number | null, address: string, text: string, problem: MaybeText, isDisabled: boolean }} WordResponse
 * @typedef {{ znodes: number, bytes: number, ephemerals: number, unreadable: number }} Extent
 * @typedef {{ znodes: number, skipped: number, unreadable?: number, notices?: string[] }} Outcome
 * @typedef {{ path: string, is: "left" | "right" | "other" | "counter" }} Difference
 * @typedef {Outcome & { total: number, differences: Difference[] }} Comparison
 * @typedef {Comparison & { existing: number, fingerprint: string }} CopyPreview
 *
 * @typedef {object} SessionRow A value that no member has reported is null or absent.
 * @property {string} id
 * @property {string} state
 * @property {MaybeText} [address]
 * @property {string[] | null} [identities]
 * @property {number | null} [member]
 * @property {number | null} [requestsPerSecond]
 * @property {number | null} [bytesInPerSecond]
 * @property {number | null} [bytesOutPerSecond]
 * @property {number | null} [requests]
 * @property {Record<string, number> | null} [errors] Those of its connection so far, by name.
 * @property {number | null} [errorsPerSecond]
 * @property {number | null} [queued]
 * @property {number | null} [watches]
 * @property {number | null} [ephemerals]
 * @property {number | null} [idleMs]
 * @property {number | null} [timeoutMs]
 * @property {number | null} [connectedSinceMs]
 * @property {string[]} [ephemeralPaths]
 * @property {string[]} [watchPaths]
 *
 * @typedef {{ path: string, readsPerSecond: number, writesPerSecond: number }} PathRow
 * @typedef {{ sessions: SessionRow[], total: number, paths: PathRow[], problems: string[], isDenied: boolean }} Survey
 *
 * @typedef {object} AclRefusal
 * @property {string} permission
 * @property {string} znode
 * @property {string[]} acl Its first entries.
 * @property {number} entryCount
 * @property {boolean} wrongPassword
 *
 * @typedef {object} TraceRow Its paths are the server's, without regard to the console's chroot.
 * @property {number} timeMs
 * @property {MaybeNumber} member
 * @property {MaybeText} session
 * @property {MaybeText} address
 * @property {string[]} identities
 * @property {"request" | "watch" | "session" | "limit"} kind
 * @property {string} operation
 * @property {MaybeText} path
 * @property {string} result
 * @property {number} [latencyMs] Only a request has it, and the sizes.
 * @property {number} [bytesIn]
 * @property {number} [bytesOut]
 * @property {{ count: number, operations: string[] }} [multi]
 * @property {string} [detail]
 * @property {AclRefusal} [refusal]
 * @property {string[]} [limits]
 *
 * @typedef {object} TraceNews
 * @property {TraceRow[]} rows The newest lines since the last poll, the oldest first.
 * @property {number} skipped The lines between the last poll and those.
 * @property {{ timeMs: number, text: string, isRecovery: boolean }[]} notices The latest of each member.
 * @property {boolean} isDenied
 * @property {[number, number] | null} coverage The traced members, and all. Null while the trace starts.
 * @property {boolean} hasFailed True if no member has started the trace.
 *
 * @typedef {object} PastChange
 * @property {string} zxid
 * @property {string} before The zxid to which an undo of the change returns.
 * @property {number} timeMs
 * @property {string} operation
 * @property {string} cause
 * @property {string} path
 * @property {string} session
 * @property {string} client
 * @property {string} [diff] A unified diff.
 * @property {{ before: string, count: number } | null} [others] For a deleted subtree, the other deletes in it.
 *
 * @typedef {{ changes: PastChange[], total: number, deleted: PastChange[], notes: string[] }} Timeline
 *
 * @typedef {object} UndoPlan
 * @property {string} to
 * @property {string} toText
 * @property {{ action: string, path: string, detail: string, diff?: MaybeText, seen: MaybeText }[]} rows
 * @property {number} total
 * @property {string[]} notes
 * @property {number} requests
 * @property {string} summary
 * @property {string} fingerprint
 * @property {boolean} [isApplied]
 * @property {number} [created]
 * @property {number} [preempted] The missing znodes that other clients have created first.
 *
 * @typedef {object} JobStatus
 * @property {boolean} isQueued
 * @property {number} done
 * @property {number} total
 * @property {number} deleted
 * @property {unknown} [result]
 * @property {{ kind: string, message: string }} [error]
 *
 * @typedef {object} Entry One result of a read of many paths.
 * @property {"NoNode" | "NoAuth"} [error]
 * @property {Stat} [stat]
 * @property {string[]} [names]
 * @property {string} [application] The owner of the znode, if the names reveal it.
 * @property {string} [text]
 * @property {boolean} [hasName]
 * @property {string[] | null} [excerpt] The text before a match, the match, and the text after it.
 *
 * @typedef {{
 *   open: { tab: string }, close: {}, status: Status & { ensembles: string[] }, identities: string[], cluster: Sample,
 *   word: WordResponse[], stats: Entry[], scan: Entry[], previews: Entry[],
 *   children: { stat: Stat, names: string[] }, sample: { seconds: number, counts: Record<string, number> },
 *   get: Znode, set: { stat: Stat }, "set-acl": { stat: Stat }, create: { path: string },
 *   count: Extent, delete: { znodes: number, problem: MaybeText, before: string, session: string },
 *   copy: Outcome, import: Outcome, "preview-copy": CopyPreview,
 *   "can-undo": { state: "yes" | "each" | "denied" | "no", message: MaybeText }, series: Past, member: MemberDetail,
 *   export: Outcome & { text: string }, compare: Comparison, "preview-import": CopyPreview,
 *   diff: number[][][], "set-acls": { znodes: number },
 *   "preview-acls": { rows: { path: string, acl: string[] }[], total: number, unchanged: number, fingerprint: string },
 *   digest: { id: string }, "check-yaml": { problem: string | null },
 *   "detect-charset": { charset: MaybeText }, "encode-characters": { codes: (number[] | null)[] },
 *   sessions: Survey, "close-session": SessionRow, history: Timeline, undo: UndoPlan,
 *   "space-scan": { job: number }, "space-plan": { job: number }, "space-apply": { job: number },
 *   "space-prepare": { undo: string }, "space-poll": JobStatus, "space-cancel": JobStatus,
 *   "trace-start": { trace: number }, "trace-poll": TraceNews, "trace-stop": {},
 * }} Replies
 */

/** The most paths that one request may have. */
export const BATCH = 256;

/** The owner of a znode that is not ephemeral. */
export const NO_OWNER = "0x0";

/** Deadlines of a request. Operations on subtrees take longer. */
const TIMEOUT_MS = 30_000;
const SUBTREE_TIMEOUT_MS = 600_000;
const SUBTREE_OPERATIONS = [
  "count",
  "delete",
  "copy",
  "import",
  "export",
  "compare",
  "preview-copy",
  "preview-import",
  "preview-acls",
  "set-acls",
  "history",
  "undo",
  "can-undo",
];

/** A tab has a session for each ensemble that it has shown. */
const TAB_KEY = ensembleName ? `tab/${ensembleName}` : "tab";
const USER_KEY = ensembleName ? `user/${ensembleName}` : "user";

export class ApiError extends Error {
  /** @param {string} kind @param {string} message */
  constructor(kind, message) {
    super(message);
    this.kind = kind;
  }
}

/** @param {unknown} error @param {string} kind */
export const isKind = (error, kind) => error instanceof ApiError && error.kind === kind;

/** @type {Promise<void> | undefined} */
let opening;

/**
 * Calls an operation. If the tab has no session, opens one without credentials.
 * @template {keyof Replies} Operation
 * @param {Operation} operation
 * @param {object} [body]
 * @param {AbortSignal} [signal]
 * @returns {Promise<Replies[Operation]>}
 */
export async function call(operation, body = {}, signal) {
  const tab = currentTab();
  try {
    if (tab) return await post(operation, body, signal);
  } catch (error) {
    if (!isKind(error, "NoSession")) throw error;
  }
  if (currentTab() === tab) await (opening ??= openSession().finally(() => (opening = undefined)));
  return post(operation, body, signal);
}

/**
 * Replaces the tab's session. The browser does not store the password.
 * @param {{ scheme: string, user: string, password: string }} [credentials]
 */
export async function openSession(credentials) {
  const { tab } = await post("open", credentials ?? {});
  const closed = post("close", {});
  sessionStorage.setItem(TAB_KEY, tab);
  sessionStorage.setItem(USER_KEY, credentials?.user ?? "");
  await closed;
}

/** The key of this tab's session, if it has one. */
export const currentTab = () => sessionStorage.getItem(TAB_KEY);

/** The name that was entered for this tab's session, if any. */
export const currentUser = () => sessionStorage.getItem(USER_KEY) ?? "";

/** @param {string} token */
export const setToken = (token) => sessionStorage.setItem("token", token);

/**
 * @template {keyof Replies} Operation
 * @param {Operation} operation
 * @param {object} body
 * @param {AbortSignal} [signal]
 * @returns {Promise<Replies[Operation]>}
 */
async function post(operation, body, signal) {
  const deadline = AbortSignal.timeout(SUBTREE_OPERATIONS.includes(operation) ? SUBTREE_TIMEOUT_MS : TIMEOUT_MS);
  /** @type {Record<string, string>} */
  const headers = { "Content-Type": "application/json", "X-Rookeeper-Tab": currentTab() ?? "" };
  const token = sessionStorage.getItem("token");
  if (token) headers["Authorization"] = `Bearer ${token}`;
  // A page that is closing must still be able to cancel its job, or stop its trace.
  const keepalive = operation === "space-cancel" || operation === "trace-stop";
  const request = { method: "POST", headers, body: JSON.stringify(body), keepalive };
  let response, text;
  try {
    response = await fetch(`api/${operation}`, { ...request, signal: AbortSignal.any([deadline, signal ?? deadline]) });
    text = await response.text();
  } catch {
    signal?.throwIfAborted();
    throw new ApiError("Offline", t("the console does not respond"));
  }
  if (response.headers.get("Content-Type") !== "application/json") {
    throw new ApiError("Failed", `HTTP ${response.status}: ${text.slice(0, 200)}`);
  }
  const reply = JSON.parse(text);
  if (reply.failure) throw new ApiError(reply.failure, reply.message);
  return reply;
}
