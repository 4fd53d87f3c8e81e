// The dialogs for subtrees: copy, move, compare, export and import.

import { call } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { bytes, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { translateMessage } from "../lib/messages.js";
import { decodePath, nameOf, normalize } from "../lib/paths.js";
import { znodeUrl } from "../lib/routes.js";
import {
  badge,
  checkbox,
  emptyState,
  field,
  notice,
  option,
  table,
  textInput,
  toast,
  truncation,
} from "../lib/widgets.js";
import { toBase64 } from "./codec.js";

/** @import { Comparison, CopyPreview, Extent, Outcome } from "../lib/api.js" */

const FILE_BYTES_MAX = 32 << 20;

/** The selected znodes that a dialog lists. */
const LISTED_MAX = 500;

/** @typedef {{ path: string, selected?: string[] }} Scope A subtree, or only the selected subtrees in it. */

/** @param {Scope} scope */
export const requestFor = ({ path, selected }) => ({ path, selected: selected?.join("\n") });

/** @param {string[]} selected */
export function selectionList(selected) {
  const items = selected.slice(0, LISTED_MAX).map((path) => h("li", { class: "mono" }, visible(decodePath(path))));
  return h("div", {}, h("ul", { class: "paths", tabindex: 0 }, items), truncation(items.length, selected.length));
}

/** @param {number} count */
export const znodeCount = (count) => (count === 1 ? t("1 znode") : t("{count} znodes", { count: number(count) }));

/** The values for a text with a number of znodes. @param {{ znodes: number }} counted */
export const amount = ({ znodes }) => ({ znodes: znodeCount(znodes) });

/** @param {Extent} extent */
export const size = (extent) => ({ ...amount(extent), size: bytes(extent.bytes) });

/** @param {number} skipped */
const skippedText = (skipped) =>
  skipped > 0 ? t("Skipped as ephemeral or unreadable: {znodes}.", amount({ znodes: skipped })) : "";

/**
 * Ends a dialog with its outcome. One that needs reading stays until the user closes it.
 * @param {Dialog} dialog @param {string} summary @param {Outcome} outcome
 */
function report(dialog, summary, { skipped, unreadable = 0, notices = [] }) {
  const notes = notices.map((text) => t("Note: {text}.", { text: visible(translateMessage(text)) }));
  if (unreadable > 0) {
    const content = [incompleteNotice(unreadable), h("p", {}, summary), ...notes.map((it) => notice(it))];
    return dialog.show({ content });
  }
  dialog.close();
  toast([summary, skippedText(skipped), ...notes].join(" "));
}

/** @param {number} znodes */
function incompleteNotice(znodes) {
  const text = t(
    "The result is incomplete: this session may not read {znodes}, nor what is below. Sign in, and repeat it.",
    amount({ znodes }),
  );
  return notice(text, "bad");
}

const ALL_COUNTERS = t("Keep every sequence counter, also of emptied parents");
const PERSISTENT_ONLY = t("TTL and container znodes become persistent.");

/** @param {string} path @param {boolean} isMove @param {() => void} onDone */
export function copySubtree(path, isMove, onDone) {
  const verb = isMove ? t("Move") : t("Copy");
  const dialog = new Dialog(`${verb} ${visible(decodePath(path))}`);
  if (isMove) dialog.nameEnsemble();
  dialog.load(async () => {
    const extent = await call("count", { path });
    const [target, overwrite] = [textInput(path, { class: "mono", required: true, autofocus: true }), checkbox()];
    const counters = checkbox();

    /** @param {{ target: string }} request @param {string} [fingerprint] That of the target, to overwrite it. */
    async function write(request, fingerprint) {
      const outcome = await call("copy", { ...request, overwrite: Boolean(fingerprint), fingerprint }).finally(onDone);
      const summary = isMove ? t("Moved {znodes}.", amount(outcome)) : t("Copied {znodes}.", amount(outcome));
      report(dialog, summary, outcome);
      location.hash = znodeUrl(request.target);
    }

    async function run() {
      const request = { path, target: normalize(target.value), isMove, counters: counters.checked };
      const preview = overwrite.checked ? await call("preview-copy", request) : undefined;
      if (!preview?.existing) return write(request, preview?.fingerprint);
      dialog.show({
        content: describeOverwrite(preview),
        action: verb,
        isDangerous: true,
        run: () => write(request, preview.fingerprint),
        back: () => dialog.show(step),
      });
    }

    const hint = isMove
      ? t("Data, ACLs, types and sequence counters are moved, but not atomically.")
      : [t("Data, ACLs and the counters of sequential znodes are copied, but not atomically."), " ", PERSISTENT_ONLY];
    const content = [
      h("p", {}, t("The subtree has {znodes} with {size} of data.", size(extent))),
      field(t("New path"), target),
      option(t("Overwrite znodes that exist"), overwrite),
      !isMove && option(ALL_COUNTERS, counters),
      h("p", { class: "hint" }, hint),
    ];
    const step = { content, action: verb, run };
    return step;
  });
}

/** @param {CopyPreview} preview */
function describeOverwrite(preview) {
  const { existing } = preview;
  return [
    existing > 0 && notice(t("This overwrites {znodes}. It deletes none there.", amount({ znodes: existing }))),
    differenceTable(preview, { right: t("new"), other: t("overwritten") }),
  ];
}

/** @param {Comparison} comparison @param {Record<string, string>} labels */
function differenceTable({ differences, total, unreadable }, labels) {
  if (differences.length === 0) return !unreadable && emptyState(t("No differences"));
  const tones = { left: "bad", right: "good", other: "warn", counter: "warn" };
  const rows = differences.map(({ path, is }) => [
    h("span", { class: "mono" }, visible(decodePath(path) || ".")),
    badge(labels[is] ?? is, tones[is]),
  ]);
  return h("div", {}, table([t("Relative path"), t("Difference")], rows), truncation(rows.length, total));
}

/** @param {string} path */
export function compareSubtree(path) {
  const dialog = new Dialog(t("Compare {path}", { path: visible(decodePath(path)) }), "wide");
  const other = textInput(path, { class: "mono", required: true, autofocus: true });
  const counters = checkbox();
  async function run() {
    const target = normalize(other.value);
    const comparison = await call("compare", { path, target, counters: counters.checked });
    const labels = {
      left: t("only in {path}", { path }),
      right: t("only in {path}", { path: target }),
      other: t("data or ACL differs"),
      counter: t("sequence counter differs"),
    };
    const { skipped, unreadable = 0 } = comparison;
    dialog.show({
      content: [
        unreadable > 0 && incompleteNotice(unreadable),
        differenceTable(comparison, labels),
        skippedText(skipped),
      ],
      back: () => dialog.show(step),
    });
  }
  const content = [field(t("With"), other), option(t("Include sequence counters"), counters)];
  const step = { content, action: t("Compare"), run };
  dialog.show(step);
}

/** @param {string} name @param {BlobPart} content */
export function download(name, content) {
  const url = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  h("a", { href: url, download: name }).click();
  URL.revokeObjectURL(url);
}

/** @param {Scope} scope */
export function exportSubtree(scope) {
  const { path, selected } = scope;
  const dialog = new Dialog(
    selected ? t("Export the selected znodes") : t("Export {path}", { path: visible(decodePath(path)) }),
    selected && "wide",
  );
  dialog.load(async () => {
    const [extent, counters] = [await call("count", requestFor(scope)), checkbox()];
    async function run() {
      const outcome = await call("export", { ...requestFor(scope), counters: counters.checked });
      download(`${path === "/" ? "root" : nameOf(path)}.json`, `${outcome.text}\n`);
      report(dialog, t("Exported {znodes}.", amount(outcome)), outcome);
    }
    const hint = h(
      "p",
      { class: "hint" },
      t("The file has the format of export and import in rookeeper shell."),
      " ",
      PERSISTENT_ONLY,
    );
    return {
      content: [
        h("p", {}, t("This exports {znodes} with {size} of data.", size(extent))),
        extent.ephemerals > 0 &&
          notice(t("Ephemeral znodes are left out: {count}.", { count: number(extent.ephemerals) })),
        selected &&
          h(
            "p",
            {},
            t("The file also has their parents up to {path}, which is its root.", { path: visible(decodePath(path)) }),
          ),
        option(ALL_COUNTERS, counters),
        hint,
        selected && selectionList(selected),
      ],
      action: t("Download"),
      run,
    };
  });
}

/** @param {string} start @param {() => void} onDone */
export function importSubtree(start, onDone) {
  const dialog = new Dialog(t("Import a subtree"), "wide");
  const [picker, target] = [
    h("input", { type: "file", required: true, autofocus: true }),
    textInput(start, { class: "mono" }),
  ];
  async function preview() {
    const chosen = picker.files?.[0];
    if (!chosen || chosen.size > FILE_BYTES_MAX)
      throw new Error(t("choose a file of at most {size}", { size: bytes(FILE_BYTES_MAX) }));
    const request = { path: normalize(target.value), file: toBase64(new Uint8Array(await chosen.arrayBuffer())) };
    const comparison = await call("preview-import", request);
    const { existing, fingerprint } = comparison;
    async function run() {
      const outcome = await call("import", { ...request, overwrite: true, fingerprint }).finally(onDone);
      report(dialog, t("Imported {znodes}.", amount(outcome)), outcome);
      location.hash = znodeUrl(request.path);
    }
    dialog.show({
      content: describeOverwrite(comparison),
      action: t("Import {znodes}", amount(comparison)),
      isDangerous: existing > 0,
      run,
      back: () => dialog.show(step),
    });
  }
  const step = {
    content: [field(t("Export file"), picker), field(t("Path of its root"), target)],
    action: t("Preview"),
    run: preview,
  };
  dialog.show(step);
}
