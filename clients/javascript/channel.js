// A WebSocket connection to one node: requests, responses, authentication and keepalive.

import { probeInterval } from "./client.js";
import { AttemptError, ParleyError, refusal } from "./errors.js";
import { Condition, now, onAbort, race, Scope, sleep } from "./time.js";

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

/** @type {Record<string, number>} The equivalent HTTP status of each error code. */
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

/** A silent node is pinged after this many seconds, and has twice `PONG_TIMEOUT` to respond. */
const PING_AFTER = 1.5;
const PONG_TIMEOUT = 1;

/**
 * How many consecutive connections of a client have timed out. If all nodes seem silent, the
 * network is probably slow, so the client allows more time.
 * @type {WeakMap<Client, number>}
 */
const silentCounts = new WeakMap();

export class Channel {
  #client;
  #listener;
  #scope;
  /** @type {import("./platform.js").Socket | undefined} */
  #socket;
  #isOpen = false;
  #opened = new Condition();
  #lastReceivedAt = 0;
  /** @type {number | undefined} */
  #leaderlessSince;
  /** @type {Set<{types: string[], id: string | undefined, answer: (data: Json) => void}>} */
  #pending = new Set();

  /**
   * @param {Client} client
   * @param {import("./platform.js").Target} target
   * @param {Listener} [listener] Receives every message, before a request that it answers resumes.
   */
  constructor(client, { node, addresses }, listener) {
    this.#client = client;
    this.#listener = listener;
    this.#scope = new Scope(client.closing);
    this.node = node;
    this.addresses = addresses;
    /** Aborted when the connection has ended. */
    this.signal = this.#scope.signal;
  }

  /**
   * @param {AbortSignal} signal
   * @param {number} [timeout]
   */
  async open(signal, timeout = this.#client.timeout) {
    const platform = await this.#client.platform();
    // Get the token first, because a closed cluster accepts no ping before authentication.
    const token = await race(this.#client.token.get(), signal);
    signal.throwIfAborted();
    const socket = this.#socket = platform.connect(this, {
      open: () => {
        this.#lastReceivedAt = now();
        this.#isOpen = true;
        this.#opened.notify();
      },
      progress: () => this.#lastReceivedAt = now(),
      message: (text) => this.#onMessage(text),
      // 4401 is about the token, not about the node.
      close: (cause, code) => this.close(new AttemptError(cause, { keepNode: code === 4401 })),
    });
    this.#scope.defer(() => socket.close());
    this.#watch(probeInterval(timeout));
    await race(this.#opened.until(() => this.#isOpen, this.signal), signal);
    this.signal.throwIfAborted();
    const expiresIn = await this.#authenticate(token, signal);
    if (typeof expiresIn === "number") this.#stayAuthenticated(expiresIn);
  }

  /** @param {unknown} [reason] */
  close(reason = new AttemptError("the connection was closed", { keepNode: true })) {
    this.#scope.abort(reason);
  }

  /**
   * @param {string} type
   * @param {Json} data
   * @param {AbortSignal} signal
   * @returns {Promise<Json>}
   */
  async request(type, data, signal) {
    const text = JSON.stringify({ type, data });
    // The node would close the connection, which would look like a retryable failure.
    if (new TextEncoder().encode(text).length > 1 << 20) {
      throw new ParleyError("A request must not exceed 1 MiB.", { status: 413 });
    }
    // The node's error for such JSON would not identify the request.
    if (Object.values(data).some((value) => /\p{Surrogate}/u.test(String(value)))) {
      throw new ParleyError("A string has half a character, as in a cut emoji.", { status: 400 });
    }
    const scope = new Scope(signal, this.signal);
    try {
      scope.signal.throwIfAborted();
      const answer = await new Promise((resolve, reject) => {
        const pending = { types: ANSWERS[type], id: data.client_message_id, answer: resolve };
        this.#pending.add(pending);
        scope.defer(() => this.#pending.delete(pending));
        onAbort(scope.signal, () => reject(scope.signal.reason));
        this.#socket?.send(text);
      });
      if (type !== "authenticate") silentCounts.delete(this.#client);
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
      const keepNode = status === 429;
      return new AttemptError(detail, {
        status, refused: status !== 504, keepNode, retryAfter: keepNode ? 1 : 0,
      });
    }
    return refusal({ status, node: this.node, json: { ...answer, detail } });
  }

  /** @param {string} text */
  #onMessage(text) {
    if (this.signal.aborted) return;
    let type, data;
    try {
      ({ type, data = {} } = JSON.parse(text));
    } catch {
      return this.close(new AttemptError("a message is not valid JSON"));
    }
    this.#lastReceivedAt = now();
    this.#leaderlessSince = data.has_leader === false ? this.#leaderlessSince ?? now() : undefined;
    for (const { types, id, answer } of this.#pending) {
      const isAnswer = types.includes(type) && (data.client_message_id ?? id) === id;
      // An `error` does not identify its request. Older nodes answer a ping with an `error` that
      // has no code.
      if (isAnswer || (type === "error" && data.error_code)) answer(data);
    }
    this.#listener?.(type, data);
  }

  /**
   * Closes the connection if the node is paused, or partitioned from us or from its leader.
   * @param {number} limit Caps the intervals, for calls with a short timeout.
   */
  async #watch(limit) {
    const client = this.#client;
    const rounds = Math.floor((silentCounts.get(client) ?? 0) / client.nodes.count);
    const pingAfter = Math.min(PING_AFTER, limit);
    const pongTimeout = Math.min(PONG_TIMEOUT, limit) * 2 ** Math.min(3, rounds);
    for (this.#lastReceivedAt = now(); !this.signal.aborted;) {
      const receivedAt = this.#lastReceivedAt;
      const isSilent = () => this.#lastReceivedAt === receivedAt && !this.signal.aborted;
      await sleep(receivedAt + pingAfter - now(), this.signal);
      if (isSilent() && this.#isOpen) this.#socket?.send('{"type":"ping"}');
      // Wait in two steps, so that a process that was blocked reads its socket before timing out.
      for (let step = 0; step < 2 && isSilent(); step++) await sleep(pongTimeout, this.signal);
      if (isSilent()) {
        silentCounts.set(client, (silentCounts.get(client) ?? 0) + 1);
        this.close(new AttemptError("no answer, not even to a ping"));
      } else if (now() - (this.#leaderlessSince ?? Infinity) > limit + Math.min(2, limit)) {
        this.close(new AttemptError("the node has no leader"));
      }
    }
  }

  /**
   * @param {string | undefined} token
   * @param {AbortSignal} signal
   * @returns {Promise<number | null | undefined>} The token's remaining lifetime in seconds.
   */
  async #authenticate(token, signal) {
    return token ? (await this.request("authenticate", { token }, signal)).expires_in : undefined;
  }

  /** @param {number} expiresIn */
  async #stayAuthenticated(expiresIn) {
    while (!this.signal.aborted) {
      expiresIn /= 2;
      await sleep(Math.max(1, expiresIn), this.signal);
      if (this.signal.aborted) return;
      // If all attempts fail, the node closes the connection, and the next one reports the cause.
      expiresIn = await race(this.#client.token.get(), this.signal)
        .then((token) => this.#authenticate(token, this.signal))
        .catch(() => undefined) ?? expiresIn;
    }
  }
}
