// The requests and responses that carry the values of the cache.

import { fromBase64 } from "./bytes.js";
import { ParleyError } from "./errors.js";
import { build, checkName, isBytes } from "./request.js";
import { versionOfBytes } from "./responses.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./index.js").Entry} Entry
 * @typedef {import("./request.js").Request} Request
 */

const MAX_KEYS_PER_READ = 1000;

/**
 * @param {string} key
 * @param {unknown} data
 * @param {import("./index.js").RouteParameters} parameters
 */
export function buildWrite(key, data, parameters) {
  if (data === undefined) throw new TypeError(`The value for "${key}" is undefined.`);
  // A copy, because the caller may change its array before the last attempt.
  return isBytes(data)
    ? build("cache.set_bytes", key, { ...parameters, body: new Uint8Array(data) })
    : build("cache.set", key, { ...parameters, body: { data } });
}

/**
 * @param {Answer} answer To `cache.get`.
 * @returns {Entry | undefined}
 */
export function entryOf(answer) {
  if (answer.status === 404) return undefined;
  if (answer.json) return toEntry(answer.json);
  const ttl = answer.header("parley-ttl");
  return toEntry({ data: answer.bytes, version: versionOfBytes(answer), ttl: ttl && Number(ttl) });
}

/**
 * Missing keys are left out.
 * @param {string[]} keys
 * @param {(request: Request) => Promise<Answer>} send
 */
export async function readEntries(keys, send) {
  keys.forEach(checkName);
  /** @type {Map<string, Entry>} */
  const entries = new Map();
  for (let first = 0; first < keys.length;) {
    const asked = keys.slice(first, first + MAX_KEYS_PER_READ);
    const request = build("cache.get_many", undefined, { body: { keys: asked } });
    const { json, node } = await send(request);
    for (const item of json.values) entries.set(item.key, toEntry(item));
    // The unread keys are the last ones.
    const count = asked.length - json.unread.length;
    if (count <= 0) throw new ParleyError("The node has read none of the keys.", { node });
    first += count;
  }
  return entries;
}

/**
 * @param {import("./index.js").Json} json
 * @returns {Entry}
 */
function toEntry({ data, encoding, version, ttl }) {
  return { data: encoding === "base64" ? fromBase64(data) : data, version, ...(ttl && { ttl }) };
}
