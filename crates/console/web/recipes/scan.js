// Finds the znodes whose children look like a recipe, and reads those recipes.

import { nameOf, parentOf } from "../lib/paths.js";
import { Walk } from "../lib/walk.js";
import { LOCK_OR_ELECTION, inNaturalOrder, kindByNames, semaphoreLayout } from "./layouts.js";
import { mayBeMember, readRecipe } from "./recognize.js";

export class Scan {
  walk;
  /** @type {Set<string>} */
  candidates = new Set();
  #wanted;

  /** @param {string} under @param {string} wanted A choice of the filter. */
  constructor(under, wanted) {
    this.walk = new Walk(under);
    this.#wanted = wanted;
  }

  /** Visits up to `count` more znodes. @param {number} count @param {AbortSignal} signal */
  async advance(count, signal, onStep = () => {}) {
    for (const limit = this.walk.visited + count; !this.walk.isDone && this.walk.visited < limit; ) {
      onStep();
      await this.walk.step((path, entry) => collect(this.candidates, this.#wanted, path, entry), signal);
    }
  }

  /** Reads the first recipes, and tells whether candidates remain. @param {number} count @param {AbortSignal} signal */
  async read(count, signal) {
    /** @type {import("./recognize.js").Recipe[]} */
    const recipes = [];
    for (const path of inNaturalOrder([...this.candidates])) {
      if (recipes.length === count) return { recipes, hasMore: true };
      const recipe = await readRecipe(path, signal);
      // Both directories of a semaphore lead to it.
      const isNew = recipe && !recipes.some((it) => it.path === recipe.path);
      if (isNew && (!this.#wanted || isOfKind(recipe.kind, this.#wanted))) recipes.push(recipe);
    }
    return { recipes, hasMore: false };
  }
}

/** @param {string} kind @param {string} wanted A choice of the filter. */
function isOfKind(kind, wanted) {
  if (kind === LOCK_OR_ELECTION) return wanted === "Lock" || wanted === "Election";
  return ["Dubbo", "Group", "Service"].includes(kind) ? wanted === "Member" : wanted === kind;
}

/**
 * Adds the znode or its parent to the candidates. Returns whether its children need a visit.
 * @param {Set<string>} candidates
 * @param {string} wanted
 * @param {string} path
 * @param {import("../lib/api.js").Entry} entry
 */
function collect(candidates, wanted, path, entry) {
  const { kind, names } = kindByNames(path, entry.names ?? [], entry.application);
  if (kind && (!wanted || isOfKind(kind, wanted))) candidates.add(path);
  if (wanted === "Semaphore" && semaphoreLayout(path, entry.names ?? [])) candidates.add(path);
  const isWaiter = kindByNames(parentOf(path), [nameOf(path)]).kind !== undefined;
  if (!isWaiter && mayBeMember(path, entry) && (!wanted || wanted === "Member")) candidates.add(parentOf(path));
  // Children that take no part can hold recipes of their own.
  return !kind || names.length < (entry.names?.length ?? 0);
}
