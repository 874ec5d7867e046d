// What differs between browsers and Node.js. The two sides are browser.js and node.js.

/**
 * @typedef {object} Attempt One try at one node.
 * @property {string} node
 * @property {AbortSignal} signal
 * @property {boolean} sent The node may have got the request.
 * @property {number} wait How long the node may wait for a lock or a message.
 *
 * @typedef {object} Outgoing
 * @property {string} method
 * @property {string} path
 * @property {Record<string, string>} headers
 * @property {Uint8Array} [bytes]
 *
 * @typedef {object} Incoming
 * @property {number} status
 * @property {(name: string) => string | undefined} header The name is in lower case.
 * @property {Uint8Array} bytes
 *
 * @typedef {object} SocketEvents
 * @property {() => void} open
 * @property {(text: string) => void} message
 * @property {(cause: string, code?: number) => void} close
 *
 * @typedef {{send: (text: string) => void, close: () => void}} Socket
 *
 * @typedef {object} Source The bytes of an upload.
 * @property {string | undefined} name
 * @property {number} size
 * @property {(from: number, to: number) => Promise<Uint8Array>} read
 * @property {() => Promise<void> | void} [close]
 *
 * @typedef {object} Platform
 * @property {string} program Begins the names of owners, for people who look at `/locks`.
 * @property {(attempt: Attempt, request: Outgoing) => Promise<Incoming>} exchange Throws `Miss`
 *   if the connection fails.
 * @property {(node: string, events: SocketEvents) => Socket} connect
 * @property {(path: string) => Promise<Source>} openFile
 * @property {() => void} close
 */

// A page can have an element with the id "process", and bundlers add stand-ins.
const host = Reflect.get(globalThis, "process");
const nodeProcess = host?.versions?.node ? host : undefined;

/**
 * @param {string | Uint8Array | undefined} ca
 * @returns {Promise<Platform>}
 */
export async function loadPlatform(ca) {
  const { create } = await (nodeProcess ? import("./node.js") : import("./browser.js"));
  return create(ca);
}

/**
 * @param {string} name
 * @returns {string | undefined}
 */
export function variable(name) {
  return nodeProcess?.env[name]?.trim() || undefined;
}

/**
 * @param {() => void} action
 * @returns {() => void} cancels it
 */
export function onTerminate(action) {
  nodeProcess?.on("SIGTERM", action);
  return () => void nodeProcess?.off("SIGTERM", action);
}
