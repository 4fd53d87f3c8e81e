// The sessions page: the busiest clients and paths, or one session.

import { call } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { dateTime, number, visible } from "../lib/format.js";
import { poll } from "../lib/poll.js";
import { chroot, session } from "../lib/session.js";
import {
  badge,
  button,
  card,
  emptyState,
  errorNotice,
  showError,
  facts,
  loading,
  notice,
  sessionLink,
  table,
  textInput,
  truncation,
  znodeLink,
} from "../lib/widgets.js";
import { SessionsModel } from "./model.js";

const REFRESH_MS = 2000;
const ROWS_MAX = 200;
const TOP_PATHS = 10;

/** @type {import("../lib/routes.js").Page} */
export function sessionsPage(root, route, signal) {
  const [model, problems, content] = [
    new SessionsModel(),
    h("div", { class: "stack" }),
    h("div", { class: "stack" }, loading()),
  ];
  const id = route.path.slice(1);
  const draw = id ? () => patch(content, describeSession(model, id)) : overview(model, content, signal);
  fill(root, problems, content);
  async function update() {
    await model.refresh(signal);
    patch(
      problems,
      model.problems.map((text) => notice(text)),
    );
    draw();
  }
  poll(
    signal,
    () => REFRESH_MS,
    update,
    (error) => showError(problems, error),
  );
}

/** Servers report paths without regard to the console's chroot. @param {string} path */
function serverPathLink(path) {
  const isInside = `${path}/`.startsWith(`${chroot()}/`);
  return isInside ? znodeLink(path.slice(chroot().length) || "/", path) : h("span", { class: "mono" }, visible(path));
}

/** @param {string} id */
const ownBadge = (id) => id === session.session && badge("this tab");

/** @param {SessionsModel} model @param {HTMLElement} content @param {AbortSignal} signal */
function overview(model, content, signal) {
  const filter = textInput("", {
    type: "search",
    "aria-label": "Filter",
    placeholder: "Filter by session, address or path",
    oninput: draw,
  });
  const [list, namespaces, watched] = [h("div"), h("div"), h("div")];
  function draw() {
    if (!list.isConnected) {
      const columns = h(
        "div",
        { class: "columns" },
        card("Busiest subtrees", [], namespaces),
        card("Most watched znodes", [], watched),
      );
      fill(content, card("Sessions, busiest first", [filter], list), columns, writeSampler(signal));
    }
    patch(list, listSessions(model, filter.value.trim()));
    patch(namespaces, listNamespaces(model));
    patch(watched, listWatched(model));
  }
  return draw;
}

/** @param {SessionsModel} model @param {string} text */
function listSessions({ ids, connections, ephemerals, watches, requests }, text) {
  const terms = (/** @type {string} */ id) => [
    id,
    connections.get(id)?.client,
    ...(ephemerals.get(id) ?? []),
    ...(watches.get(id) ?? []),
  ];
  const matching = text ? ids.filter((id) => terms(id).some((term) => term?.includes(text))) : ids;
  if (matching.length === 0) return [emptyState(text ? "No session matches" : "No sessions are known")];
  const rows = matching
    .slice(0, ROWS_MAX)
    .map((id) => [
      h("span", { class: "nowrap" }, sessionLink(id), " ", ownBadge(id)),
      h("span", { class: "mono nowrap" }, connections.get(id)?.client ?? "–"),
      h("span", { class: "nowrap" }, connections.get(id)?.server ?? "–"),
      number(requests.perSecond.get(id)),
      number(requests.totals.get(id)),
      number(ephemerals.get(id)?.size ?? 0),
      number(watches.get(id)?.size ?? 0),
    ]);
  const headings = ["Session", "Client", "Server", "#Requests/s", "#Requests", "#Ephemerals", "#Watches"];
  return [table(headings, rows), truncation(rows.length, matching.length)];
}

/** @param {SessionsModel} model */
function listNamespaces({ reads, writes }) {
  const rate = (/** @type {string} */ path) => (reads.perSecond.get(path) ?? 0) + (writes.perSecond.get(path) ?? 0);
  const paths = [...new Set([...reads.totals.keys(), ...writes.totals.keys()])].sort(
    (one, other) => rate(other) - rate(one),
  );
  const rows = paths
    .slice(0, TOP_PATHS)
    .map((it) => [serverPathLink(it), number(reads.perSecond.get(it)), number(writes.perSecond.get(it))]);
  return rows.length > 0 ? table(["Path", "#Reads/s", "#Writes/s"], rows) : emptyState("No traffic is known");
}

/** @param {Iterable<[string, number]>} counts */
const largest = (counts) => [...counts].sort((one, other) => other[1] - one[1]).slice(0, TOP_PATHS);

/** @param {SessionsModel} model */
function listWatched({ watches }) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const paths of watches.values()) for (const path of paths) counts.set(path, (counts.get(path) ?? 0) + 1);
  const rows = largest(counts).map(([path, sessions]) => [serverPathLink(path), number(sessions)]);
  return rows.length > 0 ? table(["Path", "#Sessions"], rows) : emptyState("No data watches are known");
}

/** @param {AbortSignal} signal */
function writeSampler(signal) {
  const output = h("div", {}, emptyState("Not sampled", "A sample watches all writes for three seconds."));
  const start = button("Sample writes", async () => {
    start.disabled = true;
    fill(output, loading());
    try {
      const { seconds, counts } = await call("sample", {}, signal);
      const rows = largest(Object.entries(counts)).map(([path, writes]) => [znodeLink(path), number(writes / seconds)]);
      fill(output, rows.length > 0 ? table(["Path", "#Writes/s"], rows) : emptyState("No readable znode was written"));
    } catch (error) {
      fill(output, errorNotice(error));
    }
    start.disabled = false;
  });
  return card("Most written znodes", [start], output);
}

/** @param {SessionsModel} model @param {string} id */
function describeSession({ connections, ephemerals, watches, requests }, id) {
  const connection = connections.get(id);
  /** @param {Set<string> | undefined} paths @param {string} none */
  function listPaths(paths, none) {
    if (!paths?.size) return [emptyState(none)];
    const shown = [...paths].sort().slice(0, ROWS_MAX);
    return [
      h(
        "ul",
        { class: "paths" },
        shown.map((path) => h("li", {}, serverPathLink(path))),
      ),
      truncation(shown.length, paths.size),
    ];
  }
  const details =
    connection &&
    facts([
      ["Client", h("span", { class: "mono" }, connection.client)],
      ["Connected to", connection.server],
      ["Since", dateTime(connection.since)],
      ["Timeout", `${number(connection.timeoutMs / 1000)} s`],
      ["Requests", number(connection.requests)],
      ["Requests/s", number(requests.perSecond.get(id))],
      ["Average latency", `${number(connection.latencyMs)} ms`],
      ["Last operation", connection.lastOperation],
    ]);
  return [
    card(
      h("span", {}, "Session ", h("span", { class: "mono" }, visible(id)), " ", ownBadge(id)),
      [h("a", { href: "#/sessions" }, "All sessions")],
      details ??
        emptyState(
          "No connection is known",
          "The session has ended, is reconnecting, or is on a server that does not report it.",
        ),
    ),
    h(
      "div",
      { class: "columns" },
      card("Ephemeral znodes", [], listPaths(ephemerals.get(id), "No ephemeral znodes are known")),
      card("Data watches", [], listPaths(watches.get(id), "No data watches are known")),
    ),
  ];
}
