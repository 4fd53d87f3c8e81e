// Recipes in the trees of real applications. The argument is a server at which Dubbo has registered.

const assert = require("node:assert/strict");
const { commandLine, runScenarios } = require("./harness.js");

const number = (value) => String(value).padStart(10, "0");

/** The parent, whether its children are ephemeral, their names, and the card's text if there is one. */
const LAYOUTS = [
  ["clickhouse/block_numbers/all", true, [`block-${number(1)}`, `block-${number(2)}`]],
  ["clickhouse/temp", true, [`abandonable_lock-${number(1)}`, `abandonable_lock-${number(2)}`]],
  ["clickhouse/replicas/r1/queue", false, [`queue-${number(1)}`]],
  ["clickhouse/log", false, [`log-${number(1)}`]],
  ["deploy/releases", true, [`release-${number(1)}`]],
  ["records/locks", false, [`lock-${number(1)}`]],
  ["solr/leaders/shard1", true, ["leader"]],
  ["solr/live_nodes", true, ["a:8983_solr", "b:8983_solr"], /^Group.*2 members/],
  [
    "solr/overseer_elect/election",
    true,
    [`71-a:8983_solr-n_${number(4)}`, `72-b:8983_solr-n_${number(3)}`],
    /^Election.*leaderb:8983_solr.*candidatea:8983_solr/,
  ],
  ["kafka/brokers/ids", true, ["1", "10", "2"], /member10x.*member20x.*member100x/],
  ["hbase/table-lock/t", true, [`write-master:60000${number(1)}`]],
  [
    "shared",
    true,
    [`read-lock-${number(1)}`, `read-lock-${number(2)}`, `write-lock-${number(3)}`],
    /holderread-.*holderread-.*waitingwrite-/,
  ],
  ["outer", true, [`lock-${number(1)}`], /^Lock or election/],
  ["outer/inner", true, [`lock-${number(1)}`], /^Lock/],
  ["electronics/stock", true, [`b-lock-${number(1)}`, `a-lock-${number(2)}`], /^Lock.*leaderb-.*waitinga-/],
  ["scheduler/latch", true, [`a-latch-${number(1)}`], /^Election.*leadera-/],
  ["mixed", true, [`a-lock-${number(1)}`, `b-latch-${number(2)}`], /do not wait for each other/],
  ["writers", true, [`a-__WRIT__${number(1)}`], /^Lock \/.*holdera-/],
  ["jobs", false, [`queue-|z|${number(1)}`, `queue-|a|${number(2)}`], /^Queue.*headqueue-\|z/],
  ["urgent", false, [`queue-10000000A${number(1)}`, `queue-100000002${number(2)}`], /headqueue-100000002/],
  ["pool/locks", true, [`b-lock-${number(2)}`, `c-lock-${number(3)}`]],
  [
    "pool/leases",
    true,
    [`a-lease-${number(1)}`, `b-lease-${number(2)}`],
    /^Semaphore.*3 participants.*Requested.*leasea-.*waitingb-lock.*waitingc-lock/,
  ],
  ["kazoo", true, ["a".repeat(32)], /^Semaphore.*2 participants.*leaseaaaa.*waiting…__lock__/],
  ["kazoo-__lock__", true, [`${"b".repeat(32)}__lock__${number(1)}`]],
  [
    "registry/Stock/providers",
    false,
    ["tri://ann:secret@10.0.0.1:1/Stock?enabled=false&note=<b>", "tri://10.0.0.2:1/Stock"].map(encodeURIComponent),
    /^Dubbo.*UPtri:\/\/10.0.0.2:1.*DISABLEDtri:\/\/10.0.0.1:1enabled=false {2}note=<b>/,
  ],
];

const scenarios = {
  async "Dubbo's services are listed beside Spring's"({ tab, cli }) {
    cli.start("service", "register", "billing", "10.0.0.7:80", "--timeout", "120", "--", "cat");
    await tab.show("/services/billing");
    await tab.see(".recipe", "10.0.0.7:80");
    await tab.go("/recipes?kind=Member");
    await tab.see(".recipe", /Dubbo service.*providers6 instances.*Parameters of every row:.*application=shop/);
    await tab.see(".recipe tr", new RegExp(`UPdubbo://[\\d.]+:${process.argv[3]}.*version=2`));
    await tab.see(".recipe", /Dubbo service.*consumers.*side=consumer/);
    await tab.see(".recipe", /Service \/services\/shop.*dubbo\.endpoints=/);
    await tab.see(".recipe", /Service \/services\/billing.*UP10.0.0.7:80/);
  },

  async "a provider is found by its address, and told from the others"({ tab, page }) {
    const link = page.locator(".recipe a", { hasText: new RegExp(`^dubbo://[\\d.]+:${process.argv[3]}$`) });
    const address = (await link.innerText()).replace("dubbo://", "");
    await tab.go(`/search?text=${address}`);
    await page.getByRole("link", { name: `providers/dubbo://${address}` }).click();
    await tab.see(".row[aria-selected=true]", address);
    await tab.press("Exact");
    await tab.see(".full-name", encodeURIComponent(address));
  },

  async "a recipe is shown only where it is one"({ tab, page, cli }) {
    const owner = cli.start("shell");
    for (const [parent, isEphemeral, names] of LAYOUTS) {
      cli.create(`/apps/${parent}`);
      for (const name of names) owner.stdin.write(`create ${isEphemeral ? "-e" : ""} /apps/${parent}/${name}\n`);
    }
    cli.create("/many");
    for (let id = 1; id <= 31; id++) owner.stdin.write(`create /many/${id}\ncreate -e /many/${id}/a\n`);
    owner.stdin.write("create /complete\n");
    await tab.show("/complete");
    await tab.go("/recipes?under=/apps");
    await tab.see(".recipe", "/apps/");
    for (const [parent, , , expected] of LAYOUTS) {
      const cards = await page.locator(".recipe", { hasText: `/apps/${parent}` }).allTextContents();
      assert.match(cards.join(), expected ?? /^$/, parent);
    }
    cli.start("lock", "/apps/appeared", "--timeout", "120", "--", "cat");
    await tab.see(".recipe", "/apps/appeared");

    await tab.go("/recipes?under=/many");
    await tab.press("Show more");
    await tab.see(".recipe:nth-child(31)", "/many/31");
  },
};

runScenarios(scenarios, async (tab) => {
  const cli = commandLine(process.argv[2]);
  await tab.page.goto((await cli.startConsole()).url);
  return { cli };
});
