// A user's private and subscribed rooms, kept current by the node's notices.

import { checkOptions, kindOf } from "./arguments.js";
import { call } from "./call.js";
import { Unavailable } from "./errors.js";
import { emitChange, Feed } from "./feed.js";
import { toRoomInfo } from "./messages.js";
import { backoff, Condition, sleep } from "./time.js";

/**
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./index.js").RoomInfo} RoomInfo
 * @typedef {{sortKey: string, room: RoomInfo}} Entry
 *
 * @typedef {object} Load The loads that one subscription has asked for, while they run.
 * @property {AbortSignal} signal That of the subscription.
 * @property {boolean} isRequested A reload notice has arrived since the last load began.
 * @property {Map<string, Entry | undefined>} notices The latest for each room since then.
 */

const PAGE_SIZE = 100;

export class LiveInbox {
  isCurrent = false;
  #client;
  #username;
  #options;
  #prefix;
  #what;
  /** @type {Feed<never>} */
  #feed;
  /** @type {Map<string, Entry>} */
  #entries = new Map();
  /** @type {readonly RoomInfo[] | undefined} Sorted on demand, once for a burst of notices. */
  #rooms;
  /** @type {Load | undefined} */
  #load;
  #changeCount = 0;
  #changed = new Condition();

  /**
   * @param {import("./client.js").Client} client
   * @param {string} username
   * @param {import("./index.js").LiveInboxOptions} [given]
   */
  constructor(client, username, given) {
    if (typeof username !== "string") throw new TypeError("chat.liveInbox needs a user.");
    this.#client = client;
    this.#username = username;
    this.#options = checkOptions("chat.liveInbox", given);
    this.#prefix = this.#options.prefix ?? "";
    if (typeof this.#prefix !== "string") {
      throw new TypeError(`prefix must be a string, not ${kindOf(this.#prefix)}.`);
    }
    this.#what = `the inbox of "${username}"`;
    this.#feed = new Feed(client, this.#options, {
      kind: "signals",
      what: this.#what,
      key: `@${username}`,
      subscribe: (subscription, signal) =>
        subscription.start("listen", { username, inbox: true }, signal),
      onMessage: (type, data, { signal }) => {
        if (type !== "inbox_changed") return;
        if (data.reload) this.#onReload(signal);
        else this.#onNotice(data);
      },
      onStateChange: (state) => {
        if (state === "joined" || (state === "connecting" && !this.isCurrent)) return;
        this.isCurrent = false;
        this.#emitChange();
      },
    });
  }

  get rooms() {
    return this.#rooms ??= [...this.#entries.values()]
      .sort((a, b) => a.sortKey < b.sortKey ? 1 : -1)
      .map(({ room }) => room);
  }

  get unreadCount() {
    return this.rooms.reduce((sum, room) => sum + (room.unreadCount ?? 0), 0);
  }

  get badgeCount() {
    return this.rooms.reduce((sum, room) => sum + (room.badgeCount ?? 0), 0);
  }

  get error() {
    return this.#feed.error;
  }

  /** @param {import("./index.js").CallOptions} [options] */
  async ready(options) {
    await this.#feed.use(checkOptions("inbox.ready", options), (_, { signal }) => {
      return this.#changed.until(() => this.isCurrent, signal);
    });
  }

  close() {
    this.#feed.close();
  }

  async *[Symbol.asyncIterator]() {
    const { signal } = this.#feed;
    try {
      for (let seen = 0;;) {
        await this.#changed.until(() => this.#changeCount > seen, signal);
        if (signal.aborted) break;
        seen = this.#changeCount;
        yield this;
      }
      if (this.error) throw this.error;
    } finally {
      this.close();
    }
  }

  /** @param {AbortSignal} signal */
  #onReload(signal) {
    if (this.isCurrent) this.#emitChange();
    this.isCurrent = false;
    if (this.#load?.signal === signal) {
      this.#load.isRequested = true;
      return;
    }
    this.#load = { signal, isRequested: true, notices: new Map() };
    this.#reload(this.#load).catch((error) => {
      // The next subscription starts with a reload notice of its own.
      if (!signal.aborted) this.#feed.end("closed", error);
    });
  }

  /** @param {{rooms: Json[], removed: string[]}} notice */
  #onNotice({ rooms, removed }) {
    /** @type {Load["notices"]} */
    const changes = new Map(removed.map((id) => [id, undefined]));
    for (const json of rooms) {
      if (json.room_name.startsWith(this.#prefix)) changes.set(json.room_id, toEntry(json));
    }
    for (const [id, entry] of changes) this.#load?.notices.set(id, entry);
    if (this.#apply(changes)) this.#emitChange();
  }

  /** @param {Load} load */
  async #reload(load) {
    const { signal, notices } = load;
    for (let failures = 0; load.isRequested;) {
      load.isRequested = false;
      notices.clear();
      try {
        const entries = await this.#fetchEntries(signal);
        signal.throwIfAborted();
        this.#entries = entries;
      } catch (error) {
        if (signal.aborted || !(error instanceof Unavailable)) throw error;
        this.#client.log(`Cannot load ${this.#what}; trying again.`, error);
        load.isRequested = true;
        await sleep(backoff(failures++), signal);
        continue;
      }
      // A page may be older than a notice. If it is newer, another notice is on its way.
      this.#apply(notices);
      this.#rooms = undefined;
      this.isCurrent = !load.isRequested;
      this.#emitChange();
    }
    this.#load = undefined;
  }

  /** @param {AbortSignal} signal */
  async #fetchEntries(signal) {
    const query = { listed: true, prefix: this.#prefix, limit: PAGE_SIZE };
    const options = { ...query, signal, timeout: this.#options.timeout };
    /** @type {Map<string, Entry>} */
    const entries = new Map();
    /** @type {Json} */
    let page;
    do {
      const after = page?.next;
      page = await call(this.#client, "user.inbox", this.#username, { ...options, after });
      for (const json of page.rooms) entries.set(json.room_id, toEntry(json));
    } while (page.next);
    return entries;
  }

  /**
   * Returns whether that has changed anything.
   * @param {Load["notices"]} changes
   */
  #apply(changes) {
    let hasChanged = false;
    for (const [id, entry] of changes) {
      if (entry) this.#entries.set(id, entry);
      if (entry || this.#entries.delete(id)) hasChanged = true;
    }
    if (hasChanged) this.#rooms = undefined;
    return hasChanged;
  }

  #emitChange() {
    this.#changeCount += 1;
    this.#changed.notify();
    emitChange(this.#client, this.#what, () => this.#options.onChange?.(this));
  }
}

/**
 * @param {Json} json
 * @returns {Entry}
 */
function toEntry(json) {
  return { sortKey: json.sort_key, room: toRoomInfo(json) };
}
