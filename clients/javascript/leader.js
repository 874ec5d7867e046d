// Finds the leader among a client's nodes, so that changes need not be forwarded.
//
// A follower names the leader in its response to a change, and `/health` says which node has that
// name. Such a search runs in the background, so no call is sent to a node on a guess.

import { build } from "./request.js";
import { decode } from "./responses.js";
import { after, now, race, Scope } from "./time.js";

/** @typedef {import("./platform.js").Target} Target */

/** The seconds that the leader has to respond. An election takes about as long. */
export const LEADER_TIMEOUT = 0.5;
/** A short program would not gain from a search. */
const HINTS_BEFORE_SEARCH = 16;
/** Seconds after a search or a failure in which the same leader is not searched for again. */
const SEARCH_PAUSE = 30;

export class LeaderTracker {
  /** @type {Target | undefined} */
  target;
  #hints = 0;
  #searchedName = "";
  #pausedUntil = 0;
  #isSearching = false;

  /**
   * @param {string} name The leader, to which `follower` has forwarded a change.
   * @param {Target} follower
   * @param {() => Promise<Target | undefined>} search
   */
  onHint(name, follower, search) {
    if (this.target) return this.drop(follower);
    if (++this.#hints % HINTS_BEFORE_SEARCH > 0 || this.#isSearching) return;
    if (name === this.#searchedName && now() < this.#pausedUntil) return;
    this.#searchedName = name;
    this.#pausedUntil = now() + SEARCH_PAUSE;
    this.#isSearching = true;
    search().then((found) => {
      this.target = found;
      this.#isSearching = false;
    });
  }

  /**
   * Stops sending changes to a node, if it was taken for the leader.
   * @param {Target} failed
   */
  drop(failed) {
    if (!this.target || !isSameTarget(failed, this.target)) return;
    this.target = undefined;
    this.#pausedUntil = now() + SEARCH_PAUSE;
  }
}

/**
 * @param {Target} a
 * @param {Target} b
 */
export function isSameTarget(a, b) {
  return a.node === b.node && a.addresses?.[0] === b.addresses?.[0];
}

/**
 * Returns the first node that reports this name in time. Never fails.
 * @param {string} name
 * @param {Promise<Target[]>[]} candidates The addresses of each host.
 * @param {import("./platform.js").Platform} platform
 * @param {AbortSignal} closing
 */
export async function findNode(name, candidates, platform, closing) {
  const scope = new Scope(closing);
  scope.defer(after(LEADER_TIMEOUT, () => scope.abort()));
  const { signal } = scope;
  /** @param {Target} target */
  const probe = async (target) => {
    signal.throwIfAborted();
    const attempt = { ...target, signal, sent: false, wait: 0 };
    const incoming = await platform.exchange(attempt, build("node.health"));
    if (incoming.status === 200 && decode(incoming)?.node === name) return target;
    throw new Error("It is another node.");
  };
  const found = Promise.any(candidates.map(async (host) => Promise.any((await host).map(probe))));
  return await race(found, signal).catch(() => undefined).finally(() => scope.abort());
}
