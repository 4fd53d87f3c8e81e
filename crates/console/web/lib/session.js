// What is known about this tab's session. The header keeps it current.

/** @type {import("./api.js").Status} */
export const session = { servers: "", isReadOnly: true, state: "connecting", session: null, cause: null };

/** The name in the page's URL, or nothing. Another ensemble is another page, so no state carries over. */
export const ensembleName = decodeURIComponent(/\/ensembles\/([^/]+)\/[^/]*$/.exec(location.pathname)?.[1] ?? "");

export const canWrite = () => !session.isReadOnly;

/** The chroot of the connect string, or nothing. */
export const chroot = () => /\/.+/.exec(session.servers.replace("dns-srv://", ""))?.[0] ?? "";
