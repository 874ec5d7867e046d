// Converts the chat objects of the protocol, which are the same over HTTP and WebSocket.

import { toJSON } from "./arguments.js";
import { ParleyError } from "./errors.js";

/** @typedef {import("./index.js").Json} Json */

/**
 * @param {Json} json
 * @returns {import("./index.js").Message}
 */
export function toMessage(json, gap = false) {
  return {
    id: json.message_id,
    username: json.username,
    content: json.content,
    data: json.data,
    sequence: json.sequence_number,
    epoch: json.epoch ?? 0,
    timestamp: json.timestamp,
    revision: json.revision ?? 0,
    editedAt: json.edited_at ?? undefined,
    deleted: json.deleted === true,
    gap,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").RoomInfo}
 */
export function toRoomInfo(json) {
  return {
    id: json.room_id,
    name: json.room_name,
    description: json.description ?? undefined,
    creator: json.creator_id ?? "",
    memberCount: json.member_count,
    private: json.private === true,
    lastSequence: json.last_sequence_number,
    readSequence: json.read_sequence_number,
    unreadCount: json.unread_count,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").HistoryPage}
 */
export function toHistoryPage(json) {
  return {
    messages: json.messages.map((/** @type {Json} */ message) => toMessage(message)),
    hasMore: json.has_more,
    firstSequence: json.history_from,
    lastSequence: json.last_sequence_number,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").Change}
 */
export function toChange(json) {
  return { revision: json.revision, remoteCopies: json.remote_copies === true };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").ReadPosition}
 */
export function toReadPosition(json) {
  return {
    readSequence: json.read_sequence_number,
    lastSequence: json.last_sequence_number,
    unreadCount: json.unread_count,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").Signal}
 */
export function toSignal({ username, name, data }) {
  return { kind: "signal", username, name, data };
}

/**
 * Copies a caller's value, which may change before it is sent. Throws if it is not JSON.
 * @param {unknown} data
 */
export function copyData(data) {
  return data === undefined ? undefined : JSON.parse(toJSON(data));
}

/**
 * @param {string} what
 * @param {string} [node]
 */
export function unsupported(what, node) {
  const detail = `This node does not support ${what}. Update the cluster to version 13.`;
  return new ParleyError(detail, { status: 501, node });
}
