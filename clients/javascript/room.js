// A chat room. After a lost connection, it catches up on the messages and changes that it missed.

import { checkOptions, warnOnce } from "./arguments.js";
import { call } from "./call.js";
import { edit, markRead, publish } from "./chat.js";
import { AttemptError, ParleyError } from "./errors.js";
import { emitChange, Feed } from "./feed.js";
import { stringifyJSON } from "./json.js";
import {
  copyData, removal, toChange, toHistoryPage, toMessage, toSignal,
} from "./messages.js";
import { uniqueId } from "./request.js";
import { findRoom } from "./room-list.js";
import { race } from "./time.js";

/**
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").DataOptions} DataOptions
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./subscription.js").Subscription} Subscription
 */

export class Room {
  /** @type {string | undefined} Never changes once it is known, so no rejoin creates a room. */
  id;
  private = false;
  /** @type {import("./index.js").Restriction | undefined} */
  restriction;
  /** @type {string | undefined} */
  restrictedAt;
  /** @type {string | undefined} */
  restrictedUntil;
  /** @type {string | undefined} */
  restrictionReason;
  /** Counts the updates of these four, so that a late response cannot undo one. */
  #restrictionUpdates = 0;
  /** @type {readonly string[]} */
  members = [];
  /** @type {string | undefined} After the last message or change that the program has read. */
  position;
  /** @type {string[]} The position after each buffered message and change. */
  #unreadPositions = [];
  /** The room that the option `position` refers to. */
  #expectedId;
  #client;
  #options;
  /** @type {Feed<Json>} The options determine the kinds of its events. */
  #feed;
  /** @type {Promise<unknown>} */
  #lastSend = Promise.resolve();
  /** @type {Promise<unknown>} */
  #lastEdit = Promise.resolve();
  /** @type {Promise<Json> | undefined} It outlasts an attempt to join, so that it is one call. */
  #creation;
  #hasJoined = false;
  #hasGap = false;
  /** The sequence number of the last buffered message, or the one before the first expected. */
  #since;
  #epoch;
  /** @type {number | undefined} That of the last buffered edit or deletion. */
  #revision;
  /** @type {string | undefined} The description, data and `closed` that the reader knows of. */
  #details;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} name
   * @param {import("./index.js").RoomOptions} options
   */
  constructor(client, name, options) {
    options = /** @type {typeof options} */ (checkOptions("room", options));
    const isAnonymous = options.watch && options.user === undefined;
    if (typeof name !== "string" || (typeof options.user !== "string" && !isAnonymous)) {
      throw new TypeError('A room needs a name and a user, as in room("tea", {user: "ann"}).');
    }
    const stored = parsePosition(options.position);
    const { since, epoch, revision } = stored ?? options;
    this.position = stored?.text;
    this.#expectedId = stored?.id;
    this.#since = since ?? undefined;
    if (!stored && this.#since !== undefined && (options.history ?? undefined) !== undefined) {
      warnOnce(client.log, "room ignores history if since is given, to skip no message.");
    }
    this.name = name;
    this.#client = client;
    this.#options = options;
    this.#epoch = epoch ?? undefined;
    this.#revision = revision ?? undefined;
    this.#feed = new Feed(client, options, {
      kind: "room",
      what: `the room "${name}"`,
      subscribe: (subscription, signal) => this.#join(subscription, signal),
      onMessage: (type, data, subscription) => this.#onEvent(type, data, subscription),
      onStateChange: (state) => this.#onStateChange(state),
    });
  }

  get state() {
    return this.#feed.state;
  }

  get error() {
    return this.#feed.error;
  }

  /** @param {CallOptions} [options] */
  async joined(options) {
    await this.#feed.use(checkOptions("room.joined", options), async () => {});
  }

  /**
   * @param {string} content
   * @param {import("./index.js").PublishOptions} [given]
   * @returns {Promise<number>}
   */
  async send(content, given) {
    const { signal, timeout, data, markRead } = checkOptions("room.send", given);
    const message = {
      content,
      data: copyData(data) ?? undefined,
      mark_read: markRead || undefined,
      client_message_id: uniqueId(),
    };
    // Send one at a time, or a message that needs a retry would be overtaken.
    const earlier = this.#lastSend;
    const options = { signal, timeout, earlier };
    const sent = this.#options.watch
      ? this.#publish(message, options)
      : this.#request("send_message", message, options).then((json) => json.sequence_number);
    this.#lastSend = sent.catch(() => {}).then(() => earlier);
    return await sent;
  }

  /**
   * Only HTTP has idempotency keys. Without one, a retry could overwrite a later edit.
   * @param {number} sequence
   * @param {string | undefined} content
   * @param {DataOptions} [given]
   */
  async edit(sequence, content, given) {
    const { user, timeout: usual } = this.#options;
    const { signal, timeout = usual, data } = checkOptions("room.edit", given);
    const { epoch } = this.#reference(sequence);
    const options = { signal, timeout, epoch, user, data: copyData(data) };
    const earlier = this.#lastEdit;
    const edited = this.#joinedId({ signal, timeout, earlier })
      .then((id) => edit(this.#client, id, sequence, content, options));
    this.#lastEdit = edited.catch(() => {}).then(() => earlier);
    return await edited;
  }

  /**
   * A deletion is final, so an attempt that arrives after a success can do nothing.
   * @param {number} sequence
   * @param {CallOptions} [given]
   */
  async deleteMessage(sequence, given) {
    const options = checkOptions("room.deleteMessage", given);
    return toChange(await this.#request("delete_message", this.#reference(sequence), options));
  }

  /** @param {import("./index.js").HistoryOptions} [given] */
  async history(given) {
    const { before, after, limit, ...options } = checkOptions("room.history", given);
    return toHistoryPage(await this.#request("get_history", { before, after, limit }, options));
  }

  /**
   * Only HTTP has keys, without which a late attempt could mark messages that came afterwards.
   * @param {number} sequence
   * @param {CallOptions} [given]
   */
  async markRead(sequence, given) {
    const { user, timeout: usual } = this.#options;
    const { signal, timeout = usual } = checkOptions("room.markRead", given);
    const { epoch } = this.#reference(sequence);
    const id = await this.#joinedId({ signal, timeout });
    return await markRead(this.#client, id, user, sequence, { signal, timeout, epoch });
  }

  /**
   * @param {string} name
   * @param {unknown} [value]
   * @param {CallOptions} [given]
   */
  async signal(name, value, given) {
    const { signal, timeout } = checkOptions("room.signal", given);
    const fields = { username: this.#options.user, name, data: copyData(value) };
    await this.#feed.use({ signal, timeout }, ({ channel }) => {
      return Promise.resolve(channel.notify("signal", { room_id: this.id, ...fields }));
    });
  }

  /** @param {CallOptions} [given] */
  async delete(given) {
    const options = checkOptions("room.delete", given);
    try {
      await this.#request("delete_room", {}, options);
    } catch (error) {
      // The `room_deleted` broadcast can arrive before the response, and ends the request.
      if (this.state !== "deleted") throw error;
    }
    this.#feed.end("deleted");
  }

  close() {
    this.#feed.close();
  }

  events() {
    return this.#feed.events((event) => {
      if ("message" in event) this.position = this.#unreadPositions.shift();
    });
  }

  async *[Symbol.asyncIterator]() {
    for await (const event of this.events()) {
      if (event.kind === "message") yield event.message;
    }
  }

  /**
   * @param {Subscription} subscription
   * @param {AbortSignal} signal
   */
  async #join(subscription, signal) {
    const limits = { signal: this.#feed.signal, timeout: this.#options.timeout };
    /** @param {Json} body */
    const post = (body) =>
      this.#creation = call(this.#client, "room.create", undefined, { body, ...limits });
    await race(this.#creation?.catch(() => {}), signal);
    this.id ??= await findRoom(subscription.channel, this.name, this.#options, signal, post);
    if (this.#expectedId && this.#expectedId !== this.id) {
      warnOnce(this.#client.log, `The position is of another room, so "${this.name}" starts over.`);
      this.#expectedId = this.#epoch = this.#revision = undefined;
      this.#since = 0;
      this.#hasGap = true;
    }
    const { user, watch, history } = this.#options;
    const fields = {
      room_id: this.id,
      username: user,
      since: this.#since,
      epoch: this.#epoch,
      revision: this.#revision,
      limit: this.#since === undefined ? history : undefined,
      updates: watch ? undefined : true,
    };
    try {
      await subscription.start(watch ? "watch_room" : "join_room", fields, signal);
    } catch (error) {
      if (statusOf(error) === 404) this.#feed.end("deleted");
      throw error;
    }
  }

  /**
   * The epoch keeps a request from reaching another message with this number after a restore.
   * @param {number} sequence
   */
  #reference(sequence) {
    return { sequence_number: sequence, epoch: this.#hasJoined ? this.#epoch : undefined };
  }

  /**
   * @param {string} type
   * @param {Json} fields
   * @param {CallOptions & {earlier?: Promise<unknown>}} options
   * @returns {Promise<Json>}
   */
  #request(type, fields, { signal, timeout, earlier }) {
    const options = { signal, timeout, earlier, isChange: type !== "get_history" };
    return this.#feed.use(options, ({ channel }, attempt) => {
      attempt.sent = true;
      const data = { room_id: this.id, username: this.#options.user, ...fields };
      return channel.request(type, data, attempt.signal);
    });
  }

  /**
   * Only members can send over WebSocket.
   * @param {{content: string, data: unknown, mark_read?: boolean}} message
   * @param {CallOptions & {earlier: Promise<unknown>}} options
   */
  async #publish(message, { signal, timeout = this.#options.timeout, earlier }) {
    const id = await this.#joinedId({ signal, timeout, earlier });
    const options = { signal, timeout, data: message.data, markRead: message.mark_read };
    return await publish(this.#client, id, this.#options.user, message.content, options);
  }

  /** @param {CallOptions & {earlier?: Promise<unknown>}} options */
  #joinedId(options) {
    return this.#feed.use(options, () => Promise.resolve(String(this.id)));
  }

  /**
   * @param {string} type
   * @param {Json} data
   * @param {Subscription} subscription
   */
  #onEvent(type, data, subscription) {
    const { user, watch } = this.#options;
    const isOwnLeave = type === "member_left" && !watch && data.username === user;
    if (type === "new_message") {
      this.#onMessage(data);
    } else if (type === "message_edited" || type === "message_deleted") {
      const kind = type === "message_edited" ? "edited" : "deleted";
      if (!this.#feed.push({ kind, message: toMessage(data) })) return;
      this.#revision = data.revision;
      this.#unreadPositions.push(this.#bufferedPosition);
    } else if (type === "signal") {
      this.#feed.offer(toSignal(data));
    } else if (type === "room_changed") {
      this.#onRoomChanged(data);
    } else if (type === "restriction_changed") {
      this.#setRestriction(data);
      if (this.restriction && !this.restrictedAt) this.#loadRestriction();
      this.#emitChange();
    } else if (type === "users_changed") {
      this.#onUsersChanged(data);
    } else if (type === "join_room_success" || type === "watch_room_success") {
      this.#onJoined(data);
    } else if (isOwnLeave || type === "watch_ended") {
      this.#onRemoved(data, subscription);
    } else if (type === "member_joined" || type === "member_left") {
      const others = this.members.filter((member) => member !== data.username);
      this.members = type === "member_joined" ? [...others, data.username] : others;
      const kind = type === "member_joined" ? "joined" : "left";
      this.#feed.offer({ kind, username: data.username });
      this.#emitChange();
    } else if (type === "room_deleted") {
      subscription.forget();
      this.#feed.end("deleted");
    } else if (type === "signal_error") {
      warnOnce(this.#client.log, `A signal to the room "${this.name}" was refused: ${data.error}`);
    }
  }

  /** @param {Json} data */
  #onJoined({ members, history_from: first, history_complete: isComplete, epoch = 0, ...data }) {
    const isRestored = this.#epoch !== undefined && this.#epoch !== epoch;
    this.#hasGap ||= !isComplete || isRestored || first > (this.#since ?? first) + 1;
    this.#since = first - 1;
    this.#epoch = epoch;
    // A room of another cluster has none.
    this.#revision = data.revision ?? 0;
    this.position ??= this.#bufferedPosition;
    this.private = data.private === true;
    this.#setRestriction(data);
    this.#feed.resume();
    if (this.#hasJoined) {
      const [before, after] = [new Set(this.members), new Set(members)];
      for (const username of before) {
        if (!after.has(username)) this.#feed.offer({ kind: "left", username });
      }
      for (const username of after) {
        if (!before.has(username)) this.#feed.offer({ kind: "joined", username });
      }
      // The node does not repeat the changes that the room has missed.
      if (detailsOf(data) !== this.#details) this.#onRoomChanged(data);
      if (this.private) this.#onUsersChanged({});
    } else {
      this.#details = detailsOf(data);
    }
    this.#hasJoined = true;
    this.members = members;
  }

  /** @param {Json} json */
  #setRestriction(json) {
    this.#restrictionUpdates += 1;
    this.restriction = json.restriction ?? undefined;
    this.restrictedAt = json.restricted_at;
    this.restrictedUntil = json.restricted_until;
    this.restrictionReason = json.restriction_reason;
  }

  /** The event lacks the details. If the room cannot be read, they stay unknown. */
  async #loadRestriction() {
    const [updates, { user: username, timeout }] = [this.#restrictionUpdates, this.#options];
    const options = { username, timeout, signal: this.#feed.signal };
    const json = await call(this.#client, "room.get", this.id, options).catch(() => {});
    // With another restriction, another event is on its way.
    if (updates !== this.#restrictionUpdates || json?.restriction !== this.restriction) return;
    if (!json.restricted_at) return;
    this.#setRestriction(json);
    this.#emitChange();
  }

  /** @param {Json} json */
  #onRoomChanged(json) {
    if (!this.#options.roomChanges) return;
    const { description, data, closed = false, changed_by: changedBy } = json;
    const event = { description: description ?? undefined, data, closed, changedBy };
    if (this.#feed.push({ kind: "room_changed", ...event })) this.#details = detailsOf(json);
  }

  /** @param {Json} json */
  #onUsersChanged({ username, role, changed_by: changedBy }) {
    if (!this.#options.roomChanges) return;
    this.#feed.push({ kind: "users_changed", username, role, changedBy });
  }

  /** @param {Json} data */
  #onMessage(data) {
    const { sequence_number: sequence, epoch = 0 } = data;
    const gap = this.#hasGap || epoch !== this.#epoch || sequence !== (this.#since ?? 0) + 1;
    if (!this.#feed.push({ kind: "message", message: toMessage(data, gap) })) return;
    this.#since = sequence;
    this.#epoch = epoch;
    this.#hasGap = false;
    this.#unreadPositions.push(this.#bufferedPosition);
  }

  get #bufferedPosition() {
    return `${this.#since}:${this.#epoch}:${this.#revision}:${this.id}`;
  }

  /**
   * @param {Json} data
   * @param {Subscription} subscription
   */
  #onRemoved(data, subscription) {
    subscription.forget();
    const { reason } = data;
    if (reason === "Removed") {
      this.#feed.end("closed", removal(this.name, subscription.channel.node, data));
    } else {
      subscription.end(new AttemptError(`the user was removed: ${reason}`, { keepNode: true }));
    }
  }

  /** @param {import("./index.js").RoomState} state */
  #onStateChange(state) {
    if (state === "closed" || state === "deleted") this.members = [];
    this.#emitChange();
  }

  #emitChange() {
    emitChange(this.#client, `the room "${this.name}"`, () => this.#options.onChange?.(this));
  }
}

/** @param {Json} json */
function detailsOf({ description, data, closed = false }) {
  return stringifyJSON([description, data, closed]);
}

/** @param {unknown} position */
function parsePosition(position) {
  const text = String(position ?? "").trim();
  if (!text) return undefined;
  const found = text.match(/^(\d{1,15}):(\d{1,15}):(\d{1,15}):(\S+)$/);
  if (!found) throw new TypeError(`position must be a value of room.position, not "${text}".`);
  const [since, epoch, revision] = found.slice(1, 4).map(Number);
  return { text, since, epoch, revision, id: found[4] };
}

/** @param {unknown} error */
function statusOf(error) {
  return error instanceof ParleyError ? error.status : undefined;
}
