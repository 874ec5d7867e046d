// How many jobs each queue handles per second, computed from consecutive reads of its counters.

/**
 * @typedef {{queue: string, sent_total: number, completed_total: number, failed_total: number}}
 *   Counters
 * @typedef {{sent: number, completed: number, failed: number}} Rates
 */

/** Rates are means over this many milliseconds. */
const WINDOW = 10_000;

export class QueueRates {
  /** @type {Map<string, (Counters & {time: number})[]>} */
  #samples = new Map();

  /** @param {Counters[]} queues All that the view shows. The others are forgotten. */
  add(queues) {
    const time = performance.now();
    this.#samples = new Map(queues.map((now) => {
      // The counters restart once a queue has been unused for a while.
      const earlier = (this.#samples.get(now.queue) ?? []).filter((then) =>
        then.time > time - WINDOW && then.sent_total <= now.sent_total &&
        then.completed_total <= now.completed_total && then.failed_total <= now.failed_total
      );
      return [now.queue, [...earlier, { ...now, time }]];
    }));
  }

  /**
   * Undefined until the queue has been read twice.
   * @param {string} queue
   * @returns {Rates | undefined}
   */
  of(queue) {
    const samples = this.#samples.get(queue) ?? [];
    const [first, last] = [samples[0], samples[samples.length - 1]];
    if (samples.length < 2 || last.time - first.time < 500) return undefined;
    const seconds = (last.time - first.time) / 1000;
    return {
      sent: (last.sent_total - first.sent_total) / seconds,
      completed: (last.completed_total - first.completed_total) / seconds,
      failed: (last.failed_total - first.failed_total) / seconds,
    };
  }
}
