// The dialogs for credentials and for the access token.

import { call, currentUser, openSession, setToken } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { session } from "../lib/session.js";
import { facts, field, select, textInput } from "../lib/widgets.js";

/** Signs in, or shows who is signed in. @param {() => void} onChange */
export function openAccount(onChange) {
  const dialog = new Dialog(currentUser() ? "Your session" : "Sign in");
  /** @param {Parameters<typeof openSession>[0]} [credentials] */
  async function replaceSession(credentials) {
    await openSession(credentials);
    dialog.close();
    onChange();
  }
  if (currentUser()) return dialog.load(() => describeSession(() => replaceSession()));
  const scheme = select({ digest: "digest", sasl: "SASL (DIGEST-MD5)" });
  const user = textInput("", { required: true, autofocus: true, autocomplete: "username" });
  const password = h("input", { type: "password", autocomplete: "current-password" });
  const hint = "ZooKeeper accepts any digest password. A wrong one only matches no ACL.";
  dialog.show({
    content: [
      field("Scheme", scheme),
      field("User", user),
      field("Password", password),
      h("p", { class: "hint" }, hint),
      h("p", { class: "hint" }, "Signing in deletes the ephemeral znodes of this session."),
    ],
    action: "Sign in",
    run: () => replaceSession({ scheme: scheme.value, user: user.value, password: password.value }),
  });
}

/** @param {() => Promise<void>} signOut */
async function describeSession(signOut) {
  // Servers before 3.7 cannot tell, and signing out must work without a server.
  const identities = await call("identities").catch(() => [currentUser()]);
  const hint = h("p", { class: "hint" }, "Signing out deletes the ephemeral znodes of this session.");
  const content = [
    facts([
      ["Session", session.session],
      ["Identities", identities.join(", ")],
    ]),
    hint,
  ];
  return { content, action: "Sign out", run: signOut };
}

/** @type {Dialog | undefined} */
let tokenDialog;

/** Ends the question for the token. A late refusal of the previous one may have asked it again. */
export const acceptToken = () => tokenDialog?.close();

/** @param {() => void} onChange */
export function askForToken(onChange) {
  if (document.querySelector("dialog")) return;
  const dialog = (tokenDialog = new Dialog("Access token"));
  const token = h("input", { type: "password", required: true, autofocus: true, pattern: "[!-~]+" });
  const hint = h("p", { class: "hint" }, "The token is in the address that rookeeper console printed.");
  async function run() {
    setToken(token.value);
    await call("status");
    dialog.close();
    onChange();
  }
  dialog.show({ content: [field("Token", token), hint], action: "Continue", run });
}
