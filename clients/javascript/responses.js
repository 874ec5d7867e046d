// Decodes responses, and distinguishes a node's from those of a proxy or another server.

import { BYTES_TYPE } from "./bytes.js";
import { AttemptError } from "./errors.js";
import { parseJSON } from "./json.js";

/**
 * @typedef {import("./platform.js").Incoming} Incoming
 * @typedef {import("./request.js").Request} Request
 */

export const JSON_TYPE = "application/json";
export const PROBLEM_TYPE = "application/problem+json";
/** The routes whose successful responses are not JSON. */
const NOT_JSON = /^\/(metrics|openapi\.yaml|backup|clients\/.*)(\?|$)/;
/**
 * By method and path, a field in every successful response of a node. `{"status": "ok"}` from a
 * proxy lacks it.
 */
const SIGNATURES = /** @type {const} */ ([
  [/ \/lock\/[^?]/, "lock_name"],
  [/ \/queue\/[^?]/, "queue"],
  [/ \/(cache|registers)\/[^?]/, "key"],
  [/^(GET|POST) \/cache(\?|$)/, "values"],
  [/^DELETE \/cache(\?|$)/, "prefix"],
  [/ \/registers(\?|$)/, "registers"],
  [/ \/batch/, "answers"],
  [/ \/bulk/, "responses"],
  [/ \/images/, "next"],
  [/^POST \/(rooms|users)\/[^/]*\/signals/, "status"],
  [/^GET \/(rooms|users\/[^/]*\/inbox)(\?|$)/, "rooms"],
  [/^GET \/users\/[^/]*\/badge(\?|$)/, "badge_count"],
  [/^POST \/rooms$| \/rooms\/(?![^/]*\/signals)/, "room_id"],
]);

/** @param {Incoming} incoming */
function mediaType({ header }) {
  return (header("content-type") ?? "").split(";")[0].trim().toLowerCase();
}

/**
 * Undefined unless the body is a cached value of bytes. A proxy that compresses makes the tag weak.
 * @param {Incoming} incoming
 */
export function versionOfBytes(incoming) {
  const digits = incoming.header("etag")?.match(/^(?:W\/)?"(\d+)"$/)?.[1];
  return digits && mediaType(incoming) === BYTES_TYPE ? Number(digits) : undefined;
}

/**
 * The JSON object in the body, or undefined.
 * @param {Incoming} incoming
 * @returns {import("./index.js").Json}
 */
export function decode(incoming) {
  if (incoming.json) return incoming.json;
  if (![JSON_TYPE, PROBLEM_TYPE].includes(mediaType(incoming))) return undefined;
  try {
    const json = parseJSON(new TextDecoder("utf-8", { fatal: true }).decode(incoming.bytes));
    return typeof json === "object" && json !== null && !Array.isArray(json) ? json : undefined;
  } catch {
    return undefined;
  }
}

/**
 * @param {Omit<Request, "retry">} request
 * @param {Incoming} incoming
 * @param {import("./index.js").Json} json
 */
export function isFromNode({ method, path, headers, acceptsInvalidJSON }, incoming, json) {
  const { status, header } = incoming;
  const [type, isTus] = [mediaType(incoming), header("tus-resumable") !== undefined];
  // A response to HEAD has no body to identify it by.
  if (method === "HEAD" && path.startsWith("/images") && !isTus) return false;
  if (status >= 400) {
    const isProblem = method === "HEAD" || typeof json?.title === "string";
    return (type === PROBLEM_TYPE && isProblem) || (status === 416 && isTus);
  }
  if (status < 200 || status >= 300) return status === 304;
  if (NOT_JSON.test(path) || (path === "/" && headers.Accept !== JSON_TYPE)) return true;
  if (path.startsWith("/images") && (isTus || status === 206)) return true;
  if (method === "GET" && path.startsWith("/cache/") && versionOfBytes(incoming)) return true;
  if (type !== JSON_TYPE) return false;
  if (method === "HEAD" || json === undefined) return method === "HEAD" || !!acceptsInvalidJSON;
  const line = `${method} ${path}`;
  return SIGNATURES.every(([pattern, field]) => !pattern.test(line) || field in json);
}

/**
 * Returns the error for a response that is not from a node.
 * @param {Incoming} incoming
 * @param {boolean} hasWaited The request may have waited at a node before the proxy timed out.
 */
export function foreignError({ status, header }, hasWaited) {
  return new AttemptError(`the response with status ${status} is not from a Parley node`, {
    status,
    isForeign: true,
    // Some proxies send 503 even after they have forwarded the request.
    refused: status >= 300 && status < 500 && !hasWaited,
    retryAfter: Number(header("retry-after")) || 0,
  });
}

/**
 * Returns the answer, or one with the status 501 if its path has no route. A 404 would be taken for
 * a missing item.
 * @param {import("./client.js").Answer} answer
 * @param {string} path
 */
export function explainUnknownRoute(answer, path) {
  const { status, json, node } = answer;
  if (status !== 404 || json?.unknown_route !== true) return answer;
  const detail = `The node ${node} has no route for ${path.split("?")[0]}: ` +
    "check the address, or update the nodes first.";
  return { ...answer, status: 501, json: { ...json, status: 501, detail } };
}

/**
 * Returns the error for a node's refusal, or undefined if a retry would not help.
 * @param {import("./client.js").Answer} answer
 */
export function retryableError({ status, json, header }) {
  // One user's excess must not pile up in the backend that relays it.
  if (json?.limit === "user_rate") return undefined;
  const isBusy = status === 429 && (json?.title ?? "RATE_LIMITED") === "RATE_LIMITED";
  if (!isBusy && ![408, 500, 502, 503, 504].includes(status)) return undefined;
  return new AttemptError(json?.detail ?? `status ${status}`, {
    status,
    refused: isBusy || status === 408 || status === 503,
    keepNode: isBusy,
    retryAfter: Number(header("retry-after")) || 0,
  });
}
