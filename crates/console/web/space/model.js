// The scans of this tab, and the parts into which the chart and the table divide a directory.

import { currentTab } from "../lib/api.js";
import { number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { decodeName, join, nameOf, parentOf } from "../lib/paths.js";

/**
 * @typedef {object} Row The sums of a subtree.
 * @property {string} path
 * @property {number} memory
 * @property {number} znodes
 * @property {number} children
 * @property {number} ephemerals
 * @property {number} dataBytes
 * @property {number} newestMs
 * @property {number} unreadable
 * @property {string[]} applications
 * @property {boolean} canClean
 */

/** @typedef {"memory" | "znodes"} Metric */
/** @typedef {{ path: string, bytes: number, isTooLong: boolean }} LargeList */
/** @typedef {{ rows: Row[], largeLists: LargeList[], unreadable: string[] }} ScanReply */

/**
 * A child, or without a row, all children that are not shown.
 * @typedef {{ label: string, memory: number, znodes: number, row?: Row }} Part
 */

const SCANS_MAX = 16;

/** The newest comes first. They outlive the page, so a visit to a znode costs no new scan. @type {Scan[]} */
let scans = [];

/** @param {string} path @param {string} root */
export const isWithin = (path, root) => path === root || path.startsWith(join(root, ""));

export class Scan {
  timeMs = Date.now();
  /** Another session may see other znodes. */
  tab = currentTab();
  /** @type {Map<string, Row[]>} */
  #children = new Map();

  /** @param {string} root @param {ScanReply} reply */
  constructor(root, reply) {
    this.root = root;
    this.largeLists = reply.largeLists;
    this.unreadable = reply.unreadable;
    this.rows = new Map(reply.rows.map((row) => [row.path, row]));

    for (const row of reply.rows) {
      this.#children.get(parentOf(row.path))?.push(row);
      this.#children.set(row.path, []);
    }
  }

  /** The children that have a row, largest first. @param {Row} row @param {Metric} metric */
  childrenOf(row, metric) {
    const children = this.#children.get(row.path) ?? [];
    return children.toSorted((one, other) => other[metric] - one[metric] || other.memory - one.memory);
  }
}

/** @param {Scan} scan */
export function rememberScan(scan) {
  scans = [scan, ...scans.filter((it) => !isWithin(it.root, scan.root))].slice(0, SCANS_MAX);
}

/** Drops the scans that count znodes of this subtree. @param {string} path */
export function forgetScans(path) {
  scans = scans.filter((it) => !isWithin(it.root, path) && !isWithin(path, it.root));
}

/** @param {string} path */
export const findScan = (path) => scans.find((it) => it.tab === currentTab() && it.rows.has(path));

/**
 * The remainder's memory includes that of the directory's own znode.
 * @param {Row} directory
 * @param {Row[]} shown
 * @returns {Part[]}
 */
export function divide(directory, shown) {
  const parts = shown.map((row) => {
    const label = visible(decodeName(nameOf(row.path)));
    return { label, memory: row.memory, znodes: row.znodes, row };
  });
  if (directory.children === shown.length) return parts;

  const count = number(directory.children - shown.length);
  const all = directory.children === 1 ? t("1 child") : t("{count} children", { count });
  const label = shown.length > 0 ? t("{count} smaller", { count }) : all;
  const memory = shown.reduce((rest, it) => rest - it.memory, directory.memory);
  const znodes = shown.reduce((rest, it) => rest - it.znodes, directory.znodes - 1);
  return [...parts, { label, memory, znodes }];
}
