// What the list of sessions and the view of one session share.

import { h } from "../lib/dom.js";
import { bytes, number, visible } from "../lib/format.js";
import { t } from "../lib/i18n.js";
import { chroot, session } from "../lib/session.js";
import { badge, znodeLink } from "../lib/widgets.js";

/** Servers report paths without regard to the console's chroot. @param {string} path */
export function serverPathLink(path) {
  const isInside = `${path}/`.startsWith(`${chroot()}/`);
  return isInside ? znodeLink(path.slice(chroot().length) || "/", path) : h("span", { class: "mono" }, visible(path));
}

/** @param {import("../lib/api.js").SessionRow} row */
export const sessionBadge = ({ id, state }) =>
  id === session.session ? badge(t("this tab")) : state === "disconnected" && badge(t("disconnected"), "warn");

/** @param {import("../lib/api.js").SessionRow} row */
export const identitiesOf = ({ identities }) =>
  h("div", { class: "mono" }, identities?.length ? identities.map((it) => h("div", {}, visible(it))) : "–");

/** The most frequent first. @param {import("../lib/api.js").SessionRow} row */
export function errorsOf({ errors }) {
  if (!errors) return "–";
  const counts = Object.entries(errors).sort((one, other) => other[1] - one[1]);
  const badges = counts.map(([name, count]) => badge(`${name} ${number(count)}`, "bad"));
  return badges.length > 0 ? h("div", { class: "badges" }, badges) : "0";
}

/** @param {number | null | undefined} value */
export const byteRate = (value) => (typeof value === "number" ? bytes(Math.round(value)) : number(value));
