// Uses every page against an ensemble of three. The argument is its connect string.

const { commandLine, runScenarios } = require("./harness.js");

const scenarios = { ...require("./browsing.js"), ...require("./editing.js"), ...require("./observing.js") };

runScenarios(scenarios, async (tab) => {
  const cli = commandLine(process.argv[2]);
  const { url, child } = await cli.startConsole();
  await tab.page.goto(url);
  return { cli, consoleProcess: child };
});
