// Adds to mdBook's pages: the language of a Chinese page, diagrams, and a search for phrases.

/** Shorter parts of a query, such as "to add a", occur by chance. */
const PHRASE_LENGTH_MIN = 12;

/** The time of a search grows with the number of words, and a pasted log can have thousands. */
const QUERY_WORDS_MAX = 60;

/**
 * Reduces a text to lowercase words with one space between them, and none beside a Chinese character.
 * @param {string} text
 * @returns {string}
 */
function normalize(text) {
  const words = text.toLowerCase().replace(/&#?\w+;|[^\p{L}\p{N}]/gu, " ");
  return words.replace(/ +/g, " ").replace(/ (?=\p{sc=Han})|(?<=\p{sc=Han}) /gu, "");
}

/**
 * True if a text has Chinese characters, apart from the label of a link to a translation.
 * @param {string} text
 * @returns {boolean}
 */
function isChinese(text) {
  return /\p{sc=Han}/u.test(text.replaceAll("中文", ""));
}

/**
 * The length of the longest run of `words` in `text`, or 0 if each run may be there by chance.
 * @param {string[]} words
 * @param {string} text
 * @returns {number}
 */
function longestPhrase(words, text) {
  let longest = 0;
  for (let start = 0; start < words.length; start++) {
    for (let end = start + 1; end <= words.length; end++) {
      const phrase = normalize(words.slice(start, end).join(" "));
      if (!text.includes(phrase)) break;

      // An address or an id that equals that of an example says nothing about the message.
      const length = phrase.replace(/ ?\S*\d\S*/g, "").length;
      const isLong = end - start > 1 && length >= PHRASE_LENGTH_MIN;
      if (isLong || isChinese(phrase)) longest = Math.max(longest, length);
      if (end - start === words.length) return phrase.length;
    }
  }
  return longest;
}

/**
 * Ranks the sections that quote the query first, so that a pasted log line finds its explanation. mdBook alone ranks
 * by single words, and its index has no Chinese ones.
 */
function searchForPhrases() {
  const searchForWords = elasticlunr.Index.prototype.search;
  const segmenter = new Intl.Segmenter("zh", { granularity: "word" });
  /** @type {Map<string, string>} */
  const texts = new Map();

  /** @type {SearchIndex["search"]} */
  elasticlunr.Index.prototype.search = function (query, options) {
    const segments = [...segmenter.segment(normalize(query))].filter((it) => it.isWordLike);
    const words = segments.slice(0, QUERY_WORDS_MAX).map((it) => it.segment);
    const scores = new Map(searchForWords.call(this, query, options).map((it) => [it.ref, it.score]));

    const results = Object.entries(this.documentStore.docs).map(([ref, doc]) => {
      const text = texts.get(ref) ?? normalize(`${doc.title} ${doc.body}`);
      texts.set(ref, text);
      const phrase = longestPhrase(words, text);
      const inTitle = longestPhrase(words, normalize(doc.title));
      const isOtherLanguage = isChinese(text) !== isChinese(query);
      return { ref, doc, score: scores.get(ref) ?? 0, rank: phrase + inTitle, isOtherLanguage };
    });

    const found = results.filter((it) => it.rank > 0 || it.score > 0);
    return found.sort(
      (a, b) => b.rank - a.rank || Number(a.isOtherLanguage) - Number(b.isOtherLanguage) || b.score - a.score,
    );
  };

  // mdBook listens only for keys, which misses text that is pasted with a mouse or a finger.
  const field = document.getElementById("mdbook-searchbar");
  if (!(field instanceof HTMLInputElement)) return;
  const search = () => field.dispatchEvent(new Event("keyup"));
  field.addEventListener("input", search);

  // mdBook can run the URL's query before this script has loaded, and repeats a query only after a different one.
  const query = field.value;
  if (query === "") return;
  for (const text of [`${query}.`, query]) {
    field.value = text;
    search();
  }
}

/** Draws the `mermaid` blocks, as GitHub does. The library has 3 MB, so only a page with such a block loads it. */
function drawDiagrams() {
  const blocks = document.querySelectorAll("pre:has(> code.language-mermaid)");
  if (blocks.length === 0) return;

  const script = document.createElement("script");
  script.src = `${path_to_root}mermaid.js`;
  script.addEventListener("load", () => {
    for (const block of blocks) {
      block.textContent = block.querySelector("code")?.textContent ?? "";
      block.className = "mermaid";
    }
    mermaid.run();
  });
  document.head.append(script);
}

// Browsers choose the glyphs of Chinese characters, and screen readers their voice, by the language.
if (/\.zh-CN(\.html)?$/.test(location.pathname)) document.querySelector("main")?.setAttribute("lang", "zh-CN");

searchForPhrases();
drawDiagrams();
