// Who is in a room, and who may use a private one.

import { h } from "./dom.js";
import { number } from "./format.js";
import { discountRequest, parley } from "./nodes.js";
import { action, confirmed, formValue } from "./page.js";
import { badge, card, field, revokedBadge } from "./parts.js";

/** @typedef {import("../javascript/index.js").Role} Role */

const USERS_SHOWN = 100;

/**
 * The revoked users on the first page of a list, which is sorted by name.
 * @param {"room.members" | "room.users"} list
 * @param {string} room
 * @param {AbortSignal} signal
 * @returns {Promise<string[]>}
 */
export async function loadRevoked(list, room, signal) {
  discountRequest();
  return (await parley.call(list, room, { signal, timeout: 4 })).revoked ?? [];
}

/**
 * @param {string} title
 * @param {string} meaning
 * @param {readonly string[]} names
 * @param {string[]} revoked
 * @param {Map<string, Role>} [roles]
 */
export const peopleCard = (title, meaning, names, revoked, roles) =>
  card(title, number(names.length),
    h("p.note", {}, meaning),
    h("ul.members", { "aria-label": title },
      [...new Set(names)].sort().slice(0, USERS_SHOWN).map((name) =>
        h("li", { key: name }, avatar(name), h("bdi", {}, name),
          h("span.marks", {},
            revoked.includes(name) && revokedBadge(),
            roles && badge(roles.get(name) ?? ""))))),
    names.length > USERS_SHOWN &&
      h("p.note", {}, `and ${number(names.length - USERS_SHOWN)} more`));

/**
 * @param {string} room
 * @param {import("./declarations.js").Parameter} roles
 */
export function roleCard(room, { choices, description }) {
  const onsubmit = action(async (form) => {
    const [user, role] = [formValue(form, "user"), /** @type {Role} */ (formValue(form, "role"))];
    await parley.chat.addUser(room, user, { role });
    form.reset();
    return `${user} now has the role ${role}.`;
  });
  const onclick = action(async ({ form }) => {
    if (!form.reportValidity()) return;
    const user = formValue(form, "user");
    if (!await confirmed(`Remove ${user}?`, "They can no longer read the room.", "Remove")) return;
    await parley.chat.removeUser(room, user);
    form.reset();
    return `Removed ${user}.`;
  });
  // The later sentences are about a request without a role, which this form never sends.
  const [meaning] = description.split(/(?<=\.) /);
  return card("Add or change a user", null,
    h("form.row", { onsubmit },
      field("User", { name: "user", required: true }),
      h("label.field", {}, h("span", {}, "Role"),
        h("select", { name: "role" }, choices.map((role) => h("option", {}, role)))),
      h("p.note", {}, meaning),
      h("button", {}, "Set the role"),
      h("button.danger", { type: "button", onclick }, "Remove")));
}

/** @param {string} name */
export function avatar(name) {
  const initial = [...name][0]?.toUpperCase();
  const hue = (name.codePointAt(0) ?? 0) % 4;
  return h("span.avatar", { class: `hue${hue}`, "aria-hidden": "true", "data-initial": initial });
}
