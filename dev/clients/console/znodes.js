// Scenarios for the names and data that applications keep. The argument is a server's address.

const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { deflateSync, gzipSync, inflateSync } = require("node:zlib");
const { commandLine, runScenarios } = require("./harness.js");

/** @typedef {import("./harness.js").Tab} Tab */
/** @typedef {{ tab: Tab, page: import("playwright-core").Page }} Context */

const cli = commandLine(process.argv[2]);
const PROVIDERS = "/dubbo/org.example.Greeter/providers";

/** @param {string} address */
const provider = (address, version = "1.0.0") =>
  `dubbo://${address}/org.example.Greeter?anyhost=true&application=问候&methods=greet&side=provider&version=${version}`;

/** @param {string} digits */
const hex = (digits) => Buffer.from(digits.replaceAll(" ", ""), "hex");

/** @param {string} path */
const row = (path) => `.row[data-path="${path}"]`;

/** @param {string} root @param {string[]} names Each is also the data of its znode. */
function createAll(root, names) {
  const entries = names.map((name) => ({ path: `/${name}`, text: name }));
  writeFileSync("tree.json", JSON.stringify([{ path: "", text: "root" }, ...entries]));
  cli.run(["import", "tree.json", root]);
}

/** @param {Tab} tab @param {(text: string) => string} change */
async function reviewEdit(tab, change) {
  await tab.press("Edit");
  await tab.type("Data", change(await tab.page.locator("textarea").inputValue()));
  await tab.press("Review changes");
}

/** The part of each child's name that is not cut off. @param {Tab} tab @param {string} parent */
function visibleNames(tab, parent) {
  return tab.page
    .locator(`.row[data-path^="${parent}/"] .name`)
    .evaluateAll((names) =>
      names.map(({ textContent: text, clientWidth, scrollWidth }) =>
        scrollWidth > clientWidth ? text.slice(0, (text.length * clientWidth) / scrollWidth - 1) : text,
      ),
    );
}

/** Answers the browser's question. @param {Tab} tab @param {() => Promise<unknown>} cause @param {boolean} agrees */
async function answer(tab, cause, agrees) {
  const asked = tab.page.waitForEvent("dialog").then((question) => (agrees ? question.accept() : question.dismiss()));
  await Promise.all([asked, cause()]);
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
const scenarios = {
  async "encoded names are shown, told apart and searched decoded"({ tab, page }) {
    const addresses = [9, 10, 11, 12, 13, 14].map((host) => `192.168.100.${host}:20880`);
    const names = addresses.map((address) => encodeURIComponent(provider(address)));
    for (const name of names) cli.create(`${PROVIDERS}/${name}`);
    await tab.go("/search?text=192.168.100.11:20880");
    await tab.see("h2", "Done: 1 result");
    await page.getByRole("link", { name: provider(addresses[2]) }).click();
    await tab.see(".full-name", provider(addresses[2]));
    await tab.see(".row[aria-selected=true]", addresses[2]);
    assert.deepEqual(
      (await visibleNames(tab, PROVIDERS)).map((it) => it.split("/")[2]),
      addresses,
    );
    await tab.press("Exact");
    await tab.see(".full-name", names[2]);
    const others = [provider(addresses[0], "2.0.0"), provider(addresses[1], "2.0.0"), provider("192.168.100.9:20881")];
    for (const name of [...others.map(encodeURIComponent), "a b", "a%20b", "z%ff%"]) cli.create(`${PROVIDERS}/${name}`);
    await tab.see(".row", "z%ff%");
    assert.equal(new Set(await visibleNames(tab, PROVIDERS)).size, 12);
  },

  async "children are in natural order, also beyond the rows in view"({ tab, page }) {
    const large = ["99999999999999999999", "100000000000000000000", "p-02", "p-2", "p-10"];
    const names = [...Array.from({ length: 300 }, (_, index) => String(index)), ...large];
    createAll("/partitions", names);
    for (const name of ["2", "100", "p-10"]) {
      await tab.show(`/partitions/${name}`);
      await tab.see(row(`/partitions/${name}`));
      assert.ok(names.join().includes((await visibleNames(tab, "/partitions")).join()));
    }
    const kept = await page.locator(row("/partitions/290")).elementHandle();
    for (const distancePx of [-260, 130]) {
      await page.getByRole("tree").evaluate((tree, top) => {
        tree.scrollBy({ top });
        return new Promise((resolve) => tree.addEventListener("scroll", resolve, { once: true }));
      }, distancePx);
      assert.ok(names.join().includes((await visibleNames(tab, "/partitions")).join()));
      assert.ok(await kept.evaluate((it) => it.isConnected), "a row that stays in view keeps its element");
    }
    await tab.go("/search?text=9&in=name&under=/partitions");
    await tab.see("h2", "Done");
    assert.deepEqual(
      await page.locator("td a").allTextContents(),
      names.filter((it) => it.includes("9")).map((it) => `/partitions/${it}`),
    );
  },

  async "a diff shows the changed characters of large JSON with their context"({ tab, page }) {
    const items = Array.from({ length: 5000 }, (_, id) => ({ id, host: `db-${id}.internal.example`, on: true }));
    for (const [path, text, ids] of [
      ["/one-line", JSON.stringify(items), [2500]],
      ["/both-ends", JSON.stringify(items), [1, 4998]],
      ["/many-lines", items.map((it) => JSON.stringify(it)).join("\n"), [1, 4998]],
    ]) {
      assert.ok(text.length >= 271 << 10);
      const changed = ids.reduce((all, id) => all.replace(`db-${id}.`, `dc-${id}.`), text);
      cli.create(path, text);
      await tab.show(path);
      await tab.press("Edit");
      await page.locator("textarea").evaluate((area, value) => void (area.value = value), changed);
      await tab.press("Review changes");
      await tab.see("ins", `"id":${ids[0]},"host":"dc-${ids[0]}.internal`);
      assert.equal((await page.locator("del mark").allTextContents()).join(""), "b".repeat(ids.length));
      assert.equal((await page.locator("ins mark").allTextContents()).join(""), "c".repeat(ids.length));
      assert.ok((await page.locator(".diff").innerText()).length < 1500);
      await tab.confirm("Save");
      assert.equal(cli.get(path), changed);
    }
  },

  async "an edit survives Escape, a reload and navigation"({ tab, page }) {
    const escape = () => page.keyboard.press("Escape");
    cli.create("/draft", "old");
    await tab.show("/draft");
    await tab.press("Edit");
    await tab.see("textarea");
    await escape();
    await tab.seeNo("dialog");
    await tab.press("Edit");
    await tab.type("Data", "new");
    for (let times = 0; times < 3; times++) await answer(tab, escape, false);
    await answer(tab, () => page.evaluate("location.reload()"), false);
    await tab.press("Review changes");
    await tab.see("ins", "new");
    await answer(tab, () => page.locator("dialog").evaluate((dialog) => dialog.close()), false);
    await page.goBack();
    cli.set("/draft", "other");
    await tab.press("Save");
    await tab.see("dialog .notice", "Nothing was saved");
    await page.keyboard.press("Enter");
    await tab.confirm("Overwrite version 1");
    assert.equal(cli.get("/draft"), "new");
    await tab.show("/draft");
    await tab.press("Edit ACL");
    await tab.press("Add entry");
    await answer(tab, escape, true);
    await tab.seeNo("dialog");
  },

  async "the focus stays after a save with the keyboard"({ tab, page }) {
    async function confirm(/** @type {string} */ name) {
      await tab.see("dialog button:focus", name);
      await page.keyboard.press("Enter");
    }
    cli.create("/focus", "old");
    await tab.show("/focus");
    await tab.enter("Edit");
    await tab.type("Data", "new");
    await answer(tab, () => page.keyboard.press("Escape"), false);
    await page.keyboard.press("Control+Enter");
    await confirm("Save");
    await tab.see(".facts", "Data version1");
    await tab.see("button:focus", /^Edit$/);
    await tab.enter("Undo last edit");
    await confirm("Undo");
    await tab.see(".facts", "Data version2");
    await tab.see(".actions button:focus", "New child");
    await tab.enter("Edit ACL");
    // The view is reloaded while the dialog is open.
    cli.set("/focus", "other");
    await tab.see(".facts", "Data version3");
    await page.getByLabel("write", { exact: true }).press("Space");
    await tab.enter("Review changes");
    await confirm("Save");
    await tab.see(".facts", "ACL version1");
    await tab.see("button:focus", "Edit ACL");
    await tab.enter("Edit");
    await tab.type("Data", "refused");
    await page.keyboard.press("Control+Enter");
    await confirm("Save");
    await tab.see("dialog .notice", "Permission denied");
    await tab.see("dialog button:focus", "Save");
    await tab.confirm("Cancel");
  },

  async "an edit in another charset changes only its own bytes"({ tab }) {
    // The euro sign in GBK and the numeral in Shift_JIS each have another code too.
    for (const [charset, isGuessed, stored, shown, typed, added] of [
      ["GBK", true, "c5e4 d6c3 d6d0 d0c4 c5e4 80 0d0a", "配置中心配€", "文\n", "cec4 0d0a"],
      ["GB18030", false, "d6d0", "中", "ß😀", "81308938 9439fc36"],
      ["Big5", false, "a4a4 a4e5", "中文", "十", "a451"],
      ["Shift_JIS", false, "93fa fa4a", "日Ⅰ", "本", "967b"],
      ["windows-1252", false, "63 61 66 e9", "café", "€", "80"],
      ["UTF-16LE", true, "fffe 2d4e", "中", "a", "6100"],
      ["UTF-16BE", true, "feff 4e2d 000d", "中", "a\n", "0061 000d"],
    ]) {
      cli.create(`/charsets/${charset}`, hex(stored));
      await tab.show(`/charsets/${charset}`);
      if (!isGuessed) await tab.choose("Charset", charset);
      await tab.see(".data", shown);
      await reviewEdit(tab, (text) => text + typed);
      await tab.confirm("Save");
      assert.deepEqual(cli.get(`/charsets/${charset}`), hex(stored + added));
    }
    cli.create("/charsets/latin", hex("4d fc 6e 63 68 65 6e"));
    await tab.show("/charsets/latin");
    await tab.see(".data.hex", "M.nchen");
    cli.create("/charsets/marked", '\ufeff{"a":1}');
    await tab.show("/charsets/marked");
    await tab.see(".data .key", '"a"');
    await reviewEdit(tab, (text) => text.replace("1", "2"));
    await tab.confirm("Save");
    assert.equal(cli.get("/charsets/marked"), '\ufeff{"a":2}');
    await tab.show("/charsets/GBK");
    await reviewEdit(tab, () => "😀");
    await tab.see("dialog .notice", "GBK has no character “😀”");
    await tab.confirm("Cancel");
    cli.set("/charsets/GBK", hex("80 a2e3"));
    await tab.choose("Charset", "GBK");
    await tab.see(".data", "€€");
    await tab.press("Edit");
    await tab.see("dialog .notice", "would change other bytes");
    await tab.confirm("Close");
  },

  async "compressed data is shown within a limit, and saved in its format"({ tab }) {
    const [bomb, packed] = [Buffer.alloc(9 << 20), deflateSync(hex("d6d0"), { level: 0 })];
    for (const [name, data, shown] of [
      ["zlib-bomb", deflateSync(bomb), "more than 8 MiB"],
      ["gzip-bomb", gzipSync(bomb), "more than 8 MiB"],
      ["truncated", gzipSync("text").subarray(0, -3), "not valid gzip"],
      ["two-members", Buffer.concat([gzipSync("a"), gzipSync("b")]), "not valid gzip"],
      ["binary", deflateSync(hex("00 ff 41")), "00 ff 41"],
      ["lookalike", "x^2 + y^2", "x^2 + y^2"],
      ["text", packed, "中"],
    ]) {
      cli.create(`/packed/${name}`, data);
      await tab.show(`/packed/${name}`);
      await tab.see(".card", shown);
    }
    await reviewEdit(tab, () => "中文");
    await tab.confirm("Save");
    assert.deepEqual(inflateSync(cli.get("/packed/text")), hex("d6d0 cec4"));
    await tab.press("Undo last edit");
    await tab.confirm("Undo");
    assert.deepEqual(cli.get("/packed/text"), packed);
    cli.create("/packed/json", gzipSync('{"a":1}'));
    await tab.show("/packed/json");
    await reviewEdit(tab, (text) => text.replace("1", "1,"));
    await tab.see("dialog .notice", "not valid JSON");
    await tab.confirm("Cancel");
    for (const [name, data, advice] of [
      ["mixed-plain", "a\r\nb\n", "mixed line endings; edit it as Hex"],
      ["mixed-gzip", gzipSync("a\r\nb\n"), "mixed line endings; decompress and edit it outside"],
      ["no-text", deflateSync(hex("00 ff 41")), "another charset, or decompress and edit it outside"],
    ]) {
      cli.create(`/packed/${name}`, data);
      await tab.show(`/packed/${name}`);
      await tab.press("Edit");
      await tab.see("dialog .notice", advice);
      await tab.confirm("Close");
    }
  },

  async "several znodes are exported and deleted"({ tab, page }) {
    const pathsUnder = (/** @type {string} */ root) => JSON.parse(cli.run(["export", root])).map((it) => it.path);
    createAll("/batch", ["a", "a/x", "b", "c", "c/x", "c/y", "d"]);
    await tab.go("/search");
    await tab.show("/batch/c/x");
    await page.locator(`${row("/batch/a")} .check`).click();
    await page.locator(row("/batch/c/x")).click({ modifiers: ["Shift"] });
    await page.locator(row("/batch/b")).click({ modifiers: ["ControlOrMeta"] });
    await tab.see(".selection", "2 selected");
    await page.locator(".selection").getByText("Export").click();
    const [download] = await Promise.all([page.waitForEvent("download"), tab.confirm("Download")]);
    cli.run(["import", await download.path(), "/restored"]);
    assert.deepEqual(pathsUnder("/restored"), ["", "/a", "/a/x", "/c", "/c/x"]);
    assert.equal(cli.get("/restored/c"), "c");
    await page.locator(".selection").getByText("Delete").click();
    await tab.see("dialog li", "/batch/c/x");
    cli.create("/batch/c/x/late");
    await tab.press("Delete 3 znodes");
    await tab.see("dialog .notice", "nothing was deleted");
    await tab.confirm("Cancel");
    await page.locator(".selection").getByText("Delete").click();
    await tab.confirm("Delete 4 znodes");
    assert.deepEqual(pathsUnder("/batch"), ["", "/b", "/c", "/c/y", "/d"]);
  },

  async "the ACLs of a subtree change as previewed"({ tab, page }) {
    const acls = () => JSON.parse(cli.run(["export", "/acl"])).map((it) => it.acl?.join().split(":")[2]);
    async function previewWithout(/** @type {string} */ permission) {
      await tab.press("Edit ACL");
      await page.getByLabel(permission, { exact: true }).uncheck();
      await page.getByLabel("all descendants").check();
      await tab.press("Review changes");
    }
    createAll("/acl", ["a", "a/x"]);
    cli.create("/acl/same", "", "--acl", "world:anyone:cdra");
    await tab.show("/acl");
    await previewWithout("write");
    await tab.see("dialog tr", /\/acl\/a\/x.*world:anyone:cdrwa/);
    await page.keyboard.press("Enter");
    cli.create("/acl/late");
    await tab.press("Change 3 znodes");
    await tab.see("dialog .notice", "changed after the preview");
    assert.deepEqual(acls().filter(Boolean), ["cdra"]);
    await tab.press("Back");
    await tab.press("Review changes");
    await tab.confirm("Change 4 znodes");
    assert.deepEqual(acls(), Array(5).fill("cdra"));
    await tab.seeNo(".badge", "write");
    cli.create("/acl/a/fixed", "", "--acl", "world:anyone:r");
    await previewWithout("delete");
    await tab.press("Change 6 znodes");
    await tab.see("dialog .notice", "/acl/a/fixed; 3 of 6 ACLs were changed");
    assert.deepEqual(acls(), ["cdra", "cdra", "r", "cra", "cra", "cra"]);
    await tab.confirm("Cancel");
  },

  async "a regular expression finds names and values, and does not backtrack"({ tab, page }) {
    cli.create("/dubbo/config", `${"a".repeat(5000)}!\r\nPort=8080\r\n`);
    await tab.go("/search?under=/dubbo");
    await page.getByLabel("Regular expression").check();
    for (const [pattern, selector, shown] of [
      ["^dubbo://.*\\.1[2-4]:\\d+/", "h2", "Done: 3 results"],
      ["^(a+)+$", "h2", "Done: 0 results"],
      ["(", ".notice", "Invalid regular expression"],
      ["(a{999}){999}", ".notice", "size limit"],
      ["^port=\\d+$", "mark", /^Port=8080$/],
    ]) {
      await tab.type("Find", pattern);
      await tab.press("Search");
      await tab.see(selector, shown);
    }
    await page.reload();
    await tab.see("mark", "Port=8080");
  },

  async "axe-core finds nothing serious in the pages and dialogs"({ tab, page }) {
    const lines = Array.from({ length: 30 }, (_, index) => `"key${index}": ["text", true]`);
    cli.create("/axe", `{\n${lines.join(",\n")}\n}`);
    cli.start("lock", "/axe/lock", "--", "cat");
    for (const [route, selector] of [
      ["/cluster", ".legend b"],
      ["/tree/axe/lock", ".recipe"],
      ["/recipes?under=/axe", ".recipes-page .recipe"],
      ["/search?text=key1&under=/axe", "td mark"],
      ["/missing", ".-page .state"],
      ["/tree/axe?history", ".notice"],
      ["/tree/axe", ".data .key"],
    ]) {
      await tab.go(route);
      await tab.see(selector);
      await tab.checkAccessibility();
    }
    for (const name of ["Sign in", "New child", "Move", "Compare", "Export", "Import", "Delete", "Edit ACL", "Edit"]) {
      await tab.press(name);
      await tab.checkAccessibility();
      await page.keyboard.press("Escape");
      await tab.seeNo("dialog");
    }
    await reviewEdit(tab, (text) => text.replaceAll("true", "invalid"));
    await tab.see("ins mark");
    await tab.checkAccessibility();
    await tab.confirm("Cancel");
  },
};

runScenarios(scenarios, async (tab) => {
  await tab.page.goto((await cli.startConsole()).url);
  return {};
});
