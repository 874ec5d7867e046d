// The operations that take a lock, jobs or the room for an upload, and how each is given back.

import { OutcomeUnknown } from "./errors.js";
import { STALE } from "./lease.js";
import { build, isBytes } from "./request.js";
import { Unclaimed } from "./unclaimed.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Policy} Policy
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./request.js").Request} Request
 */

/**
 * @typedef {object} Operation What a request, or a part of one, can be granted.
 * @property {"lock" | "jobs" | "upload"} [kind]
 * @property {boolean} [hasOwner]
 * @property {boolean} [mayComplete] An upload that has bytes, or needs none.
 * @property {Operation[]} [parts] Those of a batch or a bulk.
 */

const ACQUIRE = /^POST \/lock\//;
const RECEIVE = /^(POST \/queue\/[^/]+\/receive|GET \/queue\/[^/]+)$/;
const LIST = /^POST \/(batch|bulk)$/;

/**
 * Like `client.request`, but gives back what the request has taken if the call fails.
 * @param {Client} client
 * @param {Request} request
 * @param {Policy} policy
 * @param {number[]} expected
 */
export async function requestGrants(client, request, policy, expected) {
  const operation = inspect(request);
  const all = flatten(operation);
  if (!all.some(({ kind }) => kind)) return await client.request(request, policy, expected);
  const call = client.begin(request);
  // A repetition must not make a change that the caller has canceled, such as completing an image.
  const isRepeatable = call?.retry === "key" && all.every((each) => each.kind && !each.mayComplete);
  /** @type {Unclaimed<Answer>} */
  const unclaimed = new Unclaimed(client, async (answers, _, limits) => {
    const answer = answers.at(-1) ?? (isRepeatable && await unclaimed.repeat(call, limits));
    if (!answer || answer.status >= 300) return;
    if (operation.kind !== "upload") return giveBack(client, operation, answer.json, limits);
    const id = imageId(answer);
    const isComplete = answer.header("upload-offset") === request.headers["Upload-Length"];
    if (id && !isComplete) await client.request(build("image.delete", id), limits, [404]);
  });
  // The key may be needed again, to find out what to give back.
  unclaimed.defer(() => call?.end());
  try {
    const answer = await client.request(request, { ...policy, call, unclaimed }, expected);
    unclaimed.claim();
    return answer;
  } catch (error) {
    // After an unknown outcome, a named owner may look the lock up and use it.
    const mayBeUsed = error instanceof OutcomeUnknown && !client.closing.aborted &&
      all.some(({ hasOwner }) => hasOwner);
    if (mayBeUsed) unclaimed.claim();
    else unclaimed.giveBack();
    throw error;
  }
}

/**
 * @param {Json} request Or an operation of a batch or bulk, which may be malformed.
 * @returns {Operation}
 */
function inspect(request) {
  const [path, search = ""] = String(request?.path).split("?");
  const line = `${String(request?.method).toUpperCase()} ${path}`;
  const isUpload = line === "POST /images";
  if (!isUpload && ![ACQUIRE, RECEIVE, LIST].some((pattern) => pattern.test(line))) return {};
  // An operation's parameters may also be in its `query`, its `headers` or its members.
  const query = new URLSearchParams(search);
  const parameters = new Map(
    [...query, ...[request, request.query, request.headers].flatMap(members)]
      .map(([name, value]) => [name.toLowerCase().replace(/[-_]/g, ""), value]),
  );
  // With its own key, the caller can ask for the same response again.
  if (parameters.get("idempotencykey")) return {};
  if (ACQUIRE.test(line)) return { kind: "lock", hasOwner: Boolean(parameters.get("owner")) };
  // A job that was received with `ack=auto` cannot be returned.
  if (RECEIVE.test(line)) return parameters.has("ack") ? {} : { kind: "jobs" };
  if (isUpload) {
    const isEmpty = !Number(parameters.get("uploadlength"));
    return { kind: "upload", mayComplete: isEmpty || request.body !== undefined };
  }
  const operations = parse(request.body)?.operations;
  return Array.isArray(operations) ? { parts: operations.map(inspect) } : {};
}

/** @param {Json} object */
function members(object) {
  return Object.entries(object ?? {}).filter(([, value]) => value !== undefined && value !== null);
}

/**
 * @param {unknown} body
 * @returns {Json}
 */
function parse(body) {
  try {
    return isBytes(body) ? JSON.parse(new TextDecoder().decode(body)) : body;
  } catch {
    return undefined; // The node refuses it.
  }
}

/**
 * @param {Operation} operation
 * @returns {Operation[]}
 */
function flatten(operation) {
  return operation.parts?.flatMap(flatten) ?? [operation];
}

/**
 * @param {Client} client
 * @param {Operation} operation
 * @param {Json} json The body of its successful response.
 * @param {Policy} policy
 * @returns {Promise<unknown>}
 */
async function giveBack(client, { kind, parts = [] }, json, policy) {
  if (kind === "lock") return await releaseLock(client, json.lock_name, json.fence, policy);
  if (kind === "jobs") return await refundJobs(client, json, policy);
  return await Promise.all(parts.map((part, index) => {
    const { status, body } = json.responses?.[index] ?? { status: 200, body: json.answers[index] };
    return status < 300 && giveBack(client, part, body, policy);
  }));
}

/**
 * @param {Client} client
 * @param {string} name
 * @param {number} fence
 * @param {Policy} policy
 */
export async function releaseLock(client, name, fence, policy) {
  // Without a token, the request would release somebody else's anonymous lock.
  if (fence) await client.request(build("lock.release", name, { token: fence }), policy, STALE);
}

/**
 * Returns jobs to their queue, without using up an attempt.
 * @param {Client} client
 * @param {Json} json The response to a receive.
 * @param {Policy} policy
 */
export async function refundJobs(client, json, policy) {
  /** @type {Json[]} */
  const jobs = json?.messages ?? [json];
  await Promise.all(jobs.filter((job) => job?.receipt).map(({ receipt }) => {
    const request = build("queue.nack", json.queue, { delay: 0, refund: true, body: { receipt } });
    return client.request(request, policy, STALE);
  }));
}

/** @param {Answer} answer The response to a new upload. */
export function imageId({ header }) {
  return header("location")?.split("/").pop();
}
