// The recipes page: finds the locks, elections, queues, groups and services in the tree.

import { fill, h, patch } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { normalize } from "../lib/paths.js";
import { poll } from "../lib/poll.js";
import { button, emptyState, showError, field, loading, select, textInput, truncation } from "../lib/widgets.js";
import { Scan } from "./scan.js";
import { recipeCard } from "./view.js";

/** The scan pauses after this many znodes. */
const SCAN_PAGE = 5000;

const SHOWN_PAGE = 30;
const REFRESH_MS = 2000;

/** Refreshing waits a millisecond longer for this many children that it has listed. */
const NAMES_PER_MS = 10;

/** A repeated scan waits this much longer for each znode that the last one has read. */
const RESCAN_MS_PER_ZNODE = 2;

const KINDS = {
  "": t("All"),
  Lock: t("Locks"),
  Election: t("Elections"),
  Semaphore: t("Semaphores"),
  Queue: t("Queues"),
  Member: t("Groups and services"),
};

/** @type {import("../lib/routes.js").Page} */
export function recipesPage(root, { query }, signal) {
  const [start, kind] = [
    textInput(query.get("under") ?? "/", { class: "mono" }),
    select(KINDS, query.get("kind") ?? ""),
  ];
  const output = h("div", { class: "stack" });
  let running = new AbortController();
  function scan() {
    const under = normalize(start.value);
    history.replaceState(null, "", `#/recipes?${new URLSearchParams({ under, kind: kind.value })}`);
    running.abort();
    running = new AbortController();
    showRecipes(output, under, kind.value, AbortSignal.any([signal, running.signal]));
  }
  const form = h(
    "form",
    { class: "card toolbar" },
    field(t("Under"), start),
    field(t("Kind"), kind),
    h("button", { class: "primary" }, t("Scan")),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    scan();
  });
  kind.onchange = scan;
  fill(root, form, output);
  scan();
}

const noRecipes = () =>
  emptyState(
    t("No recipes found"),
    t("Locks, elections, queues, groups and services appear here while they have participants."),
  );

/** @param {HTMLElement} output @param {string} under @param {string} wanted @param {AbortSignal} signal */
function showRecipes(output, under, wanted, signal) {
  let scan = new Scan(under, wanted);
  const [status, problem] = [h("p", { class: "hint", role: "status" }), h("div")];
  const list = h("div", { class: "stack" }, loading());
  let [isScanning, listed, shownMax, rescanAt] = [true, 0, SHOWN_PAGE, 0];
  const more = h("div", { hidden: true }, button(t("Show more"), showMore));
  fill(output, status, problem, list, more);
  const progress = () => ({ visited: number(scan.walk.visited), found: number(scan.walk.found) });

  function showMore() {
    shownMax += SHOWN_PAGE;
    refresh();
  }

  async function advance() {
    isScanning = true;
    const showProgress = () => fill(status, t("Scanning: {visited} of {found} znodes", progress()));
    // After an error, the next refresh starts anew, and shows it if it lasts.
    await scan.advance(SCAN_PAGE, signal, showProgress).then(finishScan, () => (rescanAt = 0));
    isScanning = false;
    refresh();
  }

  /** Reads as much of the tree again, to find the recipes that have appeared. */
  async function rescan() {
    const [visited, next] = [scan.walk.visited, new Scan(under, wanted)];
    await next.advance(Math.max(visited, SCAN_PAGE), signal);
    // The user may have continued the scan meanwhile.
    if (isScanning || scan.walk.visited !== visited) return;
    scan = next;
    finishScan();
  }

  function finishScan() {
    const { visited, unreadable, isDone } = scan.walk;
    rescanAt = performance.now() + REFRESH_MS + visited * RESCAN_MS_PER_ZNODE;
    const skipped = unreadable > 0 && t("Not readable: {count}.", { count: number(unreadable) });
    const summary = t("Scanned {visited} of {found} znodes.", progress());
    patch(status, summary, " ", skipped, " ", !isDone && button(t("Continue"), advance));
  }

  async function update() {
    if (isScanning) return;
    if (performance.now() >= rescanAt) await rescan();
    const { recipes, hasMore } = await scan.read(shownMax, signal);
    listed = recipes.reduce((sum, recipe) => sum + recipe.total, 0);
    fill(problem);
    more.hidden = !hasMore;
    const cards = recipes.length > 0 ? recipes.map(recipeCard) : noRecipes();
    patch(list, cards, hasMore && truncation(recipes.length, scan.candidates.size));
  }

  const refresh = poll(
    signal,
    () => REFRESH_MS + listed / NAMES_PER_MS,
    update,
    (error) => showError(problem, error),
  );
  advance();
}
