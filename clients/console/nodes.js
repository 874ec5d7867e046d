// Polls every node for its status, and keeps the client on a node that is ready.

import { SHIPS_WITH_NODE } from "../javascript/client.js";
import { Parley } from "../javascript/index.js";
import { access, checkUnauthorized, statusOf } from "./access.js";
import { Meter } from "./metrics.js";

/**
 * Something that a node has found wrong with itself or its cluster.
 * @typedef {object} Finding
 * @property {string} name
 * @property {string} subject
 * @property {string} severity
 * @property {boolean} active
 * @property {string} facts
 * @property {string} remedy
 */

/**
 * The response to `GET /cluster`.
 * @typedef {object} Status
 * @property {string} node
 * @property {string} role
 * @property {number} term
 * @property {string | null} leader
 * @property {string[]} members
 * @property {string[]} learners
 * @property {string[]} retiring
 * @property {string[]} connected
 * @property {string[]} urls
 * @property {{node: string, count: number}[]} missing_images
 * @property {string | null} change_waits
 * @property {number} commit_index
 * @property {number} applied_index
 * @property {boolean} ready
 * @property {Finding[]} findings
 */

const common = { token: () => access.token || undefined, [SHIPS_WITH_NODE]: true };

/** The client shared by all views. */
export const parley = new Parley(location.origin, { ...common, shuffle: false, timeout: 15 });

/** One address of a node. A node may have two: the page's origin, and the one in `urls`. */
export class Address {
  /** @type {Status | undefined} */
  status;
  /** The node that last responded at this address. */
  name = "";
  /** @type {"connecting" | "serves" | "not ready" | "silent"} */
  state = "connecting";
  /** @type {unknown} The node's refusal, if the token may not read the status. */
  refusal;
  meter = new Meter();
  #isPolling = false;
  #backoffUntil = 0;

  /** @param {string} url */
  constructor(url) {
    this.client = new Parley(url, { ...common, timeout: 3 });
    this.url = this.client.node;
  }

  get answers() {
    return this.state === "serves" || this.state === "not ready";
  }

  async poll() {
    if (this.#isPolling || performance.now() < this.#backoffUntil) return;
    this.#isPolling = true;
    const sentToken = access.token;
    try {
      await (this.refusal ? this.#pollReady() : this.#pollStatus(sentToken));
    } catch (error) {
      checkUnauthorized(error, sentToken);
      this.#fail(error, sentToken);
    } finally {
      this.#isPolling = false;
    }
  }

  /** @param {string} sentToken */
  async #pollStatus(sentToken) {
    /** @type {Status} */
    const status = await this.client.call("cluster.get");
    if (sentToken !== access.token) return;
    this.status = status;
    this.name = status.node;
    this.state = status.ready ? "serves" : "not ready";
    if (!answering().includes(this)) return;
    const text = await this.client.call("node.metrics", { accept: "text/plain" });
    this.meter.add(new TextDecoder().decode(text));
  }

  /** `/ready` needs no permission. */
  async #pollReady() {
    await this.client.call("node.ready");
    this.state = "serves";
  }

  /**
   * @param {unknown} error
   * @param {string} sentToken
   */
  #fail(error, sentToken) {
    const status = statusOf(error);
    if (status === 401 || sentToken !== access.token) return;
    this.status = undefined;
    if (status === 403) {
      this.refusal = error;
      this.state = "serves";
    } else {
      this.state = status === 503 ? "not ready" : "silent";
      this.#backoffUntil = performance.now() + 2000;
    }
  }
}

/** The page's origin comes first. */
export let addresses = [new Address(location.origin)];

/** One address for each responding node. */
export function answering() {
  const all = addresses.filter((each) => each.answers);
  return all.filter((one) => !one.name || one === all.find((each) => each.name === one.name));
}

export const statuses = () => answering().flatMap((each) => each.status ?? []);

/** The address that the views use. */
export const addressInUse = () => addresses.find((each) => each.url === parley.node);

/** Polls all nodes. A hung node does not delay the others. */
export async function pollNodes() {
  const timeout = new Promise((resolve) => setTimeout(resolve, 800));
  await Promise.race([Promise.all(addresses.map((each) => each.poll())), timeout]);
  learnAddresses();
  const serving = answering().filter((each) => each.state === "serves");
  const best = [serving, answering(), addresses].find((list) => list.length > 0) ?? addresses;
  const urls = best.map((each) => each.url);
  if (String(urls) !== String(parley.nodes)) parley.nodes = urls;
}

function learnAddresses() {
  const listed = statuses().flatMap((status) => status.urls ?? []);
  if (listed.length === 0) return;
  const urls = listed.map((url) => (url.includes("://") ? url : `${location.protocol}//${url}`));
  const origins = new Set([location.origin, ...urls.flatMap(originOf)]);
  addresses = [...origins].map((origin) =>
    addresses.find((each) => originOf(each.url)[0] === origin) ?? new Address(origin)
  );
}

/**
 * Returns nothing for an invalid URL, so that one wrong setting hides only one node.
 * @param {string} url
 */
function originOf(url) {
  try {
    const { origin, protocol } = new URL(url);
    return protocol.startsWith("http") ? [origin] : [];
  } catch {
    return [];
  }
}

access.addEventListener("token", () => {
  for (const each of addresses) each.refusal = undefined;
});

/**
 * Performs a stale read for a view. That works without a leader, costs the other nodes nothing, and
 * is not counted in the node's latency metrics.
 * @param {string} id
 * @param {string | undefined} name
 * @param {import("../javascript/index.js").RouteOptions} options
 */
export function read(id, name, options) {
  discountRequest();
  return parley.call(id, name, { consistency: "stale", timeout: 4, ...options });
}

/** Excludes the console's next request from the displayed throughput. */
export function discountRequest() {
  addressInUse()?.meter.discount();
}
