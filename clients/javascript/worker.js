// Receives jobs from a queue and runs a handler for each.

import { checkFunction } from "./arguments.js";
import { MAX_WAIT, CLOSE_TIMEOUT } from "./client.js";
import { Delivery } from "./delivery.js";
import { LeaseLost, ParleyError, Unavailable } from "./errors.js";
import { onTerminate } from "./platform.js";
import { build } from "./request.js";
import { after, backoff, checkSeconds, Condition, onAbort, race, Scope, sleep } from "./time.js";

/** The maximum number of messages that a node delivers in one response. */
const MAX_BATCH_SIZE = 100;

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
   * @param {import("./index.js").Json} json
   * @param {number} sentAt
   */
  async #start(json, sentAt) {
    const policy = { timeout: this.#timeout, until: this.#requests.signal };
    const delivery = new Delivery(this.#client, this.#queue, json, this.#lease, policy);
    this.#running += 1;
    try {
      await this.#process(delivery, sentAt);
    } catch (error) {
      this.#client.log(`Parley could not finish the ${delivery.what}. It may run again.`, error);
    } finally {
      this.#running -= 1;
      this.#jobEnded.notify();
    }
  }

  /**
   * @param {Delivery} delivery
   * @param {number} sentAt
   */
  async #process(delivery, sentAt) {
    const lease = await delivery.start(sentAt, this.#handlers.signal);
    if (!lease) return;
    let settle;
    try {
      lease.signal.throwIfAborted();
      const result = await race(this.#handler(delivery.job(lease)), this.#handlers.signal);
      // A handler that was told to stop may return with half of its work done.
      if (!delivery.isCommitted && (lease.lost || lease.signal.aborted)) throw lease.signal.reason;
      settle = () => delivery.acknowledge(result);
    } catch (error) {
      const isStopped = this.#handlers.signal.aborted || this.#client.closing.aborted;
      if (!isStopped) this.#client.log(`The ${delivery.what} failed.`, error);
      // After a loss, the error is often only an AbortError that does not say why.
      const cause = lease.lost ? lease.error() : error;
      settle = () => isStopped ? delivery.refund() : delivery.fail(cause);
    }
    try {
      // Keep renewing meanwhile: the acknowledgement may need several attempts.
      if (!delivery.isCommitted) await (lease.ending = settle());
    } finally {
      lease.end();
    }
  }
}

/** @param {import("./index.js").Json} json */
function isDelivery(json) {
  return typeof json?.id === "string" && typeof json.receipt === "string";
}
