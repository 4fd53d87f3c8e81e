// The sessions page: the busiest clients and paths, or one session.

import { call } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { poll } from "../lib/poll.js";
import {
  button,
  card,
  emptyState,
  errorNotice,
  showError,
  loading,
  messageOf,
  notice,
  numeric,
  select,
  sessionLink,
  table,
  textInput,
  truncation,
  znodeLink,
} from "../lib/widgets.js";
import { byteRate, errorsOf, identitiesOf, serverPathLink, sessionBadge } from "./cells.js";
import { sessionView } from "./detail.js";
import { ROWS_MAX, SessionsModel } from "./model.js";

/** @import { SessionRow } from "../lib/api.js" */

const REFRESH_MS = 2000;
const TYPING_MS = 250;
const TOP_PATHS = 10;
const TRAFFIC_HEADINGS = [t("Path"), numeric(t("Reads/s")), numeric(t("Writes/s"))];

const ORDERS = {
  requests: t("Most requests"),
  bytes: t("Most bytes"),
  errors: t("Most errors"),
  watches: t("Most watches"),
  ephemerals: t("Most ephemerals"),
};

/** @type {import("../lib/routes.js").Page} */
export function sessionsPage(root, route, signal) {
  const id = route.path.slice(1);
  const model = new SessionsModel(id || undefined);
  const sort = route.query.get("sort") ?? "";
  [model.filter, model.sort] = [route.query.get("filter") ?? "", Object.hasOwn(ORDERS, sort) ? sort : model.sort];
  const [problems, content] = [h("div", { class: "stack" }), h("div", { class: "stack" }, loading())];
  const refresh = poll(
    signal,
    () => REFRESH_MS,
    update,
    (error) => showError(problems, error),
  );
  const draw = id ? sessionView(model, id, content, signal) : overview(model, content, refresh, signal);
  fill(root, problems, content);
  async function update() {
    await model.refresh(signal);
    const lines = model.problems.flatMap((text, index) => [index > 0 && h("br"), messageOf(text)]);
    patch(problems, lines.length > 0 && notice(h("span", {}, lines)));
    draw();
  }
}

/** @param {SessionsModel} model @param {() => void} refresh */
function controls(model, refresh) {
  let timer = 0;
  const placeholder = t("Session, address, identity or path");
  const filter = textInput(model.filter, { type: "search", "aria-label": t("Filter"), placeholder });
  const sort = select(ORDERS, model.sort);
  sort.ariaLabel = t("Order");
  filter.oninput = sort.oninput = () => {
    [model.filter, model.sort] = [filter.value.trim(), sort.value];
    history.replaceState(null, "", `#/sessions?${new URLSearchParams({ filter: model.filter, sort: model.sort })}`);
    clearTimeout(timer);
    timer = setTimeout(refresh, TYPING_MS);
  };
  return [filter, sort];
}

/** @param {SessionsModel} model @param {HTMLElement} content @param {() => void} refresh @param {AbortSignal} signal */
function overview(model, content, refresh, signal) {
  const [list, columns] = [h("div", { class: "session-list" }), h("div", { class: "columns" })];
  /** @type {{ query: string, rows: SessionRow[] }} */
  let shown = { query: "", rows: [] };
  return () => {
    if (!list.isConnected) {
      fill(content, card(t("Sessions"), controls(model, refresh), list), columns, writeSampler(signal));
    }
    const isInUse = list.matches(":hover, :focus-within") && shown.query === model.query;
    shown = { query: model.query, rows: isInUse ? inSamePlaces(shown.rows, model.rows) : model.rows };
    patch(list, listSessions(model, shown.rows));
    patch(
      columns,
      (model.isComplete || model.survey.paths.length > 0) && card(t("Busiest znodes"), [], listBusiest(model)),
      model.has("mntr") && card(t("Busiest subtrees"), [], listNamespaces(model)),
      model.has("wchc") && card(t("Most watched znodes"), [], listWatched(model)),
    );
  };
}

/**
 * Keeps each row in its place, so that a click reaches the session that the user has aimed at. One that is no longer
 * listed keeps only its id.
 * @param {SessionRow[]} shown @param {SessionRow[]} current
 */
function inSamePlaces(shown, current) {
  const rows = new Map(shown.map(({ id }) => [id, /** @type {SessionRow} */ ({ id, state: "unknown" })]));
  for (const row of current) rows.set(row.id, row);
  return [...rows.values()].slice(0, ROWS_MAX);
}

/** @param {SessionsModel} model @param {SessionRow[]} rows */
function listSessions({ survey, filter }, rows) {
  if (rows.length === 0) return [emptyState(filter ? t("No session matches") : t("No sessions are known"))];
  const cells = rows
    .slice(0, ROWS_MAX)
    .map((row) => [
      h("span", { class: "nowrap" }, sessionLink(row.id), " ", sessionBadge(row)),
      h("span", { class: "mono nowrap" }, row.address ?? "–"),
      identitiesOf(row),
      String(row.member ?? "–"),
      number(row.requestsPerSecond),
      byteRate(row.bytesInPerSecond),
      byteRate(row.bytesOutPerSecond),
      number(row.ephemerals),
      number(row.watches),
      number(row.errorsPerSecond),
      errorsOf(row),
    ]);
  const figures = [t("Requests/s"), t("In/s"), t("Out/s"), t("Ephemerals"), t("Watches"), t("Errors/s")].map(numeric);
  return [
    table([t("Session"), t("Client"), t("Identities"), t("Server"), ...figures, t("Errors")], cells),
    truncation(cells.length, Math.max(survey.total, rows.length)),
  ];
}

/** @param {SessionsModel} model */
function listBusiest({ survey: { paths } }) {
  const rows = paths.map((it) => [serverPathLink(it.path), number(it.readsPerSecond), number(it.writesPerSecond)]);
  return rows.length > 0 ? table(TRAFFIC_HEADINGS, rows) : emptyState(t("No recent requests"));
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
  return rows.length > 0 ? table(TRAFFIC_HEADINGS, rows) : emptyState(t("No traffic is known"));
}

/** @param {Iterable<[string, number]>} counts */
const largest = (counts) => [...counts].sort((one, other) => other[1] - one[1]).slice(0, TOP_PATHS);

/** @param {SessionsModel} model */
function listWatched({ watches }) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const paths of watches.values()) for (const path of paths) counts.set(path, (counts.get(path) ?? 0) + 1);
  const rows = largest(counts).map(([path, sessions]) => [serverPathLink(path), number(sessions)]);
  const headings = [t("Path"), numeric(t("Sessions"))];
  return rows.length > 0 ? table(headings, rows) : emptyState(t("No data watches are known"));
}

/** @param {AbortSignal} signal */
function writeSampler(signal) {
  const output = h("div", {}, emptyState(t("Not sampled"), t("A sample watches all writes for three seconds.")));
  const start = button(t("Sample writes"), async () => {
    start.disabled = true;
    fill(output, loading());
    try {
      const { seconds, counts } = await call("sample", {}, signal);
      const rows = largest(Object.entries(counts)).map(([path, writes]) => [znodeLink(path), number(writes / seconds)]);
      const headings = [t("Path"), numeric(t("Writes/s"))];
      fill(output, rows.length > 0 ? table(headings, rows) : emptyState(t("No readable znode was written")));
    } catch (error) {
      fill(output, errorNotice(error));
    }
    start.disabled = false;
  });
  return card(t("Most written znodes"), [start], output);
}
