// Throughput and latency, computed from consecutive scrapes of a node's `/metrics`.

/**
 * Rates per second. `buckets` maps a duration in seconds to the number of HTTP requests that took
 * at most that long.
 * @typedef {object} Rates
 * @property {number} time In milliseconds, as `performance.now()`.
 * @property {number} requests
 * @property {number} entries
 * @property {number} deliveries
 * @property {Map<number, number>} buckets
 */

/** The time span of the charts, in milliseconds. */
export const WINDOW = 60_000;

/** The metrics of one node. */
export class Meter {
  /** @type {Map<string, number>} */
  samples = new Map();
  /** @type {Rates | undefined} */
  rates;
  #time = 0;
  /** The send times of the console's own requests that no scrape has counted yet. */
  #ownRequests = /** @type {number[]} */ ([]);

  discount() {
    // Bounded, because nothing drains the list if the token may not read the metrics.
    this.#ownRequests = [...this.#ownRequests.slice(-99), performance.now()];
  }

  /** @param {string} text In the Prometheus text format. */
  add(text) {
    const [before, then] = [this.samples, this.#time];
    const lines = [...text.matchAll(/^parley_(\S+) (\S+)$/gm)];
    this.samples = new Map(lines.map(([, name, value]) => [name, Number(value)]));
    this.#time = performance.now();
    /** @param {string} name */
    const delta = (name) => (this.samples.get(name) ?? 0) - (before.get(name) ?? NaN);
    const requests = delta("client_requests_total");
    const ownCount = this.#ownRequests.splice(0, Math.max(0, requests)).length;
    // A request that two scrapes have not counted never arrived.
    this.#ownRequests = this.#ownRequests.filter((time) => time > then);
    const seconds = (this.#time - then) / 1000;
    // A restart resets the counters. After a long gap, the difference is not a current rate.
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
    // All nodes commit the same entries. Taking the minimum ignores a node that is catching up.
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
 * Estimates a latency quantile in seconds, interpolating linearly within a bucket. Returns
 * undefined if there were no requests.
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
