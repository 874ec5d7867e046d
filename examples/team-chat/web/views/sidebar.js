// The lists of rooms and people. On a phone, they take the place of the conversation.

import { post } from "../model/backend.js";
import { authorOf, avatar, byId, drawList, h, icon, showError } from "./dom.js";

/** @typedef {import("../model/team.js").Entry} Entry */

export class Sidebar {
  #team;

  /** @param {import("../model/team.js").Team} team */
  constructor(team) {
    this.#team = team;
    byId("my-avatar").append(avatar(team.user));
    byId("my-name").textContent = team.user;
    byId("back").onclick = () => {
      byId("app").classList.add("shows-lists");
      /** @type {HTMLElement | null} */ (document.querySelector("[aria-current]"))?.focus();
    };
    byId("sign-out").onclick = () => post("sign-out").then(() => location.replace("/"), showError);
  }

  /** @param {import("../model/conversation.js").Conversation | undefined} conversation */
  draw(conversation) {
    const [team, current] = [this.#team, conversation?.entry];
    const rooms = team.rooms
      .filter((room) => room.kind !== "direct")
      .filter((room) => room.kind !== "reminders" || room.lastReadableMessage);
    drawList(byId("rooms"), rooms.map((room) => ({
      key: [room.id],
      create: () => entry(icon(room.kind), room.title, () => show(room.id)),
    })));
    rooms.forEach((room, index) => {
      const status = room.closed ? "closed" : room.kind === "private" ? "private" : "";
      update(byId("rooms").children[index], room, current, status);
    });

    const people = team.people.filter((user) => user !== team.user);
    drawList(byId("people"), people.map((user) => ({
      key: [user],
      create: () => entry(avatar(user), user, () => this.#openDirect(user).catch(showError)),
    })));
    people.forEach((user, index) => {
      const item = byId("people").children[index];
      const isHere = item.classList.toggle("here", Boolean(conversation?.members.includes(user)));
      update(item, team.find("direct", user), current, isHere ? "here" : "");
    });
  }

  /** @param {string} user */
  async #openDirect(user) {
    show(this.#team.find("direct", user)?.id ?? await this.#team.create("open-direct", { user }));
  }
}

/** @param {string} id The ID of a room. */
export function show(id) {
  location.hash = id;
  byId("app").classList.remove("shows-lists");
  // On a phone, focusing the text would cover the messages with the keyboard.
  byId(matchMedia("(hover: none)").matches ? "title" : "text").focus();
  // Redraw even if the address is the same, because the conversation may have been hidden.
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/**
 * @param {Node} symbol
 * @param {string} title
 * @param {() => unknown} onclick
 */
const entry = (symbol, title, onclick) =>
  h("li", {},
    h("button.entry", { onclick },
      symbol,
      h("span.name", {}, h("span", {}, title), h("small")),
      h("span.count")));

/**
 * Changes an entry in place, so that it keeps the focus.
 * @param {Element} item
 * @param {Entry | undefined} room
 * @param {Entry | undefined} current
 * @param {string} status What the symbol shows, for screen readers.
 */
function update(item, room, current, status) {
  const button = item.children[0];
  const [, label, count] = button.children;
  const [name, preview] = label.children;
  const last = room?.lastReadableMessage;
  preview.textContent = last ? `${authorOf(last)}: ${last.content}` : "";
  const unread = room?.badgeCount ?? 0;
  count.textContent = unread > 99 ? "99+" : String(unread || "");
  button.ariaLabel = [name.textContent, status, unread && `${unread} unread`]
    .filter(Boolean).join(", ");
  button.ariaCurrent = room && room.id === current?.id ? "page" : null;
}
