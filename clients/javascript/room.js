// A chat room. It rejoins after a lost connection, and catches up from the room's history.

import { warnOnce } from "./arguments.js";
import { Channel } from "./channel.js";
import { AttemptError, describe, ParleyError, Unavailable } from "./errors.js";
import { uniqueId } from "./request.js";
import { backoff, Condition, now, onAbort, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Attempt} Attempt
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./index.js").Message} Message
 */

/** Further messages are dropped, and refetched once the reader has caught up. */
const MAX_UNREAD = 1000;

/**
 * @param {Client} client
 * @param {CallOptions & {stale?: boolean}} options
 * @returns {Promise<import("./index.js").RoomInfo[]>}
 */
export function listRooms(client, { signal, timeout, stale }) {
  return client.withRetries({ signal, timeout }, async (attempt) => {
    const channel = new Channel(client, attempt);
    onAbort(attempt.signal, () => channel.close());
    await channel.open(attempt.signal, timeout);
    return (await discover(channel, { stale }, attempt.signal)).map((room) => ({
      id: room.room_id,
      name: room.room_name,
      description: room.description ?? undefined,
      creator: room.creator_id ?? "",
      memberCount: room.member_count,
    }));
  });
}

/**
 * Fetches all pages of the room list. Older nodes ignore `name`, and send one page.
 * @param {Channel} channel
 * @param {{name?: string, stale?: boolean}} options
 * @param {AbortSignal} signal
 * @returns {Promise<Json[]>}
 */
async function discover(channel, { name, stale }, signal) {
  const pages = [];
  /** @type {unknown} */
  let after;
  do {
    const page = await channel.request("discover_rooms", { name, after }, signal);
    if (page.outdated && !stale) throw new AttemptError("the node has no leader", { status: 503 });
    pages.push(page.rooms);
    after = page.next ?? undefined;
  } while (after !== undefined);
  return pages.flat();
}

export class Room {
  /** @type {import("./index.js").RoomState} */
  state = "connecting";
  /** @type {readonly string[]} */
  members = [];
  /** @type {Error | undefined} */
  error;
  #client;
  #options;
  #lifetime;
  #changed = new Condition();
  /** @type {string | undefined} */
  #id;
  /** @type {Channel | undefined} Set while the user is in the room. */
  #channel;
  #hasJoined = false;
  #lastFailure = "no answer";
  /** @type {Promise<unknown>} */
  #lastSend = Promise.resolve();
  /** @type {Message[]} */
  #unread = [];
  #isSkipping = false;
  #hasGap = false;
  /** The sequence number of the last buffered message, or the one before the first expected. */
  #since;
  #epoch;

  /**
   * @param {Client} client
   * @param {string} name
   * @param {import("./index.js").RoomOptions} options
   */
  constructor(client, name, options) {
    if (typeof name !== "string" || typeof options?.user !== "string") {
      throw new TypeError('A room needs a name and a user, as in room("tea", {user: "ann"}).');
    }
    client.check("room", options);
    this.#since = options.since ?? undefined;
    if (this.#since !== undefined && (options.history ?? undefined) !== undefined) {
      warnOnce(client.log, "room ignores history if since is given, to skip no message.");
    }
    this.name = name;
    this.#client = client;
    this.#options = options;
    this.#epoch = options.epoch ?? undefined;
    this.#lifetime = new Scope(options.signal, client.closing);
    this.#lifetime.defer(() => this.#end("closed"));
    this.#stayJoined().catch((error) => this.#end("closed", error));
  }

  /** @param {CallOptions} options */
  async joined(options = {}) {
    await this.#whenJoined(this.#client.check("room.joined", options), false, async () => {});
  }

  /**
   * @param {string} content
   * @param {CallOptions} given
   * @returns {Promise<number>}
   */
  async send(content, given = {}) {
    const options = this.#client.check("room.send", given);
    const message = { content, client_message_id: uniqueId() };
    // Send one at a time, or a message that needs a retry would be overtaken.
    const earlier = this.#lastSend;
    const sent = this.#whenJoined(options, true, async (channel, attempt) => {
      return (await this.#request(channel, "send_message", message, attempt)).sequence_number;
    }, earlier);
    this.#lastSend = sent.catch(() => {}).then(() => earlier);
    return await sent;
  }

  /** @param {CallOptions} given */
  async delete(given = {}) {
    const options = this.#client.check("room.delete", given);
    try {
      await this.#whenJoined(options, true, (channel, attempt) => {
        return this.#request(channel, "delete_room", {}, attempt);
      });
    } catch (error) {
      // The `room_deleted` broadcast can arrive before the response, and closes the connection.
      if (this.state !== "deleted") throw error;
    }
    this.#end("deleted");
  }

  close() {
    this.#unread = [];
    this.#end("closed");
  }

  async *[Symbol.asyncIterator]() {
    const { signal } = this.#lifetime;
    try {
      for (;;) {
        await this.#changed.until(() => this.#unread.length > 0, signal);
        const message = this.#unread.shift();
        if (!message && signal.aborted) break;
        if (this.#isSkipping && this.#unread.length === 0) this.#changed.notify();
        if (message) yield message;
      }
      if (this.error) throw this.error;
    } finally {
      this.close();
    }
  }

  /** Joins, and rejoins as needed, until the room is closed or deleted. */
  async #stayJoined() {
    const { signal } = this.#lifetime;
    const { timeout } = this.#options;
    for (let failures = 0; !signal.aborted;) {
      const startedAt = now();
      try {
        const channel =
          await this.#client.withRetries({ signal, timeout }, (at) => this.#connect(at));
        await this.#listen(channel);
      } catch (error) {
        // Only the first join may time out: then the address is probably wrong.
        if (!(error instanceof Unavailable && this.#hasJoined)) throw error;
      }
      failures = now() - startedAt < 5 ? failures + 1 : 0;
      await sleep(backoff(failures), signal);
    }
  }

  /** @param {Attempt} attempt */
  async #connect(attempt) {
    const { signal } = attempt;
    /** @type {Channel} */
    const channel = new Channel(this.#client, attempt, (type, data) => {
      this.#onEvent(type, data, channel);
    });
    const cancel = onAbort(signal, () => channel.close());
    try {
      await channel.open(signal, this.#options.timeout);
      this.#id ??= await this.#find(channel, signal);
      await this.#join(channel, signal);
    } catch (error) {
      if (!signal.aborted) this.#lastFailure = describe(error);
      throw error;
    }
    cancel();
    return channel;
  }

  /**
   * Returns when the connection has ended.
   * @param {Channel} channel
   */
  async #listen(channel) {
    const cancel = onAbort(this.#lifetime.signal, () => channel.close());
    try {
      this.#channel = channel;
      this.#setState("joined");
      for (;;) {
        const hasCaughtUp = () => this.#isSkipping && this.#unread.length === 0;
        await this.#changed.until(hasCaughtUp, channel.signal);
        await this.#join(channel, channel.signal);
      }
    } catch (error) {
      if (!(error instanceof AttemptError || isUnauthorized(error))) throw error;
      if (error instanceof AttemptError && !error.keepNode) this.#client.nodes.failOver(channel);
      this.#lastFailure = describe(error);
      this.#setState("connecting");
    } finally {
      this.#channel = undefined;
      cancel();
      channel.close();
    }
  }

  /**
   * @param {Channel} channel
   * @param {AbortSignal} signal
   * @returns {Promise<string>}
   */
  async #find(channel, signal) {
    const { user, description, create = true } = this.#options;
    // Look it up first: a read-only token cannot create rooms.
    const rooms = await discover(channel, { name: this.name }, signal);
    const found = rooms.find((room) => room.room_name === this.name);
    if (found) return found.room_id;
    if (!create) {
      const { node } = channel;
      throw new ParleyError(`There is no room "${this.name}".`, { status: 404, node });
    }
    try {
      const fields = { room_name: this.name, creator_id: user, description };
      return (await channel.request("create_room", fields, signal)).room_id;
    } catch (error) {
      if (error instanceof ParleyError && error.answer?.room_id) return error.answer.room_id;
      throw error;
    }
  }

  /**
   * @param {Channel} channel
   * @param {AbortSignal} signal
   */
  async #join(channel, signal) {
    const fields = {
      room_id: this.#id,
      username: this.#options.user,
      since: this.#since,
      epoch: this.#epoch,
      limit: this.#since === undefined ? this.#options.history : undefined,
    };
    try {
      await channel.request("join_room", fields, signal);
    } catch (error) {
      if (error instanceof ParleyError && error.status === 404) this.#end("deleted");
      throw error;
    }
  }

  /**
   * Runs `action` on a connection that has joined the room, with retries.
   * @template T
   * @param {CallOptions} options
   * @param {boolean} isMutation
   * @param {(channel: Channel, attempt: Attempt) => Promise<T>} action
   * @param {Promise<unknown>} [earlier] Must settle before `action` runs.
   */
  async #whenJoined({ signal, timeout = this.#options.timeout }, isMutation, action, earlier) {
    const policy = { signal, timeout, isMutation, until: this.#lifetime.signal, hasChannel: true };
    try {
      return await this.#client.withRetries(policy, async (attempt) => {
        await race(earlier, attempt.signal);
        const isUsable = () => this.#channel && !this.#channel.signal.aborted;
        await this.#changed.until(isUsable, attempt.signal);
        if (!this.#channel || attempt.signal.aborted) throw new AttemptError(this.#lastFailure);
        return action(this.#channel, attempt);
      });
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      if (this.error) throw this.error;
      if (this.state === "deleted") {
        throw new ParleyError(`The room "${this.name}" was deleted.`, { status: 404 });
      }
      if (this.state !== "connecting") throw error;
      throw new Unavailable(`Cannot join the room "${this.name}": ${this.#lastFailure}`, error);
    }
  }

  /**
   * @param {Channel} channel
   * @param {string} type
   * @param {object} fields
   * @param {Attempt} attempt
   */
  async #request(channel, type, fields, attempt) {
    const data = { room_id: this.#id, username: this.#options.user, ...fields };
    attempt.node = channel.node;
    attempt.sent = true;
    try {
      return await channel.request(type, data, attempt.signal);
    } catch (error) {
      // The node has no leader, or has forgotten the user: rejoin at the next node.
      const mustFailOver = error instanceof AttemptError && error.status && !error.keepNode;
      if (mustFailOver) channel.close(new AttemptError(error.message));
      // The next connection fetches a fresh token.
      if (isUnauthorized(error)) channel.close();
      throw error;
    }
  }

  /**
   * @param {string} type
   * @param {Json} data
   * @param {Channel} channel
   */
  #onEvent(type, data, channel) {
    if (type === "new_message") {
      this.#onMessage(data);
    } else if (type === "join_room_success") {
      this.#onJoined(data);
    } else if (type === "member_left" && data.username === this.#options.user) {
      channel.close(new AttemptError(`the user was removed: ${data.reason}`, { keepNode: true }));
    } else if (type === "member_joined" || type === "member_left") {
      const others = this.members.filter((member) => member !== data.username);
      this.members = type === "member_joined" ? [...others, data.username] : others;
      this.#emitChange();
    } else if (type === "room_deleted") {
      this.#end("deleted");
    }
  }

  /** @param {Json} data */
  #onJoined({ members, history_from: first, history_complete: isComplete, epoch = 0 }) {
    const isRestored = this.#epoch !== undefined && this.#epoch !== epoch;
    this.#hasGap ||= !isComplete || isRestored || first > (this.#since ?? first) + 1;
    this.#since = first - 1;
    this.#epoch = epoch;
    this.#hasJoined = true;
    this.#isSkipping = false;
    this.members = members;
  }

  /** @param {Json} data */
  #onMessage({ message_id: id, sequence_number: sequence, epoch = 0, ...data }) {
    this.#isSkipping ||= this.#unread.length >= MAX_UNREAD;
    if (this.#isSkipping) return;
    const gap = this.#hasGap || epoch !== this.#epoch || sequence !== (this.#since ?? 0) + 1;
    const { username, content, timestamp } = data;
    this.#unread.push({ id, username, content, sequence, epoch, timestamp, gap });
    this.#since = sequence;
    this.#epoch = epoch;
    this.#hasGap = false;
    this.#changed.notify();
  }

  /** @param {import("./index.js").RoomState} state */
  #setState(state) {
    if (this.state === "closed" || this.state === "deleted") return;
    this.state = state;
    this.#changed.notify();
    this.#emitChange();
  }

  /**
   * @param {"closed" | "deleted"} state
   * @param {Error} [error]
   */
  #end(state, error) {
    if (this.state === "closed" || this.state === "deleted") return;
    this.error = error;
    this.members = [];
    this.#setState(state);
    this.#lifetime.abort(new AttemptError("the room is closed", { keepNode: true }));
  }

  /** Calls `onChange` asynchronously, so that it sees the room in a consistent state. */
  #emitChange() {
    Promise.resolve().then(() => this.#options.onChange?.(this)).catch((error) => {
      this.#client.log(`onChange of the room "${this.name}" failed.`, error);
    });
  }
}

/** @param {unknown} error */
function isUnauthorized(error) {
  return error instanceof ParleyError && error.status === 401;
}
