// Calls that send their own bulks: `sendMany`, `setMany`, `deleteMany`, `badgeCounts` and
// acknowledgments.

import { checkOptions, kindOf, warnOnce } from "./arguments.js";
import { countFitting, encodeBulk, encodeOperation, forCall, MAX_OPERATIONS } from "./bulk.js";
import { encode, hasOpaqueBody } from "./client.js";
import { OutcomeUnknown, ParleyError, refusal } from "./errors.js";
import { needsRoom } from "./headroom.js";
import { build, suitsLeader } from "./request.js";
import { decode, retryableError } from "./responses.js";
import { POSITION_REQUIRED } from "./slots.js";
import { checkSeconds, now } from "./time.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Policy} Policy
 * @typedef {import("./request.js").Request} Request
 *
 * @typedef {object} Part A request that may travel in a bulk.
 * @property {Request} request
 * @property {import("./bulk.js").Encoded | undefined} operation Undefined if it is too large.
 * @property {import("./slots.js").Call} [call] Undefined for a read.
 *
 * @typedef {object} Outcome
 * @property {number[]} [expected] The refusals that count as a result.
 * @property {{status: number, id?: string}} [result]
 * @property {ParleyError} [error]
 *
 * @typedef {Part & Outcome} Item One of the changes of a call.
 */

const MAX_BATCH_OPERATIONS = 64;

/**
 * End the call of a change when that is no longer sent.
 * @param {Client} client
 * @param {Request} request
 * @returns {Part}
 */
export function toPart(client, request) {
  const { method, path, headers, body } = request;
  const operation = hasOpaqueBody(request)
    ? undefined
    : encodeOperation({ method, path, headers, bytes: encode(body) });
  return { request, operation, call: client.begin(request) };
}

/**
 * Makes one attempt with a bulk. The caller sends singly whatever gets no final answer, so that the
 * rules for retries exist only once.
 * @param {Client} client
 * @param {Part[]} parts
 * @param {Policy} policy
 * @returns {Promise<Answer[]>} Empty if the attempt failed.
 */
export async function tryBulk(client, parts, policy) {
  if (parts.length < 2 || !client.batcher.canUse(client.nodes.current)) return [];
  const call = parts[0].call && client.beginOwn();
  const leader = client.nodes.otherLeader;
  const prefersLeader = leader && client.batcher.canUse(leader.node) &&
    parts.every((part) => suitsLeader(part.request) && !part.call?.isInDoubt);
  let attempts = 0;
  return await together(parts, call, () =>
    client.withRetries({ ...policy, call, prefersLeader }, async (attempt) => {
      return ++attempts > 1 ? [] : await sendBulk(client, attempt, parts);
    }));
}

/**
 * @param {Client} client
 * @param {import("./client.js").Attempt} attempt
 * @param {Part[]} parts
 * @returns {Promise<Answer[]>}
 */
async function sendBulk(client, attempt, parts) {
  const [platform, token] = await Promise.all([client.platform(), client.token.get()]);
  attempt.signal.throwIfAborted();
  const operations = parts.flatMap(({ operation, call }) =>
    operation ? forCall(operation, call) : []
  );
  const [{ node }, sentAt] = [attempt, now()];
  const responses =
    await client.batcher.sendBulk(platform, attempt, operations, token && `Bearer ${token}`) ?? [];
  attempt.signal.throwIfAborted();
  if (responses[0]) client.nodes.onResponse(attempt, responses[0], platform, client.closing);
  const answers = responses.map((each) => ({ ...each, json: decode(each), node, sentAt }));
  if (answers[0]?.status === POSITION_REQUIRED) {
    attempt.sent = false;
    const next = parts.map(({ call }) => call?.onPositionRequired(answers[0].json.position));
    return next.includes("resend") ? await sendBulk(client, attempt, parts) : [];
  }
  return answers.map((answer, index) => {
    const { call } = parts[index];
    answer = call?.onAnswer(answer) ?? answer;
    if (retryableError(answer)?.refused === false) call?.onDoubt(sentAt);
    return answer;
  });
}

/**
 * Like `tryBulk`, but all operations are applied or none.
 * @type {typeof tryBulk}
 */
async function tryBatch(client, parts, policy) {
  if (parts.length < 2) return [];
  const operations = parts.flatMap(({ operation }) => operation ?? []);
  const { headers, bytes: body } = encodeBulk(operations, undefined);
  const request = { ...build("batch"), headers, body };
  const call = client.begin(request);
  const expected = [400, 403, 409, 413, 503, 507];
  const answer =
    await together(parts, call, () => client.request(request, { ...policy, call }, expected));
  if (answer.status >= 500) return parts.map(() => answer);
  return answer.json.answers?.map((/** @type {unknown} */ json) => ({ ...answer, json })) ?? [];
}

/**
 * Runs and ends a call that carries several parts, which inherit its doubt.
 * @template T
 * @param {Part[]} parts
 * @param {import("./slots.js").Call | undefined} call
 * @param {() => Promise<T>} run
 */
async function together(parts, call, run) {
  try {
    return await run();
  } finally {
    const since = call?.inDoubtSince;
    if (since !== undefined) for (const part of parts) part.call?.onDoubt(since);
    call?.end();
  }
}

/**
 * Each bulk has its own timeout, so that it does not limit the number of users.
 * @param {Client} client
 * @param {Iterable<string>} users
 * @param {import("./index.js").CallOptions & {prefix?: string}} options
 */
export async function badgeCounts(client, users, { signal, timeout, prefix }) {
  const reads = [...new Set(toArray("users", users))].map((user) => {
    return { ...toPart(client, build("user.badge", user, { prefix })), user, count: -1 };
  });
  /** @param {typeof reads} some */
  const unserved = (some) => some.filter(({ count }) => count < 0);
  for (let first = 0, limit = MAX_OPERATIONS; first < reads.length;) {
    const bulk = unserved(reads.slice(first, first + limit));
    bulk.length = Math.max(1, countFitting(bulk));
    const limits = limitsFromNow(client, { signal, timeout });
    const answers = await tryBulk(client, bulk, limits());
    answers.forEach(({ status, json }, index) => {
      if (status === 200) bulk[index].count = json.badge_count;
    });
    const refused = unserved(bulk);
    // A node stops partway through an expensive bulk, so send little more than it serves.
    const served = bulk.length - refused.length;
    limit = Math.min(2 * served, MAX_OPERATIONS) || limit;
    // A single request waits out an outage or a rate limit, or gets the reason for the refusal.
    if (!served) {
      const alone = client.batcher.canUse(client.nodes.current) ? refused.slice(0, 1) : refused;
      await Promise.all(alone.map(async (read) => {
        read.count = (await client.request(read.request, limits())).json.badge_count;
      }));
    }
    while (reads[first]?.count >= 0) first += 1;
  }
  return new Map(reads.map(({ user, count }) => [user, count]));
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {Iterable<object>} messages
 * @param {import("./index.js").SendManyOptions} [options]
 */
export async function sendMany(client, queue, messages, options) {
  const { signal, timeout, ...parameters } = checkOptions("sendMany", options);
  const hasGroup = (parameters.group ?? undefined) !== undefined;
  /** @type {Item[]} Encoded first, so that nothing is sent if one of them is invalid. */
  const items = toArray("items", messages)
    .map((body) => toPart(client, build("queue.send", queue, { ...parameters, body })));
  const job = (await client.platform()).currentJob?.getStore();
  // In a bulk, a small job could overtake one that lacks room, and so fail the handler.
  const tryTogether = job && hasGroup ? tryBatch : tryBulk;
  const failure = await sendAll(client, items, { signal, timeout }, tryTogether);
  if (failure) throw withResults(failure, items);
  const ids = items.map(({ result }) => String(result?.id));
  if (isAscending(ids)) return ids;
  const detail = "All jobs were sent, but not in order, because a size limit is almost reached.";
  if (hasGroup) throw withResults(new ParleyError(detail), items);
  warnOnce(client.log, detail);
  return ids;
}

/**
 * Makes independent changes in any order, and returns their statuses. Stops at the first error.
 * @param {Client} client
 * @param {Request[]} requests
 * @param {import("./index.js").CallOptions} options
 * @param {number[]} [expected]
 */
export async function changeMany(client, requests, options, expected) {
  /** @type {Item[]} */
  const items = requests.map((request) => ({ ...toPart(client, request), expected }));
  // Each large item would end a bulk.
  const sorted = [...items].sort((a, b) => Number(!a.operation) - Number(!b.operation));
  const failure = await sendAll(client, sorted, options, tryBulk);
  if (failure) throw failure;
  return items.map(({ result }) => result?.status);
}

/**
 * Sends the items in order, and returns the first error. Each bulk has its own timeout.
 * @param {Client} client
 * @param {Item[]} items
 * @param {import("./index.js").CallOptions} options
 * @param {typeof tryBulk} tryTogether
 */
async function sendAll(client, items, options, tryTogether) {
  const limit = tryTogether === tryBatch ? MAX_BATCH_OPERATIONS : MAX_OPERATIONS;
  try {
    for (let first = 0; first < items.length;) {
      const unsent = items.slice(first, first + limit).filter(({ result }) => !result);
      const next = unsent.slice(0, Math.max(1, countFitting(unsent)));
      await sendSome(client, next, options, tryTogether);
      const failure = next.find(({ error }) => error)?.error;
      if (failure) return failure;
      for (; items[first]?.result; first++) items[first].call?.end();
    }
  } finally {
    for (const { call } of items) call?.end();
  }
}

/**
 * IDs are decimal numbers that count up, so they show if a retried job was overtaken.
 * @param {string[]} ids
 */
function isAscending(ids) {
  const padded = ids.map((id) => id.padStart(20, "0"));
  return padded.every((id, index) => index === 0 || padded[index - 1] <= id);
}

/**
 * Gives at least one of the items a result or an error.
 * @param {Client} client
 * @param {Item[]} items
 * @param {import("./index.js").CallOptions} options
 * @param {typeof tryBulk} tryTogether
 */
async function sendSome(client, items, options, tryTogether) {
  const limits = limitsFromNow(client, options);
  /** @type {Item | undefined} */
  let first = items[0];
  try {
    const answers = await tryTogether(client, items, limits());
    const job = (await client.platform()).currentJob?.getStore();
    answers.forEach((answer, index) => needsRoom(answer, job) || record(items[index], answer));
    first = items.find(({ result }) => !result);
    if (!first || items.some(({ error }) => error)) return;
    // This waits out an outage or a rate limit, and finds a node for the next bulk. In a full
    // cluster, that bulk would be refused too.
    const isFull = answers.some((answer) => needsRoom(answer, job));
    const unsent = items.filter(({ result }) => !result);
    for (const item of isFull ? unsent : unsent.slice(0, 1)) {
      const { request, call, expected } = first = item;
      const alone = { ...(isFull ? options : limits()), call };
      const { status, json } = await client.request(request, alone, expected);
      item.result = { status, id: json.id };
    }
  } catch (error) {
    if (!(error instanceof ParleyError) || !first) throw error;
    first.error = first.call?.explain(error);
  }
}

/**
 * @param {Item} item
 * @param {Answer} answer
 */
function record(item, answer) {
  const { status, json } = answer;
  if (status < 300 || (item.expected?.includes(status) && !item.call?.isInDoubt)) {
    item.result = { status, id: json.id };
  } else if (!retryableError(answer) && status !== 401) {
    item.error = item.call?.explain(refusal(answer));
  }
}

/**
 * @param {ParleyError} failure
 * @param {Item[]} items
 */
function withResults(failure, items) {
  const inDoubt = new OutcomeUnknown("The item may have been sent.", { node: failure.node });
  const Kind = /** @type {typeof ParleyError} */ (failure.constructor);
  const error = new Kind(failure.detail, failure);
  error.results = items.map(({ result, error, call }) => {
    return result?.id ?? error ?? (call?.isInDoubt ? inDoubt : undefined);
  });
  return error;
}

/**
 * Lets consecutive requests share one timeout.
 * @param {Client} client
 * @param {import("./index.js").CallOptions} options
 * @returns {() => Policy}
 */
function limitsFromNow(client, { signal, timeout = client.timeout }) {
  const end = now() + checkSeconds("timeout", timeout);
  return () => ({ signal, timeout: Math.max(0, end - now()) });
}

/**
 * @template T
 * @param {string} name
 * @param {Iterable<T>} values
 */
export function toArray(name, values) {
  if (typeof values === "string" || typeof values?.[Symbol.iterator] !== "function") {
    throw new TypeError(`The ${name} must be an array or another iterable, not ${kindOf(values)}.`);
  }
  return [...values];
}
