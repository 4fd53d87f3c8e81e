// Follows the present state of the members, for the header and the cluster page.

import { call } from "../lib/api.js";
import { t } from "../lib/i18n.js";
import { poll } from "../lib/poll.js";
import { badge } from "../lib/widgets.js";

/** @import { Member, Sample } from "../lib/api.js" */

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

/** @type {Record<string, string>} */
const TONES = {
  healthy: "good",
  diverged: "bad",
  unavailable: "bad",
  unreachable: "bad",
  leader: "accent",
  standalone: "accent",
  follower: "good",
  observer: "good",
  down: "bad",
};

/** @param {string} state The health of an ensemble, or the role of a member. */
export const stateName = (state) => STATES.get(state) ?? state;

/** @param {string} state The health of an ensemble, or the role of a member. */
export const stateBadge = (state) => badge(stateName(state), TONES[state] ?? "warn");

/** @param {Pick<Member, "role">} member */
export const isServing = (member) => ["leader", "follower", "observer", "standalone"].includes(member.role);

/** @param {Pick<Member, "id" | "address">} member */
export const memberName = ({ id, address }) => (id === null ? (address ?? "") : t("Server {id}", { id }));

/** @param {string} zxid */
export const epochOf = (zxid) => Number(BigInt(zxid) >> 32n);

/** The member that orders writes. @param {Sample} sample */
export const primaryOf = (sample) => sample.members.find((it) => it.role === "leader" || it.role === "standalone");

class Monitor {
  /** @type {Sample | undefined} */
  latest;
  /** The sample before the latest. @type {Sample | undefined} */
  previous;
  /** @type {(() => void) | undefined} */
  #onSample;
  #refresh = () => {};

  /** @param {() => void} onSample */
  start(onSample) {
    const draw = () => {
      onSample();
      this.#onSample?.();
    };
    const task = async () => {
      this.#add(await call("cluster", { withMetrics: Boolean(this.#onSample) }));
      draw();
    };
    const interval = () => (this.#onSample ? INTERVAL_MS : BACKGROUND_INTERVAL_MS);
    // The header reports the cause.
    this.#refresh = poll(new AbortController().signal, interval, task, () => {
      this.#forgetStates();
      draw();
    });
  }

  /** Without the console, nothing is known about the members. It may have ended with its server. */
  #forgetStates() {
    if (!this.latest) return;
    const unknown = { role: "unknown", zxid: null, lag: null, latencyAvgMs: null, connections: null };
    const members = this.latest.members.map((it) => ({ ...it, ...unknown, findings: [], unchecked: [] }));
    [this.latest, this.previous] = [{ timeMs: -1, health: "unknown", lackingVoters: null, members }, undefined];
  }

  /** Samples often and in detail until `signal` aborts. @param {() => void} onSample @param {AbortSignal} signal */
  follow(onSample, signal) {
    this.#onSample = onSample;
    signal.addEventListener("abort", () => (this.#onSample = undefined));
    this.#refresh();
  }

  /** @param {Sample} sample */
  #add(sample) {
    if (this.latest?.timeMs === sample.timeMs) return;
    this.previous = this.latest;
    this.latest = sample;
  }
}

export const monitor = new Monitor();
