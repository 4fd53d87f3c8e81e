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
