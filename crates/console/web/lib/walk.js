// Walks a subtree in batches.

import { BATCH, call } from "./api.js";
import { t } from "./i18n.js";
import { join } from "./paths.js";

/** @import { Entry } from "./api.js" */

/** Further children of a znode are visited last, so that one large directory does not hide the rest. */
const EARLY_CHILDREN_MAX = 100;

/** A walk that can be interrupted and resumed. */
export class Walk {
  visited = 0;
  unreadable = 0;
  #queue;
  /** @type {string[]} */
  #deferred = [];
  #query;

  /** @param {string} root @param {{ name?: string, value?: string, isRegex?: boolean }} [query] */
  constructor(root, query = {}) {
    this.#queue = [root];
    this.#query = query;
  }

  /** The number of znodes found so far, whether visited or not. */
  get found() {
    return this.#queue.length + this.#deferred.length;
  }

  get isDone() {
    return this.visited === this.found;
  }

  /**
   * Visits the next batch.
   * @param {(path: string, entry: Entry) => boolean} visit Returns whether to visit the children.
   * @param {AbortSignal} signal
   */
  async step(visit, signal) {
    if (this.visited === this.#queue.length) this.#queue.push(...this.#deferred.splice(-BATCH));
    const paths = this.#queue.slice(this.visited, this.visited + BATCH);
    const entries = await call("scan", { paths, ...this.#query }, signal);
    if (this.visited === 0 && entries[0]?.error === "NoNode")
      throw new Error(t("the znode {path} does not exist", { path: paths[0] ?? "" }));
    for (const [index, entry] of entries.entries()) {
      const path = paths[index] ?? "";
      this.#queue[this.visited++] = "";
      if (entry.error === "NoAuth") this.unreadable++;
      if (!visit(path, entry)) continue;
      for (const [rank, name] of (entry.names ?? []).entries()) {
        (rank < EARLY_CHILDREN_MAX ? this.#queue : this.#deferred).push(join(path, name));
      }
    }
  }
}
