// The lists of rooms and people. On a phone, they take the place of the conversation.

import { post } from "../model/backend.js";
import { avatar, byId, drawList, h, icon, showError } from "./dom.js";

/** @typedef {import("../model/conversation.js").Conversation} Conversation */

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

  /** @param {Conversation | undefined} current */
  draw(current) {
    const team = this.#team;
    const rooms = [...team.conversations.values()]
      .filter(({ kind, lastMessage }) => kind !== "direct" && (kind !== "reminders" || lastMessage))
      .sort((a, b) => activity(b) - activity(a));
    drawList(byId("rooms"), rooms.map((room) => ({
      key: [room.id],
      create: () => entry(icon(room.kind), room.title, () => show(room.id)),
    })));
    rooms.forEach((room, index) => {
      const status = room.isClosed ? "closed" : room.kind === "private" ? "private" : "";
      update(byId("rooms").children[index], room, current, status);
    });

    const people = team.people.filter((user) => user !== team.user);
    drawList(byId("people"), people.map((user) => ({
      key: [user],
      create: () => entry(avatar(user), user, () => this.#openDirect(user).catch(showError)),
    })));
    people.forEach((user, index) => {
      const item = byId("people").children[index];
      item.classList.toggle("online", team.isOnline(user));
      update(item, team.find("direct", user), current, team.isOnline(user) ? "online" : "");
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
 * New messages reorder the rooms, so the order of the inbox itself would not last.
 * @param {Conversation} conversation
 */
const activity = ({ lastMessage }) => (lastMessage ? Date.parse(lastMessage.timestamp) : 0);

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
 * @param {Conversation | undefined} conversation
 * @param {Conversation | undefined} current
 * @param {string} status What the symbol shows, for screen readers.
 */
function update(item, conversation, current, status) {
  const button = item.children[0];
  const [, label, count] = button.children;
  const [name, preview] = label.children;
  const last = conversation?.lastMessage;
  preview.textContent = last ? `${last.username}: ${last.content}` : "";
  const unread = conversation?.unreadCount ?? 0;
  count.textContent = unread > 99 ? "99+" : String(unread || "");
  button.ariaLabel = [name.textContent, status, unread && `${unread} unread`]
    .filter(Boolean).join(", ");
  button.ariaCurrent = conversation && conversation === current ? "page" : null;
}
