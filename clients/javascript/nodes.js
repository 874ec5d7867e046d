// Node selection and name resolution.

import { kindOf } from "./arguments.js";
import { AttemptError, describe } from "./errors.js";
import { findNode, isSameTarget, LeaderTracker } from "./leader.js";
import { getEnv } from "./platform.js";
import { now } from "./time.js";

/** @typedef {import("./platform.js").Target} Target */

export class Nodes {
  /** @type {readonly string[]} */
  list = [];
  current = "";
  /** @type {string[]} */
  #order = [];
  /** @type {Map<string, HostName>} Keyed by node, except for nodes given as IP addresses. */
  #names = new Map();
  /** @type {Set<string>} The nodes whose clocks have seemed wrong. */
  #skewed = new Set();
  #leader = new LeaderTracker();
  #shuffles;

  /**
   * @param {string | readonly string[]} addresses
   * @param {boolean} shuffles
   */
  constructor(addresses, shuffles) {
    this.#shuffles = shuffles;
    this.replace(addresses);
  }

  /** @param {string | readonly string[]} addresses */
  replace(addresses) {
    const joined = [addresses].flat().join(",");
    if (joined.includes("[object ")) {
      throw new TypeError(`The nodes must be a string or strings, not ${kindOf(addresses)}.`);
    }
    const texts = joined.split(/[\s,;]+/).filter(Boolean);
    if (texts.length === 0) throw new TypeError("The list of nodes is empty.");
    this.list = Object.freeze([...new Set(texts.map(withScheme))]);
    this.#order = [];
    for (const node of this.list) {
      const count = this.#order.length;
      this.#order.splice(this.#shuffles ? Math.floor(Math.random() * (count + 1)) : count, 0, node);
    }
    if (!this.list.includes(this.current)) this.current = this.#order[0];
    const known = this.#names;
    this.#names = new Map();
    for (const node of this.list) {
      const { hostname } = new URL(node);
      if (/^(\[.*\]|[\d.]+)$/.test(hostname)) continue;
      this.#names.set(node, known.get(node) ?? new HostName(hostname, this.#shuffles));
    }
  }

  /** The number of attempts needed to try every address once. */
  get count() {
    return this.list.reduce((sum, node) => sum + (this.#names.get(node)?.count || 1), 0);
  }

  /**
   * The IP addresses to connect to for `node`, or undefined to let the platform resolve it.
   * @param {string} node
   * @param {import("./platform.js").Platform} platform
   */
  addressesOf(node, { resolve }) {
    return resolve && this.#names.get(node)?.choose(resolve);
  }

  /** The leader, if it is known, is still listed, and is not the node in use anyway. */
  get otherLeader() {
    const { target } = this.#leader;
    if (!target) return undefined;
    const { node, addresses: [address] = [] } = target;
    const index = this.#names.get(node)?.addresses.indexOf(address) ?? 0;
    const isListed = this.list.includes(node) && (!address || index >= 0);
    if (!isListed) this.#leader.drop(target);
    return isListed && (node !== this.current || index > 0) ? target : undefined;
  }

  /**
   * Looks for the leader that a response names, unless the user has chosen the order of the nodes.
   * @param {Target} from
   * @param {import("./platform.js").Incoming} incoming
   * @param {import("./platform.js").Platform} platform
   * @param {AbortSignal} closing
   */
  onResponse(from, incoming, platform, closing) {
    const name = incoming.header("parley-leader");
    if (!name || !this.#shuffles) return;
    /** @param {string} node */
    const othersAt = async (node) => {
      const isResolved = await this.addressesOf(node, platform);
      const addresses = isResolved && this.#names.get(node)?.addresses;
      const targets = addresses?.map((address) => ({ node, addresses: [address] })) ?? [{ node }];
      return targets.filter((target) => !isSameTarget(target, from));
    };
    const search = () => findNode(name, this.list.map(othersAt), platform, closing);
    this.#leader.onHint(name, from, search);
  }

  /** @param {Target} target */
  dropLeader(target) {
    this.#leader.drop(target);
  }

  /**
   * Returns an error that fails over if a node calls the token expired or not yet valid, and this
   * machine's clock disagrees. If all clocks seem wrong, ours is.
   * @param {Target} target
   * @param {import("./index.js").Json} refusal
   */
  clockError({ node, addresses }, refusal) {
    const { token_expired_at: end, token_valid_from: start } = refusal ?? {};
    const isValidHere = end ? Date.parse(end) > Date.now() : Date.parse(start) <= Date.now();
    if (!isValidHere) return;
    if (this.#skewed.add(`${node} ${addresses?.[0]}`).size >= this.count) return;
    return new AttemptError(String(refusal.detail), { status: 401, refused: true });
  }

  /**
   * Switches to the next address of the node's host name, or after the last one to the next node.
   * Requests that fail together cause only one switch.
   * @param {Target} target
   */
  failOver({ node, addresses }) {
    this.#leader.drop({ node, addresses });
    if (node !== this.current || this.#names.get(node)?.failOver(addresses?.[0])) return;
    this.current = this.#order[(this.#order.indexOf(node) + 1) % this.#order.length];
  }
}

/** The IP addresses behind a host name. Each may be a different node. */
class HostName {
  #host;
  #shuffles;
  /** @type {string[]} The first is in use. */
  #addresses = [];
  #failures = 0;
  #isStale = true;
  #resolvedAt = -Infinity;
  /** @type {Promise<void> | undefined} */
  #resolving;
  #lastFailure = "the name has no address";

  /**
   * @param {string} host
   * @param {boolean} shuffles
   */
  constructor(host, shuffles) {
    this.#host = host;
    this.#shuffles = shuffles;
  }

  get count() {
    return this.#addresses.length;
  }

  /** @returns {readonly string[]} */
  get addresses() {
    return this.#addresses;
  }

  /** @param {(host: string) => Promise<string[]>} resolve */
  async choose(resolve) {
    if (this.#isStale && !this.#resolving && now() - this.#resolvedAt >= 1) {
      this.#isStale = false;
      this.#resolving = resolve(this.#host).then((found) => this.#update(found), (error) => {
        this.#lastFailure = describe(error);
        this.#isStale ||= this.count === 0;
      }).finally(() => {
        this.#resolvedAt = now();
        this.#resolving = undefined;
      });
    }
    // An unresponsive name server must not delay a client that already has addresses.
    if (this.count === 0) await this.#resolving;
    if (this.count === 0) throw new AttemptError(this.#lastFailure);
    const [first] = this.#addresses;
    const other = this.#addresses.find((each) => each.includes(":") !== first.includes(":"));
    return other ? [first, other] : [first];
  }

  /**
   * Returns false once every address has been tried.
   * @param {string | undefined} address
   */
  failOver(address) {
    this.#isStale = true;
    if (address === undefined) return false;
    if (address !== this.#addresses[0]) return true;
    this.#addresses.push(...this.#addresses.splice(0, 1));
    this.#failures = this.#failures + 1 < this.count ? this.#failures + 1 : 0;
    return this.#failures > 0;
  }

  /** @param {string[]} found Known addresses keep their order, so that none is starved. */
  #update(found) {
    const added = [...new Set(found)].filter((each) => !this.#addresses.includes(each));
    if (this.#shuffles) added.push(...added.splice(0, Math.floor(Math.random() * added.length)));
    const [current, ...others] = this.#addresses.filter((each) => found.includes(each));
    this.#addresses = current ? [current, ...added, ...others] : added;
  }
}

/**
 * True if others on the network can read the requests to this node.
 * @param {string} node
 */
export function isExposed(node) {
  const { protocol, hostname } = new URL(node);
  return protocol === "http:" && !/^(localhost|\[::1?\]|127\.[\d.]+|0\.0\.0\.0)$/.test(hostname);
}

/**
 * An address without a scheme uses TLS if the environment says that its node does.
 * @param {string} text
 */
function withScheme(text) {
  const [plain, secure] = [parseAddress(text, "http"), parseAddress(text, "https")];
  const isListed = getEnv("PARLEY_HTTP_NODES")?.split(/[\s,;]+/).some((listed) => {
    try {
      return new URL(listed).origin === new URL(secure).origin;
    } catch {
      return false;
    }
  });
  const isRequired = getEnv("TLS_REQUIRED") === "1" && isExposed(plain);
  // A page served over https may not use plain http.
  return isListed || isRequired || globalThis.location?.protocol === "https:" ? secure : plain;
}

/**
 * @param {string} text
 * @param {string} scheme Used if it has none.
 */
function parseAddress(text, scheme) {
  let url;
  try {
    url = new URL(text.includes("://") ? text : `${scheme}://${text}`);
  } catch {
    // Refused below.
  }
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.search || url.hash) {
    throw new TypeError(`"${text}" is not an address such as host:8000 or https://[::1]:8000.`);
  }
  const hasSchemeOrPort = /:\/\/|^[^/]*:\d+(\/|$)/.test(text);
  if (!hasSchemeOrPort) url.port = "8000";
  return url.origin + url.pathname.replace(/\/+$/, "");
}
