// Checks who may use a console. The arguments are the address of a server that requires SASL, and
// the address of that server's own console.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const { commandLine, runScenarios } = require("./harness.js");

const [server, embedded] = process.argv.slice(2);
const cli = commandLine(server);

/** Calls the API as the page does, and returns the kind of the failure. */
async function failure(url, operation, body, headers) {
  const origin = new URL(url).origin;
  const request = { method: "POST", headers: { origin, ...headers }, body: JSON.stringify(body) };
  return (await (await fetch(`${origin}/api/${operation}`, request)).json()).failure;
}

const keyOf = async (page) => ({
  "x-rookeeper-tab": await page.evaluate(() => globalThis.sessionStorage.getItem("tab")),
});

const scenarios = {
  async "enforced authentication applies to the server's own console"({ tab, page }) {
    await page.goto(`${embedded}#/tree`);
    await tab.see(".banner", "The server requires authentication");
    assert.equal(await failure(embedded, "word", { word: "dump" }, await keyOf(page)), "AuthFailed");
    await tab.signIn("sasl", "ann", "wrong");
    await tab.see("dialog .notice", "requires valid credentials");
    await tab.type("Password", "secret");
    await tab.confirm("Sign in");
    await tab.see(".row", "zookeeper");
  },

  async "YAML that is too long to check can be saved"({ tab }) {
    await tab.show("/zookeeper");
    await tab.press("New child");
    await tab.type("Path", "/long");
    await tab.choose("Format", "yaml");
    await tab.type("Data", `a: [${"b ".repeat(70_000)}`);
    await tab.confirm("Create");
    await tab.see("h1 a:last-child", "long");
  },

  async "disabled words are named"({ tab }) {
    await tab.go("/sessions");
    await tab.see(".notice", /Sign in as the superuser.*cons is not in.*Add dump, mntr, wchc to 4lw.commands/);
    await tab.go("/cluster");
    await tab.see("tr", "standalone");
  },

  async "other origins and host names are refused"({ page }) {
    assert.equal(await failure(embedded, "open", {}, { origin: "http://other.test" }), "Forbidden");
    assert.equal(await failure(embedded, "word", { word: "crst" }, await keyOf(page)), "Invalid");
    const response = await page.goto(embedded.replace("127.0.0.1", "other.test"));
    assert.equal(response.status(), 403);
    assert.match(response.headers()["content-security-policy"], /default-src 'none'; script-src 'self';/);
  },

  async "a read-only console refuses every write"({ tab, page }) {
    const { url } = await cli.startConsole("--read-only");
    await page.goto(`${url}#/tree/zookeeper`);
    await tab.signIn("sasl", "ann", "secret");
    await tab.see(".actions");
    assert.deepEqual(await page.locator(".actions button").allInnerTexts(), ["Compare", "Export"]);
    const cleanup = ["space-prepare", "space-apply"];
    for (const operation of ["set", "set-acl", "create", "copy", "import", "delete", "close-session", ...cleanup]) {
      assert.equal(await failure(url, operation, {}, await keyOf(page)), "ReadOnly");
    }
  },

  async "a console with credentials of its own needs its token"({ tab, page }) {
    fs.writeFileSync("password", "secret");
    const { url } = await cli.startConsole("--sasl-user", "ann", "--sasl-password-file", "password");
    const [address, token] = url.split("#token=");
    assert.equal(await failure(url, "open", {}), "Token");
    await page.goto(`${address}#/tree`);
    await tab.see("dialog", "Access token");
    await tab.type("Token", token);
    await tab.confirm("Continue");
    await tab.see(".row", "zookeeper");
  },

  async "HTTPS works under an allowed name, with the token of the printed address"({ tab, page }) {
    cli.run(["certs", "--dir", "certs", "--member", "zk.test"]);
    const { url } = await cli.startConsole("--allow-host", "zk.test", "--https", "certs/member-zk.test.pem");
    assert.match(url, /^https:.*#token=/);
    await page.goto(url.replace("127.0.0.1", "zk.test"));
    await tab.see("tr", "standalone");
    assert.doesNotMatch(page.url(), /token/);
  },

  async "invalid options are refused"() {
    for (const [options, message] of [
      [["--allow-host", "http://zk.test"], /without a scheme/],
      [["--https", "missing.pem"], /--https: .*missing.pem/],
      [["--listen", new URL(embedded).host], /choose another address/],
    ]) {
      assert.throws(() => cli.run(["console", ...options]), message);
    }
  },
};

runScenarios(scenarios, () => ({}));
