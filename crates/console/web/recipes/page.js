// The recipes page: finds the locks, elections, queues, groups and services in the tree.

import { fill, h, patch } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { nameOf, normalize, parentOf } from "../lib/paths.js";
import { poll } from "../lib/poll.js";
import { Walk } from "../lib/walk.js";
import {
  button,
  emptyState,
  errorNotice,
  showError,
  field,
  loading,
  select,
  textInput,
  truncation,
} from "../lib/widgets.js";
import { LOCK_OR_ELECTION, inNaturalOrder, kindByNames } from "./layouts.js";
import { mayBeMember, readRecipe } from "./recognize.js";
import { recipeCard } from "./view.js";

/** The scan pauses after this many znodes. */
const SCAN_PAGE = 5000;

const SHOWN_PAGE = 30;
const REFRESH_MS = 2000;

/** Refreshing waits a millisecond longer for this many children that it has listed. */
const NAMES_PER_MS = 10;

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
    showRecipes(output, new Walk(under), kind.value, AbortSignal.any([signal, running.signal]));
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

/** @param {HTMLElement} output @param {Walk} walk @param {string} wanted @param {AbortSignal} signal */
function showRecipes(output, walk, wanted, signal) {
  /** The znodes whose children look like a recipe. @type {Set<string>} */
  const candidates = new Set();
  const [status, problem, list] = [
    h("p", { class: "hint", role: "status" }),
    h("div"),
    h("div", { class: "stack" }, loading()),
  ];
  let [isScanning, listed, shownMax] = [true, 0, SHOWN_PAGE];
  const more = h("div", { hidden: true }, button(t("Show more"), showMore));
  fill(output, status, problem, list, more);
  const progress = () => ({ visited: number(walk.visited), found: number(walk.found) });

  function showMore() {
    shownMax += SHOWN_PAGE;
    refresh();
  }

  async function scan() {
    isScanning = true;
    try {
      for (const limit = walk.visited + SCAN_PAGE; !walk.isDone && walk.visited < limit;) {
        fill(status, t("Scanning: {visited} of {found} znodes", progress()));
        await walk.step((path, entry) => collect(candidates, wanted, path, entry), signal);
      }
    } catch (error) {
      output.insertBefore(errorNotice(error), problem);
    }
    isScanning = false;
    const skipped = walk.unreadable > 0 && t("Not readable: {count}.", { count: number(walk.unreadable) });
    fill(
      status,
      t("Scanned {visited} of {found} znodes.", progress()),
      " ",
      skipped,
      " ",
      !walk.isDone && button(t("Continue"), scan),
    );
    refresh();
  }

  async function update() {
    if (isScanning) return;
    const paths = inNaturalOrder([...candidates]);
    const recipes = [];
    let next = 0;
    for (; next < paths.length && recipes.length < shownMax; next++) {
      const recipe = await readRecipe(paths[next] ?? "", signal);
      if (recipe) recipes.push(recipe);
    }
    listed = recipes.reduce((sum, recipe) => sum + recipe.total, 0);
    fill(problem);
    more.hidden = next === paths.length;
    patch(
      list,
      recipes.length > 0 ? recipes.map(recipeCard) : noRecipes(),
      next < paths.length && truncation(recipes.length, paths.length),
    );
  }

  const refresh = poll(
    signal,
    () => REFRESH_MS + listed / NAMES_PER_MS,
    update,
    (error) => showError(problem, error),
  );
  scan();
}

/** @param {string} kind @param {string} wanted A choice of the filter. */
function isOfKind(kind, wanted) {
  if (kind === LOCK_OR_ELECTION) return wanted === "Lock" || wanted === "Election";
  return kind === "Dubbo" ? wanted === "Member" : wanted === kind;
}

/**
 * Adds the znode or its parent to the candidates. Returns whether its children need a visit.
 * @param {Set<string>} candidates
 * @param {string} wanted
 * @param {string} path
 * @param {import("../lib/api.js").Entry} entry
 */
function collect(candidates, wanted, path, entry) {
  const { kind, names } = kindByNames(path, entry.names ?? [], entry.application);
  if (kind && (!wanted || isOfKind(kind, wanted))) candidates.add(path);
  const isWaiter = kindByNames(parentOf(path), [nameOf(path)]).kind !== undefined;
  if (!isWaiter && mayBeMember(path, entry) && (!wanted || wanted === "Member")) candidates.add(parentOf(path));
  // Children that take no part can hold recipes of their own.
  return !kind || names.length < (entry.names?.length ?? 0);
}
