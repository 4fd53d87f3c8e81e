// Shows members whose trees differ. They are mocks, because real members repair themselves.

const { once } = require("node:events");
const { createServer } = require("node:net");
const { commandLine, runScenarios } = require("./harness.js");

const digests = ["0xa", "0xa", "0xa"];
let answersCause = true;
let findings = [];

/** Answers `srvr`, its suffixes and `conf` as a member does. @param {number} index @param {number[]} ports */
function startMember(index, ports) {
  const srvr = `Zookeeper version: 3.9.5-rookeeper.0.1.1\nZxid: 0x7\nMode: ${index === 2 ? "leader" : "follower"}\n`;
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (word) => {
      const lines = ports.map((port, n) => `server.${n + 1}=127.0.0.1:${n + 1}:${n + 4};127.0.0.1:${port}\n`);
      const replies = {
        srvr,
        srvrcause: answersCause ? `${srvr}Findings: ${JSON.stringify(index === 0 ? findings : [])}\n` : "",
        srvrdigest: `${srvr}Digest: ${digests[index]} at 0x7\nDigest mismatches: 0\n`,
        conf: `serverId=${index + 1}\n${lines.join("")}`,
      };
      socket.end(replies[word.toString()] ?? "");
    });
  });
  return server.listen(0, "127.0.0.1").unref();
}

const scenarios = {
  async "findings and a member with another tree are reported"({ tab, page }) {
    await tab.go("/cluster");
    await tab.see(".summary", /healthy.*3 of 3/);

    findings = [{ id: "counter-high", severity: "note", problem: "<b>high</b>", remedy: "replace it" }];
    await tab.see(".notice.warn", "Server 1: <b>high</b>; replace it [counter-high]");
    await page.locator(".members a").first().click();
    await tab.see(".finding", "counter-high <b>high</b>Remedy: replace it");
    await page.goBack();
    findings = [{ id: "disk-full", severity: "error", problem: "full", remedy: "" }];
    await tab.see(".notice.bad", "Server 1: full [disk-full]");
    findings = [];
    await tab.see(".summary", /healthy.*3 of 3/);

    answersCause = false;
    await tab.see(".summary", /degraded.*3 of 3/);
    await tab.see(".notice.warn", /Not checked: Server 1: its findings/);
    answersCause = true;
    digests[0] = "0xb";
    await tab.see(".summary", /diverged.*3 of 3/);
    await tab.see(".notice.bad", /Server 1: its tree differs from that of server 3 \(leader\).*0xb, not 0xa/);
    await tab.see(".events li", "Server 1 has diverged");
  },
};

runScenarios(scenarios, async (tab) => {
  const ports = [];
  for (const index of digests.keys()) {
    const server = startMember(index, ports);
    await once(server, "listening");
    ports.push(server.address().port);
  }
  const { url } = await commandLine(`127.0.0.1:${ports[0]}`).startConsole();
  await tab.page.goto(url);
  return {};
});
