// Shares one WebSocket among the rooms of a client, and routes each message to its room.

import { Channel } from "./channel.js";
import { AttemptError } from "./errors.js";
import { backoff, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./channel.js").Listener} Listener
 * @typedef {import("./index.js").Json} Json
 * @typedef {keyof typeof MAX_PER_CHANNEL} Kind
 *
 * @typedef {object} SharedChannel
 * @property {Channel} channel
 * @property {Map<string, Kind>} keys Those in use, and those that the node has not released yet.
 * @property {Map<string, Listener>} listeners Keyed by topic.
 * @property {number} users
 */

const UNSUBSCRIBE = { join_room: "leave_room", watch_room: "unwatch_room", listen: "unlisten" };
/** The limits of a node for one connection. */
const MAX_PER_CHANNEL = { room: 1000, signals: 100 };

/**
 * A node sends a room's messages once per connection, so a client has several channels only while
 * it has opened the same room more than once, or more than fit on one.
 * @type {WeakMap<Client, SharedChannel[]>}
 */
const channelsOf = new WeakMap();

/** One room's use of a channel, until either of them ends. */
export class Subscription {
  #shared;
  #key;
  #listener;
  #scope;
  #topic = "";
  /** @type {Promise<unknown>} Settles when the node has answered the last `start`. */
  #starting = Promise.resolve();
  /** @type {[type: string, data: Json] | undefined} The request that ends it at the node. */
  #stop;

  /**
   * Opens a channel to the attempt's node, unless one is open already.
   * @param {Client} client
   * @param {import("./platform.js").Target} target
   * @param {Kind} kind
   * @param {string} key The same for subscriptions that cannot share a channel.
   * @param {Listener} listener
   */
  constructor(client, target, kind, key, listener) {
    const open = (channelsOf.get(client) ?? []).filter(({ channel }) => !channel.signal.aborted);
    const shared = open.find((each) => accepts(each, kind, key)) ?? createShared(client, target);
    channelsOf.set(client, open.includes(shared) ? open : [...open, shared]);
    shared.keys.set(key, kind);
    shared.users += 1;
    this.#shared = shared;
    this.#key = key;
    this.#listener = listener;
    this.channel = shared.channel;
    this.#scope = new Scope(this.channel.signal);
    this.signal = this.#scope.signal;
    this.#scope.defer(() => this.#release());
  }

  /**
   * Subscribes at the node, and returns its answer. Calling it again restarts the subscription
   * with the new fields.
   * @param {keyof typeof UNSUBSCRIBE} type
   * @param {Json} fields
   * @param {AbortSignal} signal
   */
  async start(type, fields, signal) {
    this.signal.throwIfAborted();
    const { room_id, username } = fields;
    this.#topic = room_id ?? `@${username}`;
    this.#shared.listeners.set(this.#topic, this.#listener);
    const stop = type === "watch_room" ? { room_id } : { room_id, username };
    // Not canceled with `signal`: only the answer shows whether there is something to undo.
    const starting = this.channel.request(type, fields, this.channel.signal).then((answer) => {
      this.#stop = [UNSUBSCRIBE[type], stop];
      return answer;
    });
    this.#starting = starting.catch(() => {});
    return await race(race(starting, this.signal), signal);
  }

  /** Call this if the node has ended the subscription itself. */
  forget() {
    this.#stop = undefined;
  }

  /** @param {unknown} [reason] */
  end(reason = new AttemptError("the room is closed", { keepNode: true })) {
    this.#scope.abort(reason);
  }

  async #release() {
    const { channel, keys, listeners } = this.#shared;
    listeners.delete(this.#topic);
    if (--this.#shared.users === 0) {
      if (this.#stop) channel.notify(...this.#stop);
      return channel.close();
    }
    await this.#starting;
    // Otherwise the user would stay in the room for as long as the channel is open.
    for (let failures = 0; this.#stop && !channel.signal.aborted; failures++) {
      const error = await channel.request(...this.#stop, channel.signal).catch((error) => error);
      if (!(error instanceof AttemptError)) break;
      await sleep(backoff(failures), channel.signal);
    }
    keys.delete(this.#key);
  }
}

/**
 * @param {SharedChannel} shared
 * @param {Kind} kind
 * @param {string} key
 */
function accepts({ keys }, kind, key) {
  const count = [...keys.values()].filter((each) => each === kind).length;
  return !keys.has(key) && count < MAX_PER_CHANNEL[kind];
}

/**
 * @param {Client} client
 * @param {import("./platform.js").Target} target
 * @returns {SharedChannel}
 */
function createShared(client, target) {
  /** @type {SharedChannel["listeners"]} */
  const listeners = new Map();
  const channel = new Channel(client, target, (type, data) => {
    const user = type === "marked_read" || type === "inbox_changed" ? data.username : data.to_user;
    listeners.get(user === undefined ? data.room_id : `@${user}`)?.(type, data);
  });
  return { channel, keys: new Map(), listeners, users: 0 };
}
