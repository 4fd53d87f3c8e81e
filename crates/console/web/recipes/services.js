// Reads the registrations of service instances.

import { decodeName } from "../lib/paths.js";

/** @typedef {{ role: string, label: string, parameters: string[] }} Instance */

/**
 * Reads the JSON of Curator's service discovery, which Spring Cloud and Dubbo's applications use.
 * @param {string} text
 * @returns {Instance | undefined}
 */
export function parseInstance(text) {
  try {
    const { serviceType, address, port, sslPort, enabled, payload } = JSON.parse(text);
    const { instance_status: status = "UP", ...metadata } = payload?.metadata ?? {};
    const parameters = Object.entries(metadata).map((it) => it.join("="));
    const role = enabled === false ? "DISABLED" : String(status);
    return serviceType ? { role, label: `${address}:${port ?? sslPort}`, parameters } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Reads the encoded URL that is the name of a Dubbo provider or consumer. The address omits a password.
 * @param {string} name
 * @returns {Instance | undefined}
 */
export function parseDubbo(name) {
  const url = decodeName(name.replaceAll("+", " "));
  const [, scheme, address, query = ""] = /^([\w.-]+):\/\/(?:[^/?@]*@)?([^/?]+)(?:\/[^?]*)?(?:\?(.*))?$/s.exec(url) ?? [];
  if (!address) return undefined;
  const parameters = query.split("&").filter(Boolean);
  if (scheme === "consumer") return { role: "consumer", label: address, parameters };
  const isDisabled = parameters.includes("enabled=false") || parameters.includes("disabled=true");
  return { role: isDisabled ? "DISABLED" : "UP", label: `${scheme}://${address}`, parameters };
}
