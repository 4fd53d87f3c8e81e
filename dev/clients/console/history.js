// Scenarios for the history tab and its undo.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const net = require("node:net");
const { commandLine, runScenarios } = require("./harness.js");

/** @typedef {{ tab: import("./harness.js").Tab, page: import("playwright-core").Page }} Context */

const [servers, consoleUrl, adminUrl] = process.argv.slice(2);
const cli = commandLine(servers);

/** Calls the API in the page's session. @param {Context["page"]} page @param {string} operation */
const failureOf = (page, operation) =>
  page.evaluate(async (name) => {
    const { call } = await import("/lib/api.js");
    return call(name, { path: "/app", to: "0x3" }).catch((error) => `${error.kind}: ${error.message}`);
  }, operation);

/** Starts a console behind a proxy, which can let another client work just before the console's next multi. */
async function startBehindDelay() {
  const MULTI = 14;
  /** @type {(() => void) | undefined} */
  let work;
  const proxy = net.createServer((client) => {
    const server = net.connect(Number(servers.split(":")[1]), "127.0.0.1");
    client.on("data", (bytes) => {
      if (work && bytes.length >= 12 && bytes.readInt32BE(8) === MULTI) work = void work();
    });
    for (const socket of [client, server]) socket.on("error", () => {}).unref();
    client.pipe(server).pipe(client);
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");

  const { url } = await commandLine(`127.0.0.1:${proxy.address().port}`).startConsole("--admin-url", adminUrl);
  return { url, delayNextWrite: (/** @type {() => void} */ next) => (work = next) };
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
const scenarios = {
  async "history needs the superuser"({ tab, page }) {
    await tab.show("/app");
    await tab.press("Delete");
    await tab.see("dialog", "You cannot undo this in this session");
    await tab.confirm("Cancel");

    await page.getByRole("link", { name: "History" }).click();
    await tab.see(".state", "sign in as the superuser");
    assert.match(await failureOf(page, "undo"), /^NoAuth/);
    await tab.signIn("digest", "super", "wrong");
    await tab.see(".tools", "password not verified");
    await tab.see(".state", "with the right password");
    assert.match(await failureOf(page, "undo"), /^NoAuth/);

    await tab.press("Sign in…");
    await tab.type("User", "super");
    await tab.type("Password", "test");
    await tab.confirm("Sign in");
  },

  async "a change shows its client and its difference, as text"({ tab, page }) {
    await tab.see(".change", /setData\/app\/db.*digest:<i>ann.*- host=db1\+ host=<b>db2 {2}port=5432/);
    await tab.seeNo(".change :is(b, i)");
    assert.deepEqual(await page.locator(".change mark").allInnerTexts(), ["db1", "<b>db2"]);
    const padding = "配".repeat(46_000);
    cli.create("/long", `${padding}旧${padding}`);
    cli.set("/long", `${padding}新${padding}`);
    await tab.go("/tree/long?history");
    await tab.see(".change", /- …配+旧配+…\+ …配+新配+…/);
    await tab.go("/tree/app?history");
  },

  async "a child that was deleted in several requests is restored whole"({ tab }) {
    await tab.see("tr", /\/app\/jobs.*digest:bob/);
    await tab.checkAccessibility();
    await tab.press("Restore");
    await tab.see("dialog", /Versions, zxids and times will be new.*create\/app\/jobs\/a\/b/);
    await tab.see("dialog .target", `Ensemble: ${servers}`);
    await tab.see("dialog", "Only missing znodes are restored");
    await tab.confirm("Apply");
    await tab.see("button:focus", "Undo to…");
    assert.equal(cli.get("/app/jobs/a/b"), "nightly");
    await tab.see(".change", /create\/app\/jobs.*digest:super/);
    await tab.seeNo(".card", "Recently deleted");
  },

  async "a change after the plan stops the undo"({ tab, page }) {
    await tab.go("/tree/app/db?history");
    await tab.seeNo(".change", "/app/jobs");
    await page.locator(".change", { hasText: "setData" }).getByRole("button").click();
    await tab.see("dialog tr", /setData\/app\/db- host=<b>db2\+ host=db1/);
    await tab.see("dialog ins mark", "db1");
    await tab.seeNo("dialog tr", "bytes");
    await tab.checkAccessibility();
    cli.set("/app/db", "host=<b>db3\nport=5432");
    await tab.press("Apply");
    await tab.see("dialog .notice", "Nothing was written: /app/db has changed");
    assert.match(cli.get("/app/db"), /db3/);
    cli.create("/app/db/newer");
    await tab.press("Back");
    await tab.press("Show plan");
    await tab.see("dialog tr", "delete/app/db/newer");
    await tab.confirm("Apply");
    assert.equal(cli.get("/app/db"), "host=db1\nport=5432");
    assert.equal(cli.run(["ls", "/app/db"]).length, 0);
  },

  async "a restore leaves existing znodes alone"({ tab, page }) {
    const [missingOnly, prune] = ["Only create missing", "Delete newer"].map((it) => page.getByLabel(it));
    cli.create("/live/jobs/a", "lost");
    cli.run(["shell", "deleteall", "/live/jobs"]);
    await tab.go("/tree/live?history");
    await tab.see("tr", "/live/jobs");
    cli.create("/live/jobs", "recreated");
    await tab.press("Restore");
    await tab.press("Back");
    assert.ok(await missingOnly.isChecked());
    await prune.check();
    assert.ok(!(await missingOnly.isChecked()));
    await missingOnly.check();
    assert.ok(!(await prune.isChecked()));
    await tab.checkAccessibility();
    await tab.press("Show plan");
    await tab.confirm("Apply");
    assert.deepEqual(["/live/jobs", "/live/jobs/a"].map(cli.get), ["recreated", "lost"]);
  },

  async "a deletion offers an undo, which restores nothing that others deleted"({ tab, page }) {
    for (const name of ["a/x", "b", "c"]) cli.create(`/pick/${name}`, name);
    await tab.show("/pick/c");
    for (const name of ["a", "b"]) await page.locator(`.row[data-path="/pick/${name}"] .check`).click();
    await page.locator(".selection").getByText("Delete").click();
    await tab.see("dialog", "You can undo this");
    await tab.confirm("Delete 3 znodes");

    cli.run(["delete", "/pick/c"]);
    await tab.press("Undo");
    await tab.see("dialog tr", "create/pick/a/x");
    await tab.confirm("Apply");
    assert.equal(cli.get("/pick/a/x"), "a/x");
    assert.equal(cli.run(["ls", "/pick"]).toString(), "a\nb\n");
  },

  async "an undo from a row takes back the later changes of the whole subtree"({ tab, page }) {
    for (const name of ["a", "b/x"]) cli.create(`/later/${name}`, "old");
    cli.run(["shell"], "set /later/a new\ndeleteall /later/b\ncreate /later/c\n");
    await tab.go("/tree/later?history");
    await page.locator(".change", { hasText: "setData/later/a" }).getByRole("button").click();
    await tab.confirm("Apply");
    assert.deepEqual(["/later/a", "/later/b/x"].map(cli.get), ["old", "old"]);
    assert.equal(cli.run(["ls", "/later"]).toString(), "a\nb\n");
  },

  async "a deletion beside a busy client says how far it got, and its undo is whole"({ tab, page }) {
    const values = Array.from({ length: 3000 }, (_, index) => `/values/${index}`);
    const entries = ["", "/lock", "/values", ...values].map((path) => ({ path, text: path }));
    cli.run(["import", "-", "/busy"], JSON.stringify(entries));

    const { url, delayNextWrite } = await startBehindDelay();
    await page.goto(`${url}#/tree/busy`);
    await tab.signIn("digest", "super", "test");
    await tab.seeNo("dialog");
    await tab.see(".account", "super");
    await tab.show("/busy");
    await tab.press("Delete");
    delayNextWrite(() => cli.run(["shell"], "create /busy/lock/new late\nset /busy/values/0 later\n"));
    await tab.press("Delete 3,003 znodes");
    await tab.see("dialog", /The deletion is incomplete.*3001 of 3003 znodes were deleted/s);
    await tab.checkAccessibility();

    await tab.press("Delete the rest…");
    await tab.confirm("Delete 3 znodes");
    await tab.press("Undo");
    await tab.confirm("Apply");
    await tab.see(".toast", "Restored 3,004 znodes in /busy");
    assert.deepEqual(["/busy/lock/new", "/busy/values/0"].map(cli.get), ["late", "later"]);
    await page.goto(consoleUrl);
  },

  async "a restore offers the deletes of an attempt that was interrupted"({ tab }) {
    for (const name of ["a", "b"]) cli.create(`/twice/t/${name}`, name);
    for (const path of ["/twice/t/a", "/twice/t"]) cli.run(["delete", "-r", path]);
    await tab.go("/tree/twice?history");
    await tab.press("Restore");
    await tab.see("dialog .notice", "are left out: 1");
    await tab.press("Include them");
    await tab.see("dialog tr", "create/twice/t/a");
    await tab.confirm("Apply");
    await tab.see(".toast", /^Restored 3 znodes in \/twice\/t\.$/);
  },

  async "history, the plan and the search read GBK as the editor does"({ tab, page }) {
    const [before, after] = ["c5e4d6c3d6d0d0c4", "c5e4d6c3cec4bcfe"].map((it) => Buffer.from(it, "hex"));
    cli.create("/gbk", before);
    cli.set("/gbk", after);
    await tab.show("/gbk");
    await tab.see(".data", "配置文件");
    await tab.go("/search?text=文件&in=value&under=/gbk");
    await tab.see("td:has(mark)", "配置文件");
    await tab.go("/tree/gbk?history");
    await page.locator(".change", { hasText: "- 配置中心+ 配置文件" }).getByRole("button").click();
    await tab.see("dialog .diff", "- 配置文件+ 配置中心");
    await tab.confirm("Apply");
    assert.deepEqual(cli.get("/gbk"), before);
  },

  async "a read-only console with a chroot shows history, and refuses an undo"({ tab, page }) {
    const { url } = await commandLine(`${servers}/app`).startConsole("--read-only", "--admin-url", adminUrl);
    await page.goto(`${url}#/tree/db?history`);
    await tab.signIn("digest", "super", "test");
    await tab.see(".change", "setData/db");
    await tab.seeNo(".change button");
    assert.match(await failureOf(page, "undo"), /^ReadOnly/);
  },
};

runScenarios(scenarios, async (/** @type {Context["tab"]} */ tab) => {
  cli.create("/app/db", "host=db1\nport=5432");
  cli.create("/app/jobs/a/b", "nightly");
  cli.run(["shell", "--auth", "digest:bob:secret", "deleteall", "-b", "1", "/app/jobs"]);
  cli.run(["set", "--auth", "digest:<i>ann:secret", "/app/db"], "host=<b>db2\nport=5432");
  await tab.page.goto(consoleUrl);
});
