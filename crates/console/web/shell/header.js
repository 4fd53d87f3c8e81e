// The top of every page: navigation, the ensemble's health, the user, and connection problems.

import { monitor } from "../cluster/monitor.js";
import { healthBadge } from "../cluster/page.js";
import { call, currentUser, isKind } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { poll } from "../lib/poll.js";
import { session } from "../lib/session.js";
import { badge, button, messageOf, notice, toast } from "../lib/widgets.js";
import { acceptToken, askForToken, openAccount } from "./account.js";
import { themeButton } from "./theme.js";

const STATUS_INTERVAL_MS = 1000;

/** A hidden tab keeps its session, and its ephemeral znodes, with a request this often. */
const HEARTBEAT_MS = 30_000;

/** @type {Record<string, string>} */
const PROBLEMS = {
  disconnected: "Disconnected from ZooKeeper; reconnecting. What is shown may be out of date.",
  connecting: "Cannot connect to ZooKeeper; retrying.",
  refused: "The server requires authentication. Sign in to continue.",
  "read-only": "The server has no quorum and is in read-only mode. What is shown may be out of date.",
};

/**
 * @param {string[]} pages
 * @param {() => void} onSession Called when the tab has its first session, or another one.
 */
export function createHeader(pages, onSession) {
  const links = pages.map((name) => h("a", { href: `#/${name}` }, name.charAt(0).toUpperCase() + name.slice(1)));
  const [health, banner] = [h("span", { class: "health" }), h("div", { class: "banner" })];
  const account = button("Sign in", () => openAccount(refresh), "account");
  /** @type {string | null | undefined} */
  let shownTab;

  async function update() {
    const user = currentUser();
    Object.assign(session, await call("status"));
    acceptToken();
    if (user && !currentUser()) toast("The console closed your session. Sign in again.");
    account.textContent = currentUser() || "Sign in";
    const problem = session.state === "connecting" && !session.cause ? undefined : PROBLEMS[session.state];
    patch(banner, problem && notice(session.cause ? `${problem} (${session.cause})` : problem));
    showHealth();
    if (shownTab === sessionStorage.getItem("tab")) return;
    if (shownTab === undefined) monitor.start(showHealth);
    shownTab = sessionStorage.getItem("tab");
    onSession();
  }

  function showHealth() {
    patch(health, session.isReadOnly && badge("read-only"), monitor.latest && healthBadge(monitor.latest));
  }

  const refresh = poll(
    new AbortController().signal,
    () => STATUS_INTERVAL_MS,
    update,
    (error) => {
      patch(health);
      patch(banner, notice(`${messageOf(error)}. Retrying.`, "bad"));
      if (isKind(error, "Token")) askForToken(refresh);
    },
  );
  // A failure shows once the tab is visible again.
  setInterval(() => document.hidden && call("status").catch(() => {}), HEARTBEAT_MS);

  const brand = h("a", { class: "brand", href: "#/cluster" }, h("img", { src: "icon.svg", alt: "" }), "Rookeeper");
  const tools = h("div", { class: "tools" }, health, account, themeButton());
  return {
    element: h("header", { class: "top" }, h("div", { class: "bar" }, brand, h("nav", {}, links), tools), banner),
    /** @param {string} name */
    select(name) {
      for (const [index, link] of links.entries()) link.ariaCurrent = pages[index] === name ? "page" : null;
      document.title = `${links[pages.indexOf(name)]?.textContent ?? "Not found"} · ${session.servers} · Rookeeper`;
    },
  };
}
