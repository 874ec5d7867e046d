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

/** @typedef {{user: string, nodes: string[]}} Session */

/**
 * The library calls this when it has no token, or its token is refused or about to expire.
 * @param {string} user
 * @returns {Promise<string>}
 */
export async function fetchToken(user) {
  const session = await post("session");
  if (session.user === user) return session.token;
  // The session has ended, or somebody else has signed in from another tab.
  location.reload();
  throw new Error("Please sign in again.");
}
