// The part of the tree that is expanded, as a flat list of rows.

import { BATCH, call, isKind } from "../lib/api.js";
import { ancestors, join, parentOf } from "../lib/paths.js";

/** @import { Entry } from "../lib/api.js" */

/** A znode that keeps changing is listed at most this many names per second. */
const NAMES_PER_SECOND = 10_000;

export class TreeModel {
  /** The path of each row. */
  rows = ["/"];
  /** The last known stat of the rows in view. @type {Map<string, Entry>} */
  entries = new Map();
  /** The expanded znodes. @type {Map<string, { names: string[], pZxid: string, staleAt: number } | undefined>} */
  #listings = new Map();
  /** The listings in flight. @type {Map<string, Promise<void>>} */
  #pending = new Map();
  #onChange;
  #signal;

  /** @param {() => void} onChange @param {AbortSignal} signal */
  constructor(onChange, signal) {
    this.#onChange = onChange;
    this.#signal = signal;
  }

  /** @param {string} path */
  isExpanded(path) {
    return this.#listings.has(path);
  }

  /** @param {string} path */
  isLoading(path) {
    return this.isExpanded(path) && !this.#listings.get(path);
  }

  /** @param {string} path */
  async expand(path) {
    if (this.#listings.get(path)) return;
    this.#listings.set(path, undefined);
    this.#onChange();
    await this.#list(path);
  }

  /** @param {string} path */
  collapse(path) {
    for (const open of this.#listings.keys()) {
      if (open === path || open.startsWith(join(path, ""))) this.#listings.delete(open);
    }
    this.#flatten();
  }

  /** Expands the ancestors of a path, and lists those that do not have it yet. @param {string} path */
  async reveal(path) {
    for (const ancestor of ancestors(path)) this.#listings.set(ancestor, this.#listings.get(ancestor));
    const missing = [...ancestors(path), path].slice(1).filter((it) => !this.rows.includes(it));
    await Promise.all(missing.map((it) => this.#list(parentOf(it))));
  }

  /** Reads the stats of the rows in view, and lists the znodes whose children changed. @param {string[]} inView */
  async refresh(inView) {
    const paths = [...new Set([...inView, ...this.#listings.keys()])];
    /** @type {Map<string, Entry>} */
    const entries = new Map();
    for (let start = 0; start < paths.length; start += BATCH) {
      const batch = await call("stats", { paths: paths.slice(start, start + BATCH) }, this.#signal);
      for (const [index, entry] of batch.entries()) entries.set(paths[start + index] ?? "", entry);
    }
    this.entries = entries;
    this.#onChange();
    const changed = [...this.#listings].filter(
      ([path, listing]) =>
        !listing || (listing.pZxid !== (entries.get(path)?.stat?.pZxid ?? "") && performance.now() >= listing.staleAt),
    );
    await Promise.all(changed.map(([path]) => this.#list(path)));
  }

  /** @param {string} path */
  #list(path) {
    const listed = this.#pending.get(path) ?? this.#load(path).finally(() => this.#pending.delete(path));
    this.#pending.set(path, listed);
    return listed;
  }

  /** @param {string} path */
  async #load(path) {
    const children = await call("children", { path }, this.#signal).catch((error) => {
      if (!isKind(error, "NoNode") && !isKind(error, "NoAuth")) throw error;
    });
    if (!this.isExpanded(path)) return;
    const names = children?.names ?? [];
    const staleAt = performance.now() + (1000 * names.length) / NAMES_PER_SECOND;
    this.#listings.set(path, { names, pZxid: children?.stat.pZxid ?? "", staleAt });
    this.#flatten();
  }

  #flatten() {
    this.rows = [];
    const parentsOfExpanded = new Set([...this.#listings.keys()].map(parentOf));
    const addLeaf = (/** @type {string} */ path) => this.rows.push(path);
    const add = (/** @type {string} */ path) => {
      this.rows.push(path);
      // A lookup hashes the path, which adds up in a large directory.
      const addChild = parentsOfExpanded.has(path) ? add : addLeaf;
      for (const name of this.#listings.get(path)?.names ?? []) addChild(join(path, name));
    };
    add("/");
    this.#onChange();
  }
}
