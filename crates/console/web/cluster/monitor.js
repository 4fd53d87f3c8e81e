// Samples the members, and keeps their recent history for the plots and the list of events.

import { call } from "../lib/api.js";
import { t } from "../lib/i18n.js";
import { poll } from "../lib/poll.js";

/** @import { Member, Sample } from "../lib/api.js" */
/** @typedef {{ timeMs: number, date: number, text: string, tone: string }} ClusterEvent */

export const HISTORY_MS = 300_000;
const EVENTS_MAX = 50;

/** The intervals while the cluster page is shown, and while only the header is. */
const INTERVAL_MS = 1000;
const BACKGROUND_INTERVAL_MS = 5000;

const STATES = new Map([
  ["healthy", t("healthy")],
  ["degraded", t("degraded")],
  ["diverged", t("diverged")],
  ["unavailable", t("unavailable")],
  ["unreachable", t("unreachable")],
  ["leader", t("leader")],
  ["follower", t("follower")],
  ["observer", t("observer")],
  ["standalone", t("standalone")],
  ["read-only", t("read-only")],
  ["not-serving", t("not serving")],
  ["down", t("down")],
  ["unknown", t("unknown")],
]);

/** @param {string} state The health of an ensemble, or the role of a member. */
export const stateName = (state) => STATES.get(state) ?? state;

/** @param {Member} member */
export const isServing = (member) => ["leader", "follower", "observer", "standalone"].includes(member.role);

/** @param {Member} member */
export const memberName = ({ id, address }) => (id === null ? (address ?? "") : t("Server {id}", { id }));

/** @param {string} zxid */
export const epochOf = (zxid) => Number(BigInt(zxid) >> 32n);

/** The member that orders writes. @param {Sample} sample */
export const primaryOf = (sample) => sample.members.find((it) => it.role === "leader" || it.role === "standalone");

/** The same member in another sample. @param {Member} member @param {Sample | undefined} sample */
export const findIn = (member, sample) =>
  sample?.members.find((it) => (member.address ? it.address === member.address : it.id === member.id));

class Monitor {
  /** @type {Sample[]} */
  samples = [];
  /** The newest first. @type {ClusterEvent[]} */
  events = [];
  /** @type {(() => void) | undefined} */
  #onSample;
  #refresh = () => {};

  get latest() {
    return this.samples.at(-1);
  }

  /** @param {() => void} onSample */
  start(onSample) {
    const task = async () => {
      this.#add(await call("cluster", { withMetrics: Boolean(this.#onSample) }));
      onSample();
      this.#onSample?.();
    };
    const interval = () => (this.#onSample ? INTERVAL_MS : BACKGROUND_INTERVAL_MS);
    // The header reports that the console is unreachable.
    this.#refresh = poll(new AbortController().signal, interval, task, () => {});
  }

  /** Samples often and in detail until `signal` aborts. @param {() => void} onSample @param {AbortSignal} signal */
  follow(onSample, signal) {
    this.#onSample = onSample;
    signal.addEventListener("abort", () => (this.#onSample = undefined));
    this.#refresh();
  }

  /** @param {Sample} sample */
  #add(sample) {
    const last = this.latest;
    if (last?.timeMs === sample.timeMs) return;
    const changes = sample.members.flatMap((member) => describeChange(findIn(member, last), member) ?? []);
    // Within one sample, an election follows the outage that caused it.
    changes.sort((one, other) => Number(one.tone === "accent") - Number(other.tone === "accent"));
    const events = changes.map((change) => ({ ...change, timeMs: sample.timeMs, date: Date.now() }));
    this.events = [...events.reverse(), ...this.events].slice(0, EVENTS_MAX);
    // The time starts anew when the console restarts.
    const isRecent = (/** @type {Sample} */ it) => it.timeMs < sample.timeMs && it.timeMs > sample.timeMs - HISTORY_MS;
    this.samples = [...this.samples.filter(isRecent), sample];
  }
}

/** @param {Member | undefined} before @param {Member} now */
function describeChange(before, now) {
  if (!before) return undefined;
  const [name, role] = [memberName(now), stateName(now.role)];
  if (now.divergence && !before.divergence) return { text: t("{name} has diverged", { name }), tone: "bad" };
  if (now.role === "leader" && now.zxid) {
    const isNew = before.role !== "leader" || epochOf(before.zxid ?? "0") !== epochOf(now.zxid);
    const text = t("{name} became the leader in epoch {epoch}", { name, epoch: epochOf(now.zxid) });
    return isNew ? { text, tone: "accent" } : undefined;
  }
  if (before.role === now.role) return undefined;
  if (isServing(now)) return { text: t("{name} is serving as {role}", { name, role }), tone: "good" };
  if (now.role === "down") return { text: t("{name} is down", { name }), tone: "bad" };
  return { text: t("{name} is {role}", { name, role }), tone: "warn" };
}

export const monitor = new Monitor();
