// Throughput and latency: the differences between two readings of a node's `/metrics`.

/**
 * What happened in one second. `buckets` has the number of HTTP requests that took at most so
 * many seconds.
 * @typedef {object} Rates
 * @property {number} time In milliseconds, as `performance.now()`.
 * @property {number} requests
 * @property {number} entries
 * @property {number} deliveries
 * @property {Map<number, number>} buckets
 */

/** How much of the past the charts show, in milliseconds. */
export const WINDOW = 60_000;

/** The readings of one node. */
export class Meter {
  text = "";
  /** @type {Map<string, number>} */
  samples = new Map();
  /** @type {Rates | undefined} */
  rates;
  #time = 0;
  /** When the console sent requests that no reading has shown yet. */
  #ownRequests = /** @type {number[]} */ ([]);

  discount() {
    // With a token that may not read the metrics, no reading ever empties the list.
    this.#ownRequests = [...this.#ownRequests.slice(-99), performance.now()];
  }

  /** @param {string} text In the format of Prometheus. */
  add(text) {
    const [before, then] = [this.samples, this.#time];
    const lines = [...text.matchAll(/^parley_(\S+) (\S+)$/gm)];
    this.samples = new Map(lines.map(([, name, value]) => [name, Number(value)]));
    this.text = text;
    this.#time = performance.now();
    /** @param {string} name */
    const delta = (name) => (this.samples.get(name) ?? 0) - (before.get(name) ?? NaN);
    const requests = delta("client_requests_total");
    const ownCount = this.#ownRequests.splice(0, Math.max(0, requests)).length;
    // A request that two readings have not shown never arrived.
    this.#ownRequests = this.#ownRequests.filter((time) => time > then);
    const seconds = (this.#time - then) / 1000;
    // After a restart the counters begin anew. After a long silence the difference is no "now".
    if (!(requests >= 0 && delta("steps_total") >= 0) || seconds > 5) {
      this.rates = undefined;
      return;
    }
    const buckets = new Map();
    for (const name of this.samples.keys()) {
      const bound = name.match(/^request_seconds_bucket\{le="(.+)"/)?.[1];
      if (bound) buckets.set(bound === "+Inf" ? Infinity : Number(bound), delta(name) / seconds);
    }
    this.rates = {
      time: this.#time,
      requests: (requests - ownCount) / seconds,
      entries: delta("raft_commit_index") / seconds,
      deliveries: delta("deliveries_total") / seconds,
      buckets,
    };
  }
}

/**
 * The rates of the whole cluster, oldest first.
 * @type {Rates[]}
 */
export const timeline = [];

/** @param {Meter[]} meters */
export function record(meters) {
  const time = performance.now();
  const fresh = meters.flatMap(({ rates }) => (rates && time - rates.time < 2000 ? rates : []));
  if (fresh.length > 0) {
    // All nodes commit the same entries. The slowest rate is not that of a node that catches up.
    const entries = Math.min(...fresh.map((rates) => rates.entries).filter((rate) => rate > 0));
    timeline.push({ ...sum(fresh), time, entries: entries === Infinity ? 0 : entries });
  }
  while (timeline.length > 0 && timeline[0].time < time - WINDOW) timeline.shift();
}

/** The mean of the last three seconds, which is steady enough to read. */
export function recent() {
  const last = timeline.filter((rates) => rates.time > performance.now() - 3500);
  return last.length > 0 ? sum(last, 1 / last.length) : undefined;
}

/**
 * @param {Rates[]} all
 * @returns {Rates}
 */
function sum(all, weight = 1) {
  const total = { time: 0, requests: 0, entries: 0, deliveries: 0, buckets: new Map() };
  for (const rates of all) {
    total.requests += rates.requests * weight;
    total.entries += rates.entries * weight;
    total.deliveries += rates.deliveries * weight;
    for (const [bound, count] of rates.buckets) {
      total.buckets.set(bound, (total.buckets.get(bound) ?? 0) + count * weight);
    }
  }
  return total;
}

/**
 * The seconds within which this share of the requests was answered; undefined without requests.
 * Within a bucket it assumes an even spread.
 * @param {Rates} rates
 * @param {number} quantile
 */
export function latency({ buckets }, quantile) {
  const rank = (buckets.get(Infinity) ?? 0) * quantile;
  if (rank === 0) return undefined;
  let [lower, below] = [0, 0];
  for (const [upper, count] of buckets) {
    if (upper === Infinity) break;
    if (count >= rank) return lower + ((upper - lower) * (rank - below)) / (count - below);
    [lower, below] = [upper, count];
  }
  return lower;
}
