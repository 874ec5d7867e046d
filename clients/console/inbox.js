// A user's rooms by latest message, with their unread counts.

import { h } from "./dom.js";
import { localTime, number, restrictionTerms } from "./format.js";
import { discountRequest, parley } from "./nodes.js";
import { action, formValue, link } from "./page.js";
import { badge, card, empty, field, listCard, revokedBadge, table } from "./parts.js";

/**
 * @typedef {import("../javascript/index.js").RoomInfo} RoomInfo
 * @typedef {import("../javascript/index.js").Message} Message
 */

/** @param {RoomInfo} room */
export const roomLink = (room) => [
  h("a", { href: link("chat", room.name) }, room.name),
  room.private && [" ", badge("private")],
  room.subscribed && [" ", badge("subscribed")],
  room.restriction && [" ", badge(room.restriction, "warn")],
  room.closed && [" ", badge("closed", "warn")],
  room.restriction &&
    h("p.note", {}, restrictionTerms(room.restrictedUntil, room.restrictionReason)),
];

/**
 * A change by somebody else must not pass for the author's words.
 * @param {Message} message
 */
export const changeNote = ({ changedBy, deleted }) =>
  `${deleted ? "deleted" : "edited"} by ${changedBy}`;

/** @param {Message} message */
export const changedByBadge = (message) =>
  message.changedBy !== undefined && h("bdi.badge.warn", {}, changeNote(message));

export function inboxCard() {
  const onsubmit = action((form) => {
    location.hash = link("chat", "", { inbox: formValue(form, "user") });
  });
  return card("Show an inbox", null,
    h("form.row", { onsubmit },
      field("User", { name: "user", required: true }),
      h("button", {}, "Show")));
}

/**
 * @param {import("./page.js").Route} route
 * @param {string} user
 * @returns {import("./page.js").View<import("./parts.js").Page<RoomInfo>>}
 */
export function inboxView(route, user) {
  const [prefix, after] = ["prefix", "from"].map((name) => route.query.get(name) || undefined);
  let isRevoked = false;
  return {
    title: `Inbox of ${user}`,
    // The node sorts the user's rooms for each request.
    interval: 5,
    async load(signal) {
      discountRequest();
      const { rooms, next } = await parley.chat.inbox(user, { prefix, after, signal, timeout: 4 });
      discountRequest();
      const totals = await parley.call("user.badge", user, { prefix, signal, timeout: 4 });
      isRevoked = totals.revoked ?? false;
      return { items: rooms, next: next ?? "" };
    },
    draw: (page) => [
      isRevoked && h("p", {}, revokedBadge(), "This user's tokens are no longer accepted."),
      listCard("Rooms", route, page,
        table(["Room", "Role", "Last message", "#Sent", "#Unread"], page.items.map(row)),
        empty("This inbox is empty", "It has the rooms that the user may read.")),
    ],
  };
}

/** @param {RoomInfo} room */
function row(room) {
  const last = room.lastReadableMessage;
  const text = last?.deleted ? h("i", {}, "deleted") : last?.content.slice(0, 200);
  return {
    key: room.id,
    cells: [
      roomLink(room),
      room.role === "editor" ? "–" : badge(room.role),
      last
        ? h("span.excerpt", {},
          h("b", {}, h("bdi", {}, last.username)), " ", changedByBadge(last), h("bdi", {}, text))
        : "–",
      last ? localTime(last.timestamp) : "–",
      room.badgeCount ? badge(number(room.badgeCount), "accent") : "0",
    ],
  };
}
