// One room as the console shows it: its messages, and the lines that are not yet confirmed.

import { access, checkUnauthorized, statusOf } from "./access.js";
import { parley } from "./nodes.js";
import { errorMessage, redraw } from "./page.js";

/**
 * @typedef {import("../javascript/index.js").Message} Message
 * @typedef {{key: number, text: string, error?: string, isRefused?: boolean}} Line
 */

/** In seconds. The nodes deduplicate a resent line for ten minutes. */
const RETRY_TIMEOUT = 540;

/** How many messages are loaded at first, and by each `loadEarlier`. */
const PAGE_SIZE = 100;
const MAX_MESSAGES = 2000;
/** The status for a room of another cluster. */
const CANNOT_WATCH = 409;

let unsentCount = 0;

addEventListener("beforeunload", (event) => {
  if (unsentCount > 0) event.preventDefault();
});

export class Conversation {
  /** @type {Message[]} */
  messages = [];
  /** @type {Line[]} */
  unsent = [];
  /** @type {import("../javascript/index.js").Room | undefined} */
  room;
  /** Who writes. Watching needs no name. */
  user = "";
  mustJoin = false;
  #hasEarlier = true;
  /** @type {Map<number, Message> | undefined} The changes that arrive while a page is loading. */
  #changes;
  /** @type {Promise<unknown>} */
  #lastSend = Promise.resolve();
  #lineCount = 0;
  #token = "";
  #hasLeft = false;

  /** @param {string} name */
  constructor(name) {
    this.name = name;
  }

  /**
   * Opens the room, or opens it again if it has refused an earlier token.
   * @param {string} user
   */
  resume(user) {
    this.user = user;
    const mayWorkNow = this.room?.error && this.#token !== access.token;
    if ((!this.room || mayWorkNow) && (user || !this.mustJoin)) this.open();
  }

  /** The library reconnects automatically. */
  async open() {
    this.room?.close();
    const token = this.#token = access.token;
    const options = { timeout: RETRY_TIMEOUT, onChange: redraw };
    // Other clusters serve no pages of history.
    const room = this.room = this.mustJoin
      ? parley.room(this.name, { ...options, user: this.user, history: MAX_MESSAGES })
      : parley.room(this.name, { ...options, watch: true, history: PAGE_SIZE });
    for (const line of this.unsent) if (line.isRefused) this.send(line);
    try {
      // What an earlier connection has left may have been edited or deleted since.
      await room.joined();
      this.messages = [];
      this.#hasEarlier = !this.mustJoin;
      for await (const event of room.events()) {
        if (event.kind === "message") this.#add(event.message);
        if (event.kind === "edited" || event.kind === "deleted") this.#change(event.message);
      }
    } catch (error) {
      checkUnauthorized(error, token);
      if (!this.mustJoin && statusOf(error) === CANNOT_WATCH) {
        this.mustJoin = true;
        this.room = undefined;
        if (!this.#hasLeft) this.resume(this.user);
      }
    }
    redraw();
  }

  get canLoadEarlier() {
    const fits = this.messages.length + PAGE_SIZE <= MAX_MESSAGES;
    return this.#hasEarlier && this.messages[0]?.sequence > 1 && fits;
  }

  async loadEarlier() {
    const [first] = this.messages;
    const changes = this.#changes = new Map();
    const page = await this.room?.history({ before: first.sequence, limit: PAGE_SIZE, timeout: 15 })
      .finally(() => this.#changes = undefined);
    if (!page || this.messages[0]?.id !== first.id) return;
    const earlier = page.messages.map((each) => newer(each, changes.get(each.sequence)));
    this.messages.unshift(...earlier);
    this.#hasEarlier = page.hasMore;
    if (!page.hasMore && page.firstSequence > 1) {
      this.messages[0] = { ...this.messages[0], gap: true };
    }
    redraw();
  }

  /** @param {Message} message */
  #add(message) {
    // After a restore the room sends all its messages again, with a new epoch.
    if (message.epoch !== this.messages[0]?.epoch) this.messages = [];
    this.messages.push(message);
    this.messages.splice(0, this.messages.length - MAX_MESSAGES);
    redraw();
  }

  /** @param {Message} changed */
  #change(changed) {
    this.#changes?.set(changed.sequence, changed);
    const index = this.messages.findIndex(({ id }) => id === changed.id);
    if (index >= 0) this.messages[index] = newer(this.messages[index], changed);
    redraw();
  }

  /** @param {string} text */
  submit(text) {
    const line = { key: this.#lineCount++, text };
    this.unsent.push(line);
    this.send(line);
  }

  /** @param {Line} line */
  async send(line) {
    line.error = line.isRefused = undefined;
    unsentCount += 1;
    redraw();
    const sent = this.#lastSend.then(() => this.#publish(line.text));
    this.#lastSend = sent.catch(() => {});
    try {
      await sent;
      this.discard(line);
    } catch (error) {
      line.error = errorMessage(error);
      // The line was not applied, so it can be resent with the next token.
      line.isRefused = statusOf(error) === 401;
    }
    unsentCount -= 1;
    if (this.#hasLeft) this.leave();
    redraw();
  }

  /** @param {string} text */
  async #publish(text) {
    const options = { timeout: RETRY_TIMEOUT };
    await this.room?.joined(options);
    if (this.mustJoin) await this.room?.send(text, options);
    else await parley.chat.publish(String(this.room?.id), this.user, text, options);
  }

  /** @param {Line} line */
  discard(line) {
    this.unsent = this.unsent.filter((each) => each !== line);
    redraw();
  }

  /** Pending lines are still sent, unless the token was forgotten. */
  leave() {
    this.#hasLeft = true;
    const isForgotten = this.#token !== "" && access.token === "";
    if (isForgotten || this.unsent.every((line) => line.error)) this.room?.close();
  }
}

/**
 * @param {Message} message
 * @param {Message} [changed]
 */
function newer(message, changed) {
  if (!changed || changed.revision <= message.revision) return message;
  return { ...changed, gap: message.gap };
}
