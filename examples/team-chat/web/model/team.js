// What the signed-in user sees of the team: the rooms of the live inbox, and the people.

import { Parley } from "../parley.js";
import { fetchToken, post } from "./backend.js";
import { Conversation } from "./conversation.js";

/**
 * @typedef {"channel" | "public" | "private" | "direct" | "reminders"} Kind
 * @typedef {import("../parley.js").RoomInfo & {kind: Kind, title: string}} Entry
 */

/** The name under which the backend writes. See tokens.py. */
export const BOT = "Team Bot";

export class Team {
  /** @type {Entry[]} The most recently active room is first. */
  rooms = [];
  /** @type {string[]} */
  people = [];
  /** The library has given up, for example because the user's tokens were revoked. */
  isClosed = false;
  /** @type {Map<string, Conversation>} The one that is shown, and those that are still sending. */
  #open = new Map();
  /** @type {string | undefined} */
  #newestUser;
  #onInbox = () => {};

  /**
   * @param {import("./backend.js").Session} session
   * @param {{onChange: () => void, onError: (error: unknown) => void}} handlers
   */
  constructor(session, { onChange, onError }) {
    this.user = session.user;
    this.onChange = onChange;
    this.onError = onError;
    const token = () => fetchToken(this.user);
    this.parley = new Parley(session.nodes, { token, reuseToken: true, timeout: 120 });
    this.inbox = this.parley.chat.liveInbox(this.user, { prefix: "team/" });
    this.#follow().catch(onError).finally(() => {
      this.inbox.close();
      this.isClosed = true;
      onChange();
    });
  }

  get hasUnsentMessages() {
    return [...this.#open.values()].some(({ outbox }) => outbox.length > 0);
  }

  /**
   * @param {Kind} kind
   * @param {string} title
   */
  find(kind, title) {
    return this.rooms.find((each) => each.kind === kind && each.title === title);
  }

  /**
   * Joins this room, or else general, and leaves the others.
   * @param {string} id
   */
  open(id) {
    const room = this.rooms.find((each) => each.id === id) ?? this.find("channel", "general");
    for (const each of this.#open.values()) {
      if (each.entry.id !== room?.id && !each.isBusy) this.#close(each);
    }
    if (room && !this.#open.has(room.id)) this.#open.set(room.id, new Conversation(this, room));
    return room && this.#open.get(room.id);
  }

  /**
   * Asks the backend for a room or a direct conversation. Returns its ID once the inbox has it.
   * @param {"create-room" | "open-direct"} action
   * @param {object} fields
   * @returns {Promise<string>}
   */
  async create(action, fields) {
    const { room } = await post(action, fields);
    while (!this.rooms.some(({ id }) => id === room)) {
      await new Promise((resolve) => this.#onInbox = () => resolve(undefined));
    }
    return room;
  }

  /** The most recently active public rooms, except those from which the user is banned. */
  async publicRooms() {
    const page = await this.parley.chat.inbox(this.user, { prefix: "team/public/", limit: 100 });
    return page.rooms.map((room) => toEntry(room, this.user));
  }

  async #follow() {
    for await (const _ of this.inbox) {
      this.rooms = this.inbox.rooms.map((room) => toEntry(room, this.user));
      for (const each of this.#open.values()) {
        const entry = this.rooms.find(({ id }) => id === each.entry.id);
        if (entry) each.entry = entry;
        else if (each.entry.private) this.onError(`You are no longer in ${each.entry.title}.`);
        // If the user was removed and added again, the next draw joins anew.
        if (!entry || each.hasEnded) this.#close(each);
      }
      this.#loadPeople().catch(this.onError);
      this.#onInbox();
      this.onChange();
    }
  }

  /** The users of general are the team. Each sign-up changes its `data`, and so the inbox. */
  async #loadPeople() {
    const general = this.find("channel", "general");
    const newest = general?.data?.newest_user ?? "";
    if (!general || newest === this.#newestUser) return;
    this.#newestUser = newest;
    const people = await this.parley.chat.users(general.id).catch((error) => {
      this.#newestUser = undefined;
      throw error;
    });
    if (newest === this.#newestUser) this.people = people.sort();
    this.onChange();
  }

  /** @param {Conversation} conversation */
  #close(conversation) {
    conversation.close();
    this.#open.delete(conversation.entry.id);
  }
}

/**
 * @param {import("../parley.js").RoomInfo} room
 * @param {string} user
 * @returns {Entry}
 */
function toEntry(room, user) {
  const [, kind, ...parts] = room.name.split("/");
  const other = parts.find((name) => name !== user) ?? user;
  const title = kind === "direct" ? other : kind === "reminders" ? "Reminders" : parts.join("/");
  return { ...room, kind: /** @type {Kind} */ (kind), title };
}
