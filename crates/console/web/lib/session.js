// What is known about this tab's session. The header keeps it current.

/** @type {import("./api.js").Status} */
export const session = { servers: "", isReadOnly: true, state: "connecting", session: null, cause: null };

export const canWrite = () => !session.isReadOnly;

/** The chroot of the connect string, or nothing. */
export const chroot = () => /\/.+/.exec(session.servers)?.[0] ?? "";
