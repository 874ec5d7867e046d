// Requests to server.py, and the token that it signs.

/**
 * @param {string} action
 * @param {object} fields Strings only.
 */
export async function post(action, fields = {}) {
  const response = await fetch(`/api/${action}`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(fields),
  });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}

/** @typedef {{user: string, nodes: string[], token: string, seconds: number}} Grant */

export class Session {
  #token = "";
  #renewAt = 0;
  /** @type {Promise<void> | undefined} */
  #renewal;

  /** Returns undefined if nobody is signed in. */
  static async resume() {
    const grant = await post("session");
    return grant.user ? new Session(grant) : undefined;
  }

  /** @param {Grant} grant */
  constructor(grant) {
    this.user = grant.user;
    this.nodes = grant.nodes;
    this.#keep(grant);
  }

  /** The library calls this for each request. */
  async token() {
    if (Date.now() >= this.#renewAt) {
      await (this.#renewal ??= this.#renew().finally(() => this.#renewal = undefined));
    }
    return this.#token;
  }

  async #renew() {
    const grant = await post("session");
    // The session has ended, or somebody else has signed in from another tab.
    if (grant.user !== this.user) location.reload();
    else this.#keep(grant);
  }

  /** @param {Grant} grant */
  #keep({ token, seconds }) {
    this.#token = token;
    this.#renewAt = Date.now() + 1000 * seconds / 3;
  }
}
