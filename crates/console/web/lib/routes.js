// The address of each view. It is in the URL's fragment, so paths never reach a proxy's log.

import { normalize } from "./paths.js";

/** @typedef {{ page: string, path: string, query: URLSearchParams }} Route */

/**
 * Shows a page in `root` until `signal` aborts. A returned function takes later routes of the same
 * page; without one, the page is shown anew.
 * @typedef {(root: HTMLElement, route: Route, signal: AbortSignal) => ((route: Route) => void) | void} Page
 */

/** @param {string} path */
const encodePath = (path) => path.split("/").map(encodeURIComponent).join("/");

/** @param {string} path */
export const znodeUrl = (path) => `#/tree${encodePath(path)}`;

/** @param {string} path @param {string} [metric] */
export const spaceUrl = (path, metric) => `#/space${encodePath(path)}${metric === "znodes" ? "?by=znodes" : ""}`;

/** @param {string} path */
export const historyUrl = (path) => `${znodeUrl(path)}?history`;

/** @param {string} path */
export const traceUrl = (path) => `${znodeUrl(path)}?trace`;

/** @param {string} id */
export const sessionUrl = (id) => `#/sessions/${encodeURIComponent(id)}`;

/** @param {string} address */
export const memberUrl = (address) => `#/cluster/${encodeURIComponent(address).replaceAll("%3A", ":")}`;

/** @returns {Route} */
export function currentRoute() {
  const [, page = "", path = "", query] = /^#\/([^/?]*)([^?]*)\??(.*)/.exec(location.hash) ?? [];
  return { page, path: normalize(decode(path)), query: new URLSearchParams(query) };
}

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    // A typed path can have a plain percent sign.
    return text;
  }
}
