// Scenarios for the Space page. The argument is a server's address.

const assert = require("node:assert/strict");
const { Tab, commandLine, runScenarios } = require("./harness.js");

const cli = commandLine(process.argv[2]);
const MARKUP = "<img src=x onerror=alert(1)>";

function createChildren(root, count, digits) {
  const paths = Array.from({ length: count }, (_, index) => `/${String(index).padStart(digits, "0")}`);
  cli.run(["import", "-", root], JSON.stringify(["", ...paths].map((path) => ({ path, text: "" }))));
}

async function showPlan(tab) {
  await tab.press("Clean up…");
  await tab.type("Unchanged for more than", "0");
  await tab.press("Show plan");
  await tab.see("dialog h3", "Groups");
}

/** Makes every job look unfinished, so that a scenario can cancel it however fast the machine is. */
const holdJobs = (page) =>
  page.route("**/api/space-poll", (route) => route.fulfill({ json: { done: 1, total: 9, deleted: 1 } }));

const scenarios = {
  async "a scan ranks subtrees, and names long lists and hidden znodes"({ tab }) {
    await tab.see(".state", "See what fills the tree");
    await tab.press("Scan");
    await tab.see("tbody tr:first-child", /^app.*long list/);
    await tab.see(".notice", /\/app\/wide has a child list of .* close to/);
    await tab.see(".notice", /hidden by ACLs: 1\..*\/secret/);
    await tab.see("td a", MARKUP);
    await tab.see("figure", /^First levelSecond level.*app[\d.]+% · .*share of the memory/);
    await tab.checkAccessibility();

    await tab.enter("By count");
    await tab.see("tbody tr:first-child", /^locks.*2,002/);
    await tab.see("[aria-pressed=true]:focus", "By count");
  },

  async "the chart and the keyboard drill down without another scan"({ tab, page }) {
    await page.route("**/api/space-scan", (route) => route.abort());
    await page.locator('.cell.level-0[data-path="/app"]').click();
    await page.getByRole("link", { name: "wide", exact: true }).press("Enter");
    await tab.see("h1:focus", "/app/wide");
    await tab.see("td", "790 smaller");
    await tab.see(".verdict", "99.9% is in /app/wide and its children");
    await tab.seeNo(".icicle");

    await page.getByRole("link", { name: "Open in the tree" }).click();
    await page.locator(".detail").getByRole("link", { name: "Space" }).click();
    await tab.see("td", "790 smaller");
    await page.unrouteAll();
  },

  async "a scan shows progress and can be canceled"({ tab, page }) {
    await holdJobs(page);
    await tab.press("Scan this directory");
    await tab.see(".job", "1 of 9 znodes");
    await Promise.all([page.waitForResponse("**/api/space-cancel"), tab.press("Cancel")]);
    await tab.see(".notice", "canceled");
    await page.unrouteAll({ behavior: "ignoreErrors" });
  },

  async "a read-only console shows a plan in Chinese, on a phone"({ page }) {
    const { url } = await cli.startConsole("--read-only");
    const tab = await Tab.open(page.context().browser(), "zh-CN");
    await tab.page.setViewportSize({ width: 360, height: 740 });
    await tab.page.goto(`${url}#/space/app/wide`);
    await tab.see(".verdict");
    assert.ok(await tab.page.locator("main").evaluate((it) => it.scrollWidth <= it.clientWidth));

    await tab.press("清理…");
    await tab.type("未变更时长超过", "0");
    await tab.press("查看计划");
    await tab.see("dialog .notice", /屏障.*顺序计数器.*锁的父节点/);
    assert.deepEqual(await tab.page.locator("dialog footer button").allInnerTexts(), ["返回", "关闭"]);
    assert.deepEqual(tab.errors, []);
    await tab.page.close();
  },

  async "an application is named, and its plan cannot be applied"({ tab, page }) {
    await tab.go("/space");
    await tab.see("tbody tr", /^table.*ClickHouse/);
    await tab.go("/space/table");
    await tab.see(".notice", "This subtree has znodes of ClickHouse.");
    assert.equal(await page.locator("button.primary:visible", { hasText: "Clean up" }).count(), 0);

    await showPlan(tab);
    await tab.see("dialog .notice", /ClickHouse owns 2 of these znodes/);
    await tab.see("dialog tbody tr", /^1\/table\/mutations/);
    await tab.checkAccessibility();
    assert.deepEqual(await page.locator("dialog footer button").allInnerTexts(), ["Back", "Close"]);
    await tab.confirm("Close");
  },

  async "a cleanup needs a confirmation, and deletes only what its plan showed"({ tab, page }) {
    await tab.go("/space/locks");
    await tab.see("h1", "locks");
    await showPlan(tab);
    await tab.see("dialog pre", /rookeeper find \/locks .*--maxdepth 1 --empty --delete/);
    await tab.see("dialog tbody tr", /^2,000\/locks\/\*/);
    await tab.checkAccessibility();

    cli.create("/locks/late");
    cli.set("/locks/0007", "in use");
    await tab.press("Continue");
    await tab.see("dialog pre", /rookeeper undo \/locks --to 0x\w+ --missing-only --deleted-by 0x/);
    await tab.press("Delete 2,000 znodes");
    await page.getByLabel("No application needs these znodes").check();
    await tab.press("Delete 2,000 znodes");
    await tab.see("dialog", /Deleted 1,999 znodes.*Skipped.*: 1\./);

    await tab.confirm("Close");
    await tab.see("td a", "late");
    assert.deepEqual((await page.locator("td a").allInnerTexts()).sort(), ["0007", "config", "late"]);
  },

  async "a stopped cleanup still shows its undo command"({ tab, page }) {
    await tab.go("/space/app/wide");
    await tab.see("td", "790 smaller");
    await showPlan(tab);
    await tab.press("Continue");
    await page.getByLabel("No application needs these znodes").check();

    await holdJobs(page);
    await tab.press("Delete 800 znodes");
    await Promise.all([page.waitForResponse("**/api/space-cancel"), tab.press("Stop")]);
    await tab.see("dialog", /(Stopped after|Deleted 800).*--missing-only/);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  },
};

runScenarios(scenarios, async (tab) => {
  cli.create("/app");
  createChildren("/app/wide", 800, 1000);
  createChildren("/locks", 2000, 4);
  cli.create("/locks/config", "kept");
  for (const path of ["", "/mutations", "/replicas"]) cli.create(`/table${path}`);
  createChildren("/table/block_numbers", 60, 6);
  cli.create("/secret", "", "--acl", "world:anyone:c");
  cli.create(`/${MARKUP}`);

  const { url } = await cli.startConsole();
  await tab.page.goto(`${url}#/space`);
});
