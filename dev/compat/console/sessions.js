// Scenarios for the sessions page of a server without a configuration file or four-letter words.

const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { commandLine, runScenarios } = require("./harness.js");

/** @typedef {{ tab: import("./harness.js").Tab, page: import("playwright-core").Page }} Context */

const [port, consolePort, folder] = process.argv.slice(2);
const cli = commandLine(`127.0.0.1:${port}`);

/** Starts a client that holds /lock. @param {string} user */
async function holdLock(user) {
  const holder = cli.start("lock", "/lock", "--auth", `digest:${user}:secret`, "--timeout", "60", "--", "cat");
  holder.stdin.write("held\n");
  await once(holder.stdout, "data");
  return holder;
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
const scenarios = {
  async "sessions are listed with their identities"({ tab }) {
    const holder = await holdLock("<b>ann");
    await tab.see("tr", /127\.0\.0\.1:\d+digest:<b>ann/);
    await tab.see(".card", /Busiest znodes.*Reads\/s/);
    await tab.seeNo(".notice");
    holder.kill("SIGKILL");
    await tab.see("tr", /disconnected.*digest:<b>ann/);
  },

  async "a lock leads to its dead holder"({ tab, page }) {
    await tab.see("tr", "this tab");
    await tab.type("Filter", "/lock");
    await tab.seeNo("tr", "this tab");
    await page.locator("tr", { hasText: "disconnected" }).locator("a").click();
    await tab.see(".card", /Ephemeral znodes\/lock\//);
  },

  async "only the superuser closes a session"({ tab }) {
    await tab.press("Close session");
    await tab.see("dialog", "deletes 1 ephemeral znode.");
    await tab.press("Close session");
    await tab.see("dialog .notice", "needs the superuser");
    await tab.confirm("Cancel");
    await tab.signIn("digest", "super", "secret");
    await tab.seeNo("dialog");
    await tab.press("Close session");
    await tab.confirm("Close session");
    await tab.see(".toast", "Closed session");
    await holdLock("bob");
    await tab.see("tr", "digest:bob");
    await tab.seeNo("tr", "ann");
  },
};

runScenarios(scenarios, async (/** @type {Context["tab"]} */ tab) => {
  const hash = createHash("sha1").update("super:secret").digest("base64");
  const properties = [`rookeeper.consolePort=${consolePort}`, `DigestAuthenticationProvider.superDigest=super:${hash}`];
  const ready = `${folder}/ready`;
  const flags = properties.map((it) => `-Dzookeeper.${it}`);
  const server = cli.start("server", "--ready-file", ready, ...flags, port, folder);
  while (!existsSync(ready) && server.exitCode === null) await sleep(20);
  await tab.page.goto(`http://127.0.0.1:${consolePort}/#/sessions`);
});
