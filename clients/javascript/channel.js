// One WebSocket to one node: requests and their answers, the token, and signs of life.

import { patience } from "./client.js";
import { Miss, ParleyError, refusal } from "./errors.js";
import { Condition, onAbort, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./client.js").Client} Client
 * @typedef {(type: string, data: Json) => void} Listener
 */

/** @type {Record<string, string[]>} */
const ANSWERS = {
  authenticate: ["authenticated", "authenticate_error"],
  discover_rooms: ["global_rooms_list"],
  create_room: ["room_created"],
  join_room: ["join_room_success", "join_room_error"],
  send_message: ["message_sent", "message_error"],
  delete_room: ["delete_room_success", "delete_room_failed"],
};

/** @type {Record<string, number>} The HTTP status that means the same as an error code. */
const STATUSES = {
  UNAUTHENTICATED: 401,
  UNAUTHORIZED: 403,
  ROOM_NOT_FOUND: 404,
  NAME_TAKEN: 409,
  INVALID_STATE: 409,
  DELETION_FAILED: 409,
  OVERLOADED: 429,
  RATE_LIMITED: 429,
  UNAVAILABLE: 503,
  ADMIN_NODE_UNAVAILABLE: 503,
  NOT_MEMBER: 503,
  OUTCOME_UNKNOWN: 504,
  SESSION_EXPIRED: 504,
  ROOM_LIMIT: 507,
  ROOM_FULL: 507,
  STATE_FULL: 507,
};

export class Channel {
  #client;
  #listener;
  #scope;
  /** @type {import("./platform.js").Socket | undefined} */
  #socket;
  #isOpen = false;
  #opened = new Condition();
  #hasHeard = false;
  /** @type {Set<{types: string[], id: string | undefined, answer: (data: Json) => void}>} */
  #asked = new Set();

  /**
   * @param {Client} client
   * @param {string} node
   * @param {Listener} [listener] Gets every message, before the request that it answers does.
   */
  constructor(client, node, listener) {
    this.#client = client;
    this.#listener = listener;
    this.#scope = new Scope(client.closing);
    this.node = node;
    /** Aborted when the connection has ended. */
    this.signal = this.#scope.signal;
  }

  /**
   * @param {AbortSignal} signal
   * @param {number} [timeout]
   */
  async open(signal, timeout = this.#client.timeout) {
    const platform = await this.#client.platform();
    signal.throwIfAborted();
    const socket = this.#socket = platform.connect(this.node, {
      open: () => {
        this.#isOpen = true;
        this.#opened.notify();
      },
      message: (text) => this.#hear(text),
      // 4401 is about the token, not about the node.
      close: (cause, code) => this.close(new Miss(cause, { stay: code === 4401 })),
    });
    this.#scope.defer(() => socket.close());
    await race(this.#opened.until(() => this.#isOpen, this.signal), signal);
    this.signal.throwIfAborted();
    this.#watch(patience(timeout));
    const life = await this.#authenticate(signal);
    if (typeof life === "number") this.#stayAuthenticated(life);
  }

  /** @param {unknown} [reason] */
  close(reason = new Miss("the connection was closed", { stay: true })) {
    this.#scope.abort(reason);
  }

  /**
   * @param {string} type
   * @param {Json} data
   * @param {AbortSignal} signal
   * @returns {Promise<Json>}
   */
  async ask(type, data, signal) {
    const text = JSON.stringify({ type, data });
    // The node would close the connection, which looks like a reason to try again.
    if (new TextEncoder().encode(text).length > 1 << 20) {
      throw new ParleyError("A request has 1 MiB at the most.", { status: 413 });
    }
    // The node's refusal of such JSON would not name the request.
    if (Object.values(data).some((value) => /\p{Surrogate}/u.test(String(value)))) {
      throw new ParleyError("A text has half a character, such as a cut emoji.", { status: 400 });
    }
    const scope = new Scope(signal, this.signal);
    try {
      scope.signal.throwIfAborted();
      const answer = await new Promise((resolve, reject) => {
        const asked = { types: ANSWERS[type], id: data.client_message_id, answer: resolve };
        this.#asked.add(asked);
        scope.defer(() => this.#asked.delete(asked));
        onAbort(scope.signal, () => reject(scope.signal.reason));
        this.#socket?.send(text);
      });
      if (answer.error_code) throw this.#failure(answer);
      return answer;
    } finally {
      scope.abort();
    }
  }

  /** @param {Json} answer */
  #failure(answer) {
    const status = STATUSES[answer.error_code] ?? 400;
    const detail = answer.error ?? answer.reason ?? answer.message;
    if ([429, 503, 504].includes(status)) {
      const stay = status === 429;
      return new Miss(detail, { status, refused: status !== 504, stay, retryAfter: stay ? 1 : 0 });
    }
    return refusal({ status, node: this.node, json: { ...answer, detail } });
  }

  /** @param {string} text */
  #hear(text) {
    if (this.signal.aborted) return;
    let type, data;
    try {
      ({ type, data = {} } = JSON.parse(text));
    } catch {
      return this.close(new Miss("a message is not valid JSON"));
    }
    if (data.has_leader !== false) this.#hasHeard = true;
    for (const { types, id, answer } of this.#asked) {
      const isAnswer = types.includes(type) && (data.client_message_id ?? id) === id;
      // An `error` does not say which request it refuses. Older nodes answer a ping with one that
      // has no code.
      if (isAnswer || (type === "error" && data.error_code)) answer(data);
    }
    this.#listener?.(type, data);
  }

  /**
   * Ends the connection if the node is paused, or cut off from us or from its leader.
   * @param {number} seconds
   */
  async #watch(seconds) {
    for (let silences = 0; !this.signal.aborted;) {
      this.#hasHeard = false;
      if (silences > 0) this.#socket?.send('{"type":"ping"}');
      await sleep(silences > 0 ? Math.min(2, seconds) : seconds, this.signal);
      silences = this.#hasHeard ? 0 : silences + 1;
      if (silences > 2) this.close(new Miss("it answers no ping, or has no leader"));
    }
  }

  /**
   * @param {AbortSignal} signal
   * @returns {Promise<number | null | undefined>} how long the token lasts
   */
  async #authenticate(signal) {
    const token = await race(this.#client.token(), signal);
    return token ? (await this.ask("authenticate", { token }, signal)).expires_in : undefined;
  }

  /** @param {number} life */
  async #stayAuthenticated(life) {
    while (!this.signal.aborted) {
      life /= 2;
      await sleep(Math.max(1, life), this.signal);
      if (this.signal.aborted) return;
      // If all tries fail, the node closes the connection, and the next one reports the cause.
      life = await this.#authenticate(this.signal).catch(() => undefined) ?? life;
    }
  }
}
