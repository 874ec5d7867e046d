// The list of rooms, and one room with its members and history.

import { confirmUser, statusOf, store, stored, tokenUser } from "./access.js";
import { Conversation } from "./conversation.js";
import { element, h } from "./dom.js";
import { number } from "./format.js";
import { discountRequest, parley } from "./nodes.js";
import { action, link, errorMessage, formValue } from "./page.js";
import { badge, card, empty, field, listCard, nodeOption, table } from "./parts.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("../javascript/index.js").RoomInfo} RoomInfo
 * @typedef {import("../javascript/index.js").Message} Message
 */

const ROOMS_PER_PAGE = 50;
/** The list is reloaded every 5 seconds, plus 5 more for every 2,000 rooms. */
const [LIST_INTERVAL, ROOMS_PER_INTERVAL] = [5, 2000];
const MEMBERS_SHOWN = 100;

let chosenName = stored("user");
/** The room entered in the form. Opening a URL alone never creates a room. */
let roomToCreate = "";

const userName = () => tokenUser() || chosenName;

/** @param {Route} route */
export const chatView = (route) => (route.name ? oneRoom(route) : allRooms(route));

/** @param {string} [room] If omitted, the form asks for it. */
function joinForm(room) {
  const onsubmit = action((form) => {
    if (!tokenUser()) store("user", chosenName = formValue(form, "user").trim());
    if (!room) location.hash = link("chat", roomToCreate = formValue(form, "room").trim());
  });
  const name = { required: true, maxlength: 100, pattern: String.raw`.*\S.*` };
  return h("form.row", { onsubmit },
    field("Your name", { ...name, name: "user", value: userName(), readonly: tokenUser() !== "" }),
    !room && field("Room", { ...name, name: "room" }),
    h("button.solid", {}, "Join"));
}

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<RoomInfo>>}
 */
function allRooms(route) {
  const [prefix, from] = [route.query.get("prefix") ?? "", route.query.get("from") ?? ""];
  /** @param {RoomInfo} room */
  const row = (room) => ({
    key: room.id,
    cells: [
      h("a", { href: link("chat", room.name) }, room.name),
      room.description || "–",
      room.creator,
      number(room.memberCount),
    ],
  });
  return {
    title: "Chat",
    // Nodes list rooms in the order of creation, so sorting by name needs all pages.
    interval: LIST_INTERVAL,
    // Not cancellable: browsers log a warning if a WebSocket is closed while connecting.
    async load() {
      await confirmUser(parley.node);
      discountRequest();
      const all = await parley.rooms({ stale: true });
      this.interval = LIST_INTERVAL * (1 + Math.floor(all.length / ROOMS_PER_INTERVAL));
      const rooms = all
        .filter(({ name }) => name.startsWith(prefix) && name >= from)
        .sort((a, b) => (a.name < b.name ? -1 : 1));
      return { items: rooms.slice(0, ROOMS_PER_PAGE), next: rooms[ROOMS_PER_PAGE]?.name ?? "" };
    },
    draw: (page) => [
      card("Join a room", "It is created if it does not exist", joinForm()),
      listCard("Rooms", route, page,
        table(["Room", "Description", "Created by", "#Members"], page.items.map(row)),
        empty("There are no rooms", "Join one above, or from a terminal:",
          `parley chat --user ann --room tea ${nodeOption()}`)),
    ],
  };
}

/**
 * @param {Route} route
 * @returns {import("./page.js").View<Conversation | null>}
 */
function oneRoom({ name }) {
  /** @type {Conversation | null} */
  let conversation = null;
  return {
    title: name,
    async load(signal) {
      await confirmUser(parley.node);
      if (signal.aborted) return conversation;
      if (userName() && conversation?.user !== userName()) {
        conversation?.leave();
        conversation = new Conversation(name, userName());
        conversation.join(roomToCreate === name);
        roomToCreate = "";
      }
      conversation?.resume();
      return conversation;
    },
    draw: (conversation) =>
      conversation ? room(conversation) : card("Join this room", null, joinForm(name)),
    close: () => conversation?.leave(),
  };
}

/** @param {Conversation} conversation */
function room(conversation) {
  const { state, error } = conversation.room ?? {};
  const members = conversation.room?.members ?? [];
  if (statusOf(error) === 404 && conversation.messages.length === 0) {
    return card("Join this room",
      h("button.solid", { onclick: () => conversation.join(true) }, "Create the room"),
      empty("There is no such room", "You can create it."));
  }
  const hasEnded = state === "deleted" || (state === "closed" && statusOf(error) !== 401);
  const stateBadge = state === "joined"
    ? badge(`joined as ${conversation.user}`, "good")
    : badge(state ?? "", state === "connecting" ? "warn" : "bad");
  const onsubmit = action((form) => {
    if (formValue(form, "text").trim()) conversation.submit(formValue(form, "text"));
    form.reset();
    element("log").scrollTop = 0;
  });
  return h("div.room", {},
    card("Messages", h("span", { role: "status" }, stateBadge),
      log(conversation),
      hasEnded
        ? h("p.problem", { role: "alert" }, error ? errorMessage(error) : "The room was deleted.")
        : h("form.row", { onsubmit },
          h("input", {
            name: "text",
            "aria-label": "Message",
            placeholder: `Write to ${conversation.name}`,
            maxlength: 5000,
            autocomplete: "off",
          }),
          h("button.solid", {}, "Send"))),
    card("Members", number(members.length),
      h("ul.members", {}, [...new Set(members)].slice(0, MEMBERS_SHOWN).map((name) =>
        h("li", { key: name }, avatar(name), name))),
      members.length > MEMBERS_SHOWN &&
        h("p.note", {}, `and ${number(members.length - MEMBERS_SHOWN)} more`)));
}

/**
 * The style sheet keeps the log scrolled to the bottom, unless the user has scrolled up.
 * @param {Conversation} conversation
 */
function log(conversation) {
  const { messages } = conversation;
  const isNew = messages.length + conversation.unsent.length === 0 &&
    conversation.room?.state === "joined";
  return h("div.log", { id: "log", role: "log", "aria-label": "Messages", tabindex: 0 },
    h("div", {},
      conversation.canLoadEarlier &&
        h("button.earlier", { onclick: () => conversation.loadEarlier() }, "Show earlier messages"),
      isNew && empty("No messages yet", "Write the first one."),
      messages.map(describeOnce),
      conversation.unsent.map((line) => unsentLine(conversation, line))));
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @type {WeakMap<Message, import("./dom.js").Description>} */
const described = new WeakMap();

/**
 * A busy room is redrawn every frame. `render` skips a description that it has already drawn.
 * @param {Message} message
 */
function describeOnce(message) {
  if (!described.has(message)) described.set(message, describe(message));
  return described.get(message);
}

/** @param {Message} message */
function describe({ id, username, content, timestamp, gap }) {
  const time = new Date(timestamp);
  const format = time.toDateString() === new Date().toDateString() ? clock : calendar;
  return h("div", { key: id },
    gap && h("p.gap", {}, "Messages before this one are no longer kept."),
    messageView(username,
      // A federated cluster may send any string as the timestamp.
      h("time", {}, Number.isNaN(time.getTime()) ? timestamp : format.format(time)),
      content));
}

/**
 * @param {Conversation} conversation
 * @param {import("./conversation.js").Line} line
 */
const unsentLine = (conversation, line) =>
  h("div.unsent", { key: line.key },
    messageView(conversation.user,
      h("span.note", {}, line.error ? "not confirmed" : "sending …"),
      line.text),
    line.error && h("div.buttons", {},
      h("span.problem", {}, line.error),
      conversation.room?.state === "joined" &&
        h("button.small", { onclick: () => void conversation.send(line) }, "Send again"),
      h("button.small", { onclick: () => conversation.discard(line) }, "Discard")));

/**
 * @param {string} name
 * @param {import("./dom.js").Content} note
 * @param {string} text
 */
const messageView = (name, note, text) =>
  h("div.message", {},
    avatar(name),
    h("div", {}, h("b", {}, h("bdi", {}, name)), " ", note, h("p", { dir: "auto" }, text)));

/** @param {string} name */
function avatar(name) {
  const initial = [...name][0]?.toUpperCase();
  const hue = (name.codePointAt(0) ?? 0) % 4;
  return h("span.avatar", { class: `hue${hue}`, "aria-hidden": "true", "data-initial": initial });
}
