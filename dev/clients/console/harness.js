// Starts the browser and `rookeeper`, and runs scenarios with the protocol of
// dev/harness/src/script.rs. A scenario waits for what the page shows, and never for a time.

const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const fs = require("node:fs");
const { createInterface } = require("node:readline");
const { chromium } = require("playwright-core");

const DEADLINE_MS = 30_000;
const children = [];

/** The `rookeeper` command line for some servers. It stands for another user of the ensemble. */
function commandLine(servers, variables = {}) {
  const env = { PATH: process.env.PATH, ROOKEEPER_SERVER: servers, ...variables };
  const run = (args, input = "") =>
    execFileSync(process.env.ROOKEEPER_BIN, args, { env, input, timeout: DEADLINE_MS, stdio: "pipe" });
  function start(...args) {
    const child = spawn(process.env.ROOKEEPER_BIN, args, { env, stdio: ["pipe", "pipe", "inherit"] });
    children.push(child);
    return child;
  }
  return {
    run,
    start,
    create: (path, data = "", ...options) => run(["create", "--parents", ...options, path], data),
    set: (path, data) => run(["set", path], data),
    /** The data after all earlier writes, whichever member answers. */
    get(path) {
      const lines = run(["shell", "--json", "--stop-on-error"], `sync /\nget ${path}\n`).toString().trim().split("\n");
      const { text, base64 } = JSON.parse(lines.at(-1));
      return text ?? Buffer.from(base64, "base64");
    },
    async startConsole(...options) {
      const child = start("console", "--listen", "127.0.0.1:0", ...options);
      for await (const line of createInterface({ input: child.stdout })) return { child, url: line.split(" ").at(-1) };
      throw new Error("the console printed no address");
    },
  };
}

function launch() {
  const root = process.env.CHROMIUM_ROOT;
  const options = {
    executablePath: process.env.ROOKEEPER_CHROMIUM,
    args: [
      "--disable-background-networking",
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  };
  if (options.executablePath) return chromium.launch(options);
  const libraries = fs.readdirSync(`${root}/usr/lib`).flatMap((name) => [name, `${name}/pulseaudio`]);
  const env = { ...process.env, LD_LIBRARY_PATH: libraries.map((name) => `${root}/usr/lib/${name}`).join(":") };
  return chromium.launch({ ...options, executablePath: `${root}/usr/lib/chromium/chromium-headless-shell`, env });
}

/** A browser tab, with the steps that scenarios are written in. */
class Tab {
  /** Script errors and violations of the content security policy. */
  errors = [];

  static async open(browser, locale = "en-US", device = { viewport: { width: 1280, height: 800 } }) {
    const tab = new Tab();
    tab.page = await browser.newPage({ locale, ignoreHTTPSErrors: true, ...device });
    tab.page.setDefaultTimeout(DEADLINE_MS);
    tab.page.on("pageerror", (error) => tab.errors.push(error.stack));
    tab.page.on("console", (it) => /Content Security|Trusted/.test(it.text()) && tab.errors.push(it.text()));
    return tab;
  }

  /** Shows a view of the current console. */
  go(route) {
    return this.page.goto(`${this.page.url().split("#")[0]}#${route}`);
  }

  /** Shows a znode, and waits until it is loaded. */
  async show(path) {
    await this.go(`/tree${path.split("/").map(encodeURIComponent).join("/")}`);
    await this.see("h1 a:last-child", path.split("/").at(-1));
    await this.see(".detail", "Data version");
  }

  see(selector, hasText) {
    return this.page.locator(selector, { hasText }).first().waitFor();
  }

  seeNo(selector, hasText) {
    return this.page.locator(selector, { hasText }).first().waitFor({ state: "detached" });
  }

  /** The open dialog, or else the page. */
  async scope() {
    const dialog = this.page.locator("dialog");
    return (await dialog.count()) > 0 ? dialog : this.page;
  }

  async press(name) {
    await (await this.scope()).getByRole("button", { name, exact: true }).click();
  }

  /** Presses the button that ends a dialog. */
  async confirm(name) {
    await this.press(name);
    await this.seeNo("dialog");
  }

  async type(name, text) {
    await (await this.scope()).getByLabel(name, { exact: true }).fill(text);
  }

  async choose(name, value) {
    await (await this.scope()).getByRole("combobox", { name }).selectOption(value);
  }

  /** Presses a button with the keyboard. */
  async enter(name) {
    await (await this.scope()).getByRole("button", { name, exact: true }).press("Enter");
  }

  /** Fails if axe-core finds a serious or critical problem in what is shown, in either theme. */
  async checkAccessibility() {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(require("axe-core").source);
    await this.seeNo(".loading");
    const problems = [];
    // The themes differ only in their colors.
    for (const [colorScheme, rules] of [
      ["dark", { runOnly: ["color-contrast", "link-in-text-block"] }],
      ["light", {}],
    ]) {
      await this.page.emulateMedia({ colorScheme });
      const options = { ...rules, preload: false, resultTypes: ["violations"] };
      const violations = await this.page.evaluate(async (it) => (await globalThis.axe.run(it)).violations, options);
      for (const { id, nodes } of violations.filter((it) => ["serious", "critical"].includes(it.impact))) {
        problems.push(...nodes.map((it) => `${colorScheme}: ${id}: ${it.html}: ${it.failureSummary}`));
      }
    }
    assert.deepEqual(problems, []);
  }

  async signIn(scheme, user, password) {
    await this.press("Sign in");
    await this.choose("Scheme", scheme);
    await this.type("User", user);
    await this.type("Password", password);
    await this.press("Sign in");
  }
}

/** Runs the scenarios in order, in one tab. `prepare` returns their other arguments. */
async function runScenarios(scenarios, prepare) {
  const browser = await launch();
  const tab = await Tab.open(browser);
  try {
    const context = { tab, page: tab.page, ...(await prepare(tab)) };
    for (const [name, scenario] of Object.entries(scenarios)) {
      await scenario(context);
      assert.deepEqual(tab.errors, []);
      console.log(`ok ${name}`);
    }
    console.log("done");
  } catch (error) {
    process.exitCode = 1;
    console.error(error, tab.errors, `\nThe page shows:\n${await tab.page.locator("body").innerText()}`);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    await browser.close();
  }
}

module.exports = { Tab, commandLine, launch, runScenarios };
