// Turns a worker's acknowledgments into the operations of a bulk. Those without a result share one
// operation, which costs the leader far less.

import { STALE } from "./lease.js";
import { toPart } from "./many.js";
import { build } from "./request.js";
import { now } from "./time.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 *
 * @typedef {import("./many.js").Part & Held} HeldAck One that waits for the next receive.
 *
 * @typedef {object} Held
 * @property {string | undefined} receipt Set if the operation carries nothing else.
 * @property {(isAnswered: boolean) => void} resolve If false, it is sent again by itself.
 */

/** For this many seconds after a list has failed, each job gets its own operation. */
const UNSUPPORTED_TIME = 60;
const OUTCOMES = ["acknowledged", "stale"];

export class AckPacker {
  #client;
  #queue;
  #singleUntil = 0;

  /**
   * @param {import("./client.js").Client} client
   * @param {string} queue
   */
  constructor(client, queue) {
    this.#client = client;
    this.#queue = queue;
  }

  /**
   * Returns the parts, and a function that resolves all of `acks` from their answers.
   * @param {HeldAck[]} acks At most 100.
   */
  pack(acks) {
    const plain = now() < this.#singleUntil ? [] : acks.filter(({ receipt }) => receipt);
    const body = { receipts: plain.map(({ receipt }) => receipt) };
    const part = plain.length > 1 &&
      toPart(this.#client, build("queue.ackMany", this.#queue, { body }));
    const list = part && part.operation ? part : undefined;
    const single = list ? acks.filter(({ receipt }) => !receipt) : acks;
    const leader = this.#client.nodes.otherLeader;
    return {
      parts: list ? [...single, list] : single,
      /** @param {(Answer | undefined)[]} answers */
      resolve: (answers) => {
        for (const [index, { resolve }] of single.entries()) {
          resolve([200, ...STALE].includes(answers[index]?.status ?? 0));
        }
        const hasLeaderFailed = leader !== undefined && !this.#client.nodes.otherLeader;
        if (list) this.#resolveList(plain, answers[single.length], hasLeaderFailed);
      },
    };
  }

  /**
   * Proxies refuse a list in various ways, some of them together with its bulk. So every failure
   * counts as a refusal, except one at the leader, which the next list avoids anyway.
   * @param {HeldAck[]} acks
   * @param {Answer | undefined} answer
   * @param {boolean} hasLeaderFailed
   */
  #resolveList(acks, answer, hasLeaderFailed) {
    const outcomes = answer?.status === 200 ? answer.json?.outcomes : undefined;
    const isAnswered = outcomes?.length === acks.length;
    if (!isAnswered && !hasLeaderFailed) this.#singleUntil = now() + UNSUPPORTED_TIME;
    for (const [index, { resolve }] of acks.entries()) {
      resolve(isAnswered && OUTCOMES.includes(outcomes[index]));
    }
  }
}
