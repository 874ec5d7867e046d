// Builds HTTP requests from operation IDs and the route table.

import { checkUnicode, kindOf, spelling, unknownOption } from "./arguments.js";
import { BYTES_TYPE, inBase64, writesBytes } from "./bytes.js";
import { routes } from "./routes.js";

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path with the query
 * @property {Record<string, string>} headers
 * @property {unknown} [body]
 * @property {import("./routes.js").Route["retry"]} retry
 * @property {boolean} [routeSuitsLeader]
 * @property {import("./slots.js").Call} [call] Set while a change is being sent.
 * @property {boolean} [acceptsInvalidJSON] A success with invalid JSON still counts as a node's.
 * @property {import("./headroom.js").JobContext} [job] The job that it acknowledges.
 */

/**
 * A node checks tokens and signals against its own copy, which must have the client's own
 * revocations and bans. So only these changes go to the leader. A renewal has no time for a detour.
 */
const LEADER_ROUTES =
  /^(?!lock\.renew|queue\.extend)(lock|queue|cache|register|batch|room\.publish)/;

/**
 * @param {string} id
 * @param {string} [name]
 * @param {import("./index.js").RouteParameters} parameters
 * @returns {Request}
 */
export function build(id, name, { body, ...parameters } = {}) {
  if (!Object.hasOwn(routes, id)) throw new TypeError(`There is no operation "${id}".`);
  const route = routes[id];
  // Some paths have a second variable after the name, such as the ID of a job.
  const second = route.path.match(/\}.*\{(\w+)\}/)?.[1];
  /** @type {unknown} */
  let secondValue;
  const query = new URLSearchParams();
  /** @type {Record<string, string>} */
  const headers = {};
  for (const [given, value] of Object.entries(parameters)) {
    if (value === undefined || value === null) continue;
    if (second && spelling(given, [second])) {
      secondValue = second === "sequence_number" ? sequenceNumber(value) : value;
      continue;
    }
    const inQuery = spelling(given, route.query);
    const header = !inQuery && spelling(given, [...route.headers, "Accept"]);
    if (inQuery) {
      query.append(inQuery, format(inQuery, value));
    } else if (header) {
      const isVersion = header.startsWith("If-") && typeof value === "number";
      const text = isVersion ? `"${value}"` : format(header, value);
      // A node would ignore it, but it cannot even be sent.
      if (header === "traceparent" && /[^ -~]/.test(text)) continue;
      if ((headers[header] ??= text) !== text) throw new TypeError(`${header} has two values.`);
    } else {
      throw unknownOption(id, given, [...route.query, ...route.headers].concat(second ?? []));
    }
  }
  if (name !== undefined && !route.path.includes("{")) throw new TypeError(`${id} takes no name.`);
  const path = route.path.replace(/\{(\w+)\}/g, (_, kind) => {
    if (kind === "file") return String(name).split("/").map(segment).join("/");
    return segment(kind === second ? secondValue : name);
  });
  if (id === "cache.set_bytes") {
    if (!isBytes(body)) throw new TypeError(`${id} needs a Uint8Array, not ${kindOf(body)}.`);
    headers["Content-Type"] = BYTES_TYPE;
  }
  const { method, retry } = route;
  const routeSuitsLeader = LEADER_ROUTES.test(id);
  return { method, path: withQuery(path, String(query)), headers, body, retry, routeSuitsLeader };
}

/**
 * True for a change that loses nothing if it has to be repeated at another node. The cluster does
 * not remember a refusal under the caller's own key.
 * @param {Request} request
 */
export function suitsLeader({ routeSuitsLeader, retry, headers }) {
  return routeSuitsLeader === true && retry === "key" && !("Idempotency-Key" in headers);
}

/**
 * @param {string} path It may have a query already.
 * @param {string} query Encoded, and possibly empty.
 */
export function withQuery(path, query) {
  return query ? `${path}${path.includes("?") ? "&" : "?"}${query}` : path;
}

/**
 * A request for a lock or jobs that does not wait can have a key. A retry then gets its grant.
 * @param {Request} request
 * @returns {Request}
 */
export function withKey(request) {
  return { ...request, retry: "key" };
}

/**
 * A request as a part of a batch.
 * @param {Request} request
 * @returns {import("./index.js").Operation}
 */
export function toBatchOperation({ method, path, headers, body }) {
  if (!writesBytes({ method, headers }) || !isBytes(body)) return { method, path, headers, body };
  const { "Content-Type": _, ...others } = headers;
  return { method: "POST", path, headers: others, body: inBase64(body) };
}

/**
 * `instanceof` fails for bytes from another realm, such as a frame or a test runner's sandbox.
 * @param {unknown} value
 * @returns {value is Uint8Array}
 */
export function isBytes(value) {
  return Object.prototype.toString.call(value) === "[object Uint8Array]";
}

/**
 * Browsers have no `Buffer.concat`.
 * @param {Uint8Array[]} parts
 */
export function concat(parts) {
  const joined = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

/**
 * Converts a parameter value to a string.
 * @param {string} name
 * @param {unknown} value
 */
function format(name, value) {
  // An invalid `Date` is passed on, for the node to refuse.
  const text = String((name === "at" && Object(value).toJSON?.()) || value);
  // All such values would collapse into the same `dedup` or `owner`.
  const isOpaque = typeof value === "object" && text.includes("[object ");
  if (isOpaque || typeof value === "function" || Number.isNaN(value)) {
    throw new TypeError(`${name} must be a string or a number, not ${kindOf(value)}.`);
  }
  if (name === "dedup" && text === "") {
    throw new TypeError("dedup is empty. Leave it out if the message has no such key.");
  }
  return checkUnicode(name, text);
}

/** @param {unknown} value */
function sequenceNumber(value) {
  if (/^\d+$/.test(String(value))) return String(value);
  throw new TypeError(`A sequence number must be an integer, not ${kindOf(value)}.`);
}

/** @param {unknown} name */
function segment(name) {
  return encodeURIComponent(checkName(name));
}

/** @param {unknown} name */
export function checkName(name) {
  // Browsers and proxies resolve "." and "..", even if they are percent-encoded.
  if (typeof name !== "string" || ["", ".", ".."].includes(name)) {
    throw new TypeError(`A name must be a string other than "", "." and "..", not "${name}".`);
  }
  return checkUnicode("A name", name);
}

/** 128 random bits. Pages on plain http have no `crypto.randomUUID`, Node.js 18 no `crypto`. */
export function uniqueId() {
  const bytes = globalThis.crypto?.getRandomValues(new Uint8Array(16)) ??
    Uint8Array.from({ length: 16 }, () => Math.random() * 256);
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
