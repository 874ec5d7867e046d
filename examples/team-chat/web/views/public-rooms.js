// The dialogs for public rooms: subscribing to them, and muting or banning their users.

import { post } from "../model/backend.js";
import { byId, describe, dialog, h } from "./dom.js";

/**
 * @typedef {import("../model/team.js").Team} Team
 * @typedef {{name: string, actions: Record<string, () => Promise<unknown>>}} Row
 */

/**
 * @param {Team} team
 * @param {() => import("../model/conversation.js").Conversation | undefined} current
 */
export function setUpPublicRooms(team, current) {
  byId("browse").onclick = () => open("Public rooms", () => roomRows(team));
  byId("moderate").onclick = () => {
    const room = current()?.entry;
    if (room) open(`Moderate ${room.title}`, () => userRows(team, room.id));
  };
}

/**
 * Users subscribe with their own tokens.
 * @param {Team} team
 */
async function roomRows(team) {
  const { parley: { chat }, user } = team;
  const rooms = (await team.publicRooms()).sort((a, b) => a.title.localeCompare(b.title));
  return rooms.map(({ id, title, subscribed }) => /** @type {Row} */ ({
    name: title,
    actions: subscribed
      ? { Unsubscribe: () => chat.unsubscribe(id, user) }
      : { Subscribe: () => chat.subscribe(id, user) },
  }));
}

/**
 * Only the backend's token may mute and ban.
 * @param {Team} team
 * @param {string} room
 */
async function userRows(team, room) {
  const { restrictions } = await post("restrictions", { room });
  return team.people.filter((user) => user !== team.user).map((user) => {
    const [mute, ban, lift] = ["mute", "ban", "unrestrict"]
      .map((action) => () => post(action, { room, user }));
    /** @type {Row["actions"]} */
    const actions = restrictions[user] === "banned"
      ? { Unban: lift }
      : restrictions[user] === "muted" ? { Unmute: lift, Ban: ban } : { Mute: mute, Ban: ban };
    return { name: user, actions };
  });
}

/**
 * Shows a list, and loads it again after each action.
 * @param {string} heading
 * @param {() => Promise<Row[]>} load
 */
function open(heading, load) {
  const list = byId("public-list");
  /** @param {unknown} error */
  const report = (error) => byId("public-error").textContent = describe(error);

  async function draw(focusedRow = -1) {
    const rows = await load();
    if (byId("public-heading").textContent !== heading) return;
    report("");
    list.replaceChildren(...rows.map(({ name, actions }, row) => {
      const buttons = Object.entries(actions).map(([verb, action]) => {
        const onclick = () => action().then(() => draw(row)).catch(report);
        return h("button", { ariaLabel: `${verb} ${name}`, onclick }, verb);
      });
      return h("li", {}, h("span.name", {}, name), ...buttons);
    }));
    if (rows.length === 0) list.append(h("li.soft", {}, "There is nothing here yet."));
    list.children[focusedRow]?.querySelector("button")?.focus();
  }

  byId("public-heading").textContent = heading;
  list.replaceChildren();
  dialog("public-dialog").showModal();
  draw().catch(report);
}
