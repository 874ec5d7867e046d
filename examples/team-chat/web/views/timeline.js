// The list of messages. The style sheet keeps it at the bottom, unless the user scrolls up.

import { authorOf, byId, drawList, h, icon, showError } from "./dom.js";
import { dayView, draftView, messageView } from "./message.js";

/**
 * @typedef {import("../model/conversation.js").Conversation} Conversation
 * @typedef {import("../parley.js").Message} Message
 */

/** In milliseconds. Closer messages of one author share a heading. */
const GROUP_INTERVAL = 300_000;

export class Timeline {
  #team;
  #composer;
  #scroller = byId("timeline");
  /** @type {Conversation | undefined} */
  #conversation;
  #isLoading = false;

  /**
   * @param {import("../model/team.js").Team} team
   * @param {import("./composer.js").Composer} composer
   */
  constructor(team, composer) {
    this.#team = team;
    this.#composer = composer;
    byId("earlier").onclick = () => this.#loadEarlier();
    this.#scroller.onscroll = () => {
      const { scrollHeight, clientHeight, scrollTop } = this.#scroller;
      // In a reversed column, scrollTop is 0 at the bottom and negative above it.
      if (scrollTop < 0 && scrollHeight - clientHeight + scrollTop < 300) this.#loadEarlier();
      this.#markReadIfSeen();
    };
  }

  /** @param {Conversation | undefined} conversation */
  draw(conversation) {
    if (conversation !== this.#conversation) this.#scroller.scrollTop = 0;
    this.#conversation = conversation;
    if (!conversation) return;
    const { entry, messages, outbox, hasEarlier } = conversation;
    byId("earlier").hidden = !hasEarlier;
    byId("beginning").hidden = hasEarlier;
    drawList(byId("beginning"), [{ key: [entry.id], create: () => beginning(entry) }]);
    drawList(byId("messages"), messages.flatMap((message, index) => {
      return this.#items(conversation, message, messages[index - 1]);
    }));
    drawList(byId("outbox"), outbox.map((draft) => ({
      key: [draft.id, Boolean(draft.error)],
      create: () => draftView(this.#team.user, conversation, draft),
    })));
    this.#markReadIfSeen();
  }

  /**
   * @param {Conversation} conversation
   * @param {Message} message
   * @param {Message | undefined} previous
   */
  #items(conversation, message, previous) {
    const [time, before] = [new Date(message.timestamp), new Date(previous?.timestamp ?? 0)];
    const isNewDay = time.toDateString() !== before.toDateString();
    const quote = conversation.quoteOf(message);
    const isSameAuthor = previous !== undefined && authorOf(previous) === authorOf(message);
    const continues = !isNewDay && !quote && isSameAuthor &&
      time.getTime() - before.getTime() < GROUP_INTERVAL;
    const context = { team: this.#team, composer: this.#composer, conversation, quote, continues };
    const isChanging = conversation.changing.has(message.sequence);
    const { mayWrite } = conversation;
    const item = {
      key: [message.id, message.revision, quote?.revision, continues, isChanging, mayWrite],
      create: () => messageView(message, context),
    };
    return isNewDay ? [{ key: ["day", message.id], create: () => dayView(time) }, item] : [item];
  }

  async #loadEarlier() {
    if (this.#isLoading || !this.#conversation?.hasEarlier) return;
    this.#isLoading = true;
    await this.#conversation.loadEarlier().catch(showError);
    this.#isLoading = false;
  }

  #markReadIfSeen() {
    const isVisible = !document.hidden && this.#scroller.clientHeight > 0;
    if (isVisible && this.#scroller.scrollTop > -40) this.#conversation?.markRead();
  }
}

/** @param {import("../model/team.js").Entry} entry */
function beginning({ kind, title }) {
  const text = {
    channel: "Everybody in the team can read and write here.",
    public: "Everybody in the team can subscribe to this room.",
    private: "Only the people in this room can see it.",
    direct: `Only you and ${title} can see this conversation.`,
    reminders: "The bot tells you here about private messages that you have not read.",
  }[kind];
  return h("div", {}, icon(kind), h("h2", {}, title), h("p.soft", {}, text));
}
