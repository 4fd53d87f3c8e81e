// Starts the console, and shows the page of the current address.

import { clusterPage } from "./cluster/page.js";
import { setToken } from "./lib/api.js";
import { fill, h } from "./lib/dom.js";
import { language, t } from "./lib/i18n.js";
import { currentRoute } from "./lib/routes.js";
import { emptyState, loading } from "./lib/widgets.js";
import { recipesPage } from "./recipes/page.js";
import { sessionsPage } from "./sessions/page.js";
import { createHeader } from "./shell/header.js";
import { spacePage } from "./space/page.js";
import { treePage } from "./tree/page.js";
import { searchPage } from "./tree/search.js";

/** @import { Page, Route } from "./lib/routes.js" */

/** @type {Map<string, Page>} */
const PAGES = new Map([
  ["cluster", clusterPage],
  ["tree", treePage],
  ["search", searchPage],
  ["space", spacePage],
  ["sessions", sessionsPage],
  ["recipes", recipesPage],
]);

/** @type {Page} */
const missingPage = (root) => fill(root, emptyState(t("This page does not exist")));

const main = h("main", {}, loading());

/** @type {{ name: string, stop: AbortController, update: ((route: Route) => void) | void } | undefined} */
let shown;

/** Moves the access token out of the address, so that it is not shared with a link. */
function takeToken() {
  const token = /^#token=([!-~]+)$/.exec(location.hash)?.[1];
  if (!token) return;
  setToken(token);
  history.replaceState(null, "", "#/");
}

/** @param {boolean} isFresh True to discard the page's state, because the session is another. */
function showPage(isFresh) {
  const route = currentRoute();
  const name = route.page || "cluster";
  header.select(name);
  if (!isFresh && shown?.name === name && shown.update) return shown.update(route);
  shown?.stop.abort();
  const [root, stop] = [h("div", { class: `page ${PAGES.has(name) ? name : ""}-page` }), new AbortController()];
  fill(main, root);
  shown = { name, stop, update: (PAGES.get(name) ?? missingPage)(root, route, stop.signal) };
}

document.documentElement.lang = language === "zh" ? "zh-CN" : "en";
takeToken();
const header = createHeader([...PAGES.keys()], () => showPage(true));
document.body.append(header.element, main);
addEventListener("hashchange", () => {
  takeToken();
  if (shown) showPage(false);
});
