// Scenarios that read the tree.

const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { gzipSync } = require("node:zlib");

const CHILDREN = 2000;

module.exports = {
  async "the tree follows changes, links and keys"({ tab, page, cli }) {
    cli.create("/app/db/url", "first");
    await tab.show("/app/db/url");
    await tab.see(".row[aria-selected=true]", "url");
    cli.set("/app/db/url", "second");
    cli.create("/app/db/user", "ann");
    await tab.see(".data", "second");
    await tab.see('.row[data-path="/app/db"] .count', "2");
    await tab.see(".row", "user");
    await page.getByRole("tree").press("ArrowDown");
    await tab.see(".data", "ann");
    assert.match(page.url(), /#\/tree\/app\/db\/user$/);
    await page.keyboard.press("ArrowLeft");
    await page.keyboard.press("ArrowLeft");
    await tab.seeNo(".row", "user");
    await tab.go("/tree/app/missing");
    await tab.see(".state", "This znode does not exist");
  },

  async "names and data with HTML stay text"({ tab, page, cli }) {
    const [name, data] = ['<img src=x onerror="alert(1)"> 50% #?', "<script>alert(1)</script><b>bold</b> text"];
    cli.create(`/html/${name}`, data);
    await tab.show(`/html/${name}`);
    await tab.see(".row[aria-selected=true]", name);
    await tab.see(".data", data);
    assert.equal(await page.locator("main :is(img, script, b)").count(), 0);
    await tab.go("/search?text=bold&under=/html");
    await tab.see("td", name);
    await tab.see("td", data);
    assert.equal(await page.locator("main :is(img, script, b)").count(), 0);
  },

  async "data is shown in its format"({ tab, cli }) {
    for (const [format, data, shown] of [
      ["JSON", '{"id":12345678901234567890,"on":[true]}', /"id": 12345678901234567890,\n {2}"on"/],
      ["YAML", "db:\n  port: 5432\n", "port: 5432"],
      ["XML", "<a><b>1</b></a>", /<a>\n {2}<b>1<\/b>\n<\/a>/],
      ["Hex", Buffer.from([0, 255, 65]), /00 ff 41 +\.\.A/],
      ["gzip", gzipSync("unpacked"), "unpacked"],
    ]) {
      cli.create(`/formats/${format}`, data);
      await tab.show(`/formats/${format}`);
      await tab.see(".segments [aria-pressed=true]", format);
      await tab.see(".data", shown);
    }
  },

  async "a large directory draws only the rows in view"({ tab, page, cli }) {
    const names = Array.from({ length: CHILDREN }, (_, index) => `/n${String(index).padStart(4, "0")}`);
    writeFileSync("large.json", JSON.stringify(["", ...names].map((path) => ({ path, text: "" }))));
    cli.run(["shell", "import", "large.json", "/zz"]);
    await tab.show("/zz/n1000");
    await tab.see(".row[aria-selected=true]", "n1000");
    await page.getByRole("tree").press("End");
    await tab.see(".row[aria-selected=true]", "n1999");
    assert.ok((await page.locator(".row").count()) < 100);
  },

  async "a search reports progress, and can be canceled and continued"({ tab, page }) {
    // The request for the second batch gets no response, so the search cannot end by itself.
    await page.route("**/api/scan", (route) => route.request().postData().includes("/zz/") || route.fallback());
    await tab.go("/search?text=N19*9&in=name&under=/zz");
    await tab.see("h2", "Searching: 0 results in 1 of 2,001 znodes");
    await tab.press("Cancel");
    await tab.see("h2", "Canceled");
    await page.unroute("**/api/scan");
    await tab.press("Continue");
    await tab.see("h2", "Done: 10 results in 2,001 of 2,001 znodes");

    // Back shows the results without a new search.
    await page.locator("td a").first().click();
    await tab.see(".detail", "Data version");
    await page.route("**/api/scan", () => {});
    await page.goBack();
    await tab.see("h2", "Done: 10 results");
    await page.unroute("**/api/scan");
  },
};
