// Runs a long operation in the console's process, and shows its progress.

import { ApiError, call } from "../lib/api.js";
import { fill, h } from "../lib/dom.js";
import { number } from "../lib/format.js";
import { t } from "../lib/i18n.js";

/** @import { JobStatus } from "../lib/api.js" */
/** @import { Plan } from "./cleanup.js" */
/** @import { ScanReply } from "./model.js" */
/** @typedef {{ "space-scan": ScanReply, "space-plan": Plan, "space-apply": {} }} Results */

/**
 * Returns the result of a job, or nothing if `signal` has canceled it.
 * @template {keyof Results} Operation
 * @param {Operation} operation
 * @param {object} body
 * @param {AbortSignal} signal
 * @param {(status: JobStatus) => void} onProgress
 * @returns {Promise<Results[Operation] | undefined>}
 */
export async function runJob(operation, body, signal, onProgress) {
  // This request is never aborted, because only its reply has the id to cancel.
  const { job } = await call(/** @type {keyof Results} */ (operation), body);

  // If canceling fails, the job stops for lack of polls.
  const cancel = () => call("space-cancel", { job }).then(onProgress, () => {});
  addEventListener("pagehide", cancel);

  try {
    for (;;) {
      const status = await call("space-poll", { job }, signal);
      onProgress(status);
      if (status.error) throw new ApiError(status.error.kind, status.error.message);
      if (status.result) return /** @type {Results[Operation]} */ (status.result);
    }
  } catch (error) {
    await cancel();
    if (!signal.aborted) throw error;
    return undefined;
  } finally {
    removeEventListener("pagehide", cancel);
  }
}

/** A screen reader announces the title, but not every new count. @param {string} title */
export function progressView(title) {
  const bar = h("progress", { "aria-label": t("Progress") });
  const counts = h("span", { class: "hint" });
  const element = h("div", { class: "job" }, h("strong", { role: "status" }, title), counts, bar);

  /** @param {JobStatus} status */
  function update({ isQueued, done, total }) {
    fill(counts, isQueued && t("Waiting for another scan or cleanup to end"));
    if (total === 0) return;

    bar.value = done / total;
    fill(counts, t("{done} of {total} znodes", { done: number(done), total: number(total) }));
  }
  return { element, update };
}
