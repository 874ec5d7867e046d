// Who is typing in a room. Signals are never stored, so each one counts only for a few seconds.

/** In milliseconds. */
const [REPEAT_AFTER, SHOW_FOR] = [2000, 5000];

export class Typing {
  #room;
  #onChange;
  /** @type {Map<string, number>} The timer that removes each user. */
  #timers = new Map();
  #sentAt = 0;

  /**
   * @param {import("../parley.js").Room} room
   * @param {() => void} onChange
   */
  constructor(room, onChange) {
    this.#room = room;
    this.#onChange = onChange;
  }

  get users() {
    return [...this.#timers.keys()].sort();
  }

  /** Call this for each keystroke. */
  announce() {
    if (this.#room.state !== "joined" || Date.now() - this.#sentAt < REPEAT_AFTER) return;
    this.#sentAt = Date.now();
    this.#room.signal("typing").catch(() => {});
  }

  /** @param {import("../parley.js").Signal} signal */
  onSignal({ name, username }) {
    if (name !== "typing") return;
    clearTimeout(this.#timers.get(username));
    this.#timers.set(username, setTimeout(() => this.stop(username), SHOW_FOR));
  }

  /** @param {string} user */
  stop(user) {
    clearTimeout(this.#timers.get(user));
    this.#timers.delete(user);
    this.#onChange();
  }
}
