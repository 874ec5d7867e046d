// Receives jobs from a queue and runs a handler for each.

import { checkFunction } from "./arguments.js";
import { batch } from "./call.js";
import { MAX_WAIT, CLOSE_TIMEOUT } from "./client.js";
import { LeaseLost, ParleyError, Unavailable } from "./errors.js";
import { confirm, Lease, STALE } from "./lease.js";
import { onTerminate } from "./platform.js";
import { build } from "./request.js";
import { after, backoff, checkSeconds, Condition, onAbort, race, Scope, sleep } from "./time.js";

/** @typedef {{id: string, message: unknown, receipt: string, deliveries: number}} Delivery */

/** The maximum number of messages that a node delivers in one response. */
const MAX_BATCH_SIZE = 100;
const MAX_RETRY_DELAY = 60;

export class Worker {
  #client;
  #queue;
  #handler;
  #concurrency;
  #lease;
  #grace;
  #timeout;
  #signal;
  #running = 0;
  #jobEnded = new Condition();
  /** Aborted when the grace period ends. */
  #handlers = new Scope();
  /** Aborted shortly afterwards, when the time to requeue jobs is up. */
  #requests = new Scope();

  /**
   * @param {import("./client.js").Client} client
   * @param {string} queue
   * @param {(job: import("./index.js").Job) => unknown} handler
   * @param {import("./index.js").WorkOptions} [given]
   */
  constructor(client, queue, handler, given) {
    checkFunction("work", handler);
    const options = client.check("work", given);
    const { concurrency = 1, lease = 30, grace = 25, timeout = client.timeout, signal } = options;
    if (!Number.isInteger(concurrency) || concurrency < 1) {
      throw new TypeError(`concurrency must be a positive integer, not ${concurrency}.`);
    }
    this.#client = client;
    this.#queue = queue;
    this.#handler = handler;
    this.#concurrency = concurrency;
    this.#lease = checkSeconds("lease", lease);
    this.#grace = checkSeconds("grace", grace);
    this.#timeout = timeout;
    this.#signal = signal;
  }

  async run() {
    const { closing } = this.#client;
    closing.throwIfAborted();
    const receiving = new Scope(this.#signal, closing);
    const stopHandlers = () => {
      this.#handlers.abort(new LeaseLost("The worker is stopping, and requeues the job."));
      this.#requests.defer(after(CLOSE_TIMEOUT, () => this.#requests.abort("the worker stopped")));
    };
    this.#requests.defer(onTerminate(() => receiving.abort(), stopHandlers));
    this.#requests.defer(onAbort(closing, stopHandlers));
    try {
      await this.#receive(receiving.signal);
    } catch (error) {
      if (!receiving.signal.aborted) throw error;
    } finally {
      receiving.abort();
      this.#requests.defer(after(this.#grace, stopHandlers));
      await this.#jobEnded.until(() => this.#running === 0);
      this.#requests.abort();
    }
  }

  /** @param {AbortSignal} signal */
  async #receive(signal) {
    let undecodable = 0;
    // The first request does not wait: if it fails, the address is probably wrong.
    for (let wait = 0; !signal.aborted; wait = MAX_WAIT) {
      await this.#jobEnded.until(() => this.#running < this.#concurrency, signal);
      const max = Math.min(MAX_BATCH_SIZE, this.#concurrency - this.#running);
      const request = build("queue.receive", this.#queue, { max, visibility: this.#lease });
      request.acceptsInvalidJSON = true;
      try {
        // If the response is lost, the message is redelivered when its lease expires.
        const policy = { signal, wait, timeout: this.#timeout };
        const { status, json, sentAt, node } = await this.#client.request(request, policy, [404]);
        if (status === 404) continue;
        const received = Array.isArray(json?.messages) ? json.messages : [json];
        const deliveries = received.filter(isDelivery);
        for (const delivery of deliveries) this.#start(delivery, sentAt);
        if (deliveries.length > 0) undecodable = 0;
        if (deliveries.length > 0 && deliveries.length === received.length) continue;
        // It cannot be requeued without its receipt, and eventually becomes a dead letter.
        const error = new ParleyError("The response has no valid job.", { status, node });
        this.#client.log(`Parley skips a job of "${this.#queue}" that it cannot decode.`, error);
        await sleep(backoff(undecodable++), signal);
      } catch (error) {
        if (!(error instanceof Unavailable) || wait === 0 || signal.aborted) throw error;
        this.#client.log(`Parley cannot receive from "${this.#queue}", and is retrying.`, error);
        await sleep(1, signal);
      }
    }
  }

  /**
   * @param {Delivery} delivery
   * @param {number} sentAt
   */
  async #start(delivery, sentAt) {
    const what = `job ${delivery.id} of "${this.#queue}"`;
    this.#running += 1;
    try {
      await this.#process(what, delivery, sentAt);
    } catch (error) {
      this.#client.log(`Parley could not finish the ${what}. It may run again.`, error);
    } finally {
      this.#running -= 1;
      this.#jobEnded.notify();
    }
  }

  /**
   * @param {string} what
   * @param {Delivery} delivery
   * @param {number} sentAt
   */
  async #process(what, { id, message, receipt, deliveries }, sentAt) {
    const [client, queue, body] = [this.#client, this.#queue, { receipt }];
    const policy = { timeout: this.#timeout, until: this.#requests.signal };
    const renewal = build("queue.extend", queue, { body, visibility: this.#lease });
    const acknowledgement = build("queue.ack", queue, { body });
    const spec = { what, seconds: this.#lease, renewal };
    const since = await confirm(client, spec, sentAt, policy);
    if (since === undefined) return;
    const lease = new Lease(client, spec, since, this.#handlers.signal);
    let isCommitted = false;

    /** @type {import("./index.js").Job["commit"]} */
    const commit = async (operations, options) => {
      if (lease.lost) throw lease.error();
      try {
        const limits = { timeout: this.#timeout, ...client.check("commit", options) };
        const answers = await batch(client, operations, limits, acknowledgement);
        isCommitted = true;
        lease.stopRenewing();
        return answers;
      } catch (error) {
        if (error instanceof LeaseLost) lease.lose(error.detail, error.node);
        throw error;
      }
    };
    const job = {
      id,
      data: message,
      deliveries,
      signal: lease.signal,
      get lost() {
        return lease.lost;
      },
      /** @type {typeof commit} */
      commit: (operations, options) => lease.ending = commit(operations, options),
    };

    let end = () => client.request(acknowledgement, policy, STALE);
    try {
      lease.signal.throwIfAborted();
      await race(this.#handler(job), this.#handlers.signal);
      // A handler that was told to stop may return with half of its work done.
      if (!isCommitted && (lease.lost || lease.signal.aborted)) throw lease.signal.reason;
    } catch (error) {
      const isStopped = this.#handlers.signal.aborted || client.closing.aborted;
      if (!isStopped) client.log(`The ${what} failed.`, error);
      const delay = isStopped ? 0 : Math.min(MAX_RETRY_DELAY, 2 ** (deliveries - 1));
      end = () => this.#nack(build("queue.nack", queue, { body, delay }), isStopped, policy);
    }
    // Keep renewing meanwhile: the acknowledgement may need several attempts.
    const ended = isCommitted ? undefined : end();
    lease.ending = ended;
    try {
      await ended;
    } finally {
      lease.end();
    }
  }

  /**
   * @param {import("./request.js").Request} nack
   * @param {boolean} refund The job has not failed, so this delivery must not count as an attempt.
   * @param {import("./client.js").Policy} policy
   */
  async #nack(nack, refund, policy) {
    if (refund) {
      const request = { ...nack, path: `${nack.path}&refund=true` };
      const answer = await this.#client.request(request, policy, [400, ...STALE]);
      // Older nodes refuse the parameter.
      if (answer.status !== 400) return answer;
    }
    return this.#client.request(nack, policy, STALE);
  }
}

/** @param {import("./index.js").Json} json */
function isDelivery(json) {
  return typeof json?.id === "string" && typeof json.receipt === "string";
}
