// What all services share: the nodes, the token, and trying again until the time is over.

import { describe, Miss, OutcomeUnknown, ParleyError, refusal, Unavailable } from "./errors.js";
import { Nodes } from "./nodes.js";
import { loadPlatform, variable } from "./platform.js";
import { build, isBytes } from "./request.js";
import { after, backoff, checkSeconds, Line, now, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./platform.js").Attempt} Attempt
 * @typedef {import("./request.js").Request} Request
 *
 * @typedef {object} Policy
 * @property {AbortSignal} [signal]
 * @property {number} [timeout]
 * @property {number} [wait] Comes on top of `timeout`, as long as a node is alive.
 * @property {boolean} [changes] A lost answer leaves the outcome unknown.
 * @property {boolean} [once] A try that may have arrived is not repeated.
 * @property {AbortSignal} [until] Ends it as the timeout does. `closing` if missing.
 * @property {boolean} [hasChannel] It uses a WebSocket, which chooses and watches its own node.
 *
 * @typedef {import("./platform.js").Incoming & {
 *   node: string, json: import("./index.js").Json, sentAt: number
 * }} Answer
 */

const LOCAL_NODES = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003";
/** Browsers and proxies give up on a request after five minutes. */
export const LONGEST_WAIT = 240;
/** A node remembers `dedup` for five minutes. A later try could count twice. */
const LONGEST_DOUBT = 240;
/** More requests stand in line. Each needs a socket, and a burst must leave some for renewals. */
const MOST_AT_ONCE = 64;
export const TIME_TO_CLOSE = 2;

export class Client {
  #token;
  #ca;
  #closing = new Scope();
  #closed = new Scope();
  #line = new Line(MOST_AT_ONCE);
  /** @type {Set<Promise<unknown>>} */
  #holders = new Set();
  /** @type {Promise<import("./platform.js").Platform> | undefined} */
  #platform;
  /** Aborted when `close` is called. */
  closing = this.#closing.signal;
  /** Aborted a moment later, when there is no more time to give back locks and jobs. */
  closed = this.#closed.signal;

  /**
   * @param {string | readonly string[] | undefined} nodes
   * @param {import("./index.js").ParleyOptions} options
   */
  constructor(nodes, { token, timeout = 30, shuffle = true, ca, log = console.error }) {
    this.nodes = new Nodes(nodes ?? variable("PARLEY_HTTP_NODES") ?? LOCAL_NODES, shuffle);
    this.timeout = checkSeconds("timeout", timeout);
    this.log = log;
    this.#token = token ?? variable("PARLEY_ACCESS");
    this.#ca = ca;
  }

  platform() {
    return this.#platform ??= loadPlatform(this.#ca);
  }

  async token() {
    try {
      return (typeof this.#token === "function" ? await this.#token() : this.#token)?.trim();
    } catch (error) {
      // A backend that is away for a moment must not end workers and rooms.
      throw new Miss(`the token function failed: ${describe(error)}`, { stay: true });
    }
  }

  /**
   * Lets `close` wait for a task that has a lock or jobs to give back.
   * @template T
   * @param {Promise<T>} task
   */
  hold(task) {
    this.#holders.add(task);
    return task.finally(() => this.#holders.delete(task));
  }

  async close() {
    const reason = new Unavailable("The client is closed.");
    this.#closing.abort(reason);
    Promise.allSettled(this.#holders).then(() => this.#closed.abort(reason));
    await sleep(TIME_TO_CLOSE, this.closed);
    this.#closed.abort(reason);
    (await this.#platform)?.close();
  }

  /**
   * Sends a request until a node gives a final answer. Throws if that is a refusal, unless its
   * status is in `expected`.
   * @param {Request} request
   * @param {Policy} policy
   * @param {number[]} [expected]
   */
  request(request, policy, expected) {
    const body = encode(request.body);
    const headers = { ...request.headers };
    if (body && body !== request.body) headers["Content-Type"] = "application/json";
    return this.persist(policy, async (attempt) => {
      // A request that has only one try should not spend it on a dead node.
      if (policy.once && !await this.#isAlive(attempt, this.timeout)) {
        throw new Miss("no answer to /health");
      }
      return this.ask(attempt, { ...request, headers, body }, expected);
    });
  }

  /**
   * One exchange within a try.
   * @param {Attempt} attempt
   * @param {Request} request
   * @param {number[]} [expected]
   * @returns {Promise<Answer>}
   */
  async ask(attempt, { method, path, headers, body }, expected = []) {
    const [platform, token] = await Promise.all([this.platform(), this.token()]);
    attempt.signal.throwIfAborted();
    headers = { Accept: "application/json", ...headers };
    if (token) headers.Authorization = `Bearer ${token}`;
    if (attempt.wait > 0) path += `${path.includes("?") ? "&" : "?"}wait=${attempt.wait}`;
    const sentAt = now();
    const incoming = await platform.exchange(attempt, {
      method,
      path,
      headers,
      bytes: encode(body),
    });
    const answer = { ...incoming, node: attempt.node, json: decode(incoming), sentAt };
    // The 404 or the start page of another server must not pass for a missing value.
    const isPage = answer.header("content-type")?.startsWith("text/html");
    if (answer.status < 300 && !(isPage && headers.Accept === "application/json")) return answer;
    const isBare = method === "HEAD" || answer.status === 304;
    if (expected.includes(answer.status) && (answer.json || isBare)) return answer;
    throw miss(answer) ?? refusal(answer);
  }

  /**
   * Runs `action` at one node after the other, as long as it throws `Miss` and there is time.
   * @template T
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @returns {Promise<T>}
   */
  async persist(policy, action) {
    const { signal, timeout = this.timeout } = policy;
    const deadline = now() + checkSeconds("timeout", timeout);
    // A wait would keep its place for minutes. What has `until` serves a lease or a room.
    if (policy.wait || policy.until) return this.#tryNodes(policy, action, deadline);
    if (!await this.#line.enter(timeout - lastMoment(timeout), signal, this.closing)) {
      signal?.throwIfAborted();
      this.closing.throwIfAborted();
      throw new Unavailable("Earlier calls of this client took all the time.");
    }
    return this.#tryNodes(policy, action, deadline).finally(() => this.#line.leave());
  }

  /**
   * @template T
   * @param {Policy} policy
   * @param {(attempt: Attempt) => Promise<T>} action
   * @param {number} deadline
   * @returns {Promise<T>}
   */
  async #tryNodes(policy, action, deadline) {
    const { signal, timeout = this.timeout, wait = 0, until: end = this.closing } = policy;
    const waitUntil = now() + wait;
    // A connection can die silently while its node is well. Leave time for another one.
    const longestTry = policy.once || policy.hasChannel ? Infinity : Math.max(3, timeout * 2 / 3);
    let isInDoubt = false;
    /** @type {{cause: string, node?: string, status?: number}} */
    let last = { cause: "the time was over" };
    const onAlive = () => deadline = Math.max(deadline, Math.min(now(), waitUntil) + timeout);

    for (let tries = 1; now() < deadline && !end.aborted && !signal?.aborted; tries++) {
      const [node, began, scope] = [this.nodes.current, now(), new Scope(signal, end)];
      const piece = Math.ceil(Math.min(LONGEST_WAIT, Math.max(0, waitUntil - began)) * 1e3) / 1e3;
      const attempt = { node, signal: scope.signal, sent: false, wait: piece };
      const seconds = piece + Math.min(deadline - began, longestTry);
      scope.defer(after(seconds, () => scope.abort(new Miss("no answer"))));
      if (!policy.hasChannel) this.#watch(attempt, scope, timeout, onAlive);
      let failure;
      try {
        return await race(action(attempt), scope.signal);
      } catch (error) {
        signal?.throwIfAborted();
        failure = end.aborted ? new Miss("closed", { stay: true }) : error;
      } finally {
        scope.abort();
      }
      if (!(failure instanceof Miss)) throw isInDoubt ? doubtful(failure) : failure;
      // A try that the deadline cuts short knows less than the one before it.
      if (tries === 1 || now() < deadline) {
        last = { cause: failure.message, node: attempt.node, status: failure.status };
      }
      if (!failure.stay && !policy.hasChannel) this.nodes.leave(node);
      if (policy.changes && attempt.sent && !failure.refused) {
        isInDoubt = true;
        deadline = policy.once ? 0 : Math.min(deadline, began + LONGEST_DOUBT);
      }
      // The next node is asked at once. The pause comes when all have failed.
      const round = failure.stay ? tries : tries / this.nodes.list.length;
      if (Number.isInteger(round)) {
        const pause = Math.max(backoff(round - 1), failure.retryAfter);
        const left = deadline - now();
        await sleep(Math.min(pause, left), signal, end);
        if (left - pause < lastMoment(timeout)) break;
      }
    }
    signal?.throwIfAborted();
    const cause = end.aborted ? describe(end.reason) : last.cause;
    throw isInDoubt
      ? new OutcomeUnknown(`The change may have been done: ${cause}`, last)
      : new Unavailable(`No node could serve the request: ${cause}`, last);
  }

  /**
   * Ends a try whose node is paused or cut off. A short timeout, such as the rest of a lease,
   * makes it less patient, so that there is time for another node.
   * @param {Attempt} attempt
   * @param {Scope} scope
   * @param {number} timeout
   * @param {() => void} onAlive
   */
  async #watch(attempt, scope, timeout, onAlive) {
    for (;;) {
      await sleep(patience(timeout), scope.signal);
      if (scope.signal.aborted) return;
      if (await this.#isAlive(attempt, timeout) || await this.#isAlive(attempt, timeout)) onAlive();
      else scope.abort(new Miss("no answer, also not to /health"));
    }
  }

  /**
   * @param {Attempt} attempt
   * @param {number} timeout
   */
  async #isAlive(attempt, timeout) {
    const scope = new Scope(attempt.signal);
    scope.defer(after(Math.min(2, patience(timeout)), () => scope.abort()));
    try {
      const platform = await this.platform();
      scope.signal.throwIfAborted();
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
 * How long a node may be silent before it is asked whether it is alive.
 * @param {number} timeout
 */
export function patience(timeout) {
  return Math.min(5, Math.max(0.25, timeout / 6));
}

/**
 * A try with less time than this would only turn "nothing was done" into "unknown".
 * @param {number} timeout
 */
function lastMoment(timeout) {
  return Math.min(1, timeout / 10);
}

/** @param {unknown} body */
function encode(body) {
  if (body === undefined || isBytes(body)) return body;
  return new TextEncoder().encode(JSON.stringify(body));
}

/** @param {import("./platform.js").Incoming} incoming */
function decode({ header, bytes }) {
  if (bytes.length === 0 || !/^application\/(problem\+)?json/.test(header("content-type") ?? "")) {
    return undefined;
  }
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw new Miss("the answer is not valid JSON");
  }
}

/** @param {Answer} answer */
function miss({ status, json, header }) {
  const isBusy = status === 429 && (json?.title ?? "RATE_LIMITED") === "RATE_LIMITED";
  if (!isBusy && ![408, 500, 502, 503, 504].includes(status)) return undefined;
  return new Miss(json?.detail ?? `status ${status}`, {
    status,
    refused: isBusy || status === 408 || status === 503,
    stay: isBusy,
    retryAfter: Number(header("retry-after")) || 0,
  });
}

/**
 * These refusals come before the node looks for an earlier try, so they say nothing about that.
 * @param {unknown} error
 */
function doubtful(error) {
  const isEarly = error instanceof ParleyError && [401, 403, 429, 507].includes(error.status ?? 0);
  if (!isEarly) return error;
  return new OutcomeUnknown(`An earlier try may have been done. ${error.detail}`, error);
}
