// Shared by all services: node selection, the token, and retries until the timeout.

import { checkOptions, toJSON, warnOnce } from "./arguments.js";
import { Batcher } from "./batcher.js";
import { writesBytes } from "./bytes.js";
import {
  AttemptError, describe, OutcomeUnknown, ParleyError, refusal, Unavailable,
} from "./errors.js";
import { needsRoom, NoRoom, waitForRoom } from "./headroom.js";
import { LEADER_TIMEOUT } from "./leader.js";
import { isExposed, Nodes } from "./nodes.js";
import { getEnv, nodeProcess } from "./platform.js";
import { build, isBytes, suitsLeader, withQuery } from "./request.js";
import {
  decode, explainUnknownRoute, foreignError, isFromNode, retryableError,
} from "./responses.js";
import { clusterVersion } from "./routes.js";
import { Call, Position, POSITION_REQUIRED } from "./slots.js";
import { after, backoff, checkSeconds, now, race, Scope, Semaphore, sleep } from "./time.js";
import { Token } from "./token.js";

/**
 * @typedef {import("./platform.js").Attempt} Attempt
 * @typedef {import("./request.js").Request} Request
 *
 * @typedef {object} Policy
 * @property {AbortSignal} [signal]
 * @property {number} [timeout]
 * @property {number} [wait] Added to `timeout`, as long as a node is alive.
 * @property {Call} [call] The change that the attempts belong to. `request` begins one by itself.
 * @property {import("./slots.js").Slot} [slot] The one that `request` uses for that.
 * @property {boolean} [once] An attempt that may have arrived is not retried.
 * @property {boolean} [prefersLeader] The first attempt may go to the leader.
 * @property {AbortSignal} [until] Ends the call like a timeout. Defaults to `closing`.
 * @property {boolean} [hasChannel] Uses a WebSocket, which selects and monitors its own node.
 * @property {import("./unclaimed.js").Unclaimed<import("./index.js").Json>} [unclaimed] Guards the
 *   attempts of `request`.
 *
 * @typedef {{cause: string, node?: string, status?: number}} Failure
 *
 * @typedef {import("./platform.js").Incoming & {
 *   node: string, json: import("./index.js").Json, sentAt: number, mayBeStored?: boolean
 * }} Answer If it may be the stored answer of an earlier attempt, `sentAt` is the time of that.
 */

const LOCAL_NODES = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003";
/** Browsers and proxies time out a request after five minutes. */
export const MAX_WAIT = 240;
/** Further calls are queued. Each may need a socket, and a burst must leave some for renewals. */
const MAX_CONCURRENT_CALLS = 64;
/** A long poll that stayed open for this many seconds was probably accepted by a node. */
const ACCEPTED_AFTER = 1;
const PROBE_TIMEOUT = 2;
export const CLOSE_TIMEOUT = 2;
/**
 * A private option for the console, which must work throughout an update. Its changes name no
 * cluster version, so an older cluster takes their keys for ordinary ones.
 */
export const SHIPS_WITH_NODE = Symbol("ships with the node");

export class Client {
  #ca;
  #draining = new Scope();
  #closing = new Scope();
  #closed = new Scope();
  #position;
  #permits = new Semaphore(MAX_CONCURRENT_CALLS);
  /** @type {Set<Promise<unknown>>} */
  #tasks = new Set();
  /** @type {Set<Promise<unknown>>} */
  #workers = new Set();
  /** @type {Promise<import("./platform.js").Platform> | undefined} */
  #platform;
  /** Aborted when `close` is called. */
  draining = this.#draining.signal;
  /** Aborted as soon as the workers have ended too. Until then, their handlers need the client. */
  closing = this.#closing.signal;
  /** Aborted shortly afterwards, when the time to release locks and jobs is up. */
  closed = this.#closed.signal;

  /**
   * @param {string | readonly string[] | undefined} nodes
   * @param {import("./index.js").ParleyOptions} [options]
   */
  constructor(nodes, options) {
    const { token, reuseToken, timeout = 30, shuffle = true, batching, ca, log } =
      checkOptions("new Parley", options);
    this.log = log ?? console.error;
    const shipsWithNode = SHIPS_WITH_NODE in Object(options);
    this.#position = new Position(shipsWithNode ? undefined : clusterVersion);
    this.batcher = new Batcher(batching ?? true);
    this.nodes = new Nodes(nodes ?? getEnv("PARLEY_HTTP_NODES") ?? LOCAL_NODES, shuffle);
    this.timeout = checkSeconds("timeout", timeout);
    this.token = new Token(token, () => this.platform(), reuseToken);
    this.#ca = ca;
    // A browser marks such a page as insecure by itself.
    const exposed = nodeProcess && this.nodes.list.find(isExposed);
    if (exposed && (token ?? getEnv("PARLEY_ACCESS"))) {
      warnOnce(this.log, `The token is sent unencrypted to ${exposed}. Use TLS, and https://.`);
    }
  }

  platform() {
    return this.#platform ??= loadPlatform(this.#ca);
  }

  /**
   * Makes `close` wait for a task that has a lock or jobs to release.
   * @template T
   * @param {Promise<T>} task
   */
  track(task) {
    this.#tasks.add(task);
    return task.finally(() => this.#tasks.delete(task));
  }

  /**
   * Keeps the client open until a worker has ended.
   * @param {Promise<void>} worker
   */
  trackWorker(worker) {
    this.#workers.add(worker);
    return worker.finally(() => this.#workers.delete(worker));
  }

  async close() {
    const closed = this.#shutDown();
    const job = (await this.#platform)?.currentJob?.getStore();
    // A handler would wait for itself.
    if (job?.client !== this || job.isReleased) await closed;
  }

  async #shutDown() {
    const reason = new Unavailable("The client is closed.");
    this.#draining.abort(reason);
    if (this.#workers.size > 0) await Promise.allSettled(this.#workers);
    this.#closing.abort(reason);
    Promise.allSettled(this.#tasks).then(() => this.#closed.abort(reason));
    await sleep(CLOSE_TIMEOUT, this.closed);
    this.#closed.abort(reason);
    (await this.#platform)?.close();
  }

  /**
   * Begins the call that sends `request`, unless that is a read.
   * @param {Request} request
   * @param {import("./slots.js").Slot} [slot]
   */
  begin({ retry, headers }, slot) {
    if (retry === "repeat") return undefined;
    return new Call("Idempotency-Key" in headers ? "own" : retry, this.#position, slot);
  }

  /** Begins a call whose requests identify themselves, so that it has no slot to free. */
  beginOwn() {
    return new Call("own", this.#position);
  }

  /**
   * Retries a request until a node gives a final response. Throws if that is an error, unless its
   * status is in `expected`.
   * @param {Request} request
   * @param {Policy} policy
   * @param {number[]} [expected]
   */
  async request(request, policy, expected) {
    const body = encode(request.body);
    const headers = { ...request.headers };
    if (body && body !== request.body) headers["Content-Type"] = "application/json";
    const call = policy.call ?? this.begin(request, policy.slot);
    const once = policy.once || request.retry === "never";
    // A retry goes alone, in case the bulk was the problem.
    let bulkAttempts = policy.wait || once || hasOpaqueBody(request) ? 0 : 1;
    /** @param {Attempt} attempt */
    const action = async (attempt) => {
      // A request that gets only one attempt should not waste it on a dead node.
      if (once && !await this.#isAlive(attempt, probeTimeout(this.timeout))) {
        throw new AttemptError("no answer to /health");
      }
      return this.send(attempt, { ...request, headers, body, call }, expected, bulkAttempts-- > 0);
    };
    try {
      const guarded = policy.unclaimed?.guard(action) ?? action;
      const prefersLeader = suitsLeader(request) && !policy.wait && !once;
      return await this.withRetries({ ...policy, call, once, prefersLeader }, guarded);
    } finally {
      if (!policy.call) call?.end();
    }
  }

  /**
   * Sends a request within an attempt, and again if it needs a newer position.
   * @param {Attempt} attempt
   * @param {Request} request
   * @param {number[]} [expected]
   * @param {boolean} [mayShare] It may travel in a bulk with concurrent calls.
   * @returns {Promise<Answer>}
   */
  async send(attempt, request, expected = [], mayShare = false) {
    const [platform, token] = await Promise.all([this.platform(), this.token.get()]);
    const { call } = request;
    let answer = await this.#exchange(platform, token, attempt, request, mayShare);
    while (answer.status === POSITION_REQUIRED && call) {
      attempt.sent = false;
      const next = call.onPositionRequired(answer.json.position);
      if (next === "refused" && !answer.isOfBulk) break;
      if (attempt.abandoned?.aborted || (next === "stalled" && !answer.isOfBulk)) {
        throw new AttemptError("the node accepts no position", { status: 503, refused: true });
      }
      mayShare &&= next === "resend";
      answer = await this.#exchange(platform, token, attempt, request, mayShare);
    }
    answer = explainUnknownRoute(call?.onAnswer(answer) ?? answer, request.path);
    if (answer.status < 300) return answer;
    // The caller would take it for the outcome. Only those who wait for a grant try again.
    const isMisleading = call?.isInDoubt && call.retry !== "attempt";
    if (expected.includes(answer.status) && !isMisleading) return answer;
    const job = request.job ?? platform.currentJob?.getStore();
    if (needsRoom(answer, job)) throw new NoRoom(answer, job);
    throw retryableError(answer) ?? this.onRefusal(attempt, answer, token);
  }

  /**
   * Performs one HTTP exchange. Throws unless the response is a node's.
   * @param {import("./platform.js").Platform} platform
   * @param {string | undefined} token
   * @param {Attempt} attempt
   * @param {Request} request
   * @param {boolean} mayShare
   * @returns {Promise<Answer>}
   */
  async #exchange(platform, token, attempt, request, mayShare) {
    attempt.signal.throwIfAborted();
    const { call } = request;
    let { path, headers: identity } = call?.next(request.path) ?? { path: request.path };
    /** @type {Record<string, string>} */
    const headers = { Accept: "application/json", ...request.headers, ...identity };
    if (token) headers.Authorization = `Bearer ${token}`;
    // An acknowledgment names its job by itself.
    if (attempt.ackToken && !request.job) headers["Parley-Job"] = attempt.ackToken;
    // With an index and without a wait, a node would wait for a minute.
    const isWatch = /[?&]index=/.test(path) && !/[?&]wait=/.test(path);
    if (attempt.wait > 0 || isWatch) path = withQuery(path, `wait=${attempt.wait}`);
    const earlierAt = call?.retry === "key" ? call.inDoubtSince : undefined;
    const sentAt = now();
    const outgoing = { method: request.method, path, headers, bytes: encode(request.body) };
    const incoming = await (mayShare
      ? this.batcher.exchange(platform, attempt, outgoing)
      : platform.exchange(attempt, outgoing));
    const json = decode(incoming);
    if (!isFromNode({ ...request, headers }, incoming, json)) {
      if (incoming.status === 401) this.token.onRefused(token);
      throw foreignError(incoming, hasWaited(attempt, sentAt));
    }
    this.nodes.onResponse(attempt, incoming, platform, this.closing);
    const mayBeStored = earlierAt !== undefined;
    return { ...incoming, node: attempt.node, json, sentAt: earlierAt ?? sentAt, mayBeStored };
  }

  /**
   * Returns the error for a refusal. A 401 counts against the node's clock, or else the token.
   * @param {import("./platform.js").Target} target
   * @param {Parameters<typeof refusal>[0]} answer
   * @param {string | undefined} token
   */
  onRefusal(target, answer, token) {
    const clockError = this.nodes.clockError(target, answer.json);
    if (answer.status === 401 && !clockError) this.token.onRefused(token);
    return clockError ?? refusal(answer);
  }

  /**
   * Runs `action` against one node after another, while it throws `AttemptError` and time remains.
   * A job's wait for room holds no permit, and does not count toward the timeout.
   * @template T
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @returns {Promise<T>}
   */
  withRetries(policy, action) {
    return this.#withPermit(policy, action).catch((error) => {
      if (!(error instanceof NoRoom)) throw error;
      const claim = { ackToken: error.job.ackToken };
      const again = { ...policy, prefersLeader: false };
      const retry = () => this.#withPermit(again, (at) => action(Object.assign(at, claim)));
      return waitForRoom(error, retry, policy.call, policy.signal, policy.until ?? this.closing);
    });
  }

  /**
   * @template T
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @returns {Promise<T>}
   */
  async #withPermit(policy, action) {
    const { signal, timeout = this.timeout, call } = policy;
    const deadline = Math.min(now() + checkSeconds("timeout", timeout), call?.deadline ?? Infinity);
    // A long poll would hold a permit for minutes. Calls with `until` serve a lease or a room.
    if (policy.wait || policy.until) return this.#tryNodes(policy, action, deadline);
    if (!await this.#permits.acquire(timeout - minAttemptTime(timeout), signal, this.closing)) {
      signal?.throwIfAborted();
      if (call?.isInDoubt) {
        throw new OutcomeUnknown("The change may have been applied, and could not be retried.");
      }
      this.closing.throwIfAborted();
      throw new Unavailable("Earlier calls of this client used up the timeout.");
    }
    return this.#tryNodes(policy, action, deadline).finally(() => this.#permits.release());
  }

  /**
   * @template T
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @param {number} deadline
   * @returns {Promise<T>}
   */
  async #tryNodes(policy, action, deadline) {
    const { signal, timeout = this.timeout, wait = 0, until: end = this.closing, call } = policy;
    const waitUntil = now() + wait;
    const attemptTimeout = policy.once || policy.hasChannel ? Infinity : maxAttemptTime(timeout);
    let wasUnauthorized = false;
    /** @type {Failure} */
    let last = { cause: "timed out" };
    const onAlive = () => deadline = Math.max(deadline, Math.min(now(), waitUntil) + timeout);
    const leader = this.#leaderFor(policy, deadline);

    // The attempt at the leader has the number 0, and does not count toward a round of the nodes.
    for (let attempts = leader ? 0 : 1; now() < deadline && !end.aborted; attempts++) {
      signal?.throwIfAborted();
      const target = leader && attempts === 0 ? leader : { node: this.nodes.current };
      const [startedAt, scope, isAtLeader] = [now(), new Scope(signal, end), target === leader];
      const attempt = { ...target, signal: scope.signal, sent: false, wait: timeTo(waitUntil) };
      const seconds =
        isAtLeader ? LEADER_TIMEOUT : attempt.wait + Math.min(deadline - startedAt, attemptTimeout);
      scope.defer(after(seconds, () => scope.abort(new AttemptError("no answer"))));
      let failure;
      try {
        const result =
          isAtLeader ? action(attempt) : this.#attempt(attempt, scope, policy, action, onAlive);
        return await race(result, scope.signal);
      } catch (error) {
        if (signal?.aborted && attempt.sent) call?.onDoubt(startedAt);
        signal?.throwIfAborted();
        failure = end.aborted ? new AttemptError("closed", { keepNode: true }) : error;
      } finally {
        scope.abort();
      }
      const status =
        failure instanceof AttemptError || failure instanceof ParleyError ? failure.status : 0;
      const isAfterWait = hasWaited(attempt, startedAt);
      // A token may have expired while cached, or during the wait.
      const isFirst401 = status === 401 && (!wasUnauthorized || isAfterWait);
      wasUnauthorized = status === 401;
      if (isFirst401 && this.token.canChange && !(failure instanceof AttemptError)) {
        last = { cause: "the token was refused", node: attempt.node, status };
        if (isAfterWait) onAlive();
        continue;
      }
      if (!(failure instanceof AttemptError)) throw call ? call.explain(failure) : failure;
      // If the deadline cut this attempt short, the previous failure is more informative.
      if (attempts === 1 || now() < deadline) {
        last = { cause: failure.message, node: attempt.node, status: failure.status };
      }
      if (call && attempt.sent && !failure.refused) {
        call.onDoubt(startedAt);
        deadline = policy.once ? 0 : Math.min(deadline, call.deadline);
      }
      // Also after a rate limit, which each node counts separately.
      if (isAtLeader) this.nodes.dropLeader(target);
      if (isAtLeader && !failure.keepNode) continue;
      if (!failure.keepNode && !policy.hasChannel) this.nodes.failOver(attempt);
      // A proxy that cuts off long polls says nothing about the node behind it.
      const mayBeCut = isAfterWait && !policy.once && failure.isForeign;
      if (mayBeCut && await this.#isAlive({ ...attempt, signal }, PROBE_TIMEOUT, end)) {
        onAlive();
        continue;
      }
      // Fail over immediately, and back off only after every node has been tried.
      const round = failure.keepNode ? attempts : attempts / this.nodes.count;
      if (Number.isInteger(round)) {
        const pause = Math.max(backoff(round - 1), failure.retryAfter);
        const remaining = deadline - now();
        await sleep(Math.min(pause, remaining), signal, end);
        if (remaining - pause < minAttemptTime(timeout)) break;
      }
    }
    signal?.throwIfAborted();
    throw outageError(end.aborted ? { ...last, cause: describe(end.reason) } : last, call);
  }

  /**
   * The leader, if the first attempt of a call goes there.
   * @param {Policy} policy
   * @param {number} deadline
   */
  #leaderFor({ prefersLeader, call }, deadline) {
    const leader = prefersLeader && !call?.isInDoubt ? this.nodes.otherLeader : undefined;
    return leader && deadline - now() >= 4 * LEADER_TIMEOUT ? leader : undefined;
  }

  /**
   * @template T
   * @param {Attempt} attempt
   * @param {Scope} scope
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @param {() => void} onAlive
   */
  async #attempt(attempt, scope, { hasChannel, timeout = this.timeout }, action, onAlive) {
    if (!hasChannel) {
      this.#watch(attempt, scope, timeout, onAlive);
      attempt.addresses = await this.nodes.addressesOf(attempt.node, await this.platform());
      attempt.signal.throwIfAborted();
    }
    return action(attempt);
  }

  /**
   * Aborts an attempt whose node is paused or partitioned. A short timeout, such as the rest of a
   * lease, makes it probe sooner, which leaves time for another node.
   * @param {Attempt} attempt
   * @param {Scope} scope
   * @param {number} timeout
   * @param {() => void} onAlive
   */
  async #watch(attempt, scope, timeout, onAlive) {
    for (;;) {
      await sleep(probeInterval(timeout), scope.signal);
      if (scope.signal.aborted) return;
      const probe = () => this.#isAlive(attempt, probeTimeout(timeout));
      if (await probe() || await probe()) onAlive();
      else scope.abort(new AttemptError("no answer, not even to /health"));
    }
  }

  /**
   * @param {Omit<Attempt, "signal"> & {signal?: AbortSignal}} attempt
   * @param {number} seconds
   * @param {AbortSignal} [until]
   */
  async #isAlive(attempt, seconds, until) {
    const scope = new Scope(attempt.signal, until);
    scope.defer(after(seconds, () => scope.abort()));
    try {
      const platform = await this.platform();
      scope.signal.throwIfAborted();
      // Any responder counts, because a proxy may hide this route.
      const probe = { ...attempt, signal: scope.signal };
      return (await platform.exchange(probe, build("node.health"))).status < 500;
    } catch {
      return false;
    } finally {
      scope.abort();
    }
  }
}

/**
 * @param {string | Uint8Array | undefined} ca
 * @returns {Promise<import("./platform.js").Platform>}
 */
async function loadPlatform(ca) {
  const { create } = await (nodeProcess ? import("./node.js") : import("./browser.js"));
  return create(ca);
}

/**
 * How long a node may be silent before it is probed.
 * @param {number} timeout
 */
export function probeInterval(timeout) {
  return Math.min(5, Math.max(0.25, timeout / 6));
}

/** @param {number} timeout */
function probeTimeout(timeout) {
  return Math.min(PROBE_TIMEOUT, probeInterval(timeout));
}

/**
 * @param {Attempt} attempt
 * @param {number} sentAt
 */
function hasWaited({ wait }, sentAt) {
  return wait > 0 && now() - sentAt > ACCEPTED_AFTER;
}

/**
 * An attempt with less time than this would only turn `Unavailable` into `OutcomeUnknown`.
 * @param {number} timeout
 */
function minAttemptTime(timeout) {
  return Math.min(1, timeout / 10);
}

/**
 * A connection to a healthy node can die silently. This leaves time for another attempt.
 * @param {number} timeout
 */
function maxAttemptTime(timeout) {
  return Math.max(3, timeout * 2 / 3);
}

/**
 * How long a node is asked to wait, rounded up to milliseconds.
 * @param {number} end
 */
function timeTo(end) {
  return Math.ceil(Math.min(MAX_WAIT, Math.max(0, end - now())) * 1e3) / 1e3;
}

/**
 * @param {Failure} last
 * @param {Call | undefined} call
 */
function outageError(last, call) {
  return call?.isInDoubt
    ? new OutcomeUnknown(`The change may have been applied: ${last.cause}`, last)
    : new Unavailable(`No node could serve the request: ${last.cause}`, last);
}

/**
 * A caller's bytes may not be JSON, so a bulk can carry them only as a value for the cache.
 * @param {Request} request
 */
export function hasOpaqueBody(request) {
  return isBytes(request.body) && !writesBytes(request);
}

/** @param {unknown} body */
export function encode(body) {
  if (body === undefined || isBytes(body)) return body;
  return new TextEncoder().encode(toJSON(body));
}
