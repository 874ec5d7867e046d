// Chat over HTTP: rooms by their ID, without joining them.

import { call } from "./call.js";
import { ParleyError } from "./errors.js";
import { toChange, toHistoryPage, toReadPosition, toRoomInfo, unsupported } from "./messages.js";
import { build } from "./request.js";
import { Signals } from "./signals.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Chat} Chat
 * @typedef {import("./index.js").Json} Json
 * @typedef {"publish" | "history" | "edit" | "deleteMessage" | "markRead"} MessageMethod
 * @typedef {"signal" | "signalUser" | "signals"} SignalMethod
 */

/**
 * @param {Client} client
 * @returns {Chat}
 */
export function createChat(client) {
  return { ...roomMethods(client), ...messageMethods(client), ...signalMethods(client) };
}

/**
 * @param {Client} client
 * @returns {Omit<Chat, MessageMethod | SignalMethod>}
 */
function roomMethods(client) {
  return {
    async createRoom(name, given) {
      const options = client.check("chat.createRoom", given);
      const { creator, description, users } = options;
      const body =
        { room_name: name, creator_id: creator, description, private: options.private, users };
      return toRoomInfo(await request(client, "room.create", undefined, { body }, options));
    },

    async findRoom(name, given) {
      const options = client.check("chat.findRoom", given);
      if (typeof name !== "string") throw new TypeError("chat.findRoom needs the name of a room.");
      const [found] = await list(client, "room.list", undefined, { name }, options);
      return found && toRoomInfo(found);
    },

    async rooms(given) {
      const options = client.check("chat.rooms", given);
      return (await list(client, "room.list", undefined, {}, options)).map(toRoomInfo);
    },

    async getRoom(room, given) {
      const options = client.check("chat.getRoom", given);
      const parameters = { username: options.user };
      return toRoomInfo(await request(client, "room.get", room, parameters, options));
    },

    async deleteRoom(room, given) {
      const options = client.check("chat.deleteRoom", given);
      await request(client, "room.delete", room, { username: options.user }, options);
    },

    async members(room, given) {
      return await list(client, "room.members", room, {}, client.check("chat.members", given));
    },

    async users(room, given) {
      return await list(client, "room.users", room, {}, client.check("chat.users", given));
    },

    async addUser(room, user, given) {
      await request(client, "room.addUser", room, { user }, client.check("chat.addUser", given));
    },

    async removeUser(room, user, given) {
      const options = client.check("chat.removeUser", given);
      await request(client, "room.removeUser", room, { user }, options);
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
      return await publish(client, room, user, content, client.check("chat.publish", given));
    },

    async history(room, given) {
      const options = client.check("chat.history", given);
      const { before, after, limit, epoch, user: username } = options;
      const parameters = { before, after, limit, epoch, username };
      return toHistoryPage(await request(client, "room.history", room, parameters, options));
    },

    async edit(room, sequence, content, given) {
      return await edit(client, room, sequence, content, client.check("chat.edit", given));
    },

    async deleteMessage(room, sequence, given) {
      const options = client.check("chat.deleteMessage", given);
      return toChange(await request(client, "room.deleteMessage", room, {
        sequence_number: sequence, username: options.user, epoch: options.epoch,
      }, options));
    },

    async markRead(room, user, sequence, given) {
      const options = client.check("chat.markRead", given);
      const body = { username: user, sequence_number: sequence, epoch: options.epoch };
      return toReadPosition(await request(client, "room.markRead", room, { body }, options));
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
    // Nodes do not deduplicate signals, so a retry could deliver one twice.
    const policy = { signal, timeout, isMutation: true, once: true };
    await client.request(build(id, target, { body }), policy).catch(explain(id));
  }

  return {
    async signal(room, username, name, data, given) {
      await send("room.signal", room, { username, name, data }, client.check("chat.signal", given));
    },

    async signalUser(to, username, name, data, given) {
      const options = client.check("chat.signalUser", given);
      await send("user.signal", to, { username, name, data }, options);
    },

    signals: (user, options) => new Signals(client, user, options),
  };
}

/**
 * @param {Client} client
 * @param {string} room
 * @param {string | undefined} username
 * @param {string} content
 * @param {CallOptions & {data?: unknown}} options
 * @returns {Promise<number>}
 */
export async function publish(client, room, username, content, options) {
  const body = { username, content, data: options.data };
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
 * @param {string} id
 * @param {string | undefined} room
 * @param {import("./index.js").RouteParameters} parameters
 * @param {CallOptions} options
 * @returns {Promise<Json>}
 */
function request(client, id, room, parameters, { signal, timeout }) {
  return call(client, id, room, { ...parameters, signal, timeout }).catch(explain(id));
}

/**
 * Fetches all pages of a list.
 * @param {Client} client
 * @param {"room.list" | "room.members" | "room.users"} id
 * @param {string | undefined} room
 * @param {{name?: string}} filter
 * @param {CallOptions & {user?: string}} options
 * @returns {Promise<Json[]>}
 */
async function list(client, id, room, filter, options) {
  const field = { "room.list": "rooms", "room.members": "members", "room.users": "users" }[id];
  const pages = [];
  /** @type {Json} */
  let page;
  do {
    const parameters = { ...filter, username: options.user, after: page?.next };
    page = await request(client, id, room, parameters, options);
    pages.push(page[field]);
  } while ((page.next ?? null) !== null);
  return pages.flat();
}

/**
 * Keeps an older node's 404 for the route from looking like a missing room.
 * @param {string} id
 * @returns {(error: unknown) => never}
 */
function explain(id) {
  return (error) => {
    if (!(error instanceof ParleyError)) throw error;
    const lacksRoute = error.answer?.title === "No such resource" && !error.answer.error_code;
    throw lacksRoute ? unsupported(id, error.node) : error;
  };
}
