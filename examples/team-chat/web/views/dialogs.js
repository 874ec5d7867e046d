// The dialogs: a new room, a private room's people, the search, and the question before a deletion.

import { post } from "../model/backend.js";
import { authorOf, avatar, byId, describe, dialog, h, onSubmit } from "./dom.js";
import { show } from "./sidebar.js";

/**
 * @typedef {import("../model/conversation.js").Conversation} Conversation
 * @typedef {import("../model/team.js").Team} Team
 */

/**
 * @param {Team} team
 * @param {() => Conversation | undefined} current
 */
export function setUpDialogs(team, current) {
  for (const button of document.querySelectorAll("[data-close]")) {
    button.addEventListener("click", () => button.closest("dialog")?.close());
  }
  byId("new-room").onclick = () => {
    /** @type {HTMLFormElement} */ (byId("room-form")).reset();
    dialog("room-dialog").showModal();
  };
  onSubmit("room-form", async (fields) => {
    const id = await team.create("create-room", fields);
    dialog("room-dialog").close();
    show(id);
  });
  byId("manage").onclick = () => {
    byId("users").replaceChildren();
    const { id, closed } = /** @type {Conversation} */ (current()).entry;
    byId("close-room").textContent = closed ? "Reopen the room" : "Close the room";
    byId("close-room").onclick = () => reportingErrors(async () => {
      await post(closed ? "reopen-room" : "close-room", { room: id });
      dialog("users-dialog").close();
    });
    dialog("users-dialog").showModal();
    reportingErrors(() => listUsers(team, id));
  };
  byId("search").onclick = () => {
    byId("found").replaceChildren();
    dialog("search-dialog").showModal();
  };
  onSubmit("search-form", async (fields) => {
    const messages = await current()?.search(/** @type {{words: string}} */ (fields).words) ?? [];
    byId("found").replaceChildren(...messages.map((each) => {
      return h("p", {}, h("b", {}, authorOf(each)), " ", h("bdi", {}, each.content));
    }));
    if (messages.length === 0) byId("found").append("Nothing was found.");
  });
}

/** @returns {Promise<boolean>} */
export function confirmDeletion() {
  const question = dialog("delete-dialog");
  question.returnValue = "";
  question.showModal();
  return new Promise((resolve) => {
    question.onclose = () => resolve(question.returnValue === "delete");
  });
}

/**
 * @param {Team} team
 * @param {string} room
 */
async function listUsers(team, room) {
  const users = new Set(await team.parley.chat.users(room));
  byId("users").replaceChildren(...team.people.map((user) => {
    const button = h("button");
    const label = () => {
      const verb = !users.has(user) ? "Add" : user === team.user ? "Leave" : "Remove";
      button.textContent = verb;
      button.ariaLabel = verb === "Leave" ? "Leave the room" : `${verb} ${user}`;
      button.classList.toggle("primary", verb === "Add");
    };
    button.onclick = () => reportingErrors(async () => {
      const isIn = users.has(user);
      await post(isIn ? "remove-user" : "add-user", { room, user });
      users[isIn ? "delete" : "add"](user);
      label();
      if (user === team.user) dialog("users-dialog").close();
    });
    label();
    return h("li", {}, avatar(user), h("span.name", {}, user), button);
  }));
}

/** @param {() => Promise<void>} action */
function reportingErrors(action) {
  byId("users-error").textContent = "";
  action().catch((error) => byId("users-error").textContent = describe(error));
}
