// Opens and scrolls a large directory for `cargo xtask bench`, and prints the times as JSON. The
// arguments are a server's address and the directory's path.

const { dirname } = require("node:path");
const { Tab, commandLine, launch } = require("./harness.js");

const [server, path] = process.argv.slice(2);

/** Runs in the page. Clicks a row, and returns the seconds until the frame after its first child. */
async function timeOpening(row) {
  const nextFrame = () => new Promise(globalThis.requestAnimationFrame);
  const [start, tree, prefix] = [performance.now(), row.closest(".tree"), `${row.dataset.path}/`];
  row.click();
  while (![...tree.querySelectorAll(".row")].some((it) => it.dataset.path.startsWith(prefix))) await nextFrame();
  await nextFrame();
  return (performance.now() - start) / 1000;
}

/** Runs in the page. Scrolls by ten rows in each frame, and returns the 99th percentile of their seconds. */
async function timeScrolling(tree) {
  const nextFrame = () => new Promise(globalThis.requestAnimationFrame);
  const times = [];
  for (let last = await nextFrame(); times.length < 300;) {
    tree.scrollTop += 260;
    const now = await nextFrame();
    times.push((now - last) / 1000);
    last = now;
  }
  return times.sort((one, other) => one - other)[296];
}

async function main() {
  const [{ url, child }, browser] = await Promise.all([commandLine(server).startConsole(), launch()]);
  try {
    const { page } = await Tab.open(browser);
    await page.goto(`${url}#/tree${dirname(path)}`);
    await page.locator(".row[aria-selected=true][aria-expanded]").waitFor();
    await page.getByRole("tree").press("ArrowRight");
    const row = page.locator(`.row[data-path="${path}"][aria-expanded]`);
    const opening = await row.evaluate(timeOpening);
    const frame = await page.getByRole("tree").evaluate(timeScrolling);
    console.log(JSON.stringify({ open_s: opening, frame_p99_s: frame }));
  } finally {
    child.kill();
    await browser.close();
  }
}

main();
