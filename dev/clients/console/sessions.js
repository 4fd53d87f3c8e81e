// Scenarios for the sessions page and the history of servers without a configuration file or four-letter words.

const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { existsSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");
const { commandLine, runScenarios } = require("./harness.js");

/** @typedef {{ tab: import("./harness.js").Tab, page: import("playwright-core").Page }} Context */

const [port, consolePort, ensemblePort, folder] = process.argv.slice(2);
const cli = commandLine(`127.0.0.1:${port}`);

/** Starts a client that holds /lock. @param {string} user */
async function holdLock(user) {
  const holder = cli.start("lock", "/lock", "--auth", `digest:${user}:secret`, "--timeout", "60", "--", "cat");
  holder.stdin.write("held\n");
  await once(holder.stdout, "data");
  return holder;
}

/**
 * Checks that a tab without credentials has history and undo, except for what an ACL hides or once hid.
 * @param {Context} context
 * @param {typeof cli} client
 */
async function checkAnonymousHistory({ tab, page }, client) {
  const commands = [
    "create /app",
    "create /app/open before",
    "create /app/locked secret-1",
    "setAcl /app/locked auth::cdrwa",
    "set /app/locked secret-2",
    "create /app/opened secret-3 auth::cdrwa",
    "set /app/opened public",
    "setAcl /app/opened world:anyone:cdrwa",
    "create /app/gone secret-4 auth::cdrwa",
    "set /app/open after",
    "delete /app/gone",
  ];
  client.run(["shell", "--stop-on-error", "--auth", "digest:ann:password"], `${commands.join("\n")}\n`);
  const [response] = await Promise.all([page.waitForResponse("**/api/history"), tab.go("/tree/app?history")]);
  await tab.see(".notice", "Some changes are hidden, because an ACL does not let you read them");
  assert.doesNotMatch(await response.text(), /secret-\d/);
  const { changes, deleted } = await response.json();
  assert.deepEqual(new Set([...changes, ...deleted].map((it) => it.path)), new Set(["/app", "/app/open"]));
  async function planUndo() {
    await tab.press("Undo to…");
    await tab.type("Return to", changes[0].before);
    await tab.press("Show plan");
  }
  await planUndo();
  const refusal = "An ACL hides a part of this subtree's history from you; sign in, or use rookeeper undo";
  await tab.see("dialog .notice", refusal);
  await tab.confirm("Cancel");
  await tab.go("/tree/app/open?history");
  await tab.seeNo(".notice", "hidden");
  await page.locator(".change", { hasText: "- before+ after" }).getByRole("button").click();
  await tab.confirm("Apply");
  assert.equal(client.get("/app/open"), "before");
  await tab.go("/tree/app?history");
  await tab.signIn("digest", "ann", "password");
  await tab.seeNo("dialog");
  for (const number of [1, 2, 3, 4]) await tab.see(".change", `secret-${number}`);
  await tab.seeNo(".notice", "hidden");
  await planUndo();
  await tab.see("dialog tr", "create/app/gone");
  await tab.confirm("Apply");
}

/** Waits until `rookeeper ensemble` prints its console's address. @param {import("node:stream").Readable} input */
async function readConsoleUrl(input) {
  for await (const line of createInterface({ input })) {
    const url = /console.*(http:\S+)/i.exec(line)?.[1];
    if (url) return url;
  }
  throw new Error("the ensemble printed no address of a console");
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
    await tab.checkAccessibility();
  },

  async "rows keep their places under the pointer"({ tab, page }) {
    const readIds = () => page.locator("tbody tr td:first-child a[href*=sessions]").allInnerTexts();
    await page.locator("tr", { hasText: "this tab" }).hover();
    const before = await readIds();
    const busy = cli.start("shell", "--auth", "digest:busy:secret");
    busy.stdout.resume();
    const timer = setInterval(() => busy.stdin.write("sync /\n".repeat(20)), 50);
    try {
      await tab.see("tr", "digest:busy");
      assert.deepEqual((await readIds()).slice(0, before.length), before);
      await page.mouse.move(0, 0);
      await tab.see("tbody tr:first-child", "digest:busy");
    } finally {
      clearInterval(timer);
      busy.stdin.end();
    }
  },

  async "a lock leads to its dead holder"({ tab, page }) {
    await tab.see("tr", "this tab");
    await tab.type("Filter", "/lock");
    await tab.seeNo("tr", "this tab");
    await page.locator("tr", { hasText: "disconnected" }).locator("a").click();
    await tab.see(".card", /Ephemeral znodes\/lock\//);
    await tab.checkAccessibility();

    await page.goBack();
    assert.equal(await page.getByLabel("Filter").inputValue(), "/lock");
    await page.goForward();
  },

  async "only the superuser closes a session"({ tab }) {
    await tab.press("Close session");
    await tab.see("dialog", "deletes 1 ephemeral znode.");
    await tab.press("Close session");
    await tab.see("dialog .notice", "needs the superuser");
    await tab.see("dialog .target", `:${port}`);
    await tab.checkAccessibility();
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

  async "rookeeper server has history and undo without a sign-in"({ tab, page }) {
    await tab.press("super");
    await tab.confirm("Sign out");
    await tab.see(".account", "Sign in");
    await checkAnonymousHistory({ tab, page }, cli);
  },

  async "rookeeper ensemble has history and undo without a sign-in, on any port"({ tab, page }) {
    const client = commandLine(`127.0.0.1:${ensemblePort}`);
    const ensemble = client.start("ensemble", "--servers", "2", "--port", ensemblePort, "--dir", "members");
    const exited = once(ensemble, "exit");
    try {
      await page.goto(await readConsoleUrl(ensemble.stdout));
      ensemble.stdout.resume();
      await tab.see(".summary", "2 of 2");
      await checkAnonymousHistory({ tab, page }, client);
    } finally {
      // SIGTERM lets the command stop its members.
      ensemble.kill();
      await exited;
    }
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
