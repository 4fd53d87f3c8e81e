// Scenarios for the errors of sessions, and for the trace of a session and of a subtree. The argument is the address
// of a server that has the znode /root, and a client limit that denies /root/app/limited.

const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { once } = require("node:events");
const { Tab, commandLine, runScenarios } = require("./harness.js");

/** @typedef {{ tab: Tab, page: import("playwright-core").Page, url: string }} Context */

const servers = `${process.argv[2]}/root`;
const cli = commandLine(servers);
const PATH = "/app/<b>locked";

/** A client that stays, with the name of the znode's owner but another password. */
const client = cli.start("shell", "--json", "--auth", "digest:<i>ann:wrong");
client.stdout.resume();
const send = (/** @type {string} */ lines) => client.stdin.write(`${lines}\n`);

/** Does something, and waits until that has stopped a trace. @param {Context} context @param {() => unknown} act */
const expectStop = ({ page }, act) => Promise.all([page.waitForResponse("**/api/trace-stop"), act()]);

/** @param {Tab} tab */
async function startTrace(tab) {
  await tab.press("Start trace");
  await tab.see(".trace .badge", /^Tracing$/);
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
const scenarios = {
  async "a tab without the right is told so"({ tab }) {
    await tab.press("Start trace");
    await tab.see(".trace .notice.bad", "This tab may not trace. Sign in as the superuser.");
    await tab.see(".trace button", "Start trace");
    await tab.signIn("digest", "super", "secret");
    await tab.seeNo("dialog");
    await tab.seeNo(".trace .notice");
  },

  async "the trace of a subtree explains a refusal"({ tab, page }) {
    await startTrace(tab);
    send(`get /other\nget -w /app\nget ${PATH}`);
    const explanation =
      `Needs the read permission on /root${PATH}, whose ACL is digest:<i>ann:cdrwa.` +
      "The client is digest:<i>ann.The ACL allows this user, but with another password.";
    await tab.see(".trace tbody", explanation);
    await tab.see(".trace tbody", /watch set\/root\/appData watch/);
    assert.equal(await page.locator(".trace tbody").count(), 3);
    assert.equal(await page.locator(".trace :is(b, i)").count(), 0);
    await tab.checkAccessibility();
  },

  async "only the newest lines stay"({ tab, page }) {
    send(`${"ls /app\n".repeat(600)}get /app/last`);
    await tab.see(".trace tbody:first-of-type", "/root/app/last");
    await tab.see(".trace .hint", "Showing the newest 500 of 604 lines.");
    assert.equal(await page.locator(".trace tbody").count(), 500);
  },

  async "a link within the chroot leaves the trace, which stops it"(context) {
    await expectStop(context, () => context.page.getByRole("link", { name: "/root/app/last" }).click());
    await context.tab.see(".detail", "This znode does not exist");
    assert.match(context.page.url(), /#\/tree\/app\/last$/);
  },

  async "the session with the most errors is first"({ tab, page }) {
    await tab.go("/sessions");
    await tab.choose("Order", "errors");
    await page.mouse.move(0, 0);
    await tab.see("tr", /digest:<i>ann.*NoNode 2NoAuth 1/);

    const timer = setInterval(() => send("get /missing"), 100);
    try {
      await page.locator("tbody tr:first-child", { hasText: "digest:<i>ann" }).locator("a").click();
      await tab.see(".facts", /ErrorsNoNode \d+NoAuth 1Errors\/s[1-9]/);
    } finally {
      clearInterval(timer);
    }
  },

  async "the trace of a session shows only errors on demand, and keeps them when it stops"(context) {
    const { tab, page } = context;
    await startTrace(tab);
    cli.create("/other");
    send("ls /app");
    await tab.see(".trace tbody", "getChildren");
    await tab.seeNo(".trace tbody", "/other");

    await expectStop(context, () => page.getByLabel("Only errors").check());
    await tab.see(".trace .badge", /^Tracing$/);
    send(`ls /app\nset ${PATH} x`);
    await tab.see(".trace tbody", "Needs the write permission");
    await expectStop(context, () => tab.press("Stop trace"));
    assert.equal(await page.locator(".trace tbody").count(), 1);
    await tab.checkAccessibility();
  },

  async "refusals are explained in Chinese"({ page, url }) {
    const tab = await Tab.open(page.context().browser(), "zh-CN");
    await tab.page.goto(`${url}#/tree/app?trace`);
    await tab.press("登录");
    await tab.type("用户", "super");
    await tab.type("密码", "secret");
    await tab.confirm("登录");
    await tab.see(".account", "super");
    await tab.press("开始跟踪");
    await tab.see(".trace .badge", "跟踪中");

    assert.throws(() => cli.run(["get", PATH]));
    await tab.see(".trace tbody", /的读取权限，而该节点的 ACL 为 digest:<i>ann:cdrwa。客户端是匿名的。/);
    assert.throws(() => cli.run(["get", "/app/limited"]));
    await tab.see(".trace tbody", "客户端限额：closed");
    assert.deepEqual(tab.errors, []);
    await tab.page.close();
  },

  async "the end of a session is its last line"({ tab, page }) {
    await page.getByLabel("Only errors").uncheck();
    await startTrace(tab);
    client.stdin.end();
    await once(client, "exit");
    await tab.see(".trace tbody:first-of-type", /session ended.*closed by its client/);
  },

  async "a page that is closed makes room for another trace"({ tab, page, url }) {
    // The console runs four traces, and these rounds are normally faster than a lease.
    for (let round = 0; round < 5; round++) {
      await page.goto("about:blank");
      await page.goto(`${url}#/tree/app?trace`);
      await startTrace(tab);
    }
  },
};

runScenarios(scenarios, async (/** @type {Tab} */ tab) => {
  const hash = createHash("sha1").update("<i>ann:right").digest("base64");
  const commands = ["create /app", `create ${PATH} secret digest:<i>ann:${hash}:cdrwa`];
  cli.run(["shell", "--stop-on-error"], `${commands.join("\n")}\n`);

  const { url } = await cli.startConsole();
  await tab.page.goto(`${url}#/tree/app?trace`);
  return { url };
});
