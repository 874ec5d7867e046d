// The field for writing, replying and editing.

import { MAX_PICTURE_BYTES, PICTURE_TYPES } from "../model/attachments.js";
import { byId, drawList, h, icon, iconButton, setText, showError } from "./dom.js";

/**
 * @typedef {import("../model/conversation.js").Conversation} Conversation
 * @typedef {import("../parley.js").Message} Message
 * @typedef {{text: string, replyTo?: Message, editing?: Message, file?: File}} State
 */

const names = new Intl.ListFormat("en");
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
let draftCount = 0;

export class Composer {
  #text = /** @type {HTMLTextAreaElement} */ (byId("text"));
  /** @type {Conversation | undefined} */
  #conversation;
  /** @type {State} */
  #state = { text: "" };
  /** @type {Map<string, State>} What was being written in other rooms, by their ID. */
  #saved = new Map();

  constructor() {
    const picker = /** @type {HTMLInputElement} */ (byId("file"));
    byId("attach").onclick = () => picker.click();
    picker.onchange = () => {
      this.#attach(picker.files?.[0]);
      picker.value = "";
    };
    byId("composer").onsubmit = (event) => {
      event.preventDefault();
      this.#submit();
    };
    this.#text.onpaste = (event) => this.#attach(event.clipboardData?.files[0]);
    this.#text.oninput = () => {
      this.#state.text = this.#text.value;
      if (!this.#state.editing) this.#conversation?.typing.announce();
    };
    this.#text.onkeydown = (event) => {
      if (event.key === "Escape") this.#cancel();
      if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
      event.preventDefault();
      this.#submit();
    };
  }

  /** @param {Conversation | undefined} conversation */
  draw(conversation) {
    if (conversation && conversation !== this.#conversation) {
      if (this.#conversation) this.#saved.set(this.#conversation.entry.id, this.#state);
      this.#conversation = conversation;
      this.#text.placeholder = `Message ${conversation.entry.title}`;
      this.#show(this.#saved.get(conversation.entry.id) ?? { text: "" });
    }
    byId("composer").hidden = !conversation?.mayWrite;
    byId("read-only").hidden = !conversation || conversation.mayWrite;
    setText(byId("read-only"), conversation?.entry.closed
      ? "This room is closed. You can still read it."
      : conversation?.entry.restriction
      ? muteNotice(conversation.entry)
      : "You can only read here.");
    const users = conversation?.typing.users ?? [];
    const verb = users.length === 1 ? "is" : "are";
    setText(byId("typing"), users.length > 0 ? `${names.format(users)} ${verb} typing…` : "");
  }

  /** @param {Message} message */
  replyTo(message) {
    this.#change(this.#state.editing
      ? { text: "", replyTo: message }
      : { ...this.#state, replyTo: message });
  }

  /** @param {Message} message */
  edit(message) {
    this.#change({ text: message.content, editing: message });
  }

  /** @param {File | undefined} file */
  #attach(file) {
    if (!file || this.#state.editing) return;
    if (PICTURE_TYPES.includes(file.type) && file.size <= MAX_PICTURE_BYTES) {
      this.#change({ ...this.#state, file });
    } else {
      showError(`Choose a PNG, JPEG, GIF or WebP picture of up to ${MAX_PICTURE_BYTES >> 20} MB.`);
    }
  }

  #cancel() {
    this.#change({ text: this.#state.editing ? "" : this.#state.text });
  }

  #submit() {
    const { text, replyTo, editing, file } = this.#state;
    const content = text.trim() || file?.name;
    if (!content) return;
    if (!editing) {
      this.#conversation?.send({ id: ++draftCount, content, replyTo: replyTo?.sequence, file });
      byId("timeline").scrollTop = 0;
    } else if (content !== editing.content) {
      this.#conversation?.edit(editing, content).catch(showError);
    }
    this.#change({ text: "" });
  }

  /** @param {State} state */
  #change(state) {
    this.#show(state);
    this.#text.focus();
  }

  /** @param {State} state */
  #show(state) {
    const { text, replyTo, editing, file } = this.#state = state;
    this.#text.value = text;
    byId("attach").hidden = Boolean(editing);
    const notes = [
      editing && ["edit", "Editing your message"],
      replyTo && ["reply", `Replying to ${replyTo.username}`],
      file && ["picture", file.name],
    ].flatMap((note) => (note ? [note] : []));
    drawList(byId("context"), notes.map(([symbol, label]) => ({
      key: [symbol, label],
      create: () =>
        h("p", {},
          icon(symbol),
          h("span", {}, label),
          iconButton("close", "Cancel", () => this.#cancel())),
    })));
  }
}

/** @param {import("../model/team.js").Entry} entry */
function muteNotice({ restrictedUntil: end, restrictionReason: reason }) {
  const until = end ? ` until ${calendar.format(new Date(end))}` : "";
  const why = reason ? ` Reason: ${reason}` : "";
  return `You are muted in this room${until}. You can still read it.${why}`;
}
