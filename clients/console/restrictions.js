// The muted and banned users of a public room.

import { access, statusOf } from "./access.js";
import { h } from "./dom.js";
import { number } from "./format.js";
import { discountRequest, parley } from "./nodes.js";
import { action, confirmed, formValue } from "./page.js";
import { badge, card, field } from "./parts.js";

/**
 * @typedef {{restrictions: {username: string, restriction: string}[], next: string | null}} Page
 */

const USERS_SHOWN = 100;

/** The last room and token that got 403. They are not tried again, because nodes log refusals. */
let refused = "";

/**
 * @param {string} room
 * @param {AbortSignal} signal
 * @returns {Promise<Page | undefined>} Undefined unless the token may moderate the room.
 */
export async function loadRestrictions(room, signal) {
  const attempt = `${room} ${access.token}`;
  if (attempt === refused) return;
  discountRequest();
  try {
    return await parley.call("room.restrictions", room, { limit: USERS_SHOWN, signal, timeout: 4 });
  } catch (error) {
    if (statusOf(error) !== 403) throw error;
    refused = attempt;
  }
}

/**
 * @param {string} room
 * @param {Page} page
 */
export function restrictionCard(room, { restrictions, next }) {
  /**
   * @param {HTMLFormElement} form
   * @param {"mute" | "ban" | "unrestrict"} method
   * @param {string} outcome
   */
  async function change(form, method, outcome) {
    if (!form.reportValidity()) return;
    const user = formValue(form, "user");
    const effect = "They can no longer read the room, and their subscription ends.";
    if (method === "ban" && !await confirmed(`Ban ${user}?`, effect, "Ban")) return;
    await parley.chat[method](room, user);
    form.reset();
    return `${user} is ${outcome}.`;
  }
  const ban = action(({ form }) => change(form, "ban", "banned"));
  const lift = action(({ form }) => change(form, "unrestrict", "no longer restricted"));
  return card("Muted and banned", `${next ? "the first " : ""}${number(restrictions.length)}`,
    h("ul.members", { "aria-label": "Muted and banned" }, restrictions.map((each) =>
      h("li", { key: each.username }, h("bdi", {}, each.username), badge(each.restriction)))),
    h("form.row", { onsubmit: action((form) => change(form, "mute", "muted")) },
      field("User", { name: "user", required: true }),
      h("button", {}, "Mute"),
      h("button.danger", { type: "button", onclick: ban }, "Ban"),
      h("button", { type: "button", onclick: lift }, "Lift")));
}
