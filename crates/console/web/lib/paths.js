// Znode paths.

/** @param {string} parent @param {string} name */
export const join = (parent, name) => `${parent === "/" ? "" : parent}/${name}`;

/** @param {string} path */
export const parentOf = (path) => path.slice(0, path.lastIndexOf("/")) || "/";

/** @param {string} path */
export const nameOf = (path) => path.slice(path.lastIndexOf("/") + 1) || "/";

/** The ancestors of a path, from the root down. @param {string} path @returns {string[]} */
export const ancestors = (path) => (path === "/" ? [] : [...ancestors(parentOf(path)), parentOf(path)]);

/** Makes typed text an absolute path without empty names. @param {string} text */
export const normalize = (text) => `/${text.split("/").filter(Boolean).join("/")}`;

/** Decodes a URL-encoded name, such as Dubbo's. Any other name stays as it is. @param {string} name */
export function decodeName(name) {
  try {
    return name.includes("%") ? decodeURIComponent(name) : name;
  } catch {
    return name;
  }
}

/** A path or a name for display. It cannot be used as a path again. @param {string} path */
export const decodePath = (path) => path.split("/").map(decodeName).join("/");
