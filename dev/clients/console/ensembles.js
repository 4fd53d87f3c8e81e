// Scenarios for one console with several ensembles. Only the first has an admin port and `conf`.

const assert = require("node:assert/strict");
const { commandLine, runScenarios } = require("./harness.js");
const languages = require("./languages.js");

/** @typedef {{ tab: import("./harness.js").Tab, page: import("playwright-core").Page, url: string }} Context */

const [first, second, admin] = process.argv.slice(2);
const cli = commandLine(first);
const password = { ROOKEEPER_SASL_PASSWORD: "secret" };

/** @param {Context["tab"]} tab @param {string} name */
async function switchTo(tab, name) {
  await tab.choose("Ensemble", name);
  await tab.page.waitForURL(`**/ensembles/${encodeURIComponent(name)}/**`);
  await tab.see(".page");
  assert.equal(await tab.page.getByLabel("Ensemble").inputValue(), name);
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
const scenarios = {
  async "each ensemble has its own tree, login, admin port and links"({ tab, page, url }) {
    await page.goto(`${url}#/tree/app`);
    await tab.see(".data", "first");
    assert.equal(page.url(), `${url}ensembles/test/#/tree/app`);
    await tab.signIn("digest", "super", "test");
    await tab.see(".account", "super");
    await tab.go("/tree/app?history");
    await tab.see(".change", "first");
    await switchTo(tab, "生产");
    assert.equal(new URL(page.url()).hash, "#/tree");
    await tab.see(".account", "Sign in");
    await tab.see(".health", "read-only");
    await tab.show("/app");
    await tab.see(".data", "second");
    await page.getByRole("link", { name: "History" }).click();
    await tab.see(".notice", "no source of history");
    assert.match(await page.title(), /生产/);
    await switchTo(tab, "test");
    await tab.see(".account", "super");
    await tab.seeNo(".health", "read-only");
  },

  async "delete and undo dialogs name the ensemble"({ tab, page }) {
    async function expectName() {
      await tab.see("dialog .target", `Ensemble: test (${first})`);
      await tab.confirm("Cancel");
    }
    await tab.show("/app");
    await tab.press("Edit");
    await tab.type("Data", "first app");
    await tab.press("Review changes");
    await tab.confirm("Save");
    for (const name of ["Delete", "Move", "Undo last edit"]) {
      await tab.press(name);
      await expectName();
    }
    await page.locator('.row[data-path="/app"] .check').click();
    await page.locator(".selection").getByText("Delete").click();
    await expectName();
    await tab.go("/tree/app?history");
    await tab.press("Undo to…");
    await expectName();
  },

  async "a session's key and an unknown name reach no other ensemble"({ page, url }) {
    const key = await page.evaluate('sessionStorage.getItem("tab/test")');
    const request = { method: "POST", headers: { origin: new URL(url).origin, "x-rookeeper-tab": key }, body: "{}" };
    const status = (/** @type {string} */ folder) => fetch(`${url}${folder}api/status`, request);
    assert.equal((await (await status("ensembles/test/")).json()).servers, first);
    for (const name of ["生产", "test2"]) {
      assert.equal((await (await status(`ensembles/${name}/`)).json()).failure, "NoSession");
    }
    for (const folder of ["", "ensembles/test3/"]) assert.equal((await status(folder)).status, 404);
  },

  async "a member's resources need no four-letter word but srvr"({ tab, page, url }) {
    await page.goto(`${url}ensembles/test`);
    await switchTo(tab, "生产");
    await tab.see(".chart", /Process memory \/ znode data.* [\d.]+ MiB \/ [\d.]+ (Ki)?B$/);
    await tab.checkAccessibility();

    await page.locator(".members a").click();
    await tab.see(".card", /Data–[\d.]+ [MGT]iB[\d.]+ [MGT]iB/);
    await tab.see(".card", /MemoryProcess[\d.]+ MiB/);
    await tab.see(".card", "does not use TLS");
    await tab.see(".card", "Add conf to 4lw.commands.whitelist");
    await tab.checkAccessibility();
  },

  async "one ensemble's identity needs a token, and --read-only covers all"({ tab, page }) {
    const ensembles = [`--ensemble=a=${first}`, `--ensemble=b=${second} --sasl-user 'ann lee'`];
    const { url } = await commandLine(first, password).startConsole("--read-only", ...ensembles);
    assert.match(url, /#token=/);
    await page.goto(url);
    await tab.see(".health", "read-only");
    await tab.show("/app");
    await tab.see(".data", "first");
  },

  async "ambiguous options are refused"() {
    for (const [message, ...options] of [
      [/a is given twice/, `--ensemble=a=${second}`],
      [/takes NAME=SERVERS/, `--ensemble=${second}`],
      [/takes NAME=SERVERS/, `--ensemble=..=${second}`],
      [/b: expected the servers/, "--ensemble=b="],
      [/b: a quote is not closed/, `--ensemble=b=${second} '`],
      [/b: unexpected argument '--listen'/, `--ensemble=b=${second} --listen x`],
      [/--server belongs to one/, `--server=${second}`],
      [/--admin-url belongs to one/, `--admin-url=${admin}`],
      [/SASL setting.* belongs to one/, "--sasl-user=ann"],
      [/SASL setting.* belongs to one/, "-Dzookeeper.ssl.keyStore.location=key.pem"],
    ]) {
      const line = ["console", "--listen=127.0.0.1:0", `--ensemble=a=${first}`, ...options];
      assert.throws(() => commandLine(first, password).run(line), { status: 2, message });
    }
  },
};

runScenarios({ ...scenarios, ...languages }, async () => {
  cli.create("/app", "first");
  commandLine(second).create("/app", "second");
  const ensembles = [`test=${first} --admin-url ${admin}`, `生产=${second} --read-only`, `test2=${second}/app`];
  return { member: first, ...(await cli.startConsole(...ensembles.map((it) => `--ensemble=${it}`))) };
});
