// Acquires a lock, renews it while the body runs, and releases it.

import { checkFunction, checkOptions } from "./arguments.js";
import { batch } from "./call.js";
import { AttemptError, LeaseLost, Locked, refusal } from "./errors.js";
import { releaseLock } from "./grants.js";
import { confirm, Lease, STALE } from "./lease.js";
import { build, uniqueId } from "./request.js";
import { Slot } from "./slots.js";
import { backoff, checkSeconds, now, sleep } from "./time.js";
import { Unclaimed } from "./unclaimed.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").LockOptions} LockOptions
 * @typedef {{fence: number, sentAt: number}} Grant
 */

/** A grant may never reach its client. So it has this lease, until a renewal confirms it. */
const PROVISIONAL_TTL = 5;
/** Up to this lease, a first attempt without a wait asks for all of it, to save that renewal. */
const MAX_DIRECT_TTL = 30;

/**
 * @template T
 * @param {Client} client
 * @param {string} name
 * @param {(lock: import("./index.js").Lock) => T} body
 * @param {LockOptions} [given]
 * @returns {Promise<Awaited<T>>}
 */
export async function withLock(client, name, body, given) {
  checkFunction("lock", body);
  const options = checkOptions("lock", given);
  // With one slot for all requests, a late one can neither take the lock again nor change `keep`.
  const slot = new Slot();
  try {
    return await hold(client, name, body, options, slot);
  } finally {
    slot.release();
  }
}

/**
 * @template T
 * @param {Client} client
 * @param {string} name
 * @param {(lock: import("./index.js").Lock) => T} body
 * @param {LockOptions} options
 * @param {Slot} slot
 * @returns {Promise<Awaited<T>>}
 */
async function hold(client, name, body, options, slot) {
  const { ttl = 30, keep = 0, signal, timeout = client.timeout } = options;
  // The node would only refuse it after the work is done.
  if (checkSeconds("keep", keep) > 0 && (keep < 0.1 || keep > 86_400)) {
    throw new TypeError(`keep must be between 0.1 seconds and a day, not ${keep}.`);
  }
  checkSeconds("ttl", ttl);
  // A caller that waited for a kept lock would repeat the work.
  const { wait = keep > 0 ? 0 : Infinity } = options;
  const { fence, since, spec } = await acquire(client, name, ttl, slot, { ...options, wait });
  const lease = new Lease(client, spec, since, signal);

  /** @param {unknown} error */
  const report = (error) => client.log(`Parley could not release the ${spec.what}.`, error);
  const release = async () => {
    const request = build("lock.release", name, { token: fence });
    // After `ttl` the lock is free anyway.
    const policy = { timeout: Math.min(timeout, Math.max(1, ttl)), until: client.closed, slot };
    const answer = await client.request(request, policy, STALE).catch(report);
    if (answer && answer.status >= 300) {
      throw new LeaseLost(`The ${spec.what} was lost before its release.`, answer);
    }
  };
  const extend = async () => {
    const request = build("lock.renew", name, { token: fence, ttl: keep });
    const policy = { timeout, until: client.closed, slot };
    const answer = await client.request(request, policy, STALE);
    if (answer.status >= 300) throw new LeaseLost(answer.json.detail, answer);
  };

  let result;
  try {
    result = await body({
      fence,
      signal: lease.signal,
      get lost() {
        return lease.lost;
      },
      async commit(operations, options) {
        if (lease.lost) throw lease.error();
        // A lock that is only kept would still pass the commit's check.
        if (lease.isOver) throw new LeaseLost(`The ${spec.what} was given back.`);
        try {
          const limits = { timeout, ...checkOptions("commit", options) };
          return await batch(client, operations, limits, spec.renewal);
        } catch (error) {
          if (error instanceof LeaseLost) lease.lose(error.detail, error.node);
          throw error;
        }
      },
    });
    if (lease.lost) throw lease.error(client.nodes.current);
  } catch (error) {
    // Node.js functions wrap a signal's reason in an AbortError.
    const isWrapped = error instanceof Error && error.name === "AbortError";
    const failure = isWrapped && lease.signal.aborted ? lease.signal.reason : error;
    lease.end();
    await (keep > 0 ? extend().catch(report) : release().catch(() => {}));
    throw failure;
  }
  lease.end();
  await (keep > 0 ? extend() : release());
  return result;
}

/**
 * @param {Client} client
 * @param {string} name
 * @param {number} ttl
 * @param {Slot} slot
 * @param {LockOptions & {wait: number}} options
 */
async function acquire(client, name, ttl, slot, { wait, shared, signal, timeout }) {
  const end = now() + checkSeconds("wait", wait);
  /** @type {Set<string>} The owners of unanswered attempts. Each attempt has a unique owner. */
  const unanswered = new Set();
  const [id, call] = [uniqueId(), client.begin(build("lock.acquire", name), slot)];
  let [attempts, losses] = [0, 0];
  // The node refuses more than a day, and should do so before a wait.
  let isDirect = (ttl > PROVISIONAL_TTL && ttl <= MAX_DIRECT_TTL) || ttl > 86_400;

  /**
   * @param {import("./client.js").Attempt} attempt
   * @returns {Promise<Grant | "ended" | undefined>}
   */
  async function take(attempt) {
    if (unanswered.size > 0) {
      const { json } = await client.send({ ...attempt, wait: 0 }, build("lock.get", name));
      // `fence` belongs to the last owner. An earlier shared hold cannot be recovered, and expires.
      // The unknown send time forces a renewal first, which the cluster requires here.
      if (unanswered.delete(json.owners.at(-1))) return { fence: json.fence, sentAt: -Infinity };
    }
    const owner = `${(await client.platform()).ownerPrefix}${id}-${++attempts}`;
    const lockType = shared ? "shared" : undefined;
    // A slow cluster needs a longer lease to confirm a grant.
    const seconds = isDirect ? ttl : Math.min(ttl, PROVISIONAL_TTL * 2 ** losses);
    const request = { ...build("lock.acquire", name, { owner, ttl: seconds, lockType }), call };
    unanswered.add(owner);
    const answer = await client.send(attempt, request, [409, 423]).catch((error) => {
      if (error instanceof AttemptError && (error.refused || !attempt.sent)) {
        unanswered.delete(owner);
      }
      throw error;
    });
    unanswered.delete(owner);
    const sentAt = seconds === ttl ? answer.sentAt : -Infinity;
    if (answer.status < 300) return { fence: answer.json.fence, sentAt };
    // 409: the lease expired before the node could respond.
    if (answer.status === 409) return "ended";
    if (now() < end || unanswered.has(answer.json.owners.at(-1))) return undefined;
    throw refusal({ ...answer, json: { ...answer.json, detail: `${name} is held by others.` } });
  }

  /** @type {Unclaimed<Grant | "ended" | undefined>} */
  const unclaimed = new Unclaimed(client, (grants, isInDoubt, policy) => Promise.all([
    ...grants.map((grant) => grant !== "ended" && releaseLock(client, name, grant.fence, policy)),
    isInDoubt && releaseLostGrant(client, name, id, policy),
  ]));
  let grant;
  try {
    for (;;) {
      const policy = { signal, timeout, call, wait: isDirect ? 0 : Math.max(0, end - now()) };
      grant = await client.withRetries(policy, unclaimed.guard(take));
      isDirect = false;
      if (!grant) continue;
      const held = grant !== "ended" && await confirmGrant(client, name, ttl, slot, grant, policy);
      if (held) {
        unclaimed.claim();
        return held;
      }
      if (++losses >= 3 && now() >= end) {
        throw new Locked(`Each lease of ${name} expired before it could be used. Raise ttl.`);
      }
      await sleep(backoff(losses - 1), signal, client.closing);
    }
  } catch (error) {
    const released = unclaimed.giveBack();
    // The program may exit next. But a call that has found no node must keep to its timeout.
    if (grant || signal?.aborted || client.closing.aborted) await released;
    throw call && !signal?.aborted ? call.explain(error) : error;
  }
}

/**
 * Renews a grant, unless its whole lease was requested recently. Undefined if it has expired.
 * @param {Client} client
 * @param {string} name
 * @param {number} ttl
 * @param {Slot} slot
 * @param {Grant} grant
 * @param {import("./client.js").Policy} policy
 */
async function confirmGrant(client, name, ttl, slot, { fence, sentAt }, { signal, timeout }) {
  const renewal = build("lock.renew", name, { token: fence, ttl, shorten: false });
  const spec = { what: `lock "${name}"`, seconds: ttl, renewal, slot };
  // With `until`, it does not queue behind the client's other calls.
  const since = await confirm(client, spec, sentAt, { signal, timeout, until: client.closing });
  return since === undefined ? undefined : { fence, since, spec };
}

/**
 * Without the response, only the grant of the last owner can be found.
 * @param {Client} client
 * @param {string} name
 * @param {string} id Part of the owner of each attempt.
 * @param {import("./client.js").Policy} policy
 */
async function releaseLostGrant(client, name, id, policy) {
  const { json } = await client.request(build("lock.get", name), policy);
  if (json.owners.at(-1)?.includes(id)) await releaseLock(client, name, json.fence, policy);
}
