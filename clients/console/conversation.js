// One user's session in a room: the displayed messages, and the lines not yet confirmed.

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
  #lineCount = 0;
  #token = "";
  #hasLeft = false;

  /**
   * @param {string} name
   * @param {string} user
   */
  constructor(name, user) {
    this.name = name;
    this.user = user;
  }

  /** Joins after the last displayed message. The library reconnects automatically. */
  join(create = false) {
    const last = this.messages.at(-1);
    this.#listen(
      last ? { since: last.sequence, epoch: last.epoch } : { history: PAGE_SIZE, create },
    );
  }

  /** Loading earlier messages rejoins the room, which would lose unsent lines. */
  get canLoadEarlier() {
    const [first] = this.messages;
    const fits = this.messages.length + PAGE_SIZE <= MAX_MESSAGES;
    return first?.sequence > 1 && !first.gap && fits && this.unsent.length === 0;
  }

  loadEarlier() {
    const [{ sequence, epoch }] = this.messages;
    this.#listen({ since: Math.max(0, sequence - 1 - PAGE_SIZE), epoch });
  }

  /** @param {Partial<import("../javascript/index.js").RoomOptions>} start */
  async #listen(start) {
    this.room?.close();
    const token = this.#token = access.token;
    const options = { user: this.user, create: false, timeout: RETRY_TIMEOUT, onChange: redraw };
    const room = this.room = parley.room(this.name, { ...options, ...start });
    for (const line of this.unsent) if (line.isRefused) this.send(line);
    try {
      for await (const message of room) this.#add(message);
    } catch (error) {
      checkUnauthorized(error, token);
    }
    redraw();
  }

  /** @param {Message} message */
  #add(message) {
    // After a restore the room sends all its messages again, with a new epoch.
    if (message.epoch !== this.messages[0]?.epoch) this.messages = [];
    const { messages } = this;
    let index = messages.length;
    while (index > 0 && messages[index - 1].sequence >= message.sequence) index -= 1;
    messages.splice(index, messages[index]?.sequence === message.sequence ? 1 : 0, message);
    messages.splice(0, messages.length - MAX_MESSAGES);
    redraw();
  }

  /** Rejoins if the room refused an earlier token. */
  resume() {
    if (this.room?.error && this.#token !== access.token) this.join();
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
    try {
      await this.room?.send(line.text, { timeout: RETRY_TIMEOUT });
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
