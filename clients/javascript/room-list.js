// Lists and finds rooms over WebSocket, which includes the rooms of other clusters.

import { Channel } from "./channel.js";
import { AttemptError, Conflict, ParleyError } from "./errors.js";
import { removal, toRoomInfo } from "./messages.js";
import { onAbort, race } from "./time.js";

/** @typedef {import("./index.js").Json} Json */

/**
 * It has its own channel, because rooms leave a node without a leader and a stale list need not.
 * @param {import("./client.js").Client} client
 * @param {import("./index.js").CallOptions & {stale?: boolean, user?: string}} options
 */
export function listRooms(client, { signal, timeout, stale, user }) {
  return client.withRetries({ signal, timeout }, async (attempt) => {
    const channel = new Channel(client, attempt);
    onAbort(attempt.signal, () => channel.close());
    await channel.open(attempt.signal, timeout);
    return (await discover(channel, { stale, user }, attempt.signal)).map(toRoomInfo);
  });
}

/**
 * Returns the ID of a room, which is created if the options allow it.
 * @param {Channel} channel
 * @param {string} name
 * @param {import("./index.js").RoomOptions} options
 * @param {AbortSignal} signal
 * @param {(body: Json) => Promise<Json>} post Creates the room over HTTP, where the request has a
 *   key. Without one, an attempt that arrives late could bring back a deleted room.
 * @returns {Promise<string>}
 */
export async function findRoom(channel, name, options, signal, post) {
  const { user, description, watch, create } = options;
  const { node } = channel;
  // Look it up first: a read-only token cannot create rooms.
  const [found] = await discover(channel, { name, user }, signal);
  if (found?.node_address && watch) {
    const detail = `Another cluster hosts the room "${name}", so it can only be joined.`;
    throw new Conflict(detail, { status: 409, node });
  }
  if (found) return found.room_id;
  if (!create || watch) {
    const reader = user === undefined ? "you" : `"${user}"`;
    const detail = `There is no room "${name}" that ${reader} may read. ` +
      "Use chat.createRoom, or join with create: true to create a public room.";
    throw new ParleyError(detail, { status: 404, node });
  }
  try {
    const fields = { room_name: name, creator_id: user, description };
    return (await race(post(fields), signal)).room_id;
  } catch (error) {
    if (error instanceof ParleyError && error.answer?.room_id) return error.answer.room_id;
    throw error;
  }
}

/**
 * Fetches all pages of the room list.
 * @param {Channel} channel
 * @param {{name?: string, user?: string, stale?: boolean}} options
 * @param {AbortSignal} signal
 * @returns {Promise<Json[]>}
 */
async function discover(channel, { name, user: username, stale }, signal) {
  const pages = [];
  /** @type {unknown} */
  let after;
  do {
    const page = await channel.request("discover_rooms", { name, username, after }, signal);
    if (page.outdated && !stale) {
      throw new AttemptError("the node has no leader", { status: 503, refused: true });
    }
    if (name && page.cause) throw removal(name, channel.node, page);
    pages.push(page.rooms);
    after = page.next ?? undefined;
  } while (after !== undefined);
  return pages.flat();
}
