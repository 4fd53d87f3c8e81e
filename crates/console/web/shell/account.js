// The dialogs for credentials and for the access token.

import { call, currentUser, openSession, setToken } from "../lib/api.js";
import { Dialog } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { t } from "../lib/i18n.js";
import { ensembleName, session } from "../lib/session.js";
import { facts, field, select, textInput } from "../lib/widgets.js";

/** Signs in, or shows who is signed in. @param {() => void} onChange */
export function openAccount(onChange) {
  if (!currentUser()) return signIn(onChange);
  const dialog = new Dialog(t("Your session"));
  dialog.load(() => describeSession(() => replaceSession(dialog, onChange)));
}

/** @param {Dialog} dialog @param {() => void} onChange @param {Parameters<typeof openSession>[0]} [credentials] */
async function replaceSession(dialog, onChange, credentials) {
  await openSession(credentials);
  dialog.close();
  onChange();
}

/** Asks for credentials, also if the tab has others. @param {() => void} onChange */
export function signIn(onChange) {
  const dialog = new Dialog(ensembleName ? t("Sign in to {name}", { name: ensembleName }) : t("Sign in"));
  const scheme = select({ digest: "digest", sasl: "SASL (DIGEST-MD5)" });
  const user = textInput("", { required: true, autofocus: true, autocomplete: "username" });
  // Browsers keep passwords by origin, and would fill in that of another ensemble.
  const password = h("input", { type: "password", autocomplete: ensembleName ? "new-password" : "current-password" });
  const hint = t("ZooKeeper accepts any digest password. A wrong one only matches no ACL.");
  dialog.show({
    content: [
      field(t("Scheme"), scheme),
      field(t("User"), user),
      field(t("Password"), password),
      h("p", { class: "hint" }, hint),
      h("p", { class: "hint" }, t("Signing in deletes the ephemeral znodes of this session.")),
    ],
    action: t("Sign in"),
    run: () => replaceSession(dialog, onChange, { scheme: scheme.value, user: user.value, password: password.value }),
  });
}

/** True if this tab's password may be wrong. Of the digest passwords, a server confirms only the superuser's. */
export async function isUnverified() {
  if (!currentUser()) return false;
  // Servers before 3.7 cannot tell.
  const identities = await call("identities").catch(() => ["digest:"]);
  const schemes = identities.map((identity) => identity.split(":")[0]);
  return schemes.includes("digest") && !schemes.includes("super");
}

/** @param {() => Promise<void>} signOut */
async function describeSession(signOut) {
  // Servers before 3.7 cannot tell, and signing out must work without a server.
  const identities = await call("identities").catch(() => [currentUser()]);
  const hint = h("p", { class: "hint" }, t("Signing out deletes the ephemeral znodes of this session."));
  const content = [
    facts([
      [t("Session"), session.session],
      [t("Identities"), identities.join(", ")],
    ]),
    hint,
  ];
  return { content, action: t("Sign out"), run: signOut };
}

/** @type {Dialog | undefined} */
let tokenDialog;

/** Ends the question for the token. A late refusal of the previous one may have asked it again. */
export const acceptToken = () => tokenDialog?.close();

/** @param {() => void} onChange */
export function askForToken(onChange) {
  if (document.querySelector("dialog")) return;
  const dialog = (tokenDialog = new Dialog(t("Access token")));
  const token = h("input", { type: "password", required: true, autofocus: true, pattern: "[!-~]+" });
  const hint = h("p", { class: "hint" }, t("The token is in the address that rookeeper console printed."));
  async function run() {
    setToken(token.value);
    await call("status");
    dialog.close();
    onChange();
  }
  dialog.show({ content: [field(t("Token"), token), hint], action: t("Continue"), run });
}
