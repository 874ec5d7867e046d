// The signals to one user, whichever rooms they are in.

import { Feed } from "./feed.js";
import { toSignal } from "./messages.js";

export class Signals {
  #client;
  /** @type {Feed<import("./index.js").Signal>} */
  #feed;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} username
   * @param {import("./index.js").CallOptions} [options]
   */
  constructor(client, username, options) {
    if (typeof username !== "string") throw new TypeError("chat.signals needs a user.");
    this.#client = client;
    this.#feed = new Feed(client, client.check("chat.signals", options), {
      kind: "signals",
      what: `the signals of "${username}"`,
      subscribe: (subscription, signal) => subscription.start("listen", { username }, signal),
      onMessage: (type, data) => {
        if (type === "signal") this.#feed.offer(toSignal(data));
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
