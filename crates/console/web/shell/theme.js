// Switches between the light and the dark theme. The default is the system's.

import { h, svg } from "../lib/dom.js";
import { t } from "../lib/i18n.js";

export function themeButton() {
  const root = document.documentElement;
  root.dataset["theme"] = localStorage.getItem("theme") ?? "";
  function onclick() {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    const next = (root.dataset["theme"] || system) === "dark" ? "light" : "dark";
    localStorage.setItem("theme", (root.dataset["theme"] = next === system ? "" : next));
  }
  const icon = svg(
    "svg",
    { viewBox: "0 0 16 16", width: 16, height: 16, "aria-hidden": "true" },
    svg("circle", { cx: 8, cy: 8, r: 6.25, fill: "none", stroke: "currentColor", "stroke-width": 1.5 }),
    svg("path", { d: "M8 2a6 6 0 0 1 0 12z", fill: "currentColor" }),
  );
  return h(
    "button",
    { type: "button", class: "icon", title: t("Switch theme"), "aria-label": t("Switch theme"), onclick },
    icon,
  );
}
