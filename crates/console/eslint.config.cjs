// ESLint's settings for the console's page, the manual's site and their tests.
// `cargo xtask ci --only web-lints` runs it.

const js = require("@eslint/js");
const globals = require("globals");

const markup = ["innerHTML", "outerHTML", "insertAdjacentHTML", "setHTMLUnsafe", "srcdoc"];

module.exports = [
  js.configs.recommended,
  {
    rules: {
      eqeqeq: "error",
      "max-depth": ["error", 4],
      "max-len": ["error", 120, { ignoreRegExpLiterals: true }],
      "max-lines-per-function": ["error", 70],
      "max-params": ["error", 5],
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-var": "error",
      "prefer-const": ["error", { destructuring: "all" }],
    },
  },
  {
    files: ["crates/console/web/**"],
    languageOptions: { globals: globals.browser },
    rules: {
      "no-restricted-properties": ["error", ...markup.map((property) => ({ property, message: "Use lib/dom.js." }))],
    },
  },
  {
    files: ["xtask/site/site.js"],
    languageOptions: {
      sourceType: "script",
      globals: { ...globals.browser, elasticlunr: "readonly", mermaid: "readonly", path_to_root: "readonly" },
    },
  },
  { files: ["dev/clients/**"], languageOptions: { sourceType: "commonjs", globals: globals.node } },
];
