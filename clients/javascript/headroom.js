// Lets the requests of a job use the headroom of a full cluster, and wait if that is used up. A
// request names its job only after a refusal, because it then cannot share a bulk.

import { OutcomeUnknown, refusal } from "./errors.js";
import { backoff, now, sleep } from "./time.js";

const MAX_PAUSE = 1;
/** Keeps the timers of a paused time limit from spinning. */
const MIN_REMAINDER = 0.1;

/** The job on whose behalf requests are made. */
export class JobContext {
  #deadline = Infinity;
  #onWait;
  #waits = 0;
  #pausedAt = 0;
  /** @type {AbortSignal | undefined} That of its lease. It ends a wait. */
  signal;
  /** The job is settled. What the handler has left running counts as a producer. */
  isReleased = false;

  /**
   * @param {import("./client.js").Client} client That of the job's worker.
   * @param {string | undefined} ackToken
   * @param {(cause: Error) => void} onWait
   */
  constructor(client, ackToken, onWait) {
    this.client = client;
    this.ackToken = ackToken;
    this.#onWait = onWait;
  }

  /** @param {number} seconds */
  startTimeLimit(seconds) {
    this.#deadline = now() + seconds;
  }

  get isWaiting() {
    return this.#waits > 0;
  }

  /** The end of the time limit. It recedes while a request waits. */
  get deadline() {
    if (this.#waits === 0) return this.#deadline;
    return now() + Math.max(MIN_REMAINDER, this.#deadline - this.#pausedAt);
  }

  /** @param {Error} cause */
  beginWait(cause) {
    if (this.#waits === 0) this.#onWait(cause);
    if (this.#waits++ === 0) this.#pausedAt = now();
  }

  endWait() {
    if (--this.#waits === 0) this.#deadline += now() - this.#pausedAt;
  }
}

/** A node has refused a job's request for lack of room. Callers of the library never see this. */
export class NoRoom {
  /**
   * @param {import("./client.js").Answer} answer
   * @param {JobContext} job
   */
  constructor(answer, job) {
    this.answer = answer;
    this.job = job;
  }
}

/**
 * @param {import("./client.js").Answer | undefined} answer
 * @param {JobContext | undefined} job
 * @returns {job is JobContext}
 */
export function needsRoom(answer, job) {
  // Even a handler that has lost its job gets the usual retries after a 503.
  if (answer?.status === 503 && job?.signal?.aborted) return false;
  return job?.isReleased === false && answer?.json?.no_room === true;
}

/**
 * Calls `retry` at once, and then with a backoff, until it no longer throws `NoRoom`.
 * @template T
 * @param {NoRoom} first
 * @param {() => Promise<T>} retry
 * @param {import("./slots.js").Call | undefined} call
 * @param {(AbortSignal | undefined)[]} signals Those that make `retry` fail.
 */
export async function waitForRoom({ job, answer }, retry, call, ...signals) {
  let pauses = 0;
  try {
    while (!job.signal?.aborted || answer.status === 503) {
      try {
        return await retry();
      } catch (error) {
        if (!(error instanceof NoRoom)) throw error;
        answer = error.answer;
        if (pauses === 0) job.beginWait(refusal(answer));
      }
      await sleep(Math.min(MAX_PAUSE, backoff(pauses++) / 2), job.signal, ...signals);
    }
  } finally {
    if (pauses > 0) job.endWait();
  }
  if (!call?.isInDoubt) throw job.signal.reason;
  throw new OutcomeUnknown("The change may have been applied, and there was no room to retry it.");
}
