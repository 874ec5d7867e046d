// The muted and banned users of a public room.

import { access, checkUnauthorized, statusOf } from "./access.js";
import { element, h, render } from "./dom.js";
import { localTime, number } from "./format.js";
import { discountRequest, parley } from "./nodes.js";
import { action, confirmed, errorMessage, formValue } from "./page.js";
import { badge, card, field, revokedBadge } from "./parts.js";

/**
 * @typedef {object} Restriction One that was stored before release 1.3.0 has only the first property.
 * @property {string} restriction
 * @property {string} [restricted_by]
 * @property {string} [restricted_at]
 * @property {string} [restricted_until]
 * @property {string} [restriction_reason]
 * @property {Restriction} [followed_by]
 *
 * @typedef {Restriction & {username: string, revoked?: boolean}} Entry
 * @typedef {{restrictions: Entry[], next: string | null}} Page
 */

const USERS_SHOWN = 100;
const DURATIONS = {
  "until it is lifted": "",
  "10 minutes": 600,
  "1 hour": 3600,
  "1 day": 86_400,
  "7 days": 7 * 86_400,
  "30 days": 30 * 86_400,
};
const BAN_EFFECT = "A banned user can no longer read the room, and their subscription ends.";

/** The card "Muted and banned", which only a moderator gets. */
export class Restrictions {
  #room = "";
  /** @type {Page | undefined} */
  #page;
  /** @type {string | undefined} It is not tried again, because nodes log refusals. */
  #refusedToken;

  get isListed() {
    return this.#page !== undefined;
  }

  /**
   * @param {string} room
   * @param {AbortSignal} signal
   */
  async load(room, signal) {
    const { token } = access;
    if (token === this.#refusedToken) return;
    discountRequest();
    try {
      const options = { limit: USERS_SHOWN, signal, timeout: 4 };
      this.#page = await parley.call("room.restrictions", room, options);
      this.#room = room;
    } catch (error) {
      if (statusOf(error) !== 403) throw error;
      [this.#page, this.#refusedToken] = [undefined, token];
    }
  }

  draw() {
    if (!this.#page) return;
    const title = "Muted and banned";
    const { restrictions, next } = this.#page;
    return card(title, `${next ? "the first " : ""}${number(restrictions.length)}`,
      h("ul.restrictions", { "aria-label": title }, restrictions.map((entry) =>
        h("li", { key: entry.username },
          h("b", {}, h("bdi", {}, entry.username)), " ", entry.revoked && revokedBadge(),
          details(entry)))),
      this.#form());
  }

  #form() {
    /**
     * @param {HTMLFormElement} form
     * @param {(user: string) => Promise<string | false>} change
     */
    async function submit(form, change) {
      const outcome = form.reportValidity() && await change(formValue(form, "user"));
      if (!outcome) return;
      form.reset();
      return outcome;
    }
    const room = this.#room;
    const mute = action((form) => submit(form, (user) => restrict(room, user, "muted", form)));
    const ban = action(({ form }) => submit(form, async (user) =>
      await confirmed(`Ban ${user}?`, BAN_EFFECT, "Ban") && restrict(room, user, "banned", form)));
    const lift = action(({ form }) => submit(form, async (user) => {
      await parley.chat.unrestrict(room, user);
      return `${user} is no longer restricted.`;
    }));
    return h("form.row", { onsubmit: mute },
      field("User", { name: "user", required: true }),
      termsFields(),
      h("div.buttons", {},
        h("button", {}, "Mute"),
        h("button.danger", { type: "button", onclick: ban }, "Ban"),
        h("button", { type: "button", onclick: lift }, "Lift")));
  }

  /**
   * Asks whether to mute or ban a user, and does it. After a refusal, the dialog stays open.
   * @param {string} user
   * @param {string} quote The message that gave cause.
   * @returns {Promise<string>} The outcome, or "" if the dialog was canceled.
   */
  ask(user, quote) {
    const dialog = /** @type {HTMLDialogElement} */ (element("question"));
    const current = this.#page?.restrictions.find(({ username }) => username === user);
    /** @param {string} kind */
    const choose = (kind) => action(async ({ form }) => {
      try {
        const outcome = await restrict(this.#room, user, kind, form);
        if (!form.isConnected) return outcome; // The dialog was closed meanwhile.
        dialog.close(outcome);
      } catch (error) {
        if (!form.isConnected) throw error;
        checkUnauthorized(error);
        draw(errorMessage(error));
      }
    });
    const draw = (problem = "") => render(dialog, [
      h("h2", { id: "question-title" }, "Mute or ban ", h("bdi", {}, user), "?"),
      h("p", { id: "question-text" }, h("bdi", {}, quote)),
      h("form.terms", { onsubmit: (/** @type {Event} */ event) => event.preventDefault() },
        current && h("div", {}, details(current)),
        termsFields(),
        h("p.note", {}, BAN_EFFECT),
        problem && h("p.problem", { role: "alert" }, problem),
        h("div.buttons", {},
          h("button", { type: "button", onclick: () => dialog.close() }, "Cancel"),
          h("button.solid", { onclick: choose("muted") }, "Mute"),
          h("button.danger.solid", { type: "button", onclick: choose("banned") }, "Ban"))),
    ]);
    draw();
    dialog.returnValue = "";
    dialog.showModal();
    return new Promise((resolve) => {
      dialog.onclose = () => {
        // The next user must not get this one's reason.
        render(dialog, null);
        resolve(dialog.returnValue);
      };
    });
  }
}

const termsFields = () => [
  h("label.field", {}, h("span", {}, "Duration"),
    h("select", { name: "duration" },
      Object.entries(DURATIONS).map(([label, value]) => h("option", { value }, label)))),
  field("Reason, which the user sees", { name: "reason", placeholder: "none", dir: "auto" }),
];

/**
 * Returns what is in force afterward, which may be an earlier and stricter restriction.
 * @param {string} room
 * @param {string} user
 * @param {string} kind
 * @param {HTMLFormElement} form
 */
async function restrict(room, user, kind, form) {
  const reason = formValue(form, "reason").trim();
  /** @type {Restriction} */
  const { restriction, restricted_until: end } = await parley.call("room.restrict", room, {
    user,
    restriction: kind,
    duration: formValue(form, "duration") || undefined,
    body: reason ? { reason } : undefined,
  });
  return `${user} is ${restriction}${end ? ` until ${localTime(end)}` : ""}.`;
}

/**
 * @param {Restriction} restriction
 * @returns {import("./dom.js").Content}
 */
function details(restriction, prefix = "") {
  const { restricted_by: by, restricted_at: at, restricted_until: end } = restriction;
  const { restriction: kind, restriction_reason: reason, followed_by: next } = restriction;
  return [
    h("p", {}, badge(prefix + kind, kind === "banned" ? "bad" : "warn"), " ",
      h("span.note.when", {}, `until ${end ? localTime(end) : "it is lifted"}`)),
    (by || at) && h("p.note", {},
      by && ["by ", h("bdi", {}, by), " "], at && h("span.when", {}, `on ${localTime(at)}`)),
    reason && h("p.reason", { dir: "auto" }, reason),
    next && details(next, "then "),
  ];
}
