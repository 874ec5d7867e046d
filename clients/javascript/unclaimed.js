// Gives back what a call has obtained, if it fails before its caller gets that.
//
// A node revokes a grant when the connection closes, but not once it has written the response, and
// not for a request with an idempotency key. Only the response names the grant. So an exchange that
// may have reached a node outlives its call for some seconds.

import { CLOSE_TIMEOUT } from "./client.js";
import { AttemptError, OutcomeUnknown, ParleyError, Unavailable } from "./errors.js";
import { NoRoom } from "./headroom.js";
import { after, onAbort, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Attempt} Attempt
 * @typedef {import("./client.js").Policy} Policy
 */

/** For this many seconds, a response is still read after its attempt has ended. */
const LINGER_TIME = 5;
/** After this many, it may be lost. The rest of `CLOSE_TIMEOUT` is for finding the grant anyway. */
const OVERDUE_AFTER = 0.5;

/**
 * Always end it with `claim` or `giveBack`, because closing the client waits for that.
 * @template T The result of an attempt.
 */
export class Unclaimed {
  #client;
  #release;
  /** @type {NonNullable<T>[]} */
  #results = [];
  /** The attempts that may have been applied, and have no result. */
  #unanswered = 0;
  /** @type {Scope | undefined} Aborted when the last exchange has ended, or to end it. */
  #exchange;
  /** @type {((attempt: Attempt) => Promise<T>) | undefined} */
  #action;
  #lifetime = new Scope();

  /**
   * @param {import("./client.js").Client} client
   * @param {(results: NonNullable<T>[], isInDoubt: boolean, policy: Policy) => Promise<unknown>}
   *   release Gives back what the results hold. It may be called twice.
   */
  constructor(client, release) {
    this.#client = client;
    this.#release = release;
    client.track(new Promise((resolve) => this.defer(() => resolve(undefined))));
  }

  /** The response to the last attempt may still arrive. */
  get isPending() {
    return this.#exchange?.signal.aborted === false;
  }

  /** @param {() => void} cleanup Runs when nothing is left to give back. */
  defer(cleanup) {
    this.#lifetime.defer(cleanup);
  }

  /**
   * Wraps the action of `withRetries`.
   * @template {T} R
   * @param {(attempt: Attempt) => Promise<R>} action
   * @returns {(attempt: Attempt) => Promise<R>}
   */
  guard(action) {
    this.#action = action;
    /** @type {R | undefined} */
    let result;
    return async (attempt) => {
      // The previous response has arrived after all. Another request would take a second grant.
      if (result !== undefined) return result;
      this.#exchange?.abort();
      const exchange = this.#exchange = new Scope(this.#client.closed);
      exchange.defer(onAbort(attempt.signal, () => {
        if (attempt.sent) exchange.defer(after(LINGER_TIME, () => exchange.abort()));
        else exchange.abort();
      }));
      this.#unanswered += 1;
      try {
        result = await race(action(detach(attempt, exchange.signal)), exchange.signal);
        if (result !== undefined && result !== null) this.#results.push(result);
        this.#unanswered -= 1;
        return result;
      } catch (error) {
        if (!attempt.sent || isRefusal(error)) this.#unanswered -= 1;
        throw error;
      } finally {
        exchange.abort();
      }
    };
  }

  /**
   * Runs the last action again if its response is lost. The key of the call yields that response.
   * @param {import("./slots.js").Call | undefined} call
   * @param {Policy} policy
   */
  async repeat(call, policy) {
    if (!this.#action || this.#unanswered === 0 || !call?.isInDoubt) return undefined;
    return await this.#client.withRetries({ ...policy, call }, this.#action);
  }

  /** The caller gets the result, or can find it. */
  claim() {
    this.#exchange?.abort();
    this.#lifetime.abort();
  }

  /** Never fails, and returns after a short first try. The rest happens in the background. */
  async giveBack() {
    const ended = this.#exchange?.signal;
    if (!ended) return this.claim();
    await sleep(OVERDUE_AFTER, ended);
    const isOverdue = this.isPending;
    const needsRetry = await this.#tryRelease(CLOSE_TIMEOUT);
    if (!isOverdue && !needsRetry) return this.claim();
    onAbort(ended, () => this.#tryRelease(LINGER_TIME).then(() => this.claim()));
  }

  /**
   * Returns true if no node has answered. What cannot be given back expires.
   * @param {number} timeout
   */
  async #tryRelease(timeout) {
    const policy = { timeout, until: this.#client.closed };
    try {
      await this.#release([...this.#results], this.#unanswered > 0, policy);
      return false;
    } catch (error) {
      return error instanceof Unavailable || error instanceof OutcomeUnknown;
    }
  }
}

/**
 * @param {Attempt} attempt
 * @param {AbortSignal} signal
 * @returns {Attempt}
 */
function detach(attempt, signal) {
  return {
    ...attempt,
    signal,
    abandoned: attempt.signal,
    get sent() {
      return attempt.sent;
    },
    set sent(isSent) {
      attempt.sent = isSent;
    },
  };
}

/** @param {unknown} error */
function isRefusal(error) {
  if (error instanceof AttemptError) return error.refused;
  return error instanceof ParleyError || error instanceof NoRoom;
}
