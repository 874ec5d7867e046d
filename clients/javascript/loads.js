// Lets the overlapping callers of `cache.load` share one run of a loader.

import { race } from "./time.js";

/**
 * @typedef {import("./index.js").Json} Json
 *
 * @typedef {object} Loaded
 * @property {Json} value
 * @property {number} currentAt A call that began later may follow a deletion that has made it stale.
 *
 * @typedef {Loaded | {error: unknown} | undefined} Outcome Undefined if the load has failed
 *   after its caller's abort. A loader often uses that caller's signal, so the others try theirs.
 *
 * @typedef {object} Entry
 * @property {number} users The callers, and the running load.
 * @property {Promise<Outcome>} [running]
 * @property {{error: unknown}} [failure] The latest one.
 */

let lastMoment = 0;

/** Returns a higher number each time, to order the calls and the steps of loads. */
export function moment() {
  return ++lastMoment;
}

export class Loads {
  /** @type {Map<string, Entry>} */
  #entries = new Map();

  /**
   * Each caller reads for itself, because an earlier read may have missed that caller's writes.
   * @param {string} key
   * @param {() => Promise<{data: Json} | undefined>} read
   * @param {() => Promise<Loaded>} fill Runs to its end, even if all callers have left.
   * @param {AbortSignal | undefined} signal
   */
  get(key, read, fill, signal) {
    return this.#use(key, async (entry) => {
      const began = moment();
      const earlier = entry.failure;
      const found = await read();
      if (found) return found.data;
      for (;;) {
        // Also one that happened during the read, or slow readers would each run the loader.
        if (entry.failure && entry.failure !== earlier) throw entry.failure.error;
        signal?.throwIfAborted();
        const outcome = await race(entry.running ??= this.#start(key, fill, signal), signal);
        if (outcome && "error" in outcome) throw outcome.error;
        if (outcome && began < outcome.currentAt) return outcome.value;
      }
    });
  }

  /**
   * @param {string} key
   * @param {() => Promise<Loaded>} fill
   * @param {AbortSignal | undefined} signal
   * @returns {Promise<Outcome>}
   */
  #start(key, fill, signal) {
    return this.#use(key, async (entry) => {
      try {
        return await fill();
      } catch (error) {
        return signal?.aborted ? undefined : entry.failure = { error };
      } finally {
        entry.running = undefined;
      }
    });
  }

  /**
   * @template T
   * @param {string} key
   * @param {(entry: Entry) => Promise<T>} action
   */
  async #use(key, action) {
    const entry = this.#entries.get(key) ?? { users: 0 };
    this.#entries.set(key, entry);
    entry.users += 1;
    try {
      return await action(entry);
    } finally {
      if (--entry.users === 0) this.#entries.delete(key);
    }
  }
}
