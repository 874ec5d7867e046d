// Calls to any route by operation ID, and batches.

import { kindOf, readOptions } from "./arguments.js";
import { MAX_WAIT } from "./client.js";
import { LeaseLost, refusal } from "./errors.js";
import { requestGrants } from "./grants.js";
import { build, toBatchOperation, withKey } from "./request.js";
import { versionOfBytes } from "./responses.js";
import { routes } from "./routes.js";
import { checkSeconds, now } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").Operation} Operation
 * @typedef {import("./index.js").CallOptions} CallOptions
 */

export const TUS = { "Tus-Resumable": "1.0.0" };
export const IMAGE_BYTES = { ...TUS, "Content-Type": "application/offset+octet-stream" };

/**
 * @param {Client} client
 * @param {string} id
 * @param {string | undefined} name
 * @param {import("./index.js").RouteOptions} [options]
 */
export async function call(client, id, name, options) {
  const { signal, timeout, ...parameters } = readOptions("call", options);
  // With `index` and without `wait`, a node waits for a minute.
  const { wait: given = parameters.index === undefined ? 0 : 60, ...others } = parameters;
  // Each attempt adds the remaining wait time to the query.
  const wait = routes[id]?.query?.includes("wait") ? checkSeconds("wait", Number(given ?? 0)) : 0;
  const built = build(id, name, wait > 0 ? others : parameters);
  const request = wait === 0 && routes[id].headers.includes("Idempotency-Key")
    ? withKey(built)
    : built;
  if (id.startsWith("image.") && request.body) Object.assign(request.headers, IMAGE_BYTES);
  const end = now() + wait;
  for (;;) {
    const remaining = Math.max(0, end - now());
    const isLast = remaining <= MAX_WAIT;
    // The caller would never learn what an attempt without an answer was granted.
    const policy = { signal, timeout, wait: remaining, once: request.retry === "attempt" };
    const isJob = id === "queue.job";
    const expected = isLast || isJob ? [304] : [404, 423];
    const answer = await requestGrants(client, request, policy, expected);
    const isUnchanged = isJob
      ? ["ready", "delayed", "active"].includes(answer.json?.state)
      : indexOf(answer) === Number(parameters.index);
    if (answer.status === 404 && parameters.index && !isUnchanged) throw refusal(answer);
    if (isLast || (answer.status < 300 && !isUnchanged)) return answer.json ?? answer.bytes;
  }
}

/**
 * What the `index` of a watch is compared with.
 * @param {import("./client.js").Answer} answer
 */
function indexOf(answer) {
  const { status, json } = answer;
  return status === 404 ? 0 : json?.index ?? json?.version ?? versionOfBytes(answer);
}

/**
 * @param {Client} client
 * @param {readonly Operation[]} operations
 * @param {CallOptions} options
 * @param {import("./request.js").Request} [guard] Runs first and checks a lease. It is hidden from
 *   the caller.
 * @param {import("./headroom.js").JobContext} [job] The job that `guard` acknowledges.
 * @returns {Promise<import("./index.js").Json[]>}
 */
export async function batch(client, operations, { signal, timeout }, guard, job) {
  if (typeof operations?.[Symbol.iterator] !== "function" || typeof operations === "string") {
    throw new TypeError(`The operations must be an array, not ${kindOf(operations)}.`);
  }
  if (operations.length === 0 && !guard) return [];
  const request = build("batch", undefined, {
    body: { operations: guard ? [toBatchOperation(guard), ...operations] : operations },
  });
  const answer = await requestGrants(client, { ...request, job }, { signal, timeout }, [409]);
  const { status, node, json } = answer;
  if (status < 300) return json.answers.slice(guard ? 1 : 0);
  if (guard && json.operation === 0 && [404, 409].includes(json.answer.status)) {
    throw new LeaseLost(json.answer.detail, { status, node, answer: json.answer });
  }
  // Do not report the guard's failure as operation -1.
  if (guard && json.operation === 0) throw refusal({ ...json.answer, node, json: json.answer });
  if (guard) json.operation -= 1;
  throw refusal(answer);
}
