// Scenarios for recipes, sessions and the cluster. The last two end a server and the console.

const assert = require("node:assert/strict");

module.exports = {
  async "recipes show their participants"({ tab, cli }) {
    cli.run(["queue", "put", "/r/jobs", "first job", "second job"]);
    // Each client starts after the one before it has its znode.
    for (const [path, shown, ...command] of [
      ["/r/lock", /holder/, "lock", "/r/lock"],
      ["/r/lock", /holder.*waiting/, "lock", "/r/lock"],
      ["/r/leader", /leaderalpha/, "elect", "--id", "alpha", "/r/leader"],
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
    for (const title of ["Lock /r/lock", "Election /r/leader", "Group /r/team"]) await tab.see(".recipe h2", title);
    cli.run(["service", "status", "--root", "/r/services", "orders", "a", "OUT_OF_SERVICE"]);
    await tab.see(".recipe", /Service \/r\/services\/orders.*OUT_OF_SERVICE/);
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
    await tab.confirm("Delete 1 znode");
  },

  async "the page says when the console is gone"({ tab, consoleProcess }) {
    consoleProcess.kill("SIGKILL");
    await tab.see(".banner", "The console does not respond");
  },
};
