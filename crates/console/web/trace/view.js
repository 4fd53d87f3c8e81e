// The live trace of a session or a subtree.

import { call } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { dateTime, number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import {
  badge,
  button,
  card,
  checkbox,
  emptyState,
  errorNotice,
  messageOf,
  notice,
  option,
  table,
  znodeHeader,
} from "../lib/widgets.js";
import { HEADINGS, lineView } from "./line.js";

/** @import { TraceNews } from "../lib/api.js" */
/** @typedef {{ id: string } | { path: string }} Subject A session, or a subtree. */

const LINES_MAX = 500;

/** The tab of a znode. @param {HTMLElement} root @param {string} path @param {AbortSignal} signal */
export function showTrace(root, path, signal) {
  fill(root, znodeHeader(path, undefined, "trace"), traceCard({ path }, signal));
}

/** @param {Subject} subject @param {AbortSignal} signal Stops the trace. */
export function traceCard(subject, signal) {
  const [state, problems, lines] = [h("span", { role: "status" }), h("div"), new Lines("path" in subject)];
  const onlyErrors = checkbox();
  const toggle = button(t("Start trace"), () => (running ? stop() : start()), "primary");
  /** @type {AbortController | undefined} */
  let running;
  let latest = Promise.resolve();

  async function start() {
    running?.abort();
    const own = (running = new AbortController());
    toggle.textContent = t("Stop trace");
    fill(state, badge(t("Starting…")));
    fill(problems);
    lines.clear();

    const request = { ...subject, onlyErrors: onlyErrors.checked };
    const ended = AbortSignal.any([signal, own.signal]);
    const report = (/** @type {unknown} */ error) => void (ended.aborted || problems.append(errorNotice(error)));

    // The console runs only a few traces, so the previous one must have stopped.
    latest = latest.then(() => follow(request, ended, show)).catch(report);
    await latest;
    if (running === own) stop();
  }

  function stop() {
    running?.abort();
    running = undefined;
    toggle.textContent = t("Start trace");
    fill(state);
    lines.finish();
  }

  /** @param {TraceNews} news */
  function show(news) {
    if (!news.coverage) return;
    const [traced, all] = news.coverage;
    const partial = t("Tracing {traced} of {all} servers", { traced, all });
    patch(state, traced === all ? badge(t("Tracing"), "good") : badge(partial, "warn"));
    patch(problems, describeProblems(news));
    lines.add(news);
  }

  // The servers apply the filter, so that a flood of other lines cannot displace an error.
  onlyErrors.onchange = () => running && start();
  const element = card(t("Trace"), [state, option(t("Only errors"), onlyErrors), toggle], problems, lines.element);
  element.classList.add("trace");
  return element;
}

/**
 * Runs a trace until `signal` aborts. The console paces the polls, so they go on in a hidden tab.
 * @param {object} request @param {AbortSignal} signal @param {(news: TraceNews) => void} onNews
 */
async function follow(request, signal, onNews) {
  signal.throwIfAborted();

  // This request is never aborted, because only its reply has the id to stop.
  const { trace } = await call("trace-start", request);

  // If stopping fails, the trace ends for lack of polls.
  const stop = () => call("trace-stop", { trace }).catch(() => {});
  addEventListener("pagehide", stop);

  try {
    for (;;) {
      const news = await call("trace-poll", { trace }, signal);
      signal.throwIfAborted();
      onNews(news);
      if (news.hasFailed) return;
    }
  } finally {
    removeEventListener("pagehide", stop);
    await stop();
  }
}

/** @param {TraceNews} news */
function describeProblems({ notices, isDenied, hasFailed }) {
  const failure = isDenied ? t("This tab may not trace. Sign in as the superuser.") : t("No server can be traced.");
  return [
    hasFailed ? notice(failure, "bad") : isDenied && notice(t("Sign in as the superuser to see everything.")),
    ...notices.map((it) => notice(`${dateTime(it.timeMs)} · ${messageOf(it.text)}`, it.isRecovery ? "good" : "warn")),
  ];
}

/** The newest lines, without a gap, the newest first. */
class Lines {
  #table = table(HEADINGS, []);
  #groups = this.#table.getElementsByTagName("tbody");
  #footer = h("div");
  #total = 0;
  #isSubtree;
  element = h("div", {}, this.#table, this.#footer);

  /** @param {boolean} isSubtree */
  constructor(isSubtree) {
    this.#isSubtree = isSubtree;
    this.clear();
    this.finish();
  }

  clear() {
    this.#total = 0;
    this.#keep(0);
    fill(this.#footer, emptyState(t("Nothing has happened yet")));
  }

  /** @param {TraceNews} news */
  add({ rows, skipped }) {
    if (rows.length + skipped === 0) return;
    if (skipped > 0) this.#keep(0);
    this.#table.querySelector("thead")?.after(...rows.map((row) => lineView(row, this.#isSubtree)).reverse());
    this.#keep(LINES_MAX);

    this.#total += rows.length + skipped;
    const [shown, total] = [number(this.#groups.length), number(this.#total)];
    const hint = h("p", { class: "hint" }, t("Showing the newest {shown} of {total} lines.", { shown, total }));
    patch(this.#footer, this.#total > this.#groups.length && hint);
  }

  /** The lines of a stopped trace stay. Without any, this says what a trace is for. */
  finish() {
    if (this.#total > 0) return;
    const purpose = this.#isSubtree
      ? t("A trace shows the requests and watches of other clients in this subtree, and explains each refusal.")
      : t("A trace shows the requests and watches of this session, and explains each refusal.");
    fill(this.#footer, emptyState(t("Not tracing"), purpose));
  }

  /** @param {number} count */
  #keep(count) {
    for (const group of [...this.#groups].slice(count)) group.remove();
    this.#table.hidden = this.#groups.length === 0;
  }
}
