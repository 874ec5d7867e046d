// What the signed-in user sees of the team: the conversations, the people, and who is online.

import { Parley } from "../parley.js";
import { post } from "./backend.js";
import { Conversation } from "./conversation.js";

/**
 * @typedef {import("../parley.js").ReadEvent} ReadEvent
 * @typedef {import("../parley.js").RoomEvent} RoomEvent
 */

/** The name under which the backend writes. See tokens.py. */
export const BOT = "Team Bot";
/** In milliseconds. It makes up for lost signals. */
const RELOAD_INTERVAL = 30_000;

export class Team {
  /** @type {Map<string, Conversation>} Keyed by the ID of the room. */
  conversations = new Map();
  /** @type {string[]} */
  people = [];
  #lobby;
  #reloading = Promise.resolve();

  /**
   * @param {import("./backend.js").Session} session
   * @param {{onChange: () => void, onError: (error: unknown) => void}} handlers
   */
  constructor(session, { onChange, onError }) {
    this.user = session.user;
    this.onChange = onChange;
    this.onError = onError;
    this.parley = new Parley(session.nodes, { token: () => session.token(), timeout: 120 });
    let wasConnected = false;
    this.#lobby = this.parley.room("team/lobby", {
      user: this.user,
      create: false,
      history: 0,
      onChange: () => {
        if (this.isConnected && !wasConnected) this.reload();
        wasConnected = this.isConnected;
        onChange();
      },
    });
    this.#reloadOn(this.#lobby.events());
    this.#reloadOn(this.parley.chat.signals(this.user, { readPositions: true }));
    setInterval(() => this.isConnected && this.reload(), RELOAD_INTERVAL);
  }

  get isConnected() {
    return this.#lobby.state === "joined";
  }

  /** The library has given up, for example because the user's tokens were revoked. */
  get isClosed() {
    return this.#lobby.state === "closed" || this.#lobby.state === "deleted";
  }

  get hasUnsentMessages() {
    return [...this.conversations.values()].some(({ outbox }) => outbox.length > 0);
  }

  get general() {
    return this.find("public", "general");
  }

  /**
   * @param {Conversation["kind"]} kind
   * @param {string} title
   */
  find(kind, title) {
    return [...this.conversations.values()]
      .find((each) => each.kind === kind && each.title === title);
  }

  /** @param {string} user */
  isOnline(user) {
    return this.#lobby.members.includes(user);
  }

  /**
   * Asks the backend to create a room or a direct conversation, and returns its ID.
   * @param {"create-room" | "open-direct"} action
   * @param {object} fields
   * @returns {Promise<string>}
   */
  async create(action, fields) {
    const { room } = await post(action, fields);
    await this.reload();
    return room;
  }

  /** One at a time, so that an older list never replaces a newer one. */
  reload() {
    return this.#reloading = this.#reloading.then(() => this.#load()).catch(this.onError);
  }

  async #load() {
    await this.#lobby.joined();
    const { chat } = this.parley;
    const [rooms, people] = await Promise.all([this.#inbox(), chat.users(String(this.#lobby.id))]);
    this.people = people.sort();
    for (const room of rooms) {
      if (!/^team\/(public|private|direct|reminders)\//.test(room.name)) continue;
      const known = this.conversations.get(room.id);
      if (known) known.update(room);
      else this.#follow(new Conversation(this, room));
    }
    this.onChange();
  }

  /** The user's rooms, each with its last message and read position. */
  async #inbox() {
    const rooms = [];
    /** @type {string | undefined} */
    let after;
    do {
      const page = await this.parley.chat.inbox(this.user, { prefix: "team/", limit: 100, after });
      rooms.push(...page.rooms);
      after = page.next;
    } while (after);
    return rooms;
  }

  /** @param {Conversation} conversation */
  async #follow(conversation) {
    this.conversations.set(conversation.id, conversation);
    await conversation.run().catch(this.onError);
    this.conversations.delete(conversation.id);
    this.onChange();
  }

  /** @param {AsyncIterable<RoomEvent | ReadEvent>} events */
  async #reloadOn(events) {
    try {
      for await (const event of events) {
        // Any user can send a signal, but only the backend can send one under its name.
        if (event.kind === "signal" && event.username === BOT) this.reload();
        if (event.kind === "read") {
          this.conversations.get(event.roomId)?.advanceReadPosition(event.readSequence);
        }
      }
    } catch (error) {
      this.onError(error);
    }
  }
}
