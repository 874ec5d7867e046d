// The signals and read positions of one user, whichever rooms they are in.

import { Feed } from "./feed.js";
import { toReadPosition, toSignal } from "./messages.js";

export class Signals {
  #client;
  /** @type {Feed<import("./index.js").Json>} */
  #feed;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} username
   * @param {import("./index.js").CallOptions & {readPositions?: boolean}} [given]
   */
  constructor(client, username, given) {
    if (typeof username !== "string") throw new TypeError("chat.signals needs a user.");
    this.#client = client;
    const options = client.check("chat.signals", given);
    const fields = { username, read_positions: options.readPositions || undefined };
    this.#feed = new Feed(client, options, {
      kind: "signals",
      what: `the signals of "${username}"`,
      subscribe: (subscription, signal) => subscription.start("listen", fields, signal),
      onMessage: (type, data) => {
        if (type === "signal") this.#feed.offer(toSignal(data));
        if (type !== "marked_read") return;
        this.#feed.offer({ kind: "read", username, roomId: data.room_id, ...toReadPosition(data) });
      },
    });
  }

  /** @param {import("./index.js").CallOptions} [options] */
  async listening(options) {
    await this.#feed.use(this.#client.check("signals.listening", options), async () => {});
  }

  close() {
    this.#feed.close();
  }

  [Symbol.asyncIterator]() {
    return this.#feed.events();
  }
}
