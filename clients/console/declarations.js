// What the node declares about its API, so that the console needs no lists of its own.

import { discountRequest, parley } from "./nodes.js";

/** @typedef {{description: string, choices: string[]}} Parameter */

/** The text of /openapi.yaml. It is large, so a tab fetches it at most once. */
let description = "";

/**
 * Returns the explanation and the allowed values of a query parameter.
 * @param {string} operation
 * @param {string} name
 * @param {AbortSignal} signal
 * @returns {Promise<Parameter>}
 */
export async function loadParameter(operation, name, signal) {
  if (!description) {
    discountRequest();
    description = new TextDecoder().decode(await parley.call("node.openapi", { signal }));
  }
  // This is no parser for YAML. Nodes write each property on one line, with JSON's quoting.
  const call = description.split("operationId: ").find((it) => it.startsWith(`${operation}\n`));
  const parameter = call?.split("- name: ").find((it) => it.startsWith(`${name}\n`)) ?? "";
  return {
    description: JSON.parse(parameter.match(/description: (".*")/)?.[1] ?? '""'),
    choices: JSON.parse(parameter.match(/enum: (\[.*?\])/)?.[1] ?? "[]"),
  };
}
