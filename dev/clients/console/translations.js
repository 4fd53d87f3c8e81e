// Checks the sources of the console's page for text that would stay in English. It needs no browser.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { Linter } = require("eslint");

/** @typedef {import("eslint").Rule.Node} Node */
/** @typedef {Map<string, string>} Sources The text of each file. */

const CRATES = path.join(__dirname, "../../../crates");
const MESSAGES = "lib/messages.zh.js";

/** Names and units that are the same in every language. */
const NEUTRAL = /\b(Rookeeper|English|Authorization|Bearer|Content-Type|X-Rookeeper-Tab|zxid|gzip|zlib|ms|[KMGT]iB)\b/g;

/** Kinds of recipes. They are identifiers, except in a place that is shown. */
const KINDS = ["Dubbo", "Election", "Group", "Semaphore", "Service"];

/** The functions whose first argument is shown, and the properties that are shown. */
const WIDGETS = /^(badge|button|card|confirm|emptyState|field|notice|option|toast|Dialog)$/;
const LABELS = /^(action|aria-label|ariaLabel|placeholder|textContent|title)$/;

/** The functions whose first argument is a name, a key or a selector. */
const LOOKUPS = /^(t|ApiError|RegExp|querySelector(All)?|closest|matchMedia|includes|startsWith|endsWith)$/;

/** @param {string} folder @param {string} suffix @returns {Sources} */
function readFiles(folder, suffix) {
  const names = fs.readdirSync(folder, { recursive: true }).filter((name) => name.endsWith(suffix));
  return new Map(names.map((name) => [name, fs.readFileSync(path.join(folder, name), "utf8")]));
}

/** @param {string} source @param {string} selector @returns {Node[]} */
function select(source, selector) {
  const nodes = [];
  const collect = { create: () => ({ [selector]: (/** @type {Node} */ node) => nodes.push(node) }) };
  const config = { plugins: { own: { rules: { collect } } }, rules: { "own/collect": "error" } };
  assert.deepEqual(new Linter().verify(source, config, { allowInlineConfig: false }), []);
  return nodes;
}

/** @param {Node | undefined} node @returns {string} */
const nameOf = (node) => node?.name ?? node?.value ?? node?.property?.name ?? "";

/** @param {string} text */
const placeholders = (text) => [...new Set(text.match(/(?<=\{)\w+(?=\})/g))].sort().join();

/** @param {string} source @returns {[string, string][]} */
const entries = (source) => select(source, "Property").map(({ key, value }) => [nameOf(key), value.value]);

/** True for a word in a place that is shown, and for a phrase or a capitalized word elsewhere. @param {Node} node */
function isEnglish(node) {
  const text = (node.quasis?.map((it) => it.value.cooked).join("0") ?? node.value).replace(NEUTRAL, "");
  while (/^(Conditional|Logical|Array)Expression$/.test(node.parent.type)) node = node.parent;
  const { parent } = node;
  const [callee, index] = [nameOf(parent.callee), parent.arguments?.indexOf(node)];
  const property = nameOf(parent.key ?? parent.left);
  const isCompared = /^[!=]==$/.test(parent.operator) || parent.type === "SwitchCase" || callee === "isKind";
  const isLookup = (index === 0 && LOOKUPS.test(callee)) || nameOf(parent.property) === "includes";
  if (isCompared || isLookup || parent.key === node || /^class(Name)?$/.test(property)) return false;
  const isChild = (callee === "h" && index > 1) || (/^(fill|patch)$/.test(callee) && index > 0);
  const isShown = isChild || (index === 0 && WIDGETS.test(callee)) || LABELS.test(property);
  if (isShown) return /[a-z]{2}/.test(text);
  return !KINDS.includes(text) && /^#?[A-Z][a-z]+\b|[a-z]{2} [a-z]+\b|0 [a-z]{2,}s\b/.test(text);
}

/** @param {Sources} sources */
function* findProblems(sources) {
  const chinese = new Map();
  for (const [file, source] of [...sources].filter(([name]) => name.endsWith("zh.js"))) {
    for (const [key, text] of entries(source)) {
      if (!text || placeholders(key) !== placeholders(text)) yield `${file}: other placeholders: ${key}`;
      if (file === MESSAGES) continue;
      if ((chinese.get(key) ?? text) !== text) yield `${file}: two translations: ${key}`;
      chinese.set(key, text);
    }
  }
  const unused = new Set(chinese.keys());
  for (const [file, source] of [...sources].filter(([name]) => !name.endsWith("zh.js"))) {
    for (const node of select(source, "CallExpression[callee.name=t], Literal[value=type(string)], TemplateLiteral")) {
      const report = (/** @type {string} */ what) => `${file}: ${what}: ${source.slice(...node.range)}`;
      if (node.type !== "CallExpression") {
        if (isEnglish(node)) yield report("not passed to t");
        continue;
      }
      const [{ value: key }, values = { properties: [] }] = node.arguments;
      const given = values.properties?.map((it) => nameOf(it.key)).sort();
      unused.delete(key);
      if (!chinese.has(key)) yield report("no translation");
      else if (given && given.join() !== placeholders(key)) yield report("other values");
    }
  }
  for (const key of unused) yield `unused: ${key}`;
}

const page = readFiles(path.join(CRATES, "console/web"), ".js");

/** @type {Record<string, () => void>} */
const checks = {
  "each kind of mistake is found"() {
    for (const [code, table, expected] of [
      ['t("Save")', "", /no translation/],
      ["t(label)", "", /no translation/],
      ['t("{n} left", { n })', '"{n} left": "剩余 {m}"', /other placeholders/],
      ['t("{n} left")', '"{n} left": "剩余 {n}"', /other values/],
      ['t("Save")', 'Save: "保存", Save: "存储"', /two translations/],
      ["", 'Save: "保存"', /unused/],
      ['h("p", {}, isEmpty && "empty")', "", /not passed/],
      ['const label = "Save"', "", /not passed/],
      ["const label = `${n} znodes`", "", /not passed/],
    ]) {
      const sources = new Map(Object.entries({ "a.js": code, "zh.js": `export default { ${table} }` }));
      assert.match([...findProblems(sources)].join(), expected);
    }
  },

  "all text of the page is translated"() {
    const problems = [...findProblems(page)];
    assert.ok(problems.length === 0, problems.join("\n"));
  },

  "translated messages are still in the Rust sources"() {
    const crates = ["client", "command", "console", "engine", "inspect", "ops", "server"];
    const files = crates.map((it) => readFiles(path.join(CRATES, it, "src"), ".rs"));
    const rust = files.flatMap((it) => [...it.values()]).join().replace(/\\\n\s*/g, "");
    const parts = entries(page.get(MESSAGES)).flatMap(([key]) => key.split(/\{\w+\}|[,:;] /));
    const missing = parts.filter((part) => !rust.includes(part));
    assert.deepEqual(missing, []);
  },
};

for (const [name, check] of Object.entries(checks)) {
  check();
  console.log(`ok ${name}`);
}
console.log("done");
