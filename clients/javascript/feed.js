// A stream of events from the cluster. It subscribes again after a lost connection, and buffers a
// bounded number of events for its reader.

import { AttemptError, describe, ParleyError, Unavailable } from "./errors.js";
import { Subscription } from "./subscription.js";
import { backoff, Condition, now, onAbort, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Attempt} Attempt
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Json} Json
 *
 * @typedef {object} Source
 * @property {import("./subscription.js").Kind} kind
 * @property {string} what Its name in messages: 'the room "tea"'.
 * @property {string} [key] The same for sources that cannot share a channel. Default: `what`.
 * @property {(subscription: Subscription, signal: AbortSignal) => Promise<unknown>} subscribe
 * @property {(type: string, data: Json, subscription: Subscription) => void} onMessage
 * @property {(state: import("./index.js").RoomState) => void} [onStateChange]
 */

const MAX_UNREAD = 1000;

/** @template Event */
export class Feed {
  /** @type {import("./index.js").RoomState} */
  state = "connecting";
  /** @type {Error | undefined} */
  error;
  #client;
  #source;
  #timeout;
  #lifetime;
  #changed = new Condition();
  /** @type {Subscription | undefined} Set while the state is "joined". */
  #subscription;
  #hasSubscribed = false;
  #lastFailure = "no answer";
  /** @type {Event[]} */
  #unread = [];
  #isSkipping = false;

  /**
   * @param {import("./client.js").Client} client
   * @param {CallOptions} options
   * @param {Source} source
   */
  constructor(client, { signal, timeout }, source) {
    this.#client = client;
    this.#source = source;
    this.#timeout = timeout;
    this.#lifetime = new Scope(signal, client.closing);
    /** Aborted when the feed has ended. */
    this.signal = this.#lifetime.signal;
    this.#lifetime.defer(() => this.end("closed"));
    this.#staySubscribed().catch((error) => this.end("closed", error));
  }

  /**
   * Buffers an event that the node can send again. If the buffer is full, this returns false until
   * `resume`. The source is asked to subscribe again once the reader has caught up.
   * @param {Event} event
   */
  push(event) {
    this.#isSkipping ||= this.#unread.length >= MAX_UNREAD;
    if (!this.#isSkipping) this.offer(event);
    return !this.#isSkipping;
  }

  /**
   * Buffers a transient event, or drops it and returns false if the buffer is full.
   * @param {Event} event
   */
  offer(event) {
    if (this.#isSkipping || this.#unread.length >= MAX_UNREAD) return false;
    this.#unread.push(event);
    this.#changed.notify();
    return true;
  }

  /** Call this when the node starts to send the events that `push` has refused. */
  resume() {
    this.#isSkipping = false;
  }

  /** @param {(event: Event) => void} [onRead] */
  async *events(onRead) {
    try {
      for (;;) {
        await this.#changed.until(() => this.#unread.length > 0, this.signal);
        const event = this.#unread.shift();
        if (!event && this.signal.aborted) break;
        if (this.#isSkipping && this.#unread.length === 0) this.#changed.notify();
        if (!event) continue;
        onRead?.(event);
        yield event;
      }
      if (this.error) throw this.error;
    } finally {
      this.close();
    }
  }

  /**
   * Runs `action` while subscribed, with retries.
   * @template T
   * @param {CallOptions & {isChange?: boolean, earlier?: Promise<unknown>}} options
   *   `earlier` must settle before `action` runs.
   * @param {(subscription: Subscription, attempt: Attempt) => Promise<T>} action
   */
  async use({ signal, timeout = this.#timeout, isChange, earlier }, action) {
    const call = isChange ? this.#client.beginOwn() : undefined;
    const policy = { signal, timeout, call, until: this.signal, hasChannel: true };
    try {
      return await this.#client.withRetries(policy, async (attempt) => {
        await race(earlier, attempt.signal);
        const isUsable = () => this.#subscription && !this.#subscription.signal.aborted;
        await this.#changed.until(isUsable, attempt.signal);
        const subscription = this.#subscription;
        if (!subscription || attempt.signal.aborted) throw new AttemptError(this.#lastFailure);
        attempt.node = subscription.channel.node;
        return action(subscription, attempt).catch((error) => {
          if (!attempt.signal.aborted) onFailure(subscription, error);
          throw error;
        });
      });
    } catch (error) {
      throw error instanceof Unavailable ? this.#explain(error) : error;
    }
  }

  /**
   * Replaces the error of a call by its cause, if the feed is not subscribed.
   * @param {ParleyError} error
   */
  #explain(error) {
    const { what } = this.#source;
    if (this.error) return this.error;
    if (this.state === "deleted") {
      return new ParleyError(`Cannot use ${what}: it was deleted.`, { status: 404 });
    }
    if (this.state !== "connecting") return error;
    return new Unavailable(`Cannot join ${what}: ${this.#lastFailure}`, error);
  }

  close() {
    this.#unread = [];
    this.end("closed");
  }

  /**
   * The reader still gets the buffered events.
   * @param {"closed" | "deleted"} state
   * @param {Error} [error]
   */
  end(state, error) {
    if (this.state === "closed" || this.state === "deleted") return;
    this.error = error;
    this.#setState(state);
    this.#lifetime.abort(new AttemptError("the room is closed", { keepNode: true }));
  }

  async #staySubscribed() {
    const policy = { signal: this.signal, timeout: this.#timeout };
    for (let failures = 0; !this.signal.aborted;) {
      const startedAt = now();
      try {
        await this.#listen(await this.#client.withRetries(policy, (at) => this.#connect(at)));
      } catch (error) {
        // Only the first attempt may time out: then the address is probably wrong.
        if (!(error instanceof Unavailable && this.#hasSubscribed)) throw error;
      }
      failures = now() - startedAt < 5 ? failures + 1 : 0;
      await sleep(backoff(failures), this.signal);
    }
  }

  /** @param {Attempt} attempt */
  async #connect(attempt) {
    const { signal } = attempt;
    const { kind, what, key = what, onMessage, subscribe } = this.#source;
    /** @type {Subscription} */
    const subscription = new Subscription(this.#client, attempt, kind, key, (type, data) => {
      onMessage(type, data, subscription);
    });
    const { channel } = subscription;
    // An open channel may lead to another node than the attempt's.
    Object.assign(attempt, { node: channel.node, addresses: channel.addresses });
    onAbort(subscription.signal, onAbort(this.signal, () => subscription.end()));
    const cancel = onAbort(signal, () => subscription.end());
    try {
      await channel.open(signal, this.#timeout);
      await subscribe(subscription, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      this.#lastFailure = describe(error);
      onFailure(subscription, error);
      throw error;
    }
    cancel();
    this.#hasSubscribed = true;
    return subscription;
  }

  /**
   * Returns when the subscription has ended.
   * @param {Subscription} subscription
   */
  async #listen(subscription) {
    const { signal, channel } = subscription;
    try {
      this.#subscription = subscription;
      this.#setState("joined");
      for (;;) {
        await this.#changed.until(() => this.#isSkipping && this.#unread.length === 0, signal);
        signal.throwIfAborted();
        await this.#source.subscribe(subscription, signal);
      }
    } catch (error) {
      if (!(error instanceof AttemptError || isUnauthorized(error))) throw error;
      if (error instanceof AttemptError && !error.keepNode) this.#client.nodes.failOver(channel);
      this.#lastFailure = describe(error);
      this.#setState("connecting");
    } finally {
      this.#subscription = undefined;
      subscription.end();
    }
  }

  /** @param {import("./index.js").RoomState} state */
  #setState(state) {
    if (this.state === "closed" || this.state === "deleted") return;
    this.state = state;
    this.#changed.notify();
    this.#source.onStateChange?.(state);
  }
}

/**
 * Calls the program's `onChange` asynchronously, so that it sees a consistent state.
 * @param {import("./client.js").Client} client
 * @param {string} what
 * @param {() => unknown} onChange
 */
export function emitChange(client, what, onChange) {
  Promise.resolve().then(onChange).catch((error) => {
    client.log(`onChange of ${what} failed.`, error);
  });
}

/**
 * Decides how much a failed request takes with it: nothing, its subscription, or the channel.
 * @param {Subscription} subscription
 * @param {unknown} error
 */
function onFailure(subscription, error) {
  const { channel } = subscription;
  // The next connection fetches a fresh token.
  if (isUnauthorized(error)) return channel.close();
  if (!(error instanceof AttemptError) || !error.status || error.keepNode) return;
  const reason = new AttemptError(error.message);
  if (!error.refused || error.status === 401) return channel.close(reason);
  // The cause may concern this room only, such as an outage of the cluster that hosts it.
  subscription.end(reason);
  channel.closeIfLeaderless();
}

/** @param {unknown} error */
function isUnauthorized(error) {
  return error instanceof ParleyError && error.status === 401;
}
