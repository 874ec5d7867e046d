// One room: its messages, how far the user has read, and what they are sending.

import { ParleyError } from "../parley.js";
import { pictureOf, replyOf } from "./attachments.js";
import { post } from "./backend.js";
import { Typing } from "./typing.js";

/**
 * @typedef {import("../parley.js").Message} Message
 *
 * @typedef {object} Draft A message that the room does not show yet.
 * @property {number} id
 * @property {string} content
 * @property {number} [replyTo]
 * @property {File} [file]
 * @property {string} [picture] The ID of the file, once it is uploaded.
 * @property {number} [sequence] Set once the cluster has stored the message.
 * @property {unknown} [error]
 */

const PAGE_SIZE = 50;

export class Conversation {
  /** @type {Draft[]} */
  outbox = [];
  /** @type {Set<number>} The messages whose edit or deletion is not yet confirmed. */
  changing = new Set();
  /** @type {Message | undefined} */
  lastMessage;
  isClosed = false;
  mayWrite = true;
  #team;
  #room;
  /** @type {Map<number, Message>} Also holds quoted and changed messages before `#first`. */
  #known = new Map();
  /** The messages from `#first` to `#last` are shown. */
  #first = Infinity;
  #last;
  #epoch = -1;
  #read = 0;
  #oldestKept = 1;
  /** @type {Set<number>} */
  #requestedQuotes = new Set();

  /**
   * @param {import("./team.js").Team} team
   * @param {import("../parley.js").RoomInfo} info
   */
  constructor(team, info) {
    const [, kind, ...parts] = info.name.split("/");
    this.id = info.id;
    this.kind = /** @type {"public" | "private" | "direct" | "reminders"} */ (kind);
    const other = parts.find((name) => name !== team.user) ?? team.user;
    this.title = kind === "direct" ? other : kind === "reminders" ? "Reminders" : parts.join("/");
    this.topic = info.description ?? "";
    this.#team = team;
    this.#last = info.lastSequence ?? 0;
    this.lastMessage = info.lastMessage;
    this.update(info);
    // Watching costs the cluster less than joining, and the lobby already shows who is online.
    this.#room = team.parley.room(info.name, { user: team.user, watch: true, history: PAGE_SIZE });
    this.typing = new Typing(this.#room, team.onChange);
  }

  /** @param {import("../parley.js").RoomInfo} info The room's entry in the inbox. */
  update(info) {
    this.isClosed = info.closed;
    this.mayWrite = !info.closed && info.role !== "reader";
    this.advanceReadPosition(info.readSequence ?? 0);
  }

  /** Returns when the room is deleted, or the user is removed from it. */
  async run() {
    try {
      for await (const event of this.#room.events()) {
        if (event.kind === "message") this.#onMessage(event.message);
        else if (event.kind === "edited" || event.kind === "deleted") this.#keep(event.message);
        else if (event.kind === "signal") this.typing.onSignal(event);
        this.#team.onChange();
      }
    } catch (error) {
      if (!(error instanceof ParleyError && error.status === 403)) throw error;
      throw new Error(`You are no longer in ${this.title}.`);
    }
  }

  get messages() {
    const shown = [];
    for (let sequence = this.#first; sequence <= this.#last; sequence++) {
      const message = this.#known.get(sequence);
      if (message) shown.push(message);
    }
    return shown;
  }

  get unreadCount() {
    return Math.max(0, this.#last - this.#read);
  }

  get hasEarlier() {
    return this.#first > this.#oldestKept && this.#first <= this.#last;
  }

  async loadEarlier() {
    const before = this.#first;
    const page = await this.#room.history({ before, limit: PAGE_SIZE });
    for (const message of page.messages) this.#keep(message);
    this.#oldestKept = page.firstSequence;
    if (this.#first === before) this.#first = page.messages[0]?.sequence ?? before;
    this.#team.onChange();
  }

  /**
   * The message that this one replies to. One that is not loaded is fetched in the background.
   * @param {Message} message
   */
  quoteOf(message) {
    const sequence = replyOf(message);
    if (sequence === undefined) return undefined;
    if (!this.#known.has(sequence) && !this.#requestedQuotes.has(sequence)) {
      this.#requestedQuotes.add(sequence);
      this.#room.history({ after: sequence - 1, limit: 1 }).then(({ messages }) => {
        for (const each of messages) this.#keep(each);
        this.#team.onChange();
      }, () => {});
    }
    return this.#known.get(sequence);
  }

  /**
   * Returns the newest messages that contain all of these words.
   * @param {string} words
   */
  async search(words) {
    /** @type {{found: number[]}} */
    const { found } = await post("search", { room: this.id, words });
    const { chat } = this.#team.parley;
    const messages = await Promise.all(found.map((sequence) => chat.message(this.id, sequence)));
    return messages.flatMap((message) => (message && !message.deleted ? [message] : []));
  }

  markRead() {
    if (this.unreadCount === 0) return;
    this.advanceReadPosition(this.#last);
    // If this fails, the next message moves the position.
    this.#room.markRead(this.#last).catch(() => {});
  }

  /** @param {number} sequence */
  advanceReadPosition(sequence) {
    this.#read = Math.max(this.#read, sequence);
    this.#team.onChange();
  }

  /**
   * The library retries until its timeout, and the room gets the message only once.
   * @param {Draft} draft
   */
  async send(draft) {
    if (!this.outbox.includes(draft)) this.outbox.push(draft);
    draft.error = undefined;
    this.#team.onChange();
    try {
      // As an attachment, the picture is only for those who may read the room.
      const { parley } = this.#team;
      if (draft.file) draft.picture ??= await parley.upload(draft.file, { room: this.id });
      const { content, replyTo, picture } = draft;
      const data = replyTo || picture ? { replyTo, picture } : undefined;
      draft.sequence = await this.#room.send(content, { data, markRead: true });
      if (this.#known.has(draft.sequence)) this.discard(draft);
    } catch (error) {
      draft.error = error;
    }
    this.#team.onChange();
  }

  /** @param {Draft | undefined} draft */
  discard(draft) {
    this.outbox = this.outbox.filter((each) => each !== draft);
    this.#team.onChange();
  }

  /**
   * @param {Message} message
   * @param {string} content
   */
  async edit(message, content) {
    await this.#whileChanging(message, this.#room.edit(message.sequence, content));
  }

  /** @param {Message} message */
  async delete(message) {
    const picture = pictureOf(message);
    await this.#whileChanging(message, this.#room.deleteMessage(message.sequence));
    if (picture) await this.#team.parley.deleteImage(picture);
  }

  /**
   * @param {Message} message
   * @param {Promise<unknown>} change
   */
  #whileChanging({ sequence }, change) {
    this.changing.add(sequence);
    this.#team.onChange();
    return change.finally(() => {
      this.changing.delete(sequence);
      this.#team.onChange();
    });
  }

  /** @param {Message} message */
  #onMessage(message) {
    const { sequence, username, content } = message;
    // After a restore from a backup, the same numbers may belong to other messages.
    if (message.epoch !== this.#epoch && this.#epoch >= 0) {
      this.#known.clear();
      this.#read = 0;
      this.lastMessage = undefined;
    }
    if (message.gap || message.epoch !== this.#epoch) this.#first = sequence;
    this.#epoch = message.epoch;
    this.#last = sequence;
    this.#keep(message);
    this.typing.stop(username);
    if (username !== this.#team.user) return;
    // The message may arrive before the answer that tells its number.
    this.discard(this.outbox.find((draft) => {
      return draft.sequence ? draft.sequence === sequence : draft.content === content;
    }));
  }

  /**
   * Pages of history and live changes arrive in any order. The highest revision is the current one.
   * @param {Message} message
   */
  #keep(message) {
    const known = this.#known.get(message.sequence);
    if (known && message.revision <= known.revision) return;
    this.#known.set(message.sequence, message);
    if (message.sequence >= (this.lastMessage?.sequence ?? 0)) this.lastMessage = message;
  }
}
