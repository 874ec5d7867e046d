// What the node declares about its API, so that the console needs no lists of its own.

import { discountRequest, parley } from "./nodes.js";
import { parseYAML } from "./yaml.js";

/**
 * An object of the OpenAPI description, such as a schema or a response.
 * @typedef {Record<string, any>} Declaration
 * @typedef {{description: string, choices: string[]}} Parameter
 */

/** @type {Declaration | undefined} It is large, so a tab fetches it at most once. */
let api;

/**
 * Returns the contents of /openapi.yaml.
 * @param {AbortSignal} signal
 * @returns {Promise<Declaration>}
 */
export async function loadAPI(signal) {
  if (api) return api;
  discountRequest();
  const bytes = await parley.call("node.openapi", { signal });
  return api = parseYAML(new TextDecoder().decode(bytes));
}

/**
 * All operations, each with its `method` and `path`.
 * @param {Declaration} api
 * @returns {Declaration[]}
 */
export const operations = (api) =>
  Object.entries(api.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, call]) =>
      ({ ...call, method: method.toUpperCase(), path })));

/**
 * Returns the explanation and the allowed values of a query parameter.
 * @param {string} operation
 * @param {string} name
 * @param {AbortSignal} signal
 * @returns {Promise<Parameter>}
 */
export async function loadParameter(operation, name, signal) {
  const call = operations(await loadAPI(signal)).find((each) => each.operationId === operation);
  const parameter = call?.parameters?.find((/** @type {Declaration} */ each) => each.name === name);
  return { description: parameter?.description ?? "", choices: parameter?.schema.enum ?? [] };
}
