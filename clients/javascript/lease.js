// Renews the lease of a lock or job, and signals when it is lost.

import { describe, LeaseLost } from "./errors.js";
import { after, now, onAbort, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 *
 * @typedef {object} LeaseSpec
 * @property {string} what Used in messages, such as 'lock "report"'.
 * @property {number} seconds
 * @property {import("./request.js").Request} renewal
 * @property {import("./slots.js").Slot} [slot] For the renewals, so that none follows a later call.
 * @property {() => number} [deadline] The lease is lost then, however often it is renewed.
 */

/** The statuses of a renewal or release that comes too late. */
export const STALE = [404, 409];

/**
 * Returns the start time of a new lease, or undefined if it has already expired. A lease is
 * measured from when its request was sent. After a long wait that leaves too little time, so the
 * lease is renewed before the work starts.
 * @param {Client} client
 * @param {LeaseSpec} spec
 * @param {number} sentAt
 * @param {import("./client.js").Policy} policy
 */
export async function confirm(client, { seconds, renewal, slot }, sentAt, policy) {
  while (now() - sentAt >= seconds / 3) {
    const answer = await client.request(renewal, { ...policy, slot }, STALE);
    if (answer.status >= 300) return undefined;
    sentAt = answer.sentAt;
    // A retry does not renew the lease a second time, so little may be left of it.
    if (!answer.mayBeStored) break;
  }
  return sentAt;
}

export class Lease {
  #client;
  #spec;
  #expiresAt;
  #isLost = false;
  #work;
  #renewals = new Scope();
  #lastFailure = "it was not renewed in time";
  /**
   * An in-flight request that ends the lease. A renewal that it overtakes does not prove a loss.
   * @type {Promise<unknown> | undefined}
   */
  ending;

  /**
   * @param {Client} client
   * @param {LeaseSpec} spec
   * @param {number} since
   * @param {AbortSignal} [signal] Tells the work to stop. The lease is renewed until it has.
   */
  constructor(client, spec, since, signal) {
    this.#client = client;
    this.#spec = spec;
    this.#expiresAt = since + spec.seconds;
    this.#work = new Scope(signal, client.closing);
    this.signal = this.#work.signal;
    this.#renewals.defer(onAbort(client.closed, () => this.lose("the client is closed")));
    this.#keepRenewing();
    this.#enforceDeadline();
  }

  get lost() {
    if (now() >= (this.#spec.deadline?.() ?? Infinity)) this.lose("time limit exceeded");
    if (!this.#renewals.signal.aborted && now() >= this.#expiresAt) this.lose(this.#lastFailure);
    return this.#isLost;
  }

  /** True if it is lost, or its holder has ended it. */
  get isOver() {
    return this.#renewals.signal.aborted;
  }

  /** @param {string} [node] */
  error(node) {
    return new LeaseLost(`The ${this.#spec.what} is lost: ${this.#lastFailure}`, { node });
  }

  /**
   * @param {string} cause
   * @param {string} [node]
   */
  lose(cause, node = this.#client.nodes.current) {
    if (this.#renewals.signal.aborted) return;
    this.#isLost = true;
    this.#lastFailure = cause;
    this.#renewals.abort();
    this.#work.abort(this.error(node));
  }

  stopRenewing() {
    this.#renewals.abort();
  }

  /** Ends the lease, and aborts whatever the work has left running. */
  end() {
    this.stopRenewing();
    this.#work.abort(new LeaseLost(`The ${this.#spec.what} was given back.`));
  }

  async #enforceDeadline() {
    const { deadline = () => Infinity } = this.#spec;
    // A timer may fire early, and cannot run for longer than 24 days.
    while (deadline() < Infinity && !this.lost && !this.isOver) {
      await sleep(deadline() - now(), this.#renewals.signal);
    }
  }

  async #keepRenewing() {
    const { signal } = this.#renewals;
    const { seconds, renewal, slot } = this.#spec;
    let cancel = () => {};
    this.#renewals.defer(() => cancel());
    while (!signal.aborted) {
      cancel();
      cancel = after(this.#expiresAt - now(), () => this.lose(this.#lastFailure));
      await sleep(Math.max(seconds / 30, this.#expiresAt - seconds * 2 / 3 - now()), signal);
      if (signal.aborted || this.lost) return;
      try {
        // Half of the remaining time, so that one lost response does not use it all.
        const timeout = Math.max(1, (this.#expiresAt - now()) / 2);
        const policy = { signal, timeout, slot, until: this.#client.closed };
        const answer = await this.#client.request(renewal, policy, STALE);
        if (answer.status < 300) {
          this.#expiresAt = answer.sentAt + seconds;
          this.#lastFailure = "it was not renewed in time";
        } else {
          await this.ending?.catch(() => {});
          this.lose(answer.json?.detail ?? "the renewal was refused", answer.node);
        }
      } catch (error) {
        if (!signal.aborted) this.#lastFailure = `it was not renewed in time. ${describe(error)}`;
      }
    }
  }
}
