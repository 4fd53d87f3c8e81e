// Scenarios for recipes, sessions and the cluster. The last ones end a server and the console.

const assert = require("node:assert/strict");
const { Tab } = require("./harness.js");

module.exports = {
  async "recipes show their participants"({ tab, cli }) {
    cli.run(["queue", "put", "/r/jobs", "first job", "second job"]);
    // Each client starts after the one before it has its znode.
    for (const [path, shown, ...command] of [
      ["/r/lock", /holder or leader/, "lock", "/r/lock"],
      ["/r/lock", /holder.*waiting/, "lock", "/r/lock"],
      ["/r/cron", /leaderalpha/, "elect", "--id", "alpha", "/r/cron"],
      ["/r/team", /Group.*memberhost-1/, "member", "join", "/r/team", "host-1"],
      [
        "/r/services/orders",
        /UP10.0.0.7:80/,
        "service",
        "register",
        "--root",
        "/r/services",
        "--id",
        "a",
        "orders",
        "10.0.0.7:80",
      ],
    ]) {
      cli.start(...command, "--timeout", "120", "--", "cat");
      await tab.show(path);
      await tab.see(".recipe", shown);
    }
    await tab.go("/recipes?under=/r");
    await tab.see(".recipe", /Queue \/r\/jobs2 items.*first job.*second job/);
    for (const title of ["Lock or election /r/lock", "Group /r/team"]) await tab.see(".recipe h2", title);
    cli.run(["service", "status", "--root", "/r/services", "orders", "a", "OUT_OF_SERVICE"]);
    await tab.see(".recipe", /Service \/r\/services\/orders.*OUT_OF_SERVICE/);

    for (const kind of ["Election", "Lock"]) {
      await tab.go(`/recipes?under=/r&kind=${kind}`);
      await tab.seeNo(".recipe h2", "Group");
      await tab.see(".recipe h2", "Lock or election /r/cron");
    }
  },

  async "an ephemeral znode leads to its session and back"({ tab, page }) {
    await tab.show("/r/lock");
    await page.locator(".recipe tr", { hasText: "waiting" }).locator("a").first().click();
    const owner = page.locator(".facts a");
    const [id, znode] = [await owner.innerText(), page.url()];
    await owner.click();
    await tab.see(".facts", /Client127\.0\.0\.1:\d+/);
    await tab.see(".card", /Watches\/r\/lock\/.*lock-0000000000/);
    await page.locator(".card", { hasText: "Ephemeral znodes" }).locator("a").click();
    await tab.see(".facts a", id);
    assert.equal(page.url(), znode);
  },

  async "the busiest paths and clients are listed"({ tab, page, cli }) {
    await tab.go("/sessions");
    await tab.see("tr", "this tab");
    await tab.see(".card", /Busiest subtrees.*\/app/);
    await tab.see(".card", /Most watched znodes.*\/r\/lock/);
    // Writes go on until a sample has seen one, however late its watch is set.
    const writer = cli.start("shell");
    writer.stdout.resume();
    const timer = setInterval(() => writer.stdin.write("set /edit busy\n"), 50);
    try {
      await tab.show("/edit");
      await tab.see(".data", "busy");
      await tab.go("/sessions");
      await tab.press("Sample writes");
      await page.locator(".card", { hasText: "Most written znodes" }).getByText("/edit").waitFor();
    } finally {
      clearInterval(timer);
      writer.stdin.end();
    }
  },

  async "a failover is visible, and editing goes on"({ tab, page, cli }) {
    await tab.go("/cluster");
    await tab.see(".summary", /healthy.*3 of 3/);
    await tab.see(".chart", /znode data.*Server 3 ([\d.]+ MiB \/ )?[\d.]+ KiB/);
    const leader = await page.locator("tr", { hasText: "leader" }).locator("td").first().innerText();
    const epoch = Number(/Epoch(\d+)/.exec(await page.locator(".summary").textContent())[1]);
    console.log("please kill and restart");
    await tab.see(".events li", `Server ${leader} is down`);
    await tab.see(".events li", new RegExp(`became the leader in epoch (?!${epoch}$)`));
    await tab.see(".summary", /degraded.*2 of 3/);
    cli.create("/after", "the failover");
    await tab.show("/after");
    await tab.press("Delete");
    await tab.see("dialog", /This console cannot undo it.*no source of history/);
    await tab.confirm("Delete 1 znode");
    await tab.see(".toast", /^Deleted 1 znode\.$/);
  },

  async "a new tab on a phone shows the failover, and a finger reads the values"({ page }) {
    const phone = { viewport: { width: 360, height: 740 }, hasTouch: true };
    const tab = await Tab.open(page.context().browser(), "en-US", phone);
    await tab.page.goto(`${page.url().split("#")[0]}#/cluster`);
    await tab.see(".events li", /Server \d is down/);
    await tab.see(".chart .marks", /Server \d elected/);
    await tab.see(".chart", /^Fsync time0 ms.*\d\d:\d\d/);
    assert.ok(await tab.page.locator("main").evaluate((it) => it.scrollWidth <= it.clientWidth));

    const area = tab.page.getByRole("slider", { name: "Connections" });
    await area.tap({ position: { x: (await area.boundingBox()).width - 2, y: 50 } });
    await tab.see(".readout", /\d\d:\d\d:\d\d.*Server \d \d/);
    assert.deepEqual(tab.errors, []);
    await tab.page.close();
  },

  async "the range is in the URL, and keys and the pointer read a chart"({ tab, page }) {
    await tab.go("/cluster");
    const area = page.getByRole("slider", { name: "Znodes" });
    await area.press("Home");
    const first = await page.locator(".readout time").innerText();
    await area.press("End");
    assert.ok((await page.locator(".readout time").innerText()) > first);
    await area.press("Escape");
    await tab.seeNo(".readout");

    await tab.press("24 hours");
    await page.reload();
    await tab.see("[aria-pressed=true]", "24 hours");
    await area.hover();
    await tab.see(".readout", "No samples");
  },

  async "a member's row opens its page"({ tab, page }) {
    await page.locator("tr", { hasText: "leader" }).locator("td").first().click();
    await page.waitForURL(/#\/cluster\/.+:\d+$/);
    await page.reload();
    await tab.see(".summary", /RoleleaderUptime\d+ min \d+ s/);
    await tab.see("tr", /^clientPort\d+$/);
    await tab.see(".legend", /^Server \d \d+$/);

    await page.getByRole("link", { name: "All members" }).click();
    await page.locator("tr", { hasText: "down" }).getByRole("link").click();
    await tab.see(".summary", "RoledownUptime–");
    await tab.go("/cluster/127.0.0.1:1");
    await tab.see(".state", "no member at this address");
  },

  async "the page says when the console is gone"({ tab, consoleProcess }) {
    await tab.go("/cluster");
    await tab.see(".summary", "degraded");
    consoleProcess.kill("SIGKILL");
    await tab.see(".banner", "The console does not respond");
    await tab.see(".summary", "Healthunknown");
    await tab.seeNo(".members", "leader");
  },
};
