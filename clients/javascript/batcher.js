// Lets concurrent calls share a request. It works below the retries: each call still has its own
// attempt, and sees the response that it would have got alone.

import { countFitting, decodeBulk, encodeBulk, encodeOperation, isShareable } from "./bulk.js";
import { POSITION_REQUIRED } from "./slots.js";
import { after, now, onAbort, Scope } from "./time.js";

/**
 * @typedef {import("./bulk.js").Encoded} Encoded
 * @typedef {import("./platform.js").Attempt} Attempt
 * @typedef {import("./platform.js").Incoming} Incoming
 * @typedef {import("./platform.js").Outgoing} Outgoing
 * @typedef {import("./platform.js").Platform} Platform
 *
 * @typedef {object} Call If its attempt is aborted, nobody waits for it, and it is never settled.
 * @property {Attempt} attempt
 * @property {Outgoing} request
 * @property {Encoded} operation
 * @property {(incoming: Incoming) => void} resolve
 * @property {(error: unknown) => void} reject
 *
 * @typedef {object} Lane The reads, or the changes, for one address and one token.
 * @property {string} key
 * @property {Platform} platform
 * @property {Call[]} queue
 * @property {number} inFlight
 * @property {boolean} isScheduled
 */

/** Further calls of a lane gather until one of these requests ends. */
const MAX_IN_FLIGHT = 4;
/** After this many seconds, a request no longer holds back the calls behind it. */
const SLOW_AFTER = 0.1;
/** The responses of a proxy that blocks the route. */
const UNSUPPORTED = [403, 404, 405, 501];
const UNSUPPORTED_FOR = 60;
/** Sending the operations singly would not avoid these. */
const CALLERS_REFUSALS = [401, POSITION_REQUIRED, 429];

export class Batcher {
  #isEnabled;
  /** @type {Map<string, Lane>} */
  #lanes = new Map();
  /** @type {Map<string, number>} Keyed by node. */
  #unsupportedUntil = new Map();

  /** @param {boolean} isEnabled */
  constructor(isEnabled) {
    this.#isEnabled = isEnabled;
  }

  /** @param {string} node */
  canUse(node) {
    return this.#isEnabled && now() >= (this.#unsupportedUntil.get(node) ?? 0);
  }

  /**
   * Like `platform.exchange`, but the request may travel in a bulk.
   * @param {Platform} platform
   * @param {Attempt} attempt
   * @param {Outgoing} request
   * @returns {Promise<Incoming>}
   */
  exchange(platform, attempt, request) {
    const { node, addresses } = attempt;
    const operation = this.canUse(node) && isShareable(request) && encodeOperation(request);
    if (!operation) return platform.exchange(attempt, request);
    const key = [request.method === "GET", node, addresses?.[0], request.headers.Authorization]
      .join(" ");
    const lane = this.#lanes.get(key) ??
      { key, platform, queue: [], inFlight: 0, isScheduled: false };
    this.#lanes.set(key, lane);
    return new Promise((resolve, reject) => {
      lane.queue.push({ attempt, request, operation, resolve, reject });
      this.#schedule(lane);
    });
  }

  /**
   * Returns a response for each operation, or undefined if nothing was done and they must be sent
   * singly.
   * @param {Platform} platform
   * @param {Attempt} attempt
   * @param {Encoded[]} operations
   * @param {string | undefined} authorization
   */
  async sendBulk(platform, attempt, operations, authorization) {
    const bulk = encodeBulk(operations, authorization);
    const incoming = await platform.exchange(attempt, bulk);
    const { status } = incoming;
    if (UNSUPPORTED.includes(status)) {
      this.#unsupportedUntil.set(attempt.node, now() + UNSUPPORTED_FOR);
      return undefined;
    }
    // One operation may have made the bulk too deep, or too large for a proxy.
    const isMalformed = status >= 400 && status < 500 && !CALLERS_REFUSALS.includes(status);
    return isMalformed ? undefined : decodeBulk(bulk, incoming, operations.length);
  }

  /** @param {Lane} lane */
  #schedule(lane) {
    if (lane.isScheduled) return;
    lane.isScheduled = true;
    lane.platform.defer(() => {
      lane.isScheduled = false;
      lane.queue = lane.queue.filter(({ attempt }) => !attempt.signal.aborted);
      while (lane.queue.length > 0 && lane.inFlight < MAX_IN_FLIGHT) {
        const count = this.canUse(lane.queue[0].attempt.node) ? countFitting(lane.queue) : 1;
        this.#dispatch(lane, lane.queue.splice(0, count));
      }
      if (lane.inFlight === 0) this.#lanes.delete(lane.key);
    });
  }

  /**
   * @param {Lane} lane
   * @param {Call[]} calls
   */
  async #dispatch(lane, calls) {
    let isCounted = true;
    const release = () => {
      if (!isCounted) return;
      isCounted = false;
      lane.inFlight -= 1;
      this.#schedule(lane);
    };
    lane.inFlight += 1;
    const cancel = after(SLOW_AFTER, release);
    await (calls.length === 1 ? sendAlone(lane, calls[0]) : this.#sendTogether(lane, calls));
    cancel();
    release();
  }

  /**
   * @param {Lane} lane
   * @param {Call[]} calls
   */
  async #sendTogether(lane, calls) {
    const [{ attempt: first, request: { headers } }] = calls;
    const scope = new Scope();
    let isSent = false;
    const shared = {
      ...first,
      signal: scope.signal,
      abandoned: undefined,
      get sent() {
        return isSent;
      },
      set sent(value) {
        isSent = value;
        if (!scope.signal.aborted) for (const { attempt } of calls) attempt.sent = value;
      },
    };
    let waiting = calls.length;
    for (const { attempt } of calls) {
      scope.defer(onAbort(attempt.signal, () => {
        if (--waiting > 0 && shared.sent) return;
        // While the connection is still being opened, the call can be withdrawn.
        scope.abort();
        for (const call of calls) if (!call.attempt.signal.aborted) this.#resubmit(lane, call);
      }));
    }
    try {
      const operations = calls.map(({ operation }) => operation);
      const responses =
        await this.sendBulk(lane.platform, shared, operations, headers.Authorization);
      if (scope.signal.aborted) return;
      for (const [index, call] of calls.entries()) {
        if (call.attempt.signal.aborted) continue;
        const response = responses?.[index];
        // The batches of a bulk share one limit on the locks and messages that they take.
        const isOverLimit = call.request.path === "/batch" && response?.status === 400;
        call.attempt.sent = response !== undefined && !isOverLimit;
        if (response && !isOverLimit) call.resolve(response);
        else sendAlone(lane, call);
      }
    } catch (error) {
      if (scope.signal.aborted) return;
      for (const call of calls) call.reject(error);
    } finally {
      scope.abort();
    }
  }

  /**
   * @param {Lane} lane It may have been removed since.
   * @param {Call} call
   */
  #resubmit({ platform }, { attempt, request, resolve, reject }) {
    const exchange = async () => await this.exchange(platform, attempt, request);
    exchange().then(resolve, reject);
  }
}

/**
 * @param {Lane} lane
 * @param {Call} call
 */
async function sendAlone({ platform }, { attempt, request, resolve, reject }) {
  try {
    resolve(await platform.exchange(attempt, request));
  } catch (error) {
    reject(error);
  }
}
