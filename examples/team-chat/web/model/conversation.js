// A room that the user has open: its messages, who else is there, and what the user is sending.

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
  #team;
  #room;
  /** @type {Map<number, Message>} Also holds quoted and changed messages before `#first`. */
  #known = new Map();
  /** The messages from `#first` to `#last` are shown. */
  #first = Infinity;
  #last = 0;
  #epoch = -1;
  #read;
  #oldestKept = 1;
  /** @type {Set<number>} */
  #requestedQuotes = new Set();

  /**
   * @param {import("./team.js").Team} team
   * @param {import("./team.js").Entry} entry The team keeps it current.
   */
  constructor(team, entry) {
    const { parley, user, onChange } = team;
    this.entry = entry;
    this.#team = team;
    this.#read = entry.readSequence ?? 0;
    this.#room = parley.room(entry.name, { user, history: PAGE_SIZE, onChange });
    this.typing = new Typing(this.#room, onChange);
    this.#follow().catch((error) => {
      // The inbox reports a removal from a private room.
      if (!(error instanceof ParleyError && error.status === 403)) team.onError(error);
      else if (error.reason === "banned") team.onError(`You are banned from ${entry.title}.`);
    });
  }

  get mayWrite() {
    return !this.entry.closed && this.entry.role !== "reader" && !this.entry.restriction;
  }

  get isBusy() {
    return this.outbox.length > 0 || this.changing.size > 0;
  }

  get hasEnded() {
    return this.#room.state === "closed";
  }

  /** The users who have this conversation open. */
  get members() {
    return this.#room.members;
  }

  close() {
    this.#room.close();
  }

  get messages() {
    const shown = [];
    for (let sequence = this.#first; sequence <= this.#last; sequence++) {
      const message = this.#known.get(sequence);
      if (message) shown.push(message);
    }
    return shown;
  }

  get hasEarlier() {
    return this.#first > this.#oldestKept && this.#first <= this.#last;
  }

  async loadEarlier() {
    const before = this.#first;
    const page = await this.#team.parley.chat.history(this.entry.id, { before, limit: PAGE_SIZE });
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
    const { found } = await post("search", { room: this.entry.id, words });
    const { chat } = this.#team.parley;
    const messages = await Promise.all(found.map((each) => chat.message(this.entry.id, each)));
    return messages.flatMap((message) => (message && !message.deleted ? [message] : []));
  }

  /** Over HTTP, it also completes if the user leaves. After a failure, the next draw retries. */
  markRead() {
    if (this.#read >= this.#last) return;
    this.#read = this.#last;
    const { parley, user } = this.#team;
    parley.chat.markRead(this.entry.id, user, this.#read, { epoch: this.#epoch })
      .catch(() => this.#read = 0);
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
      if (draft.file) draft.picture ??= await parley.upload(draft.file, { room: this.entry.id });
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

  async #follow() {
    for await (const event of this.#room.events()) {
      if (event.kind === "message") this.#onMessage(event.message);
      else if (event.kind === "edited" || event.kind === "deleted") this.#keep(event.message);
      else if (event.kind === "signal") this.typing.onSignal(event);
      this.#team.onChange();
    }
  }

  /** @param {Message} message */
  #onMessage(message) {
    const { sequence, username, content } = message;
    // After a restore from a backup, the same numbers may belong to other messages.
    if (message.epoch !== this.#epoch && this.#epoch >= 0) {
      this.#known.clear();
      this.#read = 0;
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
    if (!known || message.revision > known.revision) this.#known.set(message.sequence, message);
  }
}
