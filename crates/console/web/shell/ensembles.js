// The name of the current ensemble, and the way to the others.

import { h, patch } from "../lib/dom.js";
import { t } from "../lib/i18n.js";
import { currentRoute } from "../lib/routes.js";
import { ensembleName, session } from "../lib/session.js";

export function ensembleChooser() {
  const element = h("div", { class: "ensemble" }, ensembleName);
  const chooser = h("select", { "aria-label": t("Ensemble"), onchange });

  function onchange() {
    // A path or a session id belongs to one ensemble, so only the kind of page is kept.
    const url = `../${encodeURIComponent(chooser.value)}/#/${currentRoute().page}`;
    // The user may stay for an unsaved edit, or come back to this page.
    chooser.value = ensembleName;
    location.assign(url);
  }

  /** @param {string[]} names */
  function update(names) {
    element.title = session.servers;
    if (names.length < 2) return patch(element, ensembleName || session.servers);
    const options = names.map((name) => h("option", { selected: name === ensembleName }, name));
    patch(chooser, options);
    if (!chooser.isConnected) element.replaceChildren(chooser);
  }
  return { element, update };
}
