// A WebSocket connection to one node: requests, responses, authentication and keepalive.

import { probeInterval } from "./client.js";
import { AttemptError, OUTDATED_NODE, ParleyError } from "./errors.js";
import { parseJSON, stringifyJSON } from "./json.js";
import { statuses } from "./routes.js";
import { after, Condition, now, onAbort, race, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./client.js").Client} Client
 * @typedef {(type: string, data: Json) => void} Listener
 * @typedef {{type: string, data: Json, answer: (data: Json) => void}} Pending
 */

/** @type {Record<string, string[]>} The types of the answers to each request. */
const ANSWERS = {
  authenticate: ["authenticated", "authenticate_error"],
  ping: ["pong"],
  discover_rooms: ["global_rooms_list"],
  delete_room: ["delete_room_success", "delete_room_failed"],
  join_room: ["join_room_success", "join_room_error"],
  leave_room: ["leave_room_success"],
  watch_room: ["watch_room_success", "watch_room_error"],
  unwatch_room: ["unwatch_room_success"],
  listen: ["listen_success", "listen_error"],
  unlisten: ["unlisten_success"],
  send_message: ["message_sent", "message_error"],
  delete_message: ["delete_message_success", "delete_message_error"],
  get_history: ["history", "history_error"],
};
const ANSWER_TYPES = new Set(["error", ...Object.values(ANSWERS).flat()]);

/** A failure of these requests has the type `error`. */
const WITHOUT_ERROR_TYPE = ["discover_rooms", "leave_room", "unwatch_room", "unlisten"];

/** The codes after which a request is repeated at the same node. */
const BUSY = ["RATE_LIMITED", "OVERLOADED"];

const MAX_DATA_DEPTH = 24;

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
  /** @type {Promise<void> | undefined} */
  #connecting;
  /** @type {{token: string | undefined, accepted: Promise<void>} | undefined} */
  #authentication;
  #cancelRenewal = () => {};
  /** @type {Set<Pending>} */
  #pending = new Set();
  /** @type {Map<string, Promise<unknown>>} The last of the requests whose answers look alike. */
  #lastRequests = new Map();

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
    this.#scope.defer(() => this.#cancelRenewal());
  }

  /**
   * Connects, unless an earlier call has, and authenticates with the current token.
   * @param {AbortSignal} signal
   * @param {number} [timeout]
   */
  async open(signal, timeout = this.#client.timeout) {
    const platform = await this.#client.platform();
    // Get the token first, because a closed cluster accepts no ping before authentication.
    const token = await race(this.#client.token.get(), signal) || undefined;
    signal.throwIfAborted();
    this.signal.throwIfAborted();
    await race(this.#connecting ??= this.#connect(platform, timeout), signal);
    const earlier = this.#authentication;
    // A connection cannot give up its token.
    if (earlier?.token && !token) this.close();
    this.signal.throwIfAborted();
    if (!this.#authentication || token !== earlier?.token) {
      this.#authentication = { token, accepted: this.#authenticate(token) };
    }
    await race(this.#authentication.accepted, signal);
  }

  /** @param {unknown} [reason] */
  close(reason = new AttemptError("the connection was closed", { keepNode: true })) {
    this.#scope.abort(reason);
  }

  async closeIfLeaderless() {
    const pong = await this.request("ping", {}, this.signal).catch(() => undefined);
    if (pong?.has_leader === false) this.close(new AttemptError("the node has no leader"));
  }

  /**
   * Sends a message without waiting for an answer.
   * @param {string} type
   * @param {Json} data
   */
  notify(type, data) {
    if (!this.signal.aborted) this.#socket?.send(encode(type, data));
  }

  /**
   * Answers carry no request ID, and may arrive in any order. So a request is sent only after the
   * earlier ones that it could be confused with are answered, even if their callers have given up.
   * @param {string} type
   * @param {Json} data
   * @param {AbortSignal} signal
   * @returns {Promise<Json>}
   */
  async request(type, data, signal) {
    const text = encode(type, data);
    const token = data.token ?? this.#authentication?.token;
    const key = `${type} ${data.client_message_id ?? data.room_id}`;
    const send = () => {
      signal.throwIfAborted();
      return this.#exchange(type, data, text);
    };
    const answered = this.#lastRequests.get(key)?.then(send, send) ?? send();
    const forget = () => this.#lastRequests.get(key) === answered && this.#lastRequests.delete(key);
    this.#lastRequests.set(key, answered);
    answered.then(forget, forget);
    const answer = await race(answered, signal);
    if (type !== "authenticate") silentCounts.delete(this.#client);
    if (answer.error_code || answer.success === false) throw this.#failure(answer, token);
    return answer;
  }

  /**
   * @param {import("./platform.js").Platform} platform
   * @param {number} timeout
   */
  async #connect(platform, timeout) {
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
    await this.#opened.until(() => this.#isOpen, this.signal);
  }

  /**
   * @param {string} type
   * @param {Json} data
   * @param {string} text
   * @returns {Promise<Json>}
   */
  #exchange(type, data, text) {
    return new Promise((resolve, reject) => {
      this.signal.throwIfAborted();
      const cancel = onAbort(this.signal, () => reject(this.signal.reason));
      /** @param {Json} json */
      const answer = (json) => {
        this.#pending.delete(pending);
        cancel();
        resolve(json);
      };
      const pending = { type, data, answer };
      this.#pending.add(pending);
      this.#socket?.send(text);
    });
  }

  /**
   * @param {Json} answer
   * @param {string | undefined} token
   */
  #failure(answer, token) {
    const { error_code: code, limit } = answer;
    const status = statuses[code] ?? 400;
    const detail = answer.error ?? answer.reason ?? answer.message;
    if (BUSY.includes(code) && limit !== "user_rate") {
      return new AttemptError(detail, { status, refused: true, keepNode: true, retryAfter: 1 });
    }
    // Joining again cures `NOT_MEMBER`, and a new session cures `SESSION_EXPIRED`.
    if (status === 503 || code === "NOT_MEMBER") {
      return new AttemptError(detail, { status, refused: true });
    }
    if (status === 504 || code === "SESSION_EXPIRED") return new AttemptError(detail, { status });
    const json = { ...answer, detail };
    return this.#client.onRefusal(this, { status, node: this.node, json }, token);
  }

  /** @param {string} text */
  #onMessage(text) {
    if (this.signal.aborted) return;
    let type, data;
    try {
      ({ type, data = {} } = parseJSON(text));
    } catch {
      return this.close(new AttemptError("a message is not valid JSON"));
    }
    this.#lastReceivedAt = now();
    this.#leaderlessSince = data.has_leader === false ? this.#leaderlessSince ?? now() : undefined;
    // Only an unknown message type gets no code. The error does not identify its request.
    if (type === "error" && !data.error_code) {
      return this.close(new AttemptError(OUTDATED_NODE, { status: 501 }));
    }
    if (ANSWER_TYPES.has(type)) {
      for (const { answer } of answeredBy(type, data, [...this.#pending])) answer(data);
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

  /** @param {string | undefined} token */
  async #authenticate(token) {
    if (!token) return;
    try {
      const answer = await this.request("authenticate", { token }, this.signal);
      this.#scheduleRenewal(answer.expires_in);
    } catch (error) {
      // Let the next room try again.
      this.#authentication = undefined;
      throw error;
    }
  }

  /** @param {number | null} expiresIn The token's remaining lifetime in seconds. */
  #scheduleRenewal(expiresIn) {
    this.#cancelRenewal();
    if (typeof expiresIn !== "number" || this.signal.aborted) return;
    this.#cancelRenewal = after(Math.max(1, expiresIn / 2), async () => {
      try {
        const token = await race(this.#client.token.get(this.#authentication?.token), this.signal);
        if (!token) return this.#scheduleRenewal(expiresIn / 2);
        const answer = await this.request("authenticate", { token }, this.signal);
        this.#authentication = { token, accepted: Promise.resolve() };
        this.#scheduleRenewal(answer.expires_in);
      } catch {
        // If all attempts fail, the node closes the connection, and the next one reports the cause.
        this.#scheduleRenewal(expiresIn / 2);
      }
    });
  }
}

/**
 * @param {string} type
 * @param {Json} data
 */
function encode(type, data) {
  const text = stringifyJSON({ type, data });
  // The node would close the connection, which would look like a retryable failure.
  if (text.length > 1 << 18 && new TextEncoder().encode(text).length > 1 << 20) {
    throw new ParleyError("A request must not exceed 1 MiB.", { status: 413 });
  }
  // The node's error for such JSON would not identify the request.
  if (Object.values(data).some((each) => typeof each === "string" && /\p{Surrogate}/u.test(each))) {
    throw new ParleyError("A string has half a character, as in a cut emoji.", { status: 400 });
  }
  if (Object.values(data).some((each) => isDeeperThan(MAX_DATA_DEPTH, each))) {
    throw new ParleyError(`data must not exceed ${MAX_DATA_DEPTH} levels.`, { status: 400 });
  }
  return text;
}

/**
 * @param {number} levels
 * @param {unknown} value
 * @returns {boolean}
 */
function isDeeperThan(levels, value) {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((each) => isDeeperThan(levels - 1, each));
}

/**
 * The requests that a message answers.
 * @param {string} type
 * @param {Json} data
 * @param {Pending[]} pending
 */
function answeredBy(type, data, pending) {
  /** @param {Pending} request */
  const fits = (request) => ["room_id", "client_message_id"].every((field) => {
    const [sent, received] = [request.data[field], data[field]];
    return sent === undefined || (received ?? sent) === sent;
  });
  if (type !== "error") {
    return pending.filter((each) => ANSWERS[each.type].includes(type) && fits(each));
  }
  if (data.error_code === "UNAUTHENTICATED") return pending;
  const candidates = pending.filter(fits);
  const likely = candidates.filter((each) => WITHOUT_ERROR_TYPE.includes(each.type));
  // An error about a room names it.
  const exact = likely.filter((each) => each.data.room_id === data.room_id);
  return [exact, likely].find((list) => list.length > 0) ?? candidates;
}
