// The signals and read positions of one user, whichever rooms they are in.

import { checkOptions } from "./arguments.js";
import { emitChange, Feed } from "./feed.js";
import { toReadPosition, toSignal } from "./messages.js";

export class Signals {
  /** @type {Feed<import("./index.js").Json>} */
  #feed;
  #emitChange;
  /** The buffer is full, and an event has been dropped. */
  #isDropping = false;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} username
   * @param {import("./index.js").CallOptions & {
   *   readPositions?: boolean, onChange?: (signals: Signals) => void
   * }} [given]
   */
  constructor(client, username, given) {
    if (typeof username !== "string") throw new TypeError("chat.signals needs a user.");
    const options = checkOptions("chat.signals", given);
    const fields = { username, read_positions: options.readPositions || undefined };
    const what = `the signals of "${username}"`;
    this.#emitChange = () => emitChange(client, what, () => options.onChange?.(this));
    this.#feed = new Feed(client, options, {
      kind: "signals",
      what,
      key: `@${username}`,
      subscribe: (subscription, signal) => subscription.start("listen", fields, signal),
      onMessage: (type, data) => {
        if (type === "signal") this.#offer(toSignal(data));
        if (type !== "marked_read") return;
        this.#offer({ kind: "read", username, roomId: data.room_id, ...toReadPosition(data) });
      },
      onStateChange: this.#emitChange,
    });
  }

  /** For the program, a full buffer is an interruption like any other. */
  get state() {
    return this.#isDropping && this.#feed.state === "joined" ? "connecting" : this.#feed.state;
  }

  get error() {
    return this.#feed.error;
  }

  /** @param {import("./index.js").CallOptions} [options] */
  async listening(options) {
    await this.#feed.use(checkOptions("signals.listening", options), async () => {});
  }

  close() {
    this.#feed.close();
  }

  [Symbol.asyncIterator]() {
    return this.#feed.events(() => this.#setDropping(false));
  }

  /** @param {import("./index.js").Json} event */
  #offer(event) {
    this.#setDropping(!this.#feed.offer(event));
  }

  /** @param {boolean} isDropping */
  #setDropping(isDropping) {
    const { state } = this;
    this.#isDropping = isDropping;
    if (this.state !== state) this.#emitChange();
  }
}
