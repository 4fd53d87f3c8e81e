// Reads the site of `cargo xtask docs` in Chromium, on a desktop and on a phone. The argument is the site's folder.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const { runScenarios } = require("./harness.js");

const SITE = path.resolve(process.argv[2]);
const BASE = `${pathToFileURL(SITE)}/`;
const PHONE = { width: 360, height: 740 };

/** Pastes a query without a key press, and returns the address of the first result. */
async function firstResult(page, query) {
  await page.goto(`${BASE}index.html`);
  await page.locator("#mdbook-search-toggle").click();
  await page.locator("#mdbook-searchbar-outer:not(.searching)").waitFor();
  await page.locator("#mdbook-searchbar").fill(query);

  const link = await page.locator("#mdbook-searchresults a").first().getAttribute("href");
  return link.replace(/\?[^#]*/, "");
}

const scenarios = {
  async "each page fits a phone, draws its diagrams and asks no other host"({ page }) {
    const foreign = [];
    page.on("request", (it) => it.url().startsWith(BASE) || it.url().startsWith("data:") || foreign.push(it.url()));
    await page.setViewportSize(PHONE);

    const files = fs.readdirSync(SITE, { recursive: true });
    let diagrams = 0;
    for (const file of files.filter((it) => it.endsWith(".html") && it !== "toc.html")) {
      await page.goto(BASE + file);

      const blocks = fs.readFileSync(path.join(SITE, file), "utf8").split('class="language-mermaid"').length - 1;
      for (let index = 0; index < blocks; index++) {
        await page.locator('pre.mermaid svg:not([aria-roledescription="error"])').nth(index).waitFor();
        diagrams++;
      }

      const overflow = await page.locator("#mdbook-content").evaluate((it) => it.scrollWidth - it.clientWidth);
      assert.equal(overflow, 0, `${file} is wider than a phone`);
    }

    assert.notEqual(diagrams, 0);
    assert.deepEqual(foreign, []);
  },

  async "the menu leads to a Chinese page"({ page }) {
    await page.goto(`${BASE}index.html`);
    await page.locator("#mdbook-sidebar-toggle").click();
    await page.locator("#mdbook-sidebar").getByRole("link", { name: "备份与恢复" }).click();
    await page.locator("main:lang(zh-CN) h1", { hasText: "备份与恢复" }).waitFor();
  },

  async "a pasted log line finds its explanation"({ page }) {
    const line = "2027-01-04T09:12:44.120Z WARN closing slow client peer=10.0.0.7:50312 session=0x100001571760000";
    assert.match(await firstResult(page, line), /^docs\/operations\/troubleshooting\.html#/);
  },

  async "a query in the URL finds the same, also if the index loads first"({ page }) {
    const delayUntilSearched = async (route) => {
      await page.locator("#mdbook-searchresults-header:not(:empty)").waitFor();
      await route.continue();
    };
    await page.route("**/site-*.js", delayUntilSearched, { times: 1 });
    await page.goto(`${BASE}index.html?search=${encodeURIComponent("节点树过大")}`);

    const link = await page.locator("#mdbook-searchresults a").first().getAttribute("href");
    assert.match(link, /^docs\/operations\/incidents\.zh-CN\.html/);
  },

  async "a search finds Chinese words"({ page }) {
    assert.match(await firstResult(page, "节点树过大"), /^docs\/operations\/incidents\.zh-CN\.html#/);
    assert.match(await firstResult(page, "怎样定期备份"), /^docs\/operations\/backup\.zh-CN\.html#/);
  },
};

runScenarios(scenarios, () => ({}));
