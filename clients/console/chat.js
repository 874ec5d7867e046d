// The list of rooms, and one room with its history, attachments and users.

import { Conflict } from "../javascript/index.js";
import { confirmUser, statusOf, store, stored, tokenUser } from "./access.js";
import { Conversation, visit } from "./conversation.js";
import { element, h } from "./dom.js";
import { number } from "./format.js";
import { Attachments } from "./images.js";
import { changedByBadge, inboxCard, inboxView, roomLink } from "./inbox.js";
import {
  discountRequest, hasAttachmentLists, hasChatRoutes, hasRestrictions, hasRoles, parley,
} from "./nodes.js";
import { action, confirmed, link, errorMessage, formValue } from "./page.js";
import { badge, card, empty, field, listCard, longText, nodeOption, table } from "./parts.js";
import { loadRestrictions, restrictionCard } from "./restrictions.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("../javascript/index.js").RoomInfo} RoomInfo
 * @typedef {import("../javascript/index.js").Message} Message
 * @typedef {import("../javascript/index.js").Role} Role
 */

const ROOMS_PER_PAGE = 50;
/** The list is reloaded every 5 seconds, plus 5 more for every 2,000 rooms. */
const [LIST_INTERVAL, ROOMS_PER_INTERVAL] = [5, 2000];
const MEMBERS_SHOWN = 100;

let chosenName = stored("user");

const userName = () => tokenUser() || chosenName;

/** @param {Route} route */
export function chatView(route) {
  const user = route.query.get("inbox");
  if (route.name) return oneRoom(route);
  return user ? inboxView(route, user) : allRooms(route);
}

const NAME = { required: true, maxlength: 100, pattern: String.raw`.*\S.*` };

const nameField = () =>
  field("Your name", { ...NAME, name: "user", value: userName(), readonly: tokenUser() !== "" });

/** @param {HTMLFormElement} form */
function chooseName(form) {
  if (!tokenUser()) store("user", chosenName = formValue(form, "user").trim());
}

/** @param {string} verb */
const nameForm = (verb) =>
  h("form.row", { key: "name", onsubmit: action(chooseName) },
    nameField(),
    h("button.solid", {}, verb));

/**
 * Only forms create rooms. Opening a URL never does.
 * @param {string} name
 */
async function createIfMissing(name) {
  if ((await parley.rooms()).some((room) => room.name === name)) return;
  if (!hasChatRoutes()) return await visit(name, { user: userName() }, (room) => room.joined());
  await parley.chat.createRoom(name, { creator: userName() }).catch((error) => {
    if (!(error instanceof Conflict)) throw error;
  });
}

function roomForm() {
  const onsubmit = action(async (form) => {
    const name = formValue(form, "room").trim();
    chooseName(form);
    await createIfMissing(name);
    location.hash = link("chat", name);
  });
  return h("form.row", { onsubmit },
    nameField(),
    field("Room", { ...NAME, name: "room" }),
    h("button.solid", {}, "Open"));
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
      roomLink(room),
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
      h("div.halves", {},
        card("Open a room", "It is created if it does not exist", roomForm()),
        hasRoles() && inboxCard()),
      listCard("Rooms", route, page,
        table(["Room", "Description", "Created by", "#Online"], page.items.map(row)),
        empty("There are no rooms", "Open one above, or from a terminal:",
          `parley chat --user ann --room tea ${nodeOption()}`)),
    ],
  };
}

/**
 * @param {Route} route
 * @returns {import("./page.js").View<Conversation>}
 */
function oneRoom(route) {
  const conversation = new Conversation(route.name);
  const attachments = new Attachments(route);
  /** @type {Map<string, Role> | undefined} Who may use the room, if it is private. */
  let roles;
  /** @type {RoomInfo | undefined} Polled, because older nodes announce no changes. */
  let info;
  /** @type {import("./restrictions.js").Page | undefined} */
  let restrictions;
  return {
    title: route.name,
    async load(signal) {
      await confirmUser(parley.node);
      if (signal.aborted) return conversation;
      conversation.resume(userName());
      const { id = "", state, private: isPrivate } = conversation.room ?? {};
      if (isPrivate && state === "joined") {
        discountRequest();
        roles = await parley.chat.roles(id, { signal, timeout: 4 });
      }
      if (state === "joined" && !conversation.mustJoin && hasRoles()) {
        discountRequest();
        info = await parley.chat.getRoom(id, { signal, timeout: 4 });
        if (hasAttachmentLists()) await attachments.load(id, signal);
        // A token that may not list the attachments is not a moderator's.
        const canRestrict = !isPrivate && hasRestrictions() && attachments.isListed;
        restrictions = canRestrict ? await loadRestrictions(id, signal) : undefined;
      }
      return conversation;
    },
    draw: () => room(conversation, roles, info, attachments, restrictions),
    close() {
      conversation.leave();
      attachments.close();
    },
  };
}

/**
 * @param {Conversation} conversation
 * @param {Map<string, Role> | undefined} roles
 * @param {RoomInfo | undefined} info
 * @param {Attachments} attachments
 * @param {import("./restrictions.js").Page | undefined} restrictions
 */
function room(conversation, roles, info, attachments, restrictions) {
  if (!conversation.room) {
    return card("Join this room", "It cannot be watched without joining", nameForm("Join"));
  }
  const { id = "", state, error, members } = conversation.room;
  if (statusOf(error) === 404 && conversation.messages.length === 0) return noRoom(conversation);
  const hasEnded = state === "deleted" || (state === "closed" && statusOf(error) !== 401);
  const stateBadge = state === "joined"
    ? badge(conversation.mustJoin ? `joined as ${conversation.user}` : "watching", "good")
    : badge(state, state === "connecting" ? "warn" : "bad");
  const messages = card("Messages",
    h("div.buttons", {},
      conversation.room.private && badge("private"),
      conversation.room.restriction && badge(conversation.room.restriction, "warn"),
      h("span", { role: "status" }, stateBadge),
      info && !hasEnded &&
        h("button.small", { onclick: action(() => setClosed(id, !info.closed)) },
          info.closed ? "Reopen the room" : "Close the room")),
    // Each message has a button, which a keyboard would have to pass.
    h("button.skip", { onclick: () => element("after-log").focus() }, "Skip the messages"),
    log(conversation),
    h("div", { id: "after-log", tabindex: -1 },
      hasEnded
        ? h("p.problem", { role: "alert" }, error ? errorMessage(error) : "The room was deleted.")
        : info?.closed
        ? h("p.notice.warn", {}, h("b", {}, "This room is closed. "), "Nobody can write in it.")
        : userName() ? composer(conversation) : nameForm("Write")));
  return h("div.room", {},
    h("div.view", {}, messages, !hasEnded && attachments.draw()),
    h("div.view", {},
      info && about(info),
      people("Online now", "Who has joined the room. Watchers do not appear.", members),
      restrictions && !hasEnded && restrictionCard(id, restrictions),
      roles && people("Allowed users", "Who may use it, online or not.", [...roles.keys()], roles),
      roles && !hasEnded && hasRoles() && roleCard(id)));
}

/** @param {RoomInfo} room */
const about = ({ description, data }) =>
  (Boolean(description) || data !== undefined) && card("About", null,
    description && h("p.description", { dir: "auto" }, description),
    data !== undefined && longText(JSON.stringify(data, null, 2), "Data of the room"));

/**
 * @param {string} id
 * @param {boolean} isClosed
 */
async function setClosed(id, isClosed) {
  await (isClosed ? parley.chat.closeRoom(id) : parley.chat.reopenRoom(id));
  return `${isClosed ? "Closed" : "Reopened"} the room.`;
}

/** @param {string} id */
function roleCard(id) {
  const onsubmit = action(async (form) => {
    const [user, role] = [formValue(form, "user"), /** @type {Role} */ (formValue(form, "role"))];
    await parley.chat.addUser(id, user, { role });
    form.reset();
    return `${user} now has the role ${role}.`;
  });
  const onclick = action(async ({ form }) => {
    if (!form.reportValidity()) return;
    const user = formValue(form, "user");
    if (!await confirmed(`Remove ${user}?`, "They can no longer read the room.", "Remove")) return;
    await parley.chat.removeUser(id, user);
    form.reset();
    return `Removed ${user}.`;
  });
  return card("Add or change a user", null,
    h("form.row", { onsubmit },
      field("User", { name: "user", required: true }),
      h("label.field", {}, h("span", {}, "Role"),
        h("select", { name: "role" },
          h("option", { value: "reader" }, "reader: cannot post"),
          h("option", { value: "poster" }, "poster: cannot edit"),
          h("option", { value: "editor" }, "editor"))),
      h("button", {}, "Set the role"),
      h("button.danger", { type: "button", onclick }, "Remove")));
}

/** @param {Conversation} conversation */
function noRoom(conversation) {
  const onsubmit = action(async (form) => {
    chooseName(form);
    await createIfMissing(conversation.name);
    conversation.open();
  });
  return card("Create this room", null,
    empty("There is no such room", "You can create it."),
    h("form.row", { onsubmit }, nameField(), h("button.solid", {}, "Create the room")));
}

/** @param {Conversation} conversation */
function composer(conversation) {
  const onsubmit = action((form) => {
    conversation.user = userName();
    if (formValue(form, "text").trim()) conversation.submit(formValue(form, "text"));
    form.reset();
    element("log").scrollTop = 0;
  });
  return h("form.row", { onsubmit },
    h("input", {
      name: "text",
      "aria-label": "Message",
      placeholder: `Write as ${userName()}`,
      maxlength: 5000,
      autocomplete: "off",
    }),
    h("button.solid", {}, "Send"));
}

/**
 * @param {string} title
 * @param {string} meaning
 * @param {readonly string[]} names
 * @param {Map<string, Role>} [roles]
 */
const people = (title, meaning, names, roles) =>
  card(title, number(names.length),
    h("p.note", {}, meaning),
    h("ul.members", { "aria-label": title }, [...new Set(names)].slice(0, MEMBERS_SHOWN).map(
      (name) => h("li", { key: name }, avatar(name), name, roles && badge(roles.get(name) ?? "")))),
    names.length > MEMBERS_SHOWN &&
      h("p.note", {}, `and ${number(names.length - MEMBERS_SHOWN)} more`));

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
        h("button.earlier", { onclick: action(() => conversation.loadEarlier()) },
          "Show earlier messages"),
      isNew && empty("No messages yet", "Write the first one."),
      messages.map((message) => describeOnce(conversation, message)),
      conversation.unsent.map((line) => unsentLine(conversation, line))));
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @type {WeakMap<Message, import("./dom.js").Description>} */
const described = new WeakMap();

/**
 * A busy room is redrawn every frame. `render` skips a description that it has already drawn.
 * @param {Conversation} conversation
 * @param {Message} message
 */
function describeOnce(conversation, message) {
  if (!described.has(message)) described.set(message, describe(conversation, message));
  return described.get(message);
}

/**
 * @param {Conversation} conversation
 * @param {Message} message
 */
function describe({ room, mustJoin }, message) {
  const { id, username, content, data, sequence, timestamp, revision, deleted, gap } = message;
  const time = new Date(timestamp);
  const format = time.toDateString() === new Date().toDateString() ? clock : calendar;
  const note = [
    // A federated cluster may send any string as the timestamp.
    h("time", {}, Number.isNaN(time.getTime()) ? timestamp : format.format(time)),
    " ",
    changedByBadge(message) || (revision > 0 && !deleted && h("span.note", {}, "· edited")),
  ];
  const button = !deleted && !mustJoin && hasChatRoutes() && h("button.small.delete", {
    onclick: action(() => deleteMessage(String(room?.id), message)),
    "aria-label": `Delete message ${sequence}`,
  }, "Delete");
  return h("div", { key: id, class: deleted && "deleted" },
    gap && h("p.gap", {}, "Messages before this one are no longer kept."),
    messageView(username, note, deleted ? "This message was deleted." : content, data, button));
}

/**
 * @param {string} room
 * @param {Message} message
 */
async function deleteMessage(room, { username, content, sequence, epoch }) {
  const excerpt = content.replace(/^(.{100}).+/su, "$1…");
  const text = `“${excerpt}” is removed for everybody. Attachments stay until you delete them.`;
  if (!await confirmed(`Delete this message of ${username}?`, text, "Delete")) return;
  const { remoteCopies } = await parley.chat.deleteMessage(room, sequence, { epoch });
  return `Deleted the message.${remoteCopies ? " Other clusters may still have a copy." : ""}`;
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
 * @param {unknown} [data]
 * @param {import("./dom.js").Content} [button]
 */
const messageView = (name, note, text, data, button) =>
  h("div.message", {},
    avatar(name),
    h("div", {},
      h("b", {}, h("bdi", {}, name)), " ", note,
      h("p", { dir: "auto" }, text),
      data !== undefined && h("code.note", {}, JSON.stringify(data))),
    button);

/** @param {string} name */
function avatar(name) {
  const initial = [...name][0]?.toUpperCase();
  const hue = (name.codePointAt(0) ?? 0) % 4;
  return h("span.avatar", { class: `hue${hue}`, "aria-hidden": "true", "data-initial": initial });
}
