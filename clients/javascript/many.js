// Calls that send their own bulks: `sendMany`, `getMany`, `badgeCounts` and acknowledgments.

import { findOption, kindOf, warnOnce } from "./arguments.js";
import { countFitting, encodeBulk, encodeOperation, MAX_OPERATIONS } from "./bulk.js";
import { asOutcomeUnknown, encode } from "./client.js";
import { OutcomeUnknown, ParleyError, refusal } from "./errors.js";
import { needsRoom } from "./headroom.js";
import { build, readParameters, uniqueId } from "./request.js";
import { decode, retryableError } from "./responses.js";
import { checkSeconds, now } from "./time.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Policy} Policy
 * @typedef {import("./request.js").Request} Request
 *
 * @typedef {object} Item One message of `sendMany`.
 * @property {Request} request
 * @property {import("./bulk.js").Encoded | undefined} operation
 * @property {string | ParleyError} [result]
 * @property {number} [inDoubtSince]
 */

const MAX_BATCH_OPERATIONS = 64;

/**
 * Returns undefined if the request is too large for a bulk.
 * @param {Request} request
 */
export function toOperation({ method, path, headers, body }) {
  return encodeOperation({ method, path, headers, bytes: encode(body) });
}

/**
 * Makes one attempt with a bulk. The caller sends singly whatever gets no final answer, so that the
 * rules for retries exist only once.
 * @param {Client} client
 * @param {import("./bulk.js").Encoded[]} operations
 * @param {Policy} policy
 * @returns {Promise<Answer[]>} Empty if the attempt failed.
 */
export async function tryBulk(client, operations, policy) {
  if (operations.length < 2 || !client.batcher.canUse(client.nodes.current)) return [];
  /** @param {import("./client.js").Attempt} attempt */
  const send = async (attempt) => {
    const [platform, token] = await Promise.all([client.platform(), client.token.get()]);
    attempt.signal.throwIfAborted();
    const [{ node }, sentAt] = [attempt, now()];
    const responses =
      await client.batcher.sendBulk(platform, attempt, operations, token && `Bearer ${token}`);
    return responses?.map((each) => ({ ...each, json: decode(each), node, sentAt })) ?? [];
  };
  const action = policy.unclaimed?.guard(send) ?? send;
  let attempts = 0;
  return await client.withRetries(policy, async (at) => ++attempts > 1 ? [] : await action(at));
}

/**
 * Like `tryBulk`, but all operations are applied or none.
 * @type {typeof tryBulk}
 */
async function tryBatch(client, operations, policy) {
  if (operations.length < 2) return [];
  const { headers, bytes: body } = encodeBulk(operations, undefined);
  const request = { method: "POST", path: "/batch", headers, body };
  const answer = await client.request(request, policy, [400, 403, 409, 413, 503, 507]);
  if (answer.status >= 500) return operations.map(() => answer);
  return answer.json.answers?.map((/** @type {unknown} */ json) => ({ ...answer, json })) ?? [];
}

/**
 * @param {Client} client
 * @param {Iterable<string>} keys
 * @param {import("./index.js").CallOptions} options
 */
export async function getMany(client, keys, { signal, timeout }) {
  const unique = [...new Set(toArray("keys", keys))];
  const requests = unique.map((key) => build("cache.get", key));
  /** @type {Map<string, import("./index.js").Json>} */
  const found = new Map();
  for (let first = 0; first < unique.length;) {
    const items = requests.slice(first, first + MAX_OPERATIONS)
      .map((request) => ({ request, operation: toOperation(request) }));
    items.length = Math.max(1, countFitting(items));
    const limits = limitsFromNow(client, { signal, timeout });
    const answers = await tryBulk(client, operationsOf(items), limits());
    const results = await Promise.all(items.map(({ request }, index) => {
      const isFinal = [200, 404].includes(answers[index]?.status);
      return isFinal ? answers[index] : client.request(request, limits(), [404]);
    }));
    for (const { status, json } of results) {
      if (status === 200) found.set(unique[first], json.data);
      first += 1;
    }
  }
  return found;
}

/**
 * Each bulk has its own timeout, so that it does not limit the number of users.
 * @param {Client} client
 * @param {Iterable<string>} users
 * @param {import("./index.js").CallOptions & {prefix?: string}} options
 */
export async function badgeCounts(client, users, { signal, timeout, prefix }) {
  const reads = [...new Set(toArray("users", users))].map((user) => {
    const request = build("user.badge", user, { prefix });
    return { user, request, operation: toOperation(request), count: -1 };
  });
  /** @param {typeof reads} some */
  const unserved = (some) => some.filter(({ count }) => count < 0);
  for (let first = 0, limit = MAX_OPERATIONS; first < reads.length;) {
    const bulk = unserved(reads.slice(first, first + limit));
    bulk.length = Math.max(1, countFitting(bulk));
    const limits = limitsFromNow(client, { signal, timeout });
    const answers = await tryBulk(client, operationsOf(bulk), limits());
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
  const { signal, timeout, ...parameters } = readParameters("sendMany", options);
  for (const name of ["dedup", "key"]) {
    if (Reflect.get(parameters, name) === undefined && !findOption(parameters, [name])) continue;
    throw new TypeError(`sendMany takes no ${name}, because all items would count as one.`);
  }
  const prefix = uniqueId();
  /** @type {Item[]} Encoded first, so that nothing is sent if one of them is invalid. */
  const items = toArray("items", messages).map((data, index) => {
    const dedup = `${prefix}-${index}`;
    const request = build("queue.send", queue, { ...parameters, dedup, body: data });
    request.hasOwnDedup = true;
    const operation = ArrayBuffer.isView(data) ? undefined : toOperation(request);
    return { request, operation };
  });
  const job = (await client.platform()).currentJob?.getStore();
  // In a bulk, a small job could overtake one that lacks room, and so fail the handler.
  const [tryTogether, limit] = job && findOption(parameters, ["group"])
    ? [tryBatch, MAX_BATCH_OPERATIONS]
    : [tryBulk, MAX_OPERATIONS];
  for (let first = 0; first < items.length;) {
    const unsent = items.slice(first, first + limit).filter(({ result }) => !result);
    const next = unsent.slice(0, Math.max(1, countFitting(unsent)));
    await sendSome(client, next, { signal, timeout }, tryTogether);
    const failure = next.find(({ result }) => result instanceof ParleyError)?.result;
    if (failure instanceof ParleyError) throw withResults(failure, items);
    while (items[first]?.result) first += 1;
  }
  const ids = items.map(({ result }) => String(result));
  if (isAscending(ids)) return ids;
  const detail = "All jobs were sent, but not in order, because a size limit is almost reached.";
  if (findOption(parameters, ["group"])) throw withResults(new ParleyError(detail), items);
  warnOnce(client.log, detail);
  return ids;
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
 * Gives at least one of the items a result.
 * @param {Client} client
 * @param {Item[]} items
 * @param {import("./index.js").CallOptions} options
 * @param {typeof tryBulk} tryTogether
 */
async function sendSome(client, items, options, tryTogether) {
  const limits = limitsFromNow(client, options);
  /** @param {number} since */
  const onDoubt = (since) => items.forEach((item) => item.inDoubtSince ??= since);
  /** @type {Item | undefined} */
  let first = items[0];
  try {
    // The nodes may have forgotten the `dedup` of an item that has been in doubt for long.
    const policy = { ...limits(), isMutation: true, onDoubt, inDoubtSince: first.inDoubtSince };
    const answers = await tryTogether(client, operationsOf(items), policy);
    const job = (await client.platform()).currentJob?.getStore();
    answers.forEach((answer, index) => needsRoom(answer, job) || record(items[index], answer));
    first = items.find(({ result }) => typeof result !== "string");
    if (!first || items.some(({ result }) => result instanceof ParleyError)) return;
    // This waits out an outage or a rate limit, and finds a node for the next bulk. In a full
    // cluster, that bulk would be refused too.
    const isFull = answers.some((answer) => needsRoom(answer, job));
    const unsent = items.filter(({ result }) => !result);
    for (const item of isFull ? unsent : unsent.slice(0, 1)) {
      const { request, inDoubtSince } = first = item;
      const alone = { ...(isFull ? options : limits()), isMutation: true, inDoubtSince };
      item.result = (await client.request(request, alone)).json.id;
    }
  } catch (error) {
    if (!(error instanceof ParleyError) || !first) throw error;
    first.result = error;
  }
}

/**
 * @param {Item} item
 * @param {Answer} answer
 */
function record(item, answer) {
  const retryable = retryableError(answer);
  if (answer.status < 300) {
    item.result = answer.json.id;
  } else if (retryable) {
    if (!retryable.refused) item.inDoubtSince ??= answer.sentAt;
  } else if (answer.status !== 401) {
    const error = refusal(answer);
    item.result = item.inDoubtSince === undefined ? error : asOutcomeUnknown(error);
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
  error.results = items.map(({ result, inDoubtSince }) => {
    return result ?? (inDoubtSince === undefined ? undefined : inDoubt);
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

/** @param {{operation: import("./bulk.js").Encoded | undefined}[]} items */
function operationsOf(items) {
  return items.flatMap(({ operation }) => operation ?? []);
}

/**
 * @template T
 * @param {string} name
 * @param {Iterable<T>} values
 */
function toArray(name, values) {
  if (typeof values === "string" || typeof values?.[Symbol.iterator] !== "function") {
    throw new TypeError(`The ${name} must be an array or another iterable, not ${kindOf(values)}.`);
  }
  return [...values];
}
