// The top of every page: navigation, the ensemble's health, the user, and connection problems.

import { monitor, stateBadge } from "../cluster/monitor.js";
import { call, currentTab, currentUser, isKind } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { language, switchLanguage, t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { poll } from "../lib/poll.js";
import { ensembleName, session } from "../lib/session.js";
import { badge, button, messageOf, notice, toast } from "../lib/widgets.js";
import { acceptToken, askForToken, isUnverified, openAccount } from "./account.js";
import { ensembleChooser } from "./ensembles.js";
import { themeButton } from "./theme.js";

const STATUS_INTERVAL_MS = 1000;

/** A hidden tab keeps its session, and its ephemeral znodes, with a request this often. */
const HEARTBEAT_MS = 30_000;

/** @type {Record<string, string>} */
const PROBLEMS = {
  disconnected: t("Disconnected from ZooKeeper; reconnecting. What is shown may be out of date."),
  connecting: t("Cannot connect to ZooKeeper; retrying."),
  refused: t("The server requires authentication. Sign in to continue."),
  "read-only": t("The server has no quorum and is in read-only mode. What is shown may be out of date."),
};

/** @type {Record<string, string>} */
const TITLES = {
  cluster: t("Cluster"),
  tree: t("Tree"),
  search: t("Search"),
  space: t("Space"),
  sessions: t("Sessions"),
  recipes: t("Recipes"),
};

/** Names the other language in that language, for a user who cannot read this one. */
function languageButton() {
  const [lang, label] = language === "zh" ? ["en", "English"] : ["zh-CN", "中文"];
  return h("button", { type: "button", lang, title: t("Switch language"), onclick: switchLanguage }, label);
}

/**
 * @param {string[]} pages
 * @param {() => void} onSession Called when the tab has its first session, or another one.
 */
export function createHeader(pages, onSession) {
  const links = pages.map((name) => h("a", { href: `#/${name}` }, TITLES[name]));
  const [health, banner] = [h("span", { class: "health" }), h("div", { class: "banner" })];
  const ensembles = ensembleChooser();
  const account = button(t("Sign in"), () => openAccount(refresh), "account");
  const hint = t("ZooKeeper accepts any digest password. A wrong one only matches no ACL.");
  const caveat = h("span", { title: hint });
  /** @type {string | null | undefined} */
  let shownTab;

  async function update() {
    const user = currentUser();
    const { ensembles: names, ...status } = await call("status");
    Object.assign(session, status);
    ensembles.update(names);
    acceptToken();
    if (user && !currentUser()) toast(t("The console closed your session. Sign in again."));
    account.textContent = currentUser() || t("Sign in");
    const problem = session.state === "connecting" && !session.cause ? undefined : PROBLEMS[session.state];
    patch(banner, problem && notice(session.cause ? `${problem} (${translateMessage(session.cause)})` : problem));
    showHealth();
    if (shownTab === currentTab()) return;
    if (shownTab === undefined) monitor.start(showHealth);
    shownTab = currentTab();
    onSession();
    showCaveat();
  }

  /** The user's name alone would look signed in, also after a wrong password. */
  async function showCaveat() {
    const tab = currentTab();
    const isShown = await isUnverified();
    if (tab === currentTab()) patch(caveat, isShown && badge(t("password not verified")));
  }

  function showHealth() {
    patch(health, session.isReadOnly && badge(t("read-only")), monitor.latest && stateBadge(monitor.latest.health));
  }

  const refresh = poll(
    new AbortController().signal,
    () => STATUS_INTERVAL_MS,
    update,
    (error) => {
      patch(health);
      patch(banner, notice(t("{problem}. Retrying.", { problem: messageOf(error) }), "bad"));
      if (isKind(error, "Token")) askForToken(refresh);
    },
  );
  // A failure shows once the tab is visible again.
  setInterval(() => document.hidden && call("status").catch(() => {}), HEARTBEAT_MS);

  const brand = h("a", { class: "brand", href: "#/cluster" }, h("img", { src: "icon.svg", alt: "" }), "Rookeeper");
  const tools = h("div", { class: "tools" }, health, account, caveat, languageButton(), themeButton());
  const bar = h("div", { class: "bar" }, brand, ensembles.element, h("nav", {}, links), tools);
  return {
    element: h("header", { class: "top" }, bar, banner),
    /** @param {string} name */
    select(name) {
      for (const [index, link] of links.entries()) link.ariaCurrent = pages[index] === name ? "page" : null;
      const title = links[pages.indexOf(name)]?.textContent ?? t("Not found");
      document.title = `${title} · ${ensembleName || session.servers} · Rookeeper`;
    },
  };
}
