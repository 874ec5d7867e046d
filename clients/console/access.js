// This tab's token. It is stored only in sessionStorage, and removed from the URL.

import { ParleyError } from "../javascript/index.js";

export const access = Object.assign(new EventTarget(), {
  token: stored("token"),
  /**
   * Why the nodes refuse all requests. No requests are sent until the token changes, because the
   * nodes count and log refusals.
   * @type {string | undefined}
   */
  refusal: undefined,
});

/** @param {string} key */
export function stored(key) {
  try {
    return sessionStorage.getItem(key) ?? "";
  } catch {
    return "";
  }
}

/**
 * @param {string} key
 * @param {string} value Empty to remove it.
 */
export function store(key, value) {
  try {
    if (value) sessionStorage.setItem(key, value);
    else sessionStorage.removeItem(key);
  } catch {
    // The browser blocks storage. The value lasts until the page is reloaded.
  }
}

/** @param {string} token Empty to forget it. */
export function useToken(token) {
  access.token = token;
  access.refusal = undefined;
  store("token", token);
  access.dispatchEvent(new Event("token"));
}

/** Consumes `#token=eyJ...` or `#eyJ...` from the URL. Returns false if there is none. */
export function takeTokenFromAddress() {
  const found = location.hash.match(/^#token=([\w.-]+)|^#([\w-]+\.[\w-]+\.[\w-]+)$/);
  if (!found) return false;
  history.replaceState(null, "", location.pathname + location.search);
  useToken(found[1] ?? found[2]);
  return true;
}

/** The user that a node has reported for a token. */
let confirmed = { token: "", user: "" };

/** The user that the token names, or "". The nodes verify it. */
export function tokenUser() {
  return confirmed.token === access.token ? confirmed.user : String(tokenPart(1).sub ?? "");
}

/**
 * Only the nodes know which claim of an identity provider names the user. Their own tokens are
 * signed with HS256, and use `sub`. If the node does not respond, the next call retries.
 * @param {string} node
 */
export async function confirmUser(node) {
  const { token } = access;
  if (confirmed.token === token || (tokenPart(0).alg ?? "HS256") === "HS256") return;
  const socket = new WebSocket(`${node.replace(/^http/, "ws")}/`);
  socket.onopen = () => socket.send(JSON.stringify({ type: "authenticate", data: { token } }));
  /** @type {{data: string} | undefined} */
  const answer = await new Promise((resolve) => {
    socket.onmessage = resolve;
    socket.onclose = () => resolve(undefined);
    setTimeout(resolve, 5000);
  });
  socket.close();
  const { type, data } = JSON.parse(answer?.data ?? "{}");
  if (type === "authenticated") confirmed = { token, user: data.user ?? tokenUser() };
}

/**
 * The header (0) or the claims (1) of the token; an empty object if they cannot be read.
 * @param {number} index
 * @returns {Record<string, unknown>}
 */
function tokenPart(index) {
  try {
    const text = atob(access.token.split(".")[index].replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(text, (character) => character.charCodeAt(0));
    return Object(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    return {};
  }
}

/** @param {unknown} error */
export const statusOf = (error) => (error instanceof ParleyError ? error.status : undefined);

/**
 * Prompts for a token if a request failed with 401.
 * @param {unknown} error
 * @param {string} token The token that was sent. A late 401 for an earlier token is ignored.
 */
export function checkUnauthorized(error, token = access.token) {
  if (!(error instanceof ParleyError) || error.status !== 401 || token !== access.token) return;
  access.refusal = error.detail;
  access.dispatchEvent(new Event("refusal"));
}
