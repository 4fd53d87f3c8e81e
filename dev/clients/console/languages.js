// Scenarios for the choice of the language, and for the pages in Chinese. ensembles.js runs them.

const assert = require("node:assert/strict");
const { Tab } = require("./harness.js");

/** @typedef {{ page: import("playwright-core").Page, url: string, member: string }} Context */

/** Terms that Chinese text keeps, and the names and data of the scenarios. */
const KEPT = new Set(
  `rookeeper zookeeper english leader acl zxid czxid mzxid pzxid kib mib json yaml xml gzip zlib gbk utf ttl
   shift jis euc stat url lock curator kazoo spring cloud dubbo digest world anyone test app first super
   gib tib fsync tls epoch recipes`.split(/\s+/),
);

/** @param {Context} context @param {string} locale */
async function open({ page, url }, locale) {
  const tab = await Tab.open(page.context().browser(), locale);
  await tab.page.goto(url);
  return tab;
}

/** The English words in the page's text and labels, apart from data. @param {Tab} tab */
async function englishWords(tab) {
  const texts = await tab.page.locator("body *:not(noscript, .mono, .mono *, .diff *)").evaluateAll((elements) =>
    elements.flatMap((element) => [
      ...[...element.childNodes].map((node) => node.nodeValue),
      ...["aria-label", "placeholder"].map((name) => element.getAttribute(name)),
    ]),
  );
  const text = texts.join(" ").replace(/时区为 \S+|\S*\d\S*/g, "");
  return text.match(/[a-z]{3,}/gi).filter((word) => !KEPT.has(word.toLowerCase()));
}

/** @type {Record<string, (context: Context) => Promise<void>>} */
module.exports = {
  async "the language is the browser's, until it is switched"(context) {
    const tab = await open(context, "zh-TW");
    await tab.see("html[lang=zh-CN] .summary", "健康状态");
    await tab.go("/sessions");
    await tab.press("English");
    await tab.see("html[lang=en] h2", "Sessions");
    await tab.page.reload();
    await tab.press("中文");
    await tab.see("h2", "会话");
    await tab.page.close();
  },

  async "any other language gets English"(context) {
    const tab = await open(context, "de-DE");
    await tab.see(".summary", "Health");
    await tab.page.close();
  },

  async "Chinese pages and errors show no English"(context) {
    const tab = await open(context, "zh-CN");
    await tab.go("/tree/app?history");
    await tab.see(".state", /历史记录含有.*登录为超级用户/);
    await tab.press("登录");
    await tab.type("用户", "super");
    await tab.type("密码", "test");
    await tab.confirm("登录");
    await tab.see(".account", "super");
    for (const [route, selector] of [
      ["/cluster", ".legend b"],
      [`/cluster/${context.member}`, ".page:has(.resources) .legend b"],
      ["/sessions", ".sessions-page td"],
      ["/tree/app", ".data"],
      ["/tree/app?history", ".change"],
      ["/tree/app?trace", ".trace .state"],
      ["/search", ".search-page input"],
      ["/space/app", ".space-page .summary"],
      ["/recipes", ".recipes-page .state strong"],
      ["/missing", ".-page .state"],
    ]) {
      await tab.go(route);
      await tab.see(selector);
      assert.deepEqual(await englishWords(tab), [], route);
    }
    assert.deepEqual(tab.errors, []);
    await tab.page.close();
  },
};
