// The operations that take a lock, jobs or the room for an upload, and how each is given back.

import { OutcomeUnknown } from "./errors.js";
import { STALE } from "./lease.js";
import { build } from "./request.js";
import { Unclaimed } from "./unclaimed.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Policy} Policy
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./request.js").Request} Request
 */

const ACQUIRE = /^POST \/lock\//;
/** A job that was received with `ack=auto` cannot be returned. */
const RECEIVE = /^(POST \/queue\/[^/?]+\/receive|GET \/queue\/[^/?]+)(\?|$)(?!(.*&)?ack=)/;
const BEGIN_UPLOAD = /^POST \/images(\?|$)/;
const HAS_OWNER = /^POST \/lock\/.*[?&]owner=[^&]/;

/**
 * Like `client.request`, but gives back what the request has taken if the call fails.
 * @param {Client} client
 * @param {Request} request
 * @param {Policy} policy
 * @param {number[]} expected
 */
export async function requestGrants(client, request, policy, expected) {
  const batch = request.path === "/batch" && Object(request.body).operations;
  const lines = (Array.isArray(batch) ? batch : [request])
    .map((each) => `${each?.method} ${each?.path}`);
  // With its own key, the caller can ask for the same response again.
  if (!lines.some(isGrant) || request.headers["Idempotency-Key"]) {
    return await client.request(request, policy, expected);
  }
  // A repetition must not make a change that the caller has canceled, such as completing an image.
  const isRepeatable = policy.needsKey && lines.every(isGrant) && !BEGIN_UPLOAD.test(lines[0]);
  /** @type {Unclaimed<Answer>} */
  const unclaimed = new Unclaimed(client, async (answers, isInDoubt, limits) => {
    const answer = answers.at(-1) ?? (isInDoubt && isRepeatable && await unclaimed.repeat(limits));
    if (!answer || answer.status >= 300) return;
    await Promise.all(lines.map((line, index) => {
      const json = batch ? answer.json.answers[index] : answer.json;
      if (ACQUIRE.test(line)) return releaseLock(client, json.lock_name, json.fence, limits);
      if (RECEIVE.test(line)) return refundJobs(client, json, limits);
      const id = BEGIN_UPLOAD.test(line) && imageId(answer);
      const isComplete = id && answer.header("upload-offset") === request.headers["Upload-Length"];
      return id && !isComplete && client.request(build("image.delete", id), limits, [404]);
    }));
  });
  try {
    const answer = await client.request(request, { ...policy, unclaimed }, expected);
    unclaimed.claim();
    return answer;
  } catch (error) {
    // After an unknown outcome, a named owner may look the lock up and use it.
    const mayBeUsed = error instanceof OutcomeUnknown && !client.closing.aborted &&
      lines.some((line) => HAS_OWNER.test(line));
    if (mayBeUsed) unclaimed.claim();
    else unclaimed.giveBack();
    throw error;
  }
}

/** @param {string} line The method and the target. */
function isGrant(line) {
  return ACQUIRE.test(line) || RECEIVE.test(line) || BEGIN_UPLOAD.test(line);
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
