// Makes a call take effect at most once, and never after it has returned a definite answer.
//
// Each change names a slot, a number and a position. The cluster remembers the latest number of a
// slot with its answer, and executes no lower one. The position is a point of the log that precedes
// the call. It lets the cluster refuse a call that it may have executed and forgotten.
//
// An older node would take such a key for an ordinary one. So until it has a position, which proves
// the cluster's version, a call also names the version that it needs. An older node refuses that.

import { OUTDATED_NODE, OutcomeUnknown, ParleyError } from "./errors.js";
import { uniqueId, withQuery } from "./request.js";
import { now } from "./time.js";

/** The status of a request that has done nothing, because it needs a newer position. */
export const POSITION_REQUIRED = 428;
/** In seconds. The cluster would accept an older position, but perhaps not for the retries too. */
const MAX_POSITION_AGE = 120;
/** A node forgets a caller's own keys and message IDs. A later retry could be applied twice. */
const MAX_IN_DOUBT_TIME = 240;

/** @type {{name: string, number: number}[]} A process needs one for each concurrent call. */
const free = [];

/** Carries one call at a time. Each makes the cluster ignore what is left of the earlier ones. */
export class Slot {
  /** @type {typeof free[0] | undefined} Taken late, or every queued call would occupy one. */
  #taken;

  next() {
    this.#taken ??= free.pop() ?? { name: uniqueId().slice(0, 16), number: 0 };
    return `${this.#taken.name}/${++this.#taken.number}`;
  }

  release() {
    if (this.#taken) free.push(this.#taken);
    this.#taken = undefined;
  }
}

/** The latest position that a client has got from its cluster. */
export class Position {
  #value = 0;
  #receivedAt = 0;

  /** @param {number | undefined} clusterVersion The one that the client needs, if any. */
  constructor(clusterVersion) {
    this.clusterVersion = clusterVersion;
  }

  /** 0 asks for a new one, and is never executed. */
  get value() {
    return now() - this.#receivedAt > MAX_POSITION_AGE ? 0 : this.#value;
  }

  set value(value) {
    this.#value = value;
    this.#receivedAt = now();
  }
}

/** What all attempts of one change share. Always `end` it. */
export class Call {
  /** @type {number | undefined} When the first attempt began that may have been applied. */
  inDoubtSince;
  #latest;
  #slot;
  #ownsSlot;
  /** @type {string | undefined} The slot and the number. */
  #id;
  /** @type {number | undefined} */
  #position;

  /**
   * @param {"key" | "attempt" | "never" | "own"} retry That of the route, or "own" if the request
   *   identifies itself: by the caller's key, a message ID or an offset.
   * @param {Position} latest
   * @param {Slot} [slot] One that outlives the call.
   */
  constructor(retry, latest, slot) {
    this.retry = retry;
    this.#latest = latest;
    this.#slot = slot ?? new Slot();
    this.#ownsSlot = !slot;
  }

  get isInDoubt() {
    return this.inDoubtSince !== undefined;
  }

  /** No attempt may begin after this time. */
  get deadline() {
    return this.retry === "own" ? (this.inDoubtSince ?? Infinity) + MAX_IN_DOUBT_TIME : Infinity;
  }

  get #namesVersion() {
    return this.#position === 0 && this.#latest.clusterVersion !== undefined;
  }

  /**
   * The path and the additional header of the next request.
   * @param {string} path
   * @returns {{path: string, headers?: Record<string, string>}}
   */
  next(path) {
    if (this.retry !== "key" && this.retry !== "attempt") return { path };
    this.#position ??= this.#latest.value;
    const { clusterVersion } = this.#latest;
    if (this.#namesVersion) path = withQuery(path, `cluster_version=${clusterVersion}`);
    if (this.retry === "attempt") {
      return { path, headers: { "Parley-Attempt": `${this.#slot.next()}/${this.#position}` } };
    }
    const key = `parley-call/${this.#id ??= this.#slot.next()}/${this.#position}`;
    return { path, headers: { "Idempotency-Key": key } };
  }

  /** @param {number} since When an attempt began that has no answer. */
  onDoubt(since) {
    this.inDoubtSince ??= since;
  }

  /**
   * Returns the answer, or one with the status 501 in place of an older node's refusal.
   * @param {import("./client.js").Answer} answer
   */
  onAnswer(answer) {
    const { status, json } = answer;
    if (status === 400 && this.#namesVersion && json?.newest_version === undefined) {
      // No attempt without a position is executed.
      this.inDoubtSince = undefined;
      return { ...answer, status: 501, json: { ...json, status: 501, detail: OUTDATED_NODE } };
    }
    // The key would only yield this refusal again, so a wait for room needs another one.
    if (status >= 400 && status !== 504 && json?.definite === true) {
      this.inDoubtSince = this.#id = undefined;
    }
    return answer;
  }

  /**
   * Takes the position that a node offers, if that is safe.
   * @param {number} offered
   * @returns {"resend" | "stalled" | "refused"} "stalled" if the offer is no better.
   */
  onPositionRequired(offered) {
    if (this.#position === undefined || !Number.isSafeInteger(offered)) return "refused";
    const isHigher = offered > this.#position;
    this.#latest.value = offered;
    // An attempt in doubt may have been executed, unless it had no position.
    const isBound = this.retry === "key" && this.isInDoubt && this.#position !== 0;
    if (isBound) return isHigher ? "refused" : "stalled";
    this.#position = offered;
    if (this.retry === "key") this.inDoubtSince = undefined;
    return isHigher ? "resend" : "stalled";
  }

  /**
   * Returns the error to end the call with. While an attempt is in doubt, no other is definite.
   * @template T
   * @param {T} error
   */
  explain(error) {
    const isMisleading = error instanceof ParleyError && !(error instanceof OutcomeUnknown);
    if (!isMisleading || !this.isInDoubt) return error;
    const { detail, status, node } = error;
    const message = `An earlier attempt may have been applied. ${detail}`;
    return new OutcomeUnknown(message, { status, node });
  }

  end() {
    if (this.#ownsSlot) this.#slot.release();
  }
}
