// One delivery of a job: its lease, what its handler can do, and how it is settled.

import { checkOptions, toJSON, warnOnce } from "./arguments.js";
import { batch } from "./call.js";
import { affectedMessages } from "./chat.js";
import { LeaseLost, OutcomeUnknown, ParleyError, PermanentError, Unavailable } from "./errors.js";
import { parseJSON } from "./json.js";
import { errorFields } from "./failures.js";
import { JobContext } from "./headroom.js";
import { confirm, Lease, STALE } from "./lease.js";
import { toRoomChange } from "./messages.js";
import { build } from "./request.js";

/**
 * @typedef {import("./index.js").Json} Json
 * @typedef {import("./index.js").Job} Job
 * @typedef {{timeout: number, until: AbortSignal}} Policy
 */

const MAX_RESULT_BYTES = 1 << 20;
/** Far more than a node accepts, and far less than what overflows the stack in a later encoding. */
const MAX_RESULT_DEPTH = 128;
const DROPPED_RESULT = { result_dropped: true };
/** The statuses for a result that is too deep or too large. */
const REFUSED = [400, 413];
/** The status of an ack whose job needs its result, which the cluster can never store. */
const UNSTORABLE_RESULT = 422;

export class Delivery {
  #client;
  #queue;
  #json;
  #spec;
  #policy;
  #hasWaited = false;
  isCommitted = false;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} queue
   * @param {Json} json The job as a node has just delivered it.
   * @param {number} seconds The duration of the lease.
   * @param {Policy} policy
   */
  constructor(client, queue, json, seconds, policy) {
    this.#client = client;
    this.#queue = queue;
    this.#json = json;
    this.#policy = policy;
    this.what = `job ${json.id} of "${queue}"`;
    this.context = new JobContext(client, json.ack_token, (cause) => this.#onWait(cause));
    this.#spec = {
      what: this.what,
      seconds,
      renewal: this.#extension(seconds, {}),
    };
  }

  /**
   * Starts to renew the lease. Returns undefined if it has already expired.
   * @param {number} sentAt When the request that received the job was sent.
   * @param {AbortSignal} signal Tells the handler to stop.
   */
  async start(sentAt, signal) {
    // The cluster takes a provisional job back, unless a renewal confirms that it has arrived.
    const grantedAt = this.#json.provisional ? -Infinity : sentAt;
    const since = await confirm(this.#client, this.#spec, grantedAt, this.#policy);
    if (since === undefined) return undefined;
    const { context } = this;
    context.startTimeLimit(this.#json.time_limit || Infinity);
    const spec = { ...this.#spec, deadline: () => context.deadline };
    const lease = new Lease(this.#client, spec, since, signal);
    context.signal = lease.signal;
    return lease;
  }

  /**
   * The argument of the handler.
   * @param {Lease} lease
   * @returns {Job}
   */
  job(lease) {
    const json = this.#json;
    const change = toRoomChange(json);
    const limits = { signal: lease.signal, timeout: this.#policy.timeout };
    return {
      id: json.id,
      data: json.message,
      deliveries: json.deliveries,
      attempts: json.attempts,
      group: json.group ?? null,
      key: json.key ?? null,
      schedule: json.schedule ?? null,
      scheduledAt: json.scheduled_at ?? null,
      traceparent: json.traceparent ?? null,
      change,
      messages: () => affectedMessages(this.#client, change, limits),
      signal: lease.signal,
      get lost() {
        return lease.lost;
      },
      progress: (value) => {
        const reported = this.#reportProgress(lease, value);
        // If the handler does not await it, a rejection must not end the process.
        reported.catch(() => {});
        return reported;
      },
      commit: (operations, options) => lease.ending = this.#commit(lease, operations, options),
    };
  }

  /**
   * @param {object} fields From `resultFields`.
   * @param {(request: import("./request.js").Request, receipt?: string) => Promise<boolean>} offer
   *   Gets the receipt if that is all there is to send. Returns true if the request was answered as
   *   a part of another one.
   */
  async acknowledge(fields, offer) {
    const request = this.#request("queue.ack", fields);
    const isPlain = Object.keys(fields).length === 0;
    if (await offer(request, isPlain ? this.#json.receipt : undefined)) return;
    await this.#sendAck(request, "result" in fields).catch(async (error) => {
      // The wait for room has ended without any.
      if (error === this.context.signal?.reason) await this.refund();
      throw error;
    });
  }

  /** @param {unknown} error */
  async fail(error) {
    const { processName: worker } = await this.#client.platform();
    const request = this.#request("queue.nack", { ...errorFields(error), worker });
    await this.#client.request(request, this.#policy, STALE);
  }

  /** Requeues the job without using up an attempt, because it has not failed. */
  async refund(delay = 0) {
    const request = this.#request("queue.nack", {}, { delay, refund: true });
    await this.#client.request(request, this.#policy, STALE);
  }

  /** @param {Error} cause */
  #onWait(cause) {
    const message = `The ${this.what} waits for room in the cluster.`;
    if (!this.#hasWaited) this.#client.log(message, cause);
    this.#hasWaited = true;
    if (!this.#json.time_limit) return;
    // From now on, only this worker knows how much of the time limit is left.
    const { renewal } = this.#spec;
    renewal.body = { receipt: this.#json.receipt, blocked: true };
    // The next regular renewal deals with a failure.
    this.#client.request(renewal, this.#policy, STALE).catch(() => {});
  }

  /**
   * @param {Lease} lease
   * @param {unknown} progress
   */
  async #reportProgress(lease, progress) {
    if (lease.lost || lease.isOver) throw lease.error();
    const request = this.#extension(this.#spec.seconds, { progress });
    try {
      const policy = { timeout: this.#policy.timeout, signal: lease.signal };
      // A report cuts the lease off at the time limit as the cluster counts it.
      if (this.#hasWaited && this.#json.time_limit) {
        await this.#client.request(this.#spec.renewal, policy, STALE);
        if (this.context.isWaiting) return;
      }
      const { status, json, node } = await this.#client.request(request, policy, STALE);
      if (status < 300) return;
      await lease.ending?.catch(() => {});
      lease.lose(json.detail, node);
      throw lease.error(node);
    } catch (error) {
      if (!(error instanceof Unavailable || error instanceof OutcomeUnknown)) throw error;
      this.#client.log(`The progress of the ${this.what} may not be stored.`, error);
    }
  }

  /**
   * @param {Lease} lease
   * @param {Parameters<Job["commit"]>[0]} operations
   * @param {Parameters<Job["commit"]>[1]} options
   */
  async #commit(lease, operations, options) {
    if (lease.lost) throw lease.error();
    const { result, ...others } = checkOptions("job.commit", options);
    const limits = { timeout: this.#policy.timeout, ...others };
    const fields = this.resultFields(result);
    const apply = (/** @type {object} */ fields) =>
      batch(this.#client, operations, limits, this.#request("queue.ack", fields), this.context);
    try {
      const answers = await apply(fields).catch((error) => {
        // The result may make the batch too deep or too large. A kept job then still fails.
        const isRefused = error instanceof ParleyError && error.answer &&
          REFUSED.includes(error.status ?? 0);
        if (!isRefused || !("result" in fields)) throw error;
        return apply(DROPPED_RESULT);
      });
      this.isCommitted = true;
      lease.stopRenewing();
      return answers;
    } catch (error) {
      if (error instanceof LeaseLost) lease.lose(error.detail, error.node);
      const isUnstorable = error instanceof ParleyError && error.status === UNSTORABLE_RESULT;
      throw isUnstorable ? new PermanentError(error.detail) : error;
    }
  }

  /**
   * @param {import("./request.js").Request} request
   * @param {boolean} hasResult If the node refuses that, the job is acknowledged without it.
   */
  async #sendAck(request, hasResult) {
    const [client, policy, final] = [this.#client, this.#policy, [...STALE, UNSTORABLE_RESULT]];
    const expected = hasResult ? [...REFUSED, ...final] : final;
    let answer = await client.request({ ...request, job: this.context }, policy, expected);
    if (REFUSED.includes(answer.status)) {
      answer = await client.request(this.#request("queue.ack", DROPPED_RESULT), policy, final);
    }
    if (answer.status === UNSTORABLE_RESULT) {
      client.log(`The ${this.what} is a dead letter.`, new PermanentError(answer.json.detail));
    }
  }

  /**
   * @param {number} seconds
   * @param {object} fields
   */
  #extension(seconds, fields) {
    return this.#request("queue.extend", fields, { visibility: seconds, shorten: false });
  }

  /**
   * @param {string} id
   * @param {object} fields
   * @param {object} [parameters]
   */
  #request(id, fields, parameters) {
    const body = { receipt: this.#json.receipt, ...fields };
    return build(id, this.#queue, { ...parameters, body });
  }

  /**
   * Throws `PermanentError` if a job that was sent with `keep` would lose its result.
   * @param {unknown} result
   */
  resultFields(result) {
    if (result === undefined || result === null || this.isCommitted) return {};
    let cause;
    try {
      const text = toBoundedJSON(result);
      const isSmall = new TextEncoder().encode(text).length <= MAX_RESULT_BYTES;
      if (isSmall) return { result: parseJSON(text) };
    } catch (error) {
      if (!(error instanceof TooLarge)) cause = error;
    }
    const reason = cause ? "is not JSON" : "is larger than 1 MiB, or too deep";
    if (this.#json.keep) throw new PermanentError(`The result ${reason}.`, { cause });
    warnOnce(this.#client.log, `The result of a job is dropped, because it ${reason}.`);
    return DROPPED_RESULT;
  }
}

class TooLarge extends Error {}

/**
 * Gives up early: encoding a huge result would block the event loop until all leases have expired.
 * @param {unknown} result
 */
function toBoundedJSON(result) {
  let budget = MAX_RESULT_BYTES;
  const depths = new Map();
  // The `toJSON` of a Buffer would copy it into an array before it is visited.
  const isHugeBuffer = (/** @type {unknown} */ value) =>
    ArrayBuffer.isView(value) && value.byteLength > MAX_RESULT_BYTES;
  if (isHugeBuffer(result)) throw new TooLarge();
  return toJSON(result, (value, holder) => {
    const depth = depths.get(holder) ?? 0;
    if (typeof value === "string" || Array.isArray(value)) budget -= value.length;
    if (value !== undefined && !Array.isArray(holder)) budget -= 1;
    if (budget < 0 || depth > MAX_RESULT_DEPTH) throw new TooLarge();
    if (typeof value !== "object" || value === null) return;
    if (isHugeBuffer(value) || Object.values(value).some(isHugeBuffer)) throw new TooLarge();
    depths.set(value, depth + 1);
  });
}
