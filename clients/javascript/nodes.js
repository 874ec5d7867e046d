// The addresses of the nodes, and which one is in use.

export class Nodes {
  /** @type {readonly string[]} */
  list = [];
  current = "";
  /** @type {string[]} */
  #order = [];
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
    const texts = [addresses].flat().join(",").split(/[\s,;]+/).filter(Boolean);
    if (texts.length === 0) throw new TypeError("The list of nodes is empty.");
    this.list = Object.freeze([...new Set(texts.map(parseAddress))]);
    this.#order = [];
    for (const node of this.list) {
      const count = this.#order.length;
      this.#order.splice(this.#shuffles ? Math.floor(Math.random() * (count + 1)) : count, 0, node);
    }
    if (!this.list.includes(this.current)) this.current = this.#order[0];
  }

  /**
   * Moves on from `node`. Ten requests that fail there together move the client only once.
   * @param {string} node
   */
  leave(node) {
    if (node !== this.current) return;
    this.current = this.#order[(this.#order.indexOf(node) + 1) % this.#order.length];
  }
}

/** @param {string} text */
function parseAddress(text) {
  // A page that came over https may not use plain http.
  const scheme = globalThis.location?.protocol === "https:" ? "https" : "http";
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
