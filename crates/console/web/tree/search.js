// The search page: finds znodes by name and by value.

import { currentTab } from "../lib/api.js";
import { fill, h, patch } from "../lib/dom.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodePath, normalize } from "../lib/paths.js";
import { Walk } from "../lib/walk.js";
import {
  button,
  card,
  checkbox,
  emptyState,
  errorNotice,
  field,
  option,
  select,
  table,
  textInput,
  znodeLink,
} from "../lib/widgets.js";
import { znodeCount } from "../znode/subtree.js";

/** The search pauses after this many results. */
const RESULTS_PAGE = 500;

const NATURAL_ORDER = new Intl.Collator("en", { numeric: true });

/** @typedef {{ walk: Walk, results: { path: string, excerpt: string[] }[], limit: number }} Search */

/**
 * The last search, which Back returns to. Its key is in the state of its entry in the browser's history.
 * @type {{ key: number, tab: string | null, search: Search } | undefined}
 */
let last;

/** @type {import("../lib/routes.js").Page} */
export function searchPage(root, { query }, signal) {
  const text = textInput(query.get("text") ?? "", {
    required: true,
    placeholder: t("db.url, or a name pattern like lock-*"),
  });
  const scope = select({ both: t("Name or value"), name: t("Name"), value: t("Value") }, query.get("in") ?? "both");
  const start = textInput(query.get("under") ?? "/", { class: "mono" });
  const regex = checkbox(query.has("regex"));
  const output = h(
    "div",
    {},
    emptyState(t("Search the tree"), t("The search ignores case. In names, * and ? are wildcards.")),
  );
  let running = new AbortController();

  function search() {
    const under = normalize(start.value);
    const fields = { text: text.value, in: scope.value, under, ...(regex.checked && { regex: "1" }) };
    const key = performance.timeOrigin + performance.now();
    history.replaceState(key, "", `#/search?${new URLSearchParams(fields)}`);
    const wanted = {
      isRegex: regex.checked,
      ...(scope.value !== "value" && { name: text.value }),
      ...(scope.value !== "name" && { value: text.value }),
    };
    last = { key, tab: currentTab(), search: { walk: new Walk(under, wanted), results: [], limit: RESULTS_PAGE } };
    show(last.search);
  }

  /** @param {Search} shown */
  function show(shown) {
    running.abort();
    running = new AbortController();
    showSearch(output, shown, AbortSignal.any([signal, running.signal]));
  }

  const form = h(
    "form",
    { class: "card toolbar" },
    field(t("Find"), text),
    field(t("In"), scope),
    field(t("Under"), start),
    option(t("Regular expression"), regex),
    h("button", { class: "primary" }, t("Search")),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    search();
  });
  fill(root, form, output);
  text.focus();
  if (last && last.key === history.state && last.tab === currentTab()) show(last.search);
  else if (text.value) search();
}

/** @param {HTMLElement} output @param {Search} search @param {AbortSignal} signal */
function showSearch(output, search, signal) {
  const { walk, results } = search;
  const [status, list, control] = [h("span", { role: "status" }), h("div"), h("span")];
  const progress = h("progress", { "aria-label": t("Progress") });
  fill(output, card(status, [control], progress, list));

  /** @param {string} state */
  function draw(state) {
    const skipped = walk.unreadable > 0 ? t(", {count} not readable", { count: number(walk.unreadable) }) : "";
    const summary = t("{state}: {results} in {visited} of {znodes}", {
      state,
      results: results.length === 1 ? t("1 result") : t("{count} results", { count: number(results.length) }),
      visited: number(walk.visited),
      znodes: znodeCount(walk.found),
    });
    status.textContent = summary + skipped;
    Object.assign(progress, { max: walk.found, value: walk.visited, hidden: walk.isDone });
    results.sort((one, other) => NATURAL_ORDER.compare(decodePath(one.path), decodePath(other.path)));
    const rows = results.map(({ path, excerpt }) => [znodeLink(path), highlight(excerpt)]);
    patch(
      list,
      rows.length > 0 ? table([t("Path"), t("Value")], rows) : walk.isDone && emptyState(t("Nothing matches")),
    );
  }

  async function run() {
    const cancel = new AbortController();
    fill(
      control,
      button(t("Cancel"), () => cancel.abort()),
    );
    try {
      while (!walk.isDone && results.length < search.limit) {
        draw(t("Searching"));
        await walk.step(
          (path, { hasName, excerpt }) => {
            if (hasName || excerpt) results.push({ path, excerpt: excerpt ?? [] });
            return true;
          },
          AbortSignal.any([signal, cancel.signal]),
        );
      }
      draw(walk.isDone ? t("Done") : t("Paused"));
    } catch (error) {
      draw(cancel.signal.aborted ? t("Canceled") : t("Failed"));
      if (!cancel.signal.aborted) list.prepend(errorNotice(error));
    }
    fill(control, !walk.isDone && button(t("Continue"), resume));
  }

  function resume() {
    search.limit = results.length + RESULTS_PAGE;
    run();
  }
  run();
}

/** @param {string[]} excerpt */
function highlight(excerpt) {
  const [before, match, after] = excerpt.map((part) => visible(part.replace(/\s+/g, " ")));
  return h("span", { class: "mono" }, before, match && h("mark", {}, match), after);
}
