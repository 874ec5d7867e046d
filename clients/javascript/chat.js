// Chat over HTTP: rooms by their ID, without joining them.

import { checkOptions, kindOf, readOptions } from "./arguments.js";
import { call } from "./call.js";
import { LiveInbox } from "./inbox.js";
import { pages, unlessUnknown } from "./jobs.js";
import { badgeCounts } from "./many.js";
import {
  toChange, toHistoryPage, toMessage, toReadPosition, toRoomInfo, toSubscriber,
} from "./messages.js";
import { build } from "./request.js";
import { Signals } from "./signals.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Chat} Chat
 * @typedef {import("./index.js").Json} Json
 * @typedef {"publish" | "message" | "history" | "edit" | "deleteMessage" | "markRead"
 * } MessageMethod
 * @typedef {"members" | "users" | "roles" | "addUser" | "removeUser"} UserMethod
 * @typedef {"subscribe" | "unsubscribe" | "subscribers" | "mute" | "ban" | "unrestrict" |
 *   "restrictions" | "restrictedUsers"} PublicRoomMethod
 * @typedef {"signal" | "signalUser" | "signals"} SignalMethod
 */

/**
 * @param {Client} client
 * @returns {Chat}
 */
export function createChat(client) {
  return {
    ...roomMethods(client),
    ...userMethods(client),
    ...publicRoomMethods(client),
    ...messageMethods(client),
    ...signalMethods(client),
  };
}

/**
 * @param {Client} client
 * @returns {Omit<Chat, UserMethod | PublicRoomMethod | MessageMethod | SignalMethod>}
 */
function roomMethods(client) {
  return {
    async createRoom(name, given) {
      return await createRoom(client, name, checkOptions("chat.createRoom", given));
    },

    async updateRoom(room, given) {
      const { description, data, user, ...options } = checkOptions("chat.updateRoom", given);
      const body = { description, data, username: user };
      await request(client, "room.update", room, { body }, options);
    },

    async findRoom(name, given) {
      const options = checkOptions("chat.findRoom", given);
      if (typeof name !== "string") throw new TypeError("chat.findRoom needs the name of a room.");
      const [found] = await list(client, "room.list", undefined, { name }, options);
      return found && toRoomInfo(found);
    },

    async rooms(given) {
      const options = checkOptions("chat.rooms", given);
      return (await list(client, "room.list", undefined, {}, options)).map(toRoomInfo);
    },

    async inbox(user, given) {
      const { prefix, listed, limit, after, ...options } = checkOptions("chat.inbox", given);
      const parameters = { prefix, listed: listed || undefined, limit, after };
      const page = await request(client, "user.inbox", user, parameters, options);
      return { rooms: page.rooms.map(toRoomInfo), next: page.next ?? undefined };
    },

    async badgeCounts(users, given) {
      const options = checkOptions("chat.badgeCounts", given);
      return await badgeCounts(client, users, options);
    },

    liveInbox: (user, options) => new LiveInbox(client, user, options),

    async getRoom(room, given) {
      const options = checkOptions("chat.getRoom", given);
      const parameters = { username: options.user };
      return toRoomInfo(await request(client, "room.get", room, parameters, options));
    },

    async deleteRoom(room, given) {
      const options = checkOptions("chat.deleteRoom", given);
      await request(client, "room.delete", room, { username: options.user }, options);
    },

    async closeRoom(room, given) {
      await request(client, "room.close", room, {}, checkOptions("chat.closeRoom", given));
    },

    async reopenRoom(room, given) {
      await request(client, "room.reopen", room, {}, checkOptions("chat.reopenRoom", given));
    },
  };
}

/**
 * @param {Client} client
 * @returns {Pick<Chat, UserMethod>}
 */
function userMethods(client) {
  return {
    async members(room, given) {
      return await list(client, "room.members", room, {}, checkOptions("chat.members", given));
    },

    async users(room, given) {
      return await list(client, "room.users", room, {}, checkOptions("chat.users", given));
    },

    async roles(room, given) {
      const all = await allPages(client, "room.users", room, {}, checkOptions("chat.roles", given));
      const roles = new Map(all.flatMap((page) => Object.entries(page.roles ?? {})));
      const users = all.flatMap((page) => page.users);
      return new Map(users.map((user) => [user, roles.get(user) ?? "editor"]));
    },

    async addUser(room, user, given) {
      const { role, ...options } = checkOptions("chat.addUser", given);
      await request(client, "room.addUser", room, { user, role }, options);
    },

    async removeUser(room, user, given) {
      const options = checkOptions("chat.removeUser", given);
      await request(client, "room.removeUser", room, { user }, options);
    },
  };
}

/**
 * @param {Client} client
 * @returns {Pick<Chat, PublicRoomMethod>}
 */
function publicRoomMethods(client) {
  /**
   * @param {PublicRoomMethod} method
   * @param {string} id
   * @returns {Chat["subscribe"]}
   */
  const change = (method, id) => async (room, user, given) => {
    await request(client, id, room, { user }, checkOptions(`chat.${method}`, given));
  };

  /**
   * @param {"mute" | "ban"} method
   * @param {import("./index.js").Restriction} restriction
   * @returns {Chat["mute"]}
   */
  const restrict = (method, restriction) => async (room, user, given) => {
    const { duration, reason, ...options } = checkOptions(`chat.${method}`, given);
    const body = reason === undefined || reason === null ? undefined : { reason };
    await request(client, "room.restrict", room, { user, restriction, duration, body }, options);
  };

  /**
   * @param {PublicRoomMethod} method
   * @param {"subscribers" | "restrictions"} kind
   * @returns {Chat["subscribers"]}
   */
  const roster = (method, kind) =>
    async function* (room, given) {
      const options = checkOptions(`chat.${method}`, given);
      for await (const page of pages(client, `room.${kind}`, room, options)) {
        yield* page[kind].map(toSubscriber);
      }
    };

  return {
    subscribe: change("subscribe", "room.subscribe"),
    unsubscribe: change("unsubscribe", "room.unsubscribe"),
    subscribers: roster("subscribers", "subscribers"),
    mute: restrict("mute", "muted"),
    ban: restrict("ban", "banned"),
    unrestrict: change("unrestrict", "room.unrestrict"),
    restrictedUsers: roster("restrictedUsers", "restrictions"),

    async restrictions(room, given) {
      const options = checkOptions("chat.restrictions", given);
      const all = await allPages(client, "room.restrictions", room, {}, options);
      const entries = all.flatMap((page) => page.restrictions);
      return new Map(entries.map(({ username, restriction }) => [username, restriction]));
    },
  };
}

/**
 * @param {Client} client
 * @returns {Pick<Chat, MessageMethod>}
 */
function messageMethods(client) {
  return {
    async publish(room, user, content, given) {
      return await publish(client, room, user, content, checkOptions("chat.publish", given));
    },

    async message(room, sequence, given) {
      return await getMessage(client, room, sequence, checkOptions("chat.message", given));
    },

    async history(room, given) {
      const options = checkOptions("chat.history", given);
      const { before, after, limit, epoch, user: username } = options;
      const parameters = { before, after, limit, epoch, username };
      return toHistoryPage(await request(client, "room.history", room, parameters, options));
    },

    async edit(room, sequence, content, given) {
      return await edit(client, room, sequence, content, checkOptions("chat.edit", given));
    },

    async deleteMessage(room, sequence, given) {
      const options = checkOptions("chat.deleteMessage", given);
      return toChange(await request(client, "room.deleteMessage", room, {
        sequence_number: sequence, username: options.user, epoch: options.epoch,
      }, options));
    },

    async markRead(room, user, sequence, given) {
      return await markRead(client, room, user, sequence, checkOptions("chat.markRead", given));
    },
  };
}

/**
 * @param {Client} client
 * @returns {Pick<Chat, SignalMethod>}
 */
function signalMethods(client) {
  /**
   * @param {"room.signal" | "user.signal"} id
   * @param {string} target
   * @param {object} body
   * @param {CallOptions} options
   */
  async function send(id, target, body, { signal, timeout }) {
    await client.request(build(id, target, { body }), { signal, timeout });
  }

  return {
    async signal(room, username, name, data, given) {
      await send("room.signal", room, { username, name, data }, checkOptions("chat.signal", given));
    },

    async signalUser(to, username, name, data, given) {
      const options = checkOptions("chat.signalUser", given);
      await send("user.signal", to, { username, name, data }, options);
    },

    /**
     * @param {string} user
     * @param {CallOptions} [options]
     */
    signals: (user, options) => new Signals(client, user, options),
  };
}

/**
 * @param {Client} client
 * @param {string} name
 * @param {import("./index.js").CreateRoomOptions} options
 */
async function createRoom(client, name, options) {
  const { creator, description, users } = options;
  const roles = options.roles instanceof Map
    ? options.roles
    : new Map(Object.entries(readOptions("roles", options.roles)));
  for (const [user, role] of roles) {
    if (typeof role === "string") continue;
    throw new TypeError(`The role of "${user}" must be a string, not ${kindOf(role)}.`);
  }
  const body = {
    room_name: name,
    creator_id: creator,
    description,
    data: options.data,
    private: options.private,
    users,
    roles: roles.size > 0 ? Object.fromEntries(roles) : undefined,
  };
  return toRoomInfo(await request(client, "room.create", undefined, { body }, options));
}

/**
 * @param {Client} client
 * @param {string} room
 * @param {string | undefined} username
 * @param {string} content
 * @param {CallOptions & {data?: unknown, markRead?: boolean, clientMessageId?: string}} options
 * @returns {Promise<number>}
 */
export async function publish(client, room, username, content, options) {
  const { data, markRead, clientMessageId: client_message_id } = options;
  const body = { username, content, data, mark_read: markRead || undefined, client_message_id };
  return (await request(client, "room.publish", room, { body }, options)).sequence_number;
}

/**
 * @param {Client} client
 * @param {string} room
 * @param {number} sequence
 * @param {string | undefined} content
 * @param {CallOptions & {user?: string, data?: unknown, epoch?: number}} options
 */
export async function edit(client, room, sequence, content, options) {
  const body = { username: options.user, content, data: options.data, epoch: options.epoch };
  const parameters = { sequence_number: sequence, body };
  return toChange(await request(client, "room.edit", room, parameters, options));
}

/**
 * @param {Client} client
 * @param {string} room
 * @param {string | undefined} username
 * @param {number} sequence
 * @param {CallOptions & {epoch?: number}} options
 */
export async function markRead(client, room, username, sequence, options) {
  const body = { username, sequence_number: sequence, epoch: options.epoch };
  return toReadPosition(await request(client, "room.markRead", room, { body }, options));
}

/**
 * @param {Client} client
 * @param {string} room
 * @param {number} sequence
 * @param {import("./index.js").UserOptions} options
 */
async function getMessage(client, room, sequence, options) {
  const parameters = { sequence_number: sequence, username: options.user };
  const json = await unlessUnknown(request(client, "room.message", room, parameters, options));
  return json ? toMessage(json) : undefined;
}

/**
 * A restore keeps the numbers of the messages that its jobs refer to, so no epoch is needed.
 * @param {Client} client
 * @param {import("./index.js").RoomChange | null} change
 * @param {CallOptions} options
 */
export async function* affectedMessages(client, change, options) {
  if (change && ["message", "edited", "deleted"].includes(change.kind)) {
    const message = await getMessage(client, change.roomId, change.sequence, options);
    if (message) yield message;
  }
  if (change?.kind !== "gap" || !change.roomId) return;
  for (let after = change.sequence - 1, last = Infinity; after < last;) {
    const range = { after, limit: Math.min(last - after, 200) };
    const page = request(client, "room.history", change.roomId, range, options);
    const json = await unlessUnknown(page);
    if (!json?.messages.length) return;
    // Later messages get jobs of their own, and a busy room must not keep the handler forever.
    last = Math.min(last, json.last_sequence_number);
    after = json.messages.at(-1).sequence_number;
    yield* toHistoryPage(json).messages;
  }
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {string | undefined} room
 * @param {import("./index.js").RouteParameters} parameters
 * @param {CallOptions} options
 * @returns {Promise<Json>}
 */
function request(client, id, room, parameters, { signal, timeout }) {
  return call(client, id, room, { ...parameters, signal, timeout });
}

/**
 * The items of all pages.
 * @param {Parameters<typeof allPages>} query
 * @returns {Promise<Json[]>}
 */
async function list(...query) {
  return (await allPages(...query)).flatMap((page) => page.rooms ?? page.members ?? page.users);
}

/**
 * @param {Client} client
 * @param {"room.list" | "room.members" | "room.users" | "room.restrictions"} id
 * @param {string | undefined} room
 * @param {{name?: string}} filter
 * @param {CallOptions & {user?: string}} options
 * @returns {Promise<Json[]>}
 */
async function allPages(client, id, room, filter, options) {
  const pages = [];
  /** @type {Json} */
  let page;
  do {
    const parameters = { ...filter, username: options.user, after: page?.next };
    page = await request(client, id, room, parameters, options);
    pages.push(page);
  } while ((page.next ?? null) !== null);
  return pages;
}
