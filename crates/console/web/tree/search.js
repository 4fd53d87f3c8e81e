// The search page: finds znodes by name and by value.

import { fill, h, patch } from "../lib/dom.js";
import { count, number, visible } from "../lib/format.js";
import { normalize } from "../lib/paths.js";
import { Walk } from "../lib/walk.js";
import { button, card, emptyState, errorNotice, field, select, table, textInput, znodeLink } from "../lib/widgets.js";

/** The search pauses after this many results. */
const RESULTS_PAGE = 500;

/** @type {import("../lib/routes.js").Page} */
export function searchPage(root, { query }, signal) {
  const text = textInput(query.get("text") ?? "", {
    required: true,
    placeholder: "db.url, or a name pattern like lock-*",
  });
  const scope = select({ both: "Name or value", name: "Name", value: "Value" }, query.get("in") ?? "both");
  const start = textInput(query.get("under") ?? "/", { class: "mono" });
  const output = h(
    "div",
    {},
    emptyState("Search the tree", "The search ignores case. In names, * and ? are wildcards."),
  );
  let running = new AbortController();

  function search() {
    const under = normalize(start.value);
    history.replaceState(null, "", `#/search?${new URLSearchParams({ text: text.value, in: scope.value, under })}`);
    running.abort();
    running = new AbortController();
    const wanted = {
      ...(scope.value !== "value" && { name: text.value }),
      ...(scope.value !== "name" && { value: text.value }),
    };
    showSearch(output, new Walk(under, wanted), text.value, AbortSignal.any([signal, running.signal]));
  }

  const form = h(
    "form",
    { class: "card toolbar" },
    field("Find", text),
    field("In", scope),
    field("Under", start),
    h("button", { class: "primary" }, "Search"),
  );
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    search();
  });
  fill(root, form, output);
  text.focus();
  if (text.value) search();
}

/** @param {HTMLElement} output @param {Walk} walk @param {string} text @param {AbortSignal} signal */
function showSearch(output, walk, text, signal) {
  /** @type {{ path: string, excerpt: string }[]} */
  const results = [];
  const [status, list, control] = [h("span", { role: "status" }), h("div"), h("span")];
  const progress = h("progress", { "aria-label": "Progress" });
  fill(output, card(status, [control], progress, list));

  /** @param {string} state */
  function draw(state) {
    const skipped = walk.unreadable > 0 ? `, ${number(walk.unreadable)} not readable` : "";
    const visited = `${number(walk.visited)} of ${count(walk.found, "znode")}`;
    status.textContent = `${state}: ${count(results.length, "result")} in ${visited}${skipped}`;
    Object.assign(progress, { max: walk.found, value: walk.visited, hidden: walk.isDone });
    const rows = results.map(({ path, excerpt }) => [znodeLink(path), highlight(excerpt, text)]);
    patch(list, rows.length > 0 ? table(["Path", "Value"], rows) : walk.isDone && emptyState("Nothing matches"));
  }

  async function run() {
    const [cancel, limit] = [new AbortController(), results.length + RESULTS_PAGE];
    fill(
      control,
      button("Cancel", () => cancel.abort()),
    );
    try {
      while (!walk.isDone && results.length < limit) {
        draw("Searching");
        await walk.step(
          (path, { hasName, excerpt }) => {
            if (hasName || excerpt) results.push({ path, excerpt: excerpt ?? "" });
            return true;
          },
          AbortSignal.any([signal, cancel.signal]),
        );
      }
      draw(walk.isDone ? "Done" : "Paused");
    } catch (error) {
      draw(cancel.signal.aborted ? "Canceled" : "Failed");
      if (!cancel.signal.aborted) list.prepend(errorNotice(error));
    }
    fill(control, !walk.isDone && button("Continue", run));
  }
  run();
}

/** @param {string} excerpt @param {string} text */
function highlight(excerpt, text) {
  const start = excerpt.toLowerCase().indexOf(text.toLowerCase());
  const part = (/** @type {number} */ from, to = Infinity) => visible(excerpt.slice(from, to).replace(/\s+/g, " "));
  if (start < 0) return part(0);
  return h(
    "span",
    { class: "mono" },
    part(0, start),
    h("mark", {}, part(start, start + text.length)),
    part(start + text.length),
  );
}
