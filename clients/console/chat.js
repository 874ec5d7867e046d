// The list of rooms, and one room with its history, attachments and users.

import { Conflict } from "../javascript/index.js";
import { stringifyJSON } from "../javascript/json.js";
import { confirmUser, statusOf, store, stored, tokenUser } from "./access.js";
import { Conversation } from "./conversation.js";
import { loadParameter } from "./declarations.js";
import { element, h } from "./dom.js";
import { number } from "./format.js";
import { Attachments } from "./images.js";
import { changedByBadge, changeNote, inboxCard, inboxView, roomLink } from "./inbox.js";
import { discountRequest, parley } from "./nodes.js";
import { action, confirmed, link, errorMessage, formValue } from "./page.js";
import { badge, card, empty, field, listCard, longText, nodeOption, table } from "./parts.js";
import { avatar, loadRevoked, peopleCard, roleCard } from "./people.js";
import { Restrictions } from "./restrictions.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("../javascript/index.js").RoomInfo} RoomInfo
 * @typedef {import("../javascript/index.js").Message} Message
 *
 * @typedef {object} Details What is polled about the open room.
 * @property {RoomInfo} [info]
 * @property {Map<string, import("../javascript/index.js").Role>} [roles] Of a private room.
 * @property {import("./declarations.js").Parameter} [roleParameter]
 * @property {string[]} revokedUsers
 * @property {string[]} revokedMembers
 * @property {Attachments} attachments
 * @property {Restrictions} restrictions
 */

const ROOMS_PER_PAGE = 50;
/** The list is reloaded every 5 seconds, plus 5 more for every 2,000 rooms. */
const [LIST_INTERVAL, ROOMS_PER_INTERVAL] = [5, 2000];

let chosenName = stored("user");

const userName = () => tokenUser() || chosenName;

/** @param {Route} route */
export function chatView(route) {
  const user = route.query.get("inbox");
  if (route.name) return oneRoom(route);
  return user ? inboxView(route, user) : allRooms(route);
}

const NAME = { required: true, pattern: String.raw`.*\S.*` };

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

/** @param {string} name */
async function createIfMissing(name) {
  if ((await parley.rooms()).some((room) => room.name === name)) return;
  await parley.chat.createRoom(name, { creator: userName() }).catch((error) => {
    if (!(error instanceof Conflict)) throw error;
  });
}

function roomForm() {
  const onsubmit = action((form) => {
    chooseName(form);
    location.hash = link("chat", formValue(form, "room").trim());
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
        card("Open a room", "If it does not exist, you can then create it", roomForm()),
        inboxCard()),
      listCard("Rooms", route, page,
        table(["Room", "Description", "Created by", "#Online"], page.items.map(row)),
        empty("There are no rooms", "Open one above, or from a terminal:",
          `parley chat --user ann --room tea --create ${nodeOption()}`)),
    ],
  };
}

/**
 * @param {Route} route
 * @returns {import("./page.js").View<Conversation>}
 */
function oneRoom(route) {
  const conversation = new Conversation(route.name);
  const [attachments, restrictions] = [new Attachments(route), new Restrictions()];
  /** @type {Details} */
  const details = { attachments, restrictions, revokedUsers: [], revokedMembers: [] };
  return {
    title: route.name,
    async load(signal) {
      await confirmUser(parley.node);
      if (signal.aborted) return conversation;
      conversation.resume(userName());
      if (conversation.room?.state === "joined") await loadDetails(conversation, details, signal);
      return conversation;
    },
    draw: () => room(conversation, details),
    close() {
      conversation.leave();
      attachments.close();
    },
  };
}

/**
 * @param {Conversation} conversation
 * @param {Details} details
 * @param {AbortSignal} signal
 */
async function loadDetails({ room, mustJoin }, details, signal) {
  const { id = "", private: isPrivate, members } = room ?? {};
  const { attachments, restrictions } = details;
  if (isPrivate) {
    discountRequest();
    details.roles = await parley.chat.roles(id, { signal, timeout: 4 });
  }
  if (mustJoin) return;
  discountRequest();
  details.info = await parley.chat.getRoom(id, { signal, timeout: 4 });
  if (isPrivate) {
    details.roleParameter ??= await loadParameter("room.addUser", "role", signal);
    details.revokedUsers = await loadRevoked("room.users", id, signal);
  }
  details.revokedMembers = members?.length ? await loadRevoked("room.members", id, signal) : [];
  await attachments.load(id, signal);
  // A token that may not list the attachments is not a moderator's, and that card says why.
  const isModerator = attachments.isListed || restrictions.isListed;
  if (!isPrivate && isModerator) await restrictions.load(id, signal);
}

/**
 * @param {Conversation} conversation
 * @param {Details} details
 */
function room(conversation, details) {
  const { info, roles, roleParameter, attachments, restrictions } = details;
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
    // Each message has buttons, which a keyboard would have to pass.
    h("button.skip", { onclick: () => element("after-log").focus() }, "Skip the messages"),
    log(conversation, restrictions.isListed ? restrictions : undefined),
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
      peopleCard("Online now", "Who has joined the room. Watchers do not appear.",
        members, details.revokedMembers),
      !hasEnded && restrictions.draw(),
      roles && peopleCard("Allowed users", "Who may use it, online or not.",
        [...roles.keys()], details.revokedUsers, roles),
      roleParameter && !hasEnded && roleCard(id, roleParameter)));
}

/** @param {RoomInfo} room */
const about = ({ description, data }) =>
  (Boolean(description) || data !== undefined) && card("About", null,
    description && h("p.description", { dir: "auto" }, description),
    data !== undefined && longText(stringifyJSON(data, { indent: 2 }), "Data of the room"));

/**
 * @param {string} id
 * @param {boolean} isClosed
 */
async function setClosed(id, isClosed) {
  await (isClosed ? parley.chat.closeRoom(id) : parley.chat.reopenRoom(id));
  return `${isClosed ? "Closed" : "Reopened"} the room.`;
}

/** @param {Conversation} conversation */
function noRoom(conversation) {
  const onsubmit = action(async (form) => {
    chooseName(form);
    await createIfMissing(conversation.name);
    conversation.open();
  });
  return card("Create this room", null,
    empty("There is no such room", "You can create it as a public room."),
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
      autocomplete: "off",
    }),
    h("button.solid", {}, "Send"));
}

/**
 * The style sheet keeps the log scrolled to the bottom, unless the user has scrolled up.
 * @param {Conversation} conversation
 * @param {Restrictions} [restrictions] Present if the room's users can be muted and banned.
 */
function log(conversation, restrictions) {
  const { messages } = conversation;
  const isNew = messages.length + conversation.unsent.length === 0 &&
    conversation.room?.state === "joined";
  return h("div.log", { id: "log", role: "log", "aria-label": "Messages", tabindex: 0 },
    h("div", {},
      conversation.canLoadEarlier &&
        h("button.earlier", { onclick: action(() => conversation.loadEarlier()) },
          "Show earlier messages"),
      isNew && empty("No messages yet", "Write the first one."),
      messages.map((message) => describeOnce(conversation, message, restrictions)),
      conversation.unsent.map((line) => unsentLine(conversation, line))));
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @type {WeakMap<Message, {view: import("./dom.js").Description, restrictions?: Restrictions}>} */
const described = new WeakMap();

/**
 * A busy room is redrawn every frame. `render` skips a description that it has already drawn.
 * @param {Conversation} conversation
 * @param {Message} message
 * @param {Restrictions} [restrictions]
 */
function describeOnce(conversation, message, restrictions) {
  const known = described.get(message);
  if (known && known.restrictions === restrictions) return known.view;
  const view = describe(conversation, message, restrictions);
  described.set(message, { view, restrictions });
  return view;
}

/**
 * @param {Conversation} conversation
 * @param {Message} message
 * @param {Restrictions} [restrictions]
 */
function describe({ room, mustJoin }, message, restrictions) {
  const { id, username, content, data, sequence, timestamp, revision, deleted, gap } = message;
  const time = new Date(timestamp);
  const format = time.toDateString() === new Date().toDateString() ? clock : calendar;
  const note = [
    // A federated cluster may send any string as the timestamp.
    h("time", {}, Number.isNaN(time.getTime()) ? timestamp : format.format(time)),
    " ",
    changedByBadge(message) || (revision > 0 && !deleted && h("span.note", {}, "· edited")),
  ];
  const buttons = h("div.actions", {},
    restrictions && h("button.small", {
      onclick: action(() => restrictions.ask(username, quote(message))),
      "aria-label": `Mute or ban the author of message ${sequence}`,
    }, "Mute or ban"),
    !deleted && !mustJoin && h("button.small", {
      onclick: action(() => deleteMessage(String(room?.id), message)),
      "aria-label": `Delete message ${sequence}`,
    }, "Delete"));
  return h("div", { key: id, class: deleted && "deleted" },
    gap && h("p.gap", {}, "Messages before this one are no longer kept."),
    messageView(username, note, deleted ? "This message was deleted." : content, data, buttons));
}

/**
 * The start of a message, for a dialog.
 * @param {Message} message
 */
function quote(message) {
  const excerpt = message.content.replace(/^(.{100}).+/su, "$1…");
  const text = message.deleted ? "A deleted message" : `“${excerpt}”`;
  return message.changedBy === undefined ? text : `${text} (${changeNote(message)})`;
}

/**
 * @param {string} room
 * @param {Message} message
 */
async function deleteMessage(room, message) {
  const { username, sequence, epoch } = message;
  const text = `${quote(message)} is removed for everybody. ` +
    "Attachments stay until you delete them.";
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
 * @param {import("./dom.js").Content} [buttons]
 */
const messageView = (name, note, text, data, buttons) =>
  h("div.message", {},
    avatar(name),
    h("div", {},
      h("b", {}, h("bdi", {}, name)), " ", note,
      h("p", { dir: "auto" }, text),
      data !== undefined && h("code.note", {}, stringifyJSON(data))),
    buttons);
