// Converts the chat objects of the protocol, which are the same over HTTP and WebSocket.

import { toJSON } from "./arguments.js";
import { ParleyError } from "./errors.js";
import { parseJSON } from "./json.js";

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
    ...ifPresent("changedBy", json.changed_by),
    gap,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").RoomInfo}
 */
export function toRoomInfo(json) {
  const { last_readable_message: readable = json.last_message } = json;
  return {
    id: json.room_id,
    name: json.room_name,
    description: json.description ?? undefined,
    ...ifPresent("data", json.data),
    creator: json.creator_id ?? "",
    memberCount: json.member_count,
    private: json.private === true,
    lastSequence: json.last_sequence_number,
    readSequence: json.read_sequence_number,
    unreadCount: json.unread_count,
    ...ifPresent("badgeCount", json.badge_count),
    ...ifPresent("subscribed", json.subscribed),
    ...toRestriction(json),
    closed: json.closed === true,
    role: json.role ?? "editor",
    lastMessage: json.last_message ? toMessage(json.last_message) : undefined,
    ...ifPresent("lastReadableMessage", readable && toMessage(readable)),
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
    badgeCount: json.badge_count,
  };
}

/**
 * @param {Json} json
 * @returns {import("./index.js").Subscriber}
 */
export function toSubscriber(json) {
  return {
    username: json.username,
    ...toReadPosition(json),
    ...ifPresent("revoked", json.revoked),
    ...toRestriction(json),
    ...ifPresent("followedBy", json.followed_by && toRestriction(json.followed_by)),
  };
}

/**
 * @param {Json} json
 * @returns {Partial<import("./index.js").RestrictionInfo>}
 */
function toRestriction(json) {
  return {
    ...ifPresent("restriction", json.restriction),
    ...ifPresent("restrictedBy", json.restricted_by),
    ...ifPresent("restrictedAt", json.restricted_at),
    ...ifPresent("restrictedUntil", json.restricted_until),
    ...ifPresent("restrictionReason", json.restriction_reason),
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
 * Returns null unless a source has sent the job. The group of such a job is its room, if it has
 * one.
 * @param {Json} json The job as a node delivers it.
 * @returns {import("./index.js").RoomChange | null}
 */
export function toRoomChange({ group, message: data }) {
  if (data?.room_id !== (group ?? null) || !data.source || !data.kind) return null;
  if (!group && !(["image", "gap"].includes(data.kind) && "room_name" in data)) return null;
  const { image_id: id, name, length, owner, room_id: roomId } = data;
  return {
    kind: data.kind,
    source: data.source,
    roomId: roomId ?? "",
    roomName: data.room_name ?? "",
    username: data.username,
    sequence: data.sequence_number,
    revision: data.revision,
    roomDeleted: data.kind === "room_deleted" || data.room_deleted === true,
    ...ifPresent("changedBy", data.changed_by),
    ...ifPresent("image", id && { id, name, length, complete: true, owner, roomId }),
    ...ifPresent("restriction", data.restriction),
    ...ifPresent("at", data.at),
    ...ifPresent("until", data.until),
    ...ifPresent("reason", data.reason),
  };
}

/**
 * An optional property. Even an undefined one would show in a program that compares whole objects.
 * @param {string} name
 * @param {unknown} value
 */
function ifPresent(name, value) {
  return value === undefined || value === null ? {} : { [name]: value };
}

/**
 * Copies a caller's value, which may change before it is sent. Throws if it is not JSON.
 * @param {unknown} data
 */
export function copyData(data) {
  return data === undefined ? undefined : parseJSON(toJSON(data));
}

/**
 * @param {string} room Its name.
 * @param {string} node
 * @param {Json} answer The message that tells of a removal or a ban.
 */
export function removal(room, node, answer) {
  const detail = `The user was ${answer.cause ?? "removed"} from the room "${room}".`;
  return new ParleyError(detail, { status: 403, node, answer });
}
