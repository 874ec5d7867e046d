// One message with its quote, its picture and its buttons.

import { loadPicture, pictureOf } from "../model/attachments.js";
import { BOT } from "../model/team.js";
import { confirmDeletion } from "./dialogs.js";
import { authorOf, avatar, describe, h, iconButton, showError } from "./dom.js";

/**
 * @typedef {import("../model/conversation.js").Conversation} Conversation
 * @typedef {import("../parley.js").Message} Message
 *
 * @typedef {object} Context
 * @property {import("../model/team.js").Team} team
 * @property {import("./composer.js").Composer} composer
 * @property {Conversation} conversation
 * @property {Message | undefined} quote
 * @property {boolean} continues It follows a message of the same author.
 */

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "full" });

/** @param {Message} message */
const textOf = ({ deleted, content }) => (deleted ? "This message was deleted." : content);

/** @param {Date} time */
export function dayView(time) {
  const isToday = time.toDateString() === new Date().toDateString();
  return h("p.day", {}, isToday ? "Today" : calendar.format(time));
}

/**
 * @param {Message} message
 * @param {Context} context
 */
export function messageView(message, context) {
  const { username, timestamp, editedAt, deleted } = message;
  const { quote, continues, team, conversation } = context;
  const picture = pictureOf(message);
  // A tap focuses the message, which shows its buttons.
  const element = h("article.message", { tabIndex: -1 },
    avatar(username),
    h("div.body", {},
      h("p.heading", {},
        h("b", {}, authorOf(message)),
        username === BOT && h("span.tag", {}, "bot"),
        h("time", { dateTime: timestamp }, clock.format(new Date(timestamp)))),
      quote && h("blockquote", {}, h("b", {}, authorOf(quote)), " ", h("bdi", {}, textOf(quote))),
      h("p.line", { dir: "auto" },
        h("span.text", {}, textOf(message)),
        editedAt && !deleted && h("small", {}, " (edited)"),
        conversation.changing.has(message.sequence) && h("small", {}, " Saving…")),
      picture && pictureView(team.parley, picture, username)),
    !deleted && conversation.mayWrite && buttons(message, context));
  element.classList.toggle("continues", continues);
  element.classList.toggle("deleted", deleted);
  element.classList.toggle("bot", username === BOT);
  return element;
}

/**
 * @param {string} user
 * @param {Conversation} conversation
 * @param {import("../model/conversation.js").Draft} draft
 */
export function draftView(user, conversation, draft) {
  const hasFailed = draft.error !== undefined;
  return h("article.message.draft", {},
    avatar(user),
    h("div.body", {},
      h("p.heading", {}, h("b", {}, user), !hasFailed && h("small", {}, "Sending…")),
      h("p.line", { dir: "auto" }, draft.content),
      hasFailed && h("p.failure", {},
        h("span.error", { role: "alert" }, `Not confirmed: ${describe(draft.error)}`),
        h("button", { onclick: () => conversation.send(draft) }, "Send again"),
        h("button", { onclick: () => conversation.discard(draft) }, "Discard"))));
}

/**
 * The cluster checks who may edit and delete. Hiding the buttons is only a courtesy.
 * @param {Message} message
 * @param {Context} context
 */
function buttons(message, { team, composer, conversation }) {
  const isMine = message.username === team.user;
  const remove = async () => {
    if (await confirmDeletion()) await conversation.delete(message).catch(showError);
  };
  return h("div.actions", {},
    iconButton("reply", "Reply", () => composer.replyTo(message)),
    isMine && iconButton("edit", "Edit", () => composer.edit(message)),
    isMine && iconButton("delete", "Delete", remove));
}

/**
 * @param {import("../parley.js").Parley} parley
 * @param {string} id
 * @param {string} user
 */
function pictureView(parley, id, user) {
  const frame = h("div.picture");
  const fail = () => frame.replaceWith(h("p.soft", {}, "The picture cannot be shown."));
  loadPicture(parley, id).then((blob) => {
    const src = URL.createObjectURL(blob);
    const image = h("img", { src, alt: `A picture from ${user}`, onerror: fail });
    for (const type of ["load", "error"]) {
      image.addEventListener(type, () => URL.revokeObjectURL(src));
    }
    frame.append(image);
  }, fail);
  return frame;
}
