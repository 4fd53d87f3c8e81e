// Scenarios that change the tree.

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { gunzipSync } = require("node:zlib");

async function reviewEdit(tab, text) {
  await tab.press("Edit");
  await tab.type("Data", text);
  await tab.press("Review changes");
}

module.exports = {
  async "an edit shows its diff, keeps the layout, and can be undone"({ tab, cli }) {
    cli.create("/edit", "a=1\r\nb=2\r\n");
    await tab.show("/edit");
    await reviewEdit(tab, "a=1\nb=3\n");
    await tab.see("del", "b=2");
    await tab.see("ins", "b=3");
    await tab.confirm("Save");
    assert.equal(cli.get("/edit"), "a=1\r\nb=3\r\n");
    await tab.press("Undo last edit");
    await tab.confirm("Undo");
    assert.equal(cli.get("/edit"), "a=1\r\nb=2\r\n");
    await tab.show("/formats/JSON");
    await reviewEdit(tab, '{\n  "id": 12345678901234567891,\n  "on": [true]\n}');
    await tab.see("ins", /^\+ +"id": 12345678901234567891,$/);
    await tab.confirm("Save");
    assert.equal(cli.get("/formats/JSON"), '{"id":12345678901234567891,"on":[true]}');
    await tab.show("/formats/gzip");
    await reviewEdit(tab, "repacked");
    await tab.confirm("Save");
    assert.equal(gunzipSync(cli.get("/formats/gzip")).toString(), "repacked");
  },

  async "a concurrent change is shown and not overwritten"({ tab, cli }) {
    cli.create("/conflict", "base");
    await tab.show("/conflict");
    await reviewEdit(tab, "mine");
    // The new znode has the version that the editor expects.
    cli.run(["shell"], "sync /\ndelete /conflict\ncreate /conflict recreated\n");
    await tab.press("Save");
    await tab.see("dialog .notice", "deleted and created again");
    cli.set("/conflict", "theirs");
    await tab.press("Overwrite version 0");
    await tab.see("ins", "theirs");
    assert.equal(cli.get("/conflict"), "theirs");
    await tab.confirm("Overwrite version 1");
    assert.equal(cli.get("/conflict"), "mine");
  },

  async "znodes are created in every mode"({ tab, page }) {
    for (const [mode, isSequential] of [
      ["persistent", true],
      ["ephemeral", false],
      ["container", false],
      ["ttl", true],
    ]) {
      await tab.go(`/tree/modes/${mode}`);
      await tab.see("h1", mode);
      await tab.press("Create it");
      await tab.choose("Mode", mode);
      if (isSequential) await page.getByLabel("Sequential").check();
      await tab.confirm("Create");
      await tab.see("h1", new RegExp(`${mode}${isSequential ? "\\d{10}" : ""}$`));
    }
    await tab.see('.row[data-path="/modes/ephemeral"] .tag', "ephemeral");
  },

  async "a move overwrites a znode with a read-only ACL, but no ephemeral znode"({ tab, page, cli }) {
    cli.run(["shell", "--stop-on-error"], "create /modes/source new world:anyone:r\ncreate /modes/target old\n");
    await tab.show("/modes/source");
    await tab.press("Move");
    await page.getByLabel("Overwrite znodes that exist").check();
    await tab.type("New path", "/modes/ephemeral");
    await tab.press("Move");
    await tab.see("dialog", "/modes/ephemeral is ephemeral");
    await tab.type("New path", "/modes/missing/target");
    await tab.press("Move");
    await tab.see("dialog", "create this parent first");
    await tab.type("New path", "/modes/target");
    await tab.press("Move");
    await tab.see("dialog", "This overwrites 1 znode");
    await tab.confirm("Move");
    assert.equal(cli.get("/modes/target"), "new");
    const acl = cli.run(["shell"], "sync /\ngetAcl /modes/target\n").toString();
    assert.match(acl, /anyone\n: r\n$/);
  },

  async "subtrees are copied, moved and compared, with their sequence counters"({ tab, page, cli }) {
    for (const [verb, source, target] of [
      ["Copy", "/app", "/copy"],
      ["Move", "/copy", "/moved"],
    ]) {
      await tab.show(source);
      await tab.press(verb);
      await tab.type("New path", target);
      await tab.confirm(verb);
    }
    await tab.seeNo('.row[data-path="/copy"]');
    assert.equal(cli.get("/moved/db/user"), "ann");
    cli.set("/moved/db/user", "bob");
    await tab.show("/moved/db/user");
    await tab.see(".data", "bob");
    await tab.show("/moved");
    await tab.press("Compare");
    await tab.type("With", "/app");
    await tab.press("Compare");
    await tab.see("dialog tr", /\/db\/user.*differs/);
    await tab.confirm("Close");

    const create = (/** @type {string} */ parent) => cli.run(["create", "-s", `${parent}/n-`, ""]).toString();
    cli.create("/emptied");
    cli.run(["delete", create("/emptied").trim()]);
    for (const target of ["/reset", "/kept"]) {
      await tab.show("/emptied");
      await tab.press("Copy");
      await page.getByLabel("Keep every sequence counter").setChecked(target === "/kept");
      await tab.type("New path", target);
      await tab.confirm("Copy");
      if (target === "/reset") await tab.see(".toast", "sequence numbers restart");
    }
    await tab.show("/kept");
    await tab.press("Compare");
    await page.getByLabel("Include sequence counters").check();
    await tab.type("With", "/reset");
    await tab.press("Compare");
    await tab.see("dialog tr", "sequence counter differs");
    await tab.confirm("Close");
    assert.equal(create("/kept"), "/kept/n-0000000001\n");
    await tab.press("Move");
    await tab.type("New path", "/queue");
    await tab.confirm("Move");
    assert.equal(create("/queue"), "/queue/n-0000000002\n");
  },

  async "an export equals the shell's, and is imported after a preview"({ tab, page, cli }) {
    await tab.show("/app");
    await tab.press("Export");
    const [download] = await Promise.all([page.waitForEvent("download"), tab.confirm("Download")]);
    const file = await download.path();
    assert.equal(readFileSync(file, "utf8"), cli.run(["shell", "export", "/app"]).toString());
    await tab.press("Import");
    await page.getByLabel("Export file").setInputFiles(file);
    await tab.type("Path of its root", "/moved");
    await tab.press("Preview");
    await tab.see("dialog tr", /\/db\/user.*overwritten/);
    cli.run(["shell", "set", "/moved/db/user", "late"]);
    await tab.press("Import 4 znodes");
    await tab.see("dialog", "changed after the preview");
    assert.equal(cli.get("/moved/db/user"), "late");
    await tab.press("Back");
    await tab.press("Preview");
    await tab.confirm("Import 4 znodes");
    assert.equal(cli.get("/moved/db/user"), "ann");
  },

  async "a delete removes no more than it counted"({ tab, cli }) {
    await tab.show("/moved");
    await tab.press("Delete");
    await tab.see("dialog", "4 znodes");
    cli.create("/moved/late");
    await tab.press("Delete 4 znodes");
    await tab.see("dialog .notice", "nothing was deleted");
    await tab.confirm("Cancel");
    await tab.press("Delete");
    await tab.confirm("Delete 5 znodes");
    await tab.seeNo('.row[data-path="/moved"]');
  },

  async "an ACL denies reading and writing until the user signs in"({ tab, page, cli }) {
    cli.create("/fixed", "constant", "--acl", "world:anyone:r");
    await tab.show("/fixed");
    await reviewEdit(tab, "changed");
    await tab.press("Save");
    await tab.see("dialog .notice", "Permission denied");
    await tab.confirm("Cancel");
    cli.create("/private", "secret");
    await tab.show("/private");
    await tab.press("Edit ACL");
    await tab.press("Remove");
    await page.getByText("Add a user with a password").click();
    await tab.type("User", "super");
    await tab.type("Password", "test");
    await tab.press("Review changes");
    await tab.see("ins", "digest:super:D/InIHSb7yEEbrWz8b9l71RjZJU=:cdrwa");
    await tab.confirm("Save");
    await tab.see(".state", "Permission denied");
    await tab.signIn("digest", "super", "test");
    await tab.see(".data", "secret");
    await tab.press("super");
    await tab.confirm("Sign out");
    await tab.see(".state", "Permission denied");
  },
};
