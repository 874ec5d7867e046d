// The format of `POST /bulk`, which carries independent operations in one request.

import { ANY_VALUE_TYPE, inBase64, writesBytes } from "./bytes.js";
import { decode, foreignError, isFromNode, JSON_TYPE, PROBLEM_TYPE } from "./responses.js";
import { routes } from "./routes.js";

/**
 * @typedef {import("./platform.js").Incoming} Incoming
 * @typedef {import("./platform.js").Outgoing} Outgoing
 */

export const MAX_OPERATIONS = 256;
/** In bytes. A node accepts 1 MiB. */
const MAX_SIZE = 512 << 10;
/** A larger body gains little from sharing a request, and would delay the others. */
const MAX_BODY_SIZE = 16 << 10;

/** Matches the method and the target. */
const SHAREABLE = new RegExp(`^(${
  Object.values(routes).filter((route) => route.isShareable)
    .map(({ method, path }) => `${method} ${path.replace(/\{\w+\}/g, "[^/?]+")}`).join("|")
})(\\?|$)`);
/** Nothing in a bulk can wait, or be read without a leader. */
const WAITS_OR_IS_STALE = /[?&](wait|index|consistency)=/;
/** A bulk would lose any other header, such as the `Lock-Token` of a release. */
const CARRIED_HEADERS = new Set([
  "Accept", "Authorization", "Content-Type", "Idempotency-Key", "If-Match", "If-None-Match",
  "traceparent",
]);

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const NO_BYTES = new Uint8Array();

/** @param {Outgoing} request */
export function isShareable({ method, path, headers }) {
  const isPlain = [JSON_TYPE, ANY_VALUE_TYPE].includes(headers.Accept) &&
    !(method === "GET" && headers["If-None-Match"]);
  const fits = SHAREABLE.test(`${method} ${path}`) || writesBytes({ method, headers });
  return isPlain && fits && !WAITS_OR_IS_STALE.test(path) &&
    Object.keys(headers).every((name) => CARRIED_HEADERS.has(name));
}

/**
 * A request as an operation, or undefined if it is too large. `text` is its JSON without the path
 * and the key of a call, which may change between attempts.
 * @param {Outgoing} request Its body must be valid JSON, or a value of bytes.
 */
export function encodeOperation({ method, path, headers, bytes }) {
  if (path.length + (bytes?.length ?? 0) > MAX_BODY_SIZE) return undefined;
  if (bytes && writesBytes({ method, headers })) {
    [method, bytes] = ["POST", encoder.encode(JSON.stringify(inBase64(bytes)))];
  }
  const { "If-Match": ifMatch, "If-None-Match": ifNoneMatch, "Idempotency-Key": key } = headers;
  const { traceparent } = headers;
  const hasCondition = (ifMatch ?? ifNoneMatch) !== undefined;
  const text = JSON.stringify({
    method,
    idempotency_key: key,
    traceparent,
    headers: hasCondition ? { "If-Match": ifMatch, "If-None-Match": ifNoneMatch } : undefined,
  });
  return {
    path,
    text: bytes ? `${text.slice(0, -1)},"body":${decoder.decode(bytes)}}` : text,
    size: path.length + text.length + (bytes?.length ?? 0),
  };
}

/** @typedef {NonNullable<ReturnType<typeof encodeOperation>>} Encoded */

/**
 * The operation for the next attempt of a call.
 * @param {Encoded} operation
 * @param {import("./slots.js").Call | undefined} call
 */
export function forCall(operation, call) {
  if (!call) return operation;
  const { path, headers } = call.next(operation.path);
  const key = headers?.["Idempotency-Key"];
  const text = key ? `{"idempotency_key":"${key}",${operation.text.slice(1)}` : operation.text;
  return { ...operation, path, text };
}

/**
 * How many of the first items fit into one bulk.
 * @param {{operation: Encoded | undefined}[]} items
 */
export function countFitting(items, limit = MAX_OPERATIONS) {
  let [count, size] = [0, 0];
  for (const { operation } of items) {
    if (!operation || count === limit || (size += operation.size) > MAX_SIZE) break;
    count += 1;
  }
  return count;
}

/**
 * @param {Encoded[]} operations
 * @param {string | undefined} authorization
 * @returns {Outgoing}
 */
export function encodeBulk(operations, authorization) {
  /** @type {Record<string, string>} */
  const headers = { Accept: JSON_TYPE, "Content-Type": JSON_TYPE };
  if (authorization) headers.Authorization = authorization;
  const texts = operations.map(({ path, text }) => {
    return `{"path":${JSON.stringify(path)},${text.slice(1)}`;
  });
  const bytes = encoder.encode(`{"operations":[${texts.join(",")}]}`);
  return { method: "POST", path: "/bulk", headers, bytes, operationCount: operations.length };
}

/**
 * Returns the response to each operation. A failure of the whole bulk is that of each of them.
 * @param {Outgoing} bulk
 * @param {Incoming} incoming
 * @param {number} count
 * @returns {Incoming[]}
 */
export function decodeBulk(bulk, incoming, count) {
  const json = decode(incoming);
  if (incoming.status >= 400 && isFromNode(bulk, incoming, json)) {
    return Array(count).fill({ ...incoming, isOfBulk: true });
  }
  const responses = incoming.status === 200 && json?.responses;
  const isComplete = Array.isArray(responses) && responses.length === count &&
    responses.every((response) => Number.isInteger(response?.status));
  if (!isComplete) throw foreignError(incoming, false);
  return responses.map(({ status, body, headers }) => {
    const type = status < 400 ? JSON_TYPE : PROBLEM_TYPE;
    /** @param {string} name */
    const header = (name) => {
      if (name === "parley-leader") return incoming.header(name);
      return name === "content-type" ? type : headers?.[name];
    };
    return { status, header, bytes: NO_BYTES, json: body ?? undefined };
  });
}
