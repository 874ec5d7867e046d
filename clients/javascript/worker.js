// Receives jobs from a queue and runs a handler for each. While the queue has jobs, one request
// acknowledges those that are done and fetches the next ones.

import { AckPacker } from "./acks.js";
import { checkFunction, checkOptions } from "./arguments.js";
import { countFitting } from "./bulk.js";
import { MAX_WAIT, CLOSE_TIMEOUT } from "./client.js";
import { Delivery } from "./delivery.js";
import { LeaseLost, OutcomeUnknown, ParleyError, Unavailable } from "./errors.js";
import { postponement } from "./failures.js";
import { refundJobs } from "./grants.js";
import { toPart, tryBulk } from "./many.js";
import { onTerminate } from "./platform.js";
import { build, withKey } from "./request.js";
import {
  after, backoff, checkSeconds, Condition, now, onAbort, race, Scope, sleep,
} from "./time.js";
import { Unclaimed } from "./unclaimed.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./acks.js").HeldAck} HeldAck
 */

/** The maximum number of messages that a node delivers in one response. */
const MAX_BATCH_SIZE = 100;
/** A handler that is still running this long after it has lost its job is logged. */
const HUNG_AFTER = 5;

export class Worker {
  #client;
  #queue;
  #handler;
  #concurrency;
  #lease;
  #grace;
  #hangTimeout;
  #timeout;
  #signal;
  /** Includes the jobs that are being acknowledged. */
  #running = 0;
  /** @type {HeldAck[] | undefined} Undefined while the next receive may be far away. */
  #held;
  #packer;
  #jobEnded = new Condition();
  /** Aborted when the grace period ends. */
  #handlers = new Scope();
  /** Aborted shortly afterwards, when the time to requeue jobs is up. */
  #requests = new Scope();
  /** Aborted with the error that ends the worker. */
  #failure = new Scope();
  /** @type {import("./platform.js").Platform["currentJob"]} */
  #currentJob;
  /** The next wait is plain, or workers on slow links would pass a job around forever. */
  #hasMissedConfirmation = false;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} queue
   * @param {(job: import("./index.js").Job) => unknown} handler
   * @param {import("./index.js").WorkOptions} [given]
   */
  constructor(client, queue, handler, given) {
    checkFunction("work", handler);
    const options = checkOptions("work", given);
    const { concurrency = 1, lease = 30, grace = 25, timeout = client.timeout, signal } = options;
    if (!Number.isInteger(concurrency) || concurrency < 1) {
      throw new TypeError(`concurrency must be a positive integer, not ${concurrency}.`);
    }
    this.#client = client;
    this.#queue = queue;
    this.#packer = new AckPacker(client, queue);
    this.#handler = handler;
    this.#concurrency = concurrency;
    this.#lease = checkSeconds("lease", lease);
    this.#grace = checkSeconds("grace", grace);
    this.#hangTimeout = checkSeconds("hangTimeout", options.hangTimeout ?? 30);
    if (this.#hangTimeout === 0) throw new TypeError("hangTimeout must be positive, or Infinity.");
    this.#timeout = timeout;
    this.#signal = signal;
  }

  async run() {
    const { draining } = this.#client;
    draining.throwIfAborted();
    const receiving = new Scope(this.#signal, draining, this.#failure.signal);
    const stopHandlers = () => {
      this.#handlers.abort(new LeaseLost("The worker is stopping, and requeues the job."));
      this.#requests.defer(after(CLOSE_TIMEOUT, () => this.#requests.abort("the worker stopped")));
    };
    this.#requests.defer(onTerminate(() => receiving.abort(), stopHandlers));
    onAbort(receiving.signal, () => {
      this.#releaseAcks();
      this.#requests.defer(after(this.#grace, stopHandlers));
    });
    try {
      await this.#receive(receiving.signal);
    } catch (error) {
      if (!receiving.signal.aborted) throw error;
    } finally {
      receiving.abort();
      await this.#jobEnded.until(() => this.#running === 0);
      this.#requests.abort();
    }
    this.#failure.signal.throwIfAborted();
  }

  /** @param {AbortSignal} signal */
  async #receive(signal) {
    const { defer, currentJob } = await this.#client.platform();
    this.#currentJob = currentJob;
    let [undecodable, mayHaveMore] = [0, false];
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const held = this.#held ??= [];
      await this.#jobEnded.until(() => held.length > 0 || this.#freeHandlers > 0, signal);
      // Handlers often finish together.
      if (this.#running > 1) await new Promise((resolve) => defer(() => resolve(undefined)));
      if (signal.aborted) return;
      const acks = held.splice(0, countFitting(held, MAX_BATCH_SIZE));
      const max = Math.min(MAX_BATCH_SIZE, this.#concurrency - this.#running + acks.length);
      // An earlier request has replaced jobs whose results turned out to wait for room.
      if (max <= 0) {
        for (const { resolve } of acks) resolve(false);
        continue;
      }
      // The first request does not wait: if it fails, the address is probably wrong.
      const waits = !isFirst && !(mayHaveMore && this.#running > 0);
      try {
        const answer = acks.length > 0
          ? await this.#acknowledgeAndFetch(acks, max)
          : await this.#fetch(max, waits, signal);
        if (!answer) continue;
        const { status, json, sentAt, node } = answer;
        mayHaveMore = false;
        if (status === 404) continue;
        const received = Array.isArray(json?.messages) ? json.messages : [json];
        const deliveries = received.filter(isDelivery);
        mayHaveMore = deliveries.length === max;
        await race(this.#startInOrder(deliveries, sentAt, signal), signal);
        if (deliveries.length > 0) undecodable = 0;
        if (deliveries.length > 0 && deliveries.length === received.length) continue;
        // It cannot be requeued without its receipt, and eventually becomes a dead letter.
        const error = new ParleyError("The response has no valid job.", { status, node });
        this.#client.log(`Parley skips a job of "${this.#queue}" that it cannot decode.`, error);
        this.#releaseAcks();
        await sleep(backoff(undecodable++), signal);
      } catch (error) {
        const isOutage = error instanceof Unavailable || error instanceof OutcomeUnknown;
        if (!isOutage || isFirst || signal.aborted) throw error;
        this.#client.log(`Parley cannot receive from "${this.#queue}", and is retrying.`, error);
        mayHaveMore = false;
        this.#releaseAcks();
        await sleep(1, signal);
      }
    }
  }

  get #freeHandlers() {
    return Math.max(0, this.#concurrency - this.#running);
  }

  /**
   * If this is canceled or times out, the jobs that still arrive are returned. If the response is
   * lost, its jobs are redelivered when their leases expire.
   * @param {number} max
   * @param {boolean} waits
   * @param {AbortSignal} signal
   */
  async #fetch(max, waits, signal) {
    if (waits || !this.#client.batcher.canUse(this.#client.nodes.current)) this.#releaseAcks();
    const provisional = (waits && !this.#hasMissedConfirmation) || undefined;
    if (waits) this.#hasMissedConfirmation = false;
    const request = { ...this.#receiveRequest(max, provisional), acceptsInvalidJSON: true };
    const policy = { signal, wait: waits ? MAX_WAIT : 0, timeout: this.#timeout };
    /** @type {Unclaimed<Answer>} */
    const unclaimed = new Unclaimed(
      this.#client,
      ([answer], _, limits) => refundJobs(this.#client, answer?.json, limits),
    );
    try {
      const answer = await this.#client.request(request, { ...policy, unclaimed }, [404]);
      unclaimed.claim();
      return answer;
    } catch (error) {
      const returned = unclaimed.giveBack();
      // The program may exit as soon as the worker has stopped.
      if (signal.aborted) await returned;
      throw error;
    }
  }

  /**
   * Returns the answer to the receive, or undefined if it failed. Whatever fails here is repeated
   * singly. Stopping the worker does not cancel this, because it has acknowledgments to deliver.
   * @param {HeldAck[]} acks
   * @param {number} max
   */
  async #acknowledgeAndFetch(acks, max) {
    const receive = toPart(this.#client, withKey(this.#receiveRequest(max)));
    const { parts, resolve } = this.#packer.pack(acks);
    const policy = { timeout: this.#timeout, until: this.#requests.signal };
    try {
      /** @type {(Answer | undefined)[]} */
      const answers = await tryBulk(this.#client, [...parts, receive], policy).catch(() => []);
      for (const { call } of parts) call?.end();
      resolve(answers);
      const [answer, { request, call }] = [answers[parts.length], receive];
      if (answer?.status === 200 || answer?.status === 404) return answer;
      if (!call?.isInDoubt) return undefined;
      // The cluster keeps what the key was granted, so ask for that.
      return await this.#client.request(request, { ...policy, call }, [404]);
    } finally {
      receive.call?.end();
    }
  }

  /**
   * @param {number} max
   * @param {boolean} [provisional]
   */
  #receiveRequest(max, provisional) {
    return build("queue.receive", this.#queue, { max, visibility: this.#lease, provisional });
  }

  /**
   * Returns true if the acknowledgment was answered together with a receive.
   * @param {import("./request.js").Request} request
   * @param {string | undefined} receipt
   * @returns {Promise<boolean>}
   */
  #hold(request, receipt) {
    return new Promise((resolve) => {
      const part = this.#held && toPart(this.#client, request);
      if (!part?.operation) return resolve(false);
      this.#held?.push({ ...part, receipt, resolve });
      this.#jobEnded.notify();
    });
  }

  #releaseAcks() {
    for (const { resolve } of this.#held?.splice(0) ?? []) resolve(false);
    this.#held = undefined;
  }

  /**
   * Confirms the jobs together. The next receive must wait for this, or its jobs would overtake.
   * @param {import("./index.js").Json[]} jobs
   * @param {number} sentAt
   * @param {AbortSignal} stopping
   */
  async #startInOrder(jobs, sentAt, stopping) {
    const policy = { timeout: this.#timeout, until: this.#requests.signal };
    const deliveries =
      jobs.map((json) => new Delivery(this.#client, this.#queue, json, this.#lease, policy));
    this.#running += deliveries.length;
    const leases = deliveries.map((delivery) =>
      stopping.aborted ? undefined : delivery.start(sentAt, this.#handlers.signal).catch((error) =>
        void this.#log(`Parley could not confirm the ${delivery.what}, and returns it.`, error)
      )
    );
    for (const [index, delivery] of deliveries.entries()) {
      this.#start(delivery, await leases[index], stopping.aborted);
    }
  }

  /**
   * @param {Delivery} delivery
   * @param {import("./lease.js").Lease | undefined} lease
   * @param {boolean} isStopping
   */
  async #start(delivery, lease, isStopping) {
    try {
      // An earlier handler may have blocked the event loop for longer than the lease.
      if (lease && !lease.lost && !isStopping) return await this.#process(delivery, lease);
      this.#hasMissedConfirmation = true;
      lease?.end();
      await delivery.refund();
    } catch (error) {
      this.#log(`Parley could not finish the ${delivery.what}. It may run again.`, error);
    } finally {
      this.#running -= 1;
      this.#jobEnded.notify();
    }
  }

  /**
   * @param {Delivery} delivery
   * @param {import("./lease.js").Lease} lease
   */
  async #process(delivery, lease) {
    let settle;
    try {
      const result = await this.#handle(delivery, lease);
      // A handler that was told to stop may return with half of its work done.
      if (!delivery.isCommitted && (lease.lost || lease.signal.aborted)) throw lease.signal.reason;
      const fields = delivery.resultFields(result);
      settle = () => delivery.acknowledge(fields, (...ack) => this.#hold(...ack));
    } catch (error) {
      const isStopped = this.#handlers.signal.aborted;
      const delay = isStopped ? 0 : delivery.isCommitted ? undefined : postponement(error);
      if (delay === undefined) this.#log(`The ${delivery.what} failed.`, error);
      // After a loss, the error is often only an AbortError that does not say why.
      const cause = lease.lost ? lease.error() : error;
      settle = () => delay === undefined ? delivery.fail(cause) : delivery.refund(delay);
    }
    try {
      // Keep renewing meanwhile: the acknowledgement may need several attempts.
      if (!delivery.isCommitted) await (lease.ending = settle());
    } finally {
      delivery.context.isReleased = true;
      lease.end();
    }
  }

  /**
   * Waits for the handler. One that hangs is abandoned only when the worker takes no more jobs.
   * @param {Delivery} delivery
   * @param {import("./lease.js").Lease} lease
   */
  async #handle(delivery, lease) {
    const running = new Scope(this.#handlers.signal);
    /** @type {(seconds: number, action: () => void) => unknown} */
    const schedule = (seconds, action) =>
      seconds < Infinity && running.defer(after(seconds, action));
    const onOverdue = () => {
      const error = new ParleyError(
        `The handler of the ${delivery.what} is still running after its time limit or the loss ` +
          "of its lease, and keeps other jobs from running.",
      );
      const limit = this.#hangTimeout;
      const outlook = limit < Infinity ? ` At ${limit} s, the worker stops.` : "";
      schedule(Math.min(HUNG_AFTER, limit), () => this.#log(error.message + outlook, error));
      schedule(limit, () => {
        this.#failure.abort(error);
        running.abort(error);
      });
    };
    running.defer(onAbort(lease.signal, onOverdue));
    // After a commit, there is no lease to lose.
    const { context } = delivery;
    const watchTimeLimit = async () => {
      while (now() < context.deadline && !running.signal.aborted) {
        await sleep(context.deadline - now(), running.signal);
      }
      if (delivery.isCommitted && !running.signal.aborted) onOverdue();
    };
    if (context.deadline < Infinity) watchTimeLimit();
    try {
      const call = () => this.#handler(delivery.job(lease));
      const result = this.#currentJob ? this.#currentJob.run(context, call) : call();
      return await race(result, running.signal);
    } finally {
      running.abort();
    }
  }

  /**
   * A job must be settled even if its error cannot be logged.
   * @param {string} message
   * @param {unknown} error
   */
  #log(message, error) {
    try {
      this.#client.log(message, error);
    } catch {
      console.error(message, "Logging the cause has failed.");
    }
  }
}

/** @param {import("./index.js").Json} json */
function isDelivery(json) {
  return typeof json?.id === "string" && typeof json.receipt === "string";
}
