// Abstracts over browsers and Node.js. The implementations are browser.js and node.js.

/**
 * @typedef {object} Target
 * @property {string} node
 * @property {string[]} [addresses] The resolved IP address to use, then a fallback from the other
 *   address family.
 *
 * @typedef {object} Progress
 * @property {AbortSignal} signal
 * @property {AbortSignal} [abandoned] The caller has left. End a wait at the node, and stop sending
 *   a body, but read a response that is on its way if that is possible.
 * @property {boolean} sent The node may have received the request.
 * @property {number} wait How long the node may wait for a lock or a message.
 * @property {string} [ackToken] Names the job that lets it use the headroom.
 *
 * @typedef {Target & Progress} Attempt One attempt at one node.
 *
 * @typedef {object} Outgoing
 * @property {string} method
 * @property {string} path
 * @property {Record<string, string>} headers
 * @property {Uint8Array} [bytes]
 * @property {number} [operationCount] Only for a bulk.
 *
 * @typedef {object} Incoming
 * @property {number} status
 * @property {(name: string) => string | undefined} header Takes a lowercase name.
 * @property {Uint8Array} bytes
 * @property {import("./index.js").Json} [json] In place of `bytes`, for an operation of a bulk.
 * @property {boolean} [isOfBulk] It refuses the whole bulk, perhaps for another operation.
 *
 * @typedef {object} SocketEvents
 * @property {() => void} open
 * @property {() => void} [progress] Bytes have arrived, perhaps only a part of a message.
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
 * @property {boolean} [isSequential] A read discards the bytes before it.
 *
 * @typedef {object} Sink The target of a download.
 * @property {(bytes: Uint8Array) => Promise<void>} write
 * @property {() => Promise<void>} close
 * @property {(reason: unknown) => Promise<void> | void} abort Never throws.
 *
 * @typedef {import("./headroom.js").JobContext} JobContext
 *
 * @typedef {object} Platform
 * @property {{getStore(): JobContext | undefined,
 *   run<T>(job: JobContext | undefined, action: () => T): T}}
 *   [currentJob] Follows a handler across `await`. Browsers cannot do that.
 * @property {string} ownerPrefix Identifies this program to people who look at `/locks`.
 * @property {string} processName Identifies it in the history of a job.
 * @property {(attempt: Attempt, request: Outgoing) => Promise<Incoming>} exchange Throws
 *   `AttemptError` if the connection fails.
 * @property {(target: Target, events: SocketEvents) => Socket} connect
 * @property {(action: () => void) => void} defer Runs it after the code that is ready to run now.
 * @property {(host: string) => Promise<string[]>} [resolve] The IP addresses of a host name.
 * @property {(path: string) => Promise<string>} readText
 * @property {(next: () => Promise<Uint8Array | undefined>) => Promise<Source>} spool Stores all
 *   chunks of a stream.
 * @property {(path: string) => Promise<Source>} openFile
 * @property {(path: string) => Promise<Sink>} createFile The path changes only in `close`.
 * @property {() => void} close
 */

// A page can have an element with the ID "process", and bundlers add shims.
const host = Reflect.get(globalThis, "process");
export const nodeProcess = host?.versions?.node ? host : undefined;

/**
 * @param {string} name
 * @returns {string | undefined}
 */
export function getEnv(name) {
  return nodeProcess?.env[name]?.trim() || undefined;
}

/**
 * @param {() => void} stop Runs on SIGTERM and on SIGINT.
 * @param {() => void} forceStop Runs on a second SIGINT.
 * @returns {() => void} cancels both
 */
export function onTerminate(stop, forceStop) {
  let interrupts = 0;
  const interrupt = () => (++interrupts === 1 ? stop() : forceStop());
  nodeProcess?.on("SIGTERM", stop).on("SIGINT", interrupt);
  return () => void nodeProcess?.off("SIGTERM", stop).off("SIGINT", interrupt);
}
