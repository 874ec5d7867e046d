// The Node.js platform. It uses node:http because fetch accepts no custom CA, does not report
// whether a request was sent, and is rejected wherever the node rejects browsers. Its agents are
// extended, because they have no options for choosing an address or a connection, or for a timeout
// of the TCP handshake alone.

import { AttemptError, describe, ParleyError } from "./errors.js";
import { connect } from "./node-socket.js";
import { getEnv } from "./platform.js";
import { concat, uniqueId } from "./request.js";
import { after, now, onAbort } from "./time.js";

/**
 * A value from a Node.js module. Typing it would add a dependency.
 * @typedef {import("./index.js").Json} Untyped
 */

/** A node's default `RATE_LIMIT`, in operations per second and connection. */
const OPERATIONS_PER_SECOND = 1000;
const MAX_SPREAD = 32;
const MIN_CONNECT_TIMEOUT = 0.5;
const MAX_CONNECT_TIMEOUT = 8;
/** The connect timeouts of this many addresses are remembered. */
const MAX_ADDRESSES = 256;

/** @type {Untyped} All clients share it, because a handler may use another one than its worker. */
let currentJob;

/** @param {string} name Computed, so that bundlers for browsers do not look for the module. */
async function builtin(name) {
  const specifier = ["node", name].join(":");
  const module = await import(/* webpackIgnore: true */ /* @vite-ignore */ specifier);
  return module.default ?? module;
}

/**
 * @param {string | Uint8Array | undefined} ca
 * @returns {Promise<import("./platform.js").Platform>}
 */
export async function create(ca) {
  const names =
    ["http", "https", "dns", "fs/promises", "path", "crypto", "os", "timers", "process"];
  const [http, https, dns, files, paths, crypto, os, timers, { pid }] = await Promise.all(
    names.map(builtin),
  );
  /** @type {unknown} Only thrown for https requests. */
  let caError;
  const authorities = await readAuthorities(ca, files, crypto).catch((error) => {
    caError = error;
  });
  // A node limits the rate of each connection, so use all that are open in turn.
  const pooling = { keepAlive: true, scheduling: "fifo" };
  const agents = [new http.Agent(pooling), new https.Agent({ ...pooling, ca: authorities })];
  const [plain, secure] = agents.map((agent) => withConnectTimeout(byAddress(agent), timers));
  /** @type {(target: import("./platform.js").Target, path: string, options: object) => Untyped} */
  const begin = ({ node, addresses }, path, options) => {
    if (addresses) options = { ...options, addresses, lookup: lookupOf(addresses) };
    if (!node.startsWith("https:")) return http.request(node + path, { agent: plain, ...options });
    if (caError) throw caError;
    return https.request(node + path, { agent: secure, ...options });
  };

  const spread = new Spread();
  const { AsyncLocalStorage } = await builtin("async_hooks");

  return {
    currentJob: currentJob ??= new AsyncLocalStorage(),
    ownerPrefix: `${os.hostname().slice(0, 64)}-${pid}-`,
    processName: `${os.hostname()}:${pid}`,
    exchange(attempt, { method, path, headers, bytes, operationCount }) {
      // Node.js would send the body of a DELETE without its length.
      const length = bytes && { "Content-Length": bytes.length };
      const options = { method, headers: { ...headers, ...length } };
      /** @param {number} [pool] */
      const send = (pool) => finish(begin(attempt, path, { ...options, pool }), bytes, attempt);
      return operationCount ? spread.run(operationCount, send) : send();
    },
    connect: (target, events) => connect((options) => begin(target, "/", options), crypto, events),
    // Unlike the global function, this one keeps working while a test fakes the timers.
    defer: (action) => void timers.setImmediate(action),
    resolve: (host) =>
      new Promise((resolve, reject) => {
        dns.lookup(host, { all: true }, (/** @type {Untyped[]} */ ...[error, found]) => {
          if (error) reject(error);
          else resolve(found.map((/** @type {Untyped} */ each) => each.address));
        });
      }),
    readText: async (path) => decodeText(await files.readFile(path)),
    openFile: async (path) => source(await files.open(path), paths.basename(path)),
    createFile: (path) => draft(path, files, paths),
    async spool(next) {
      const path = paths.join(os.tmpdir(), `parley-upload-${crypto.randomUUID()}`);
      const file = await files.open(path, "wx+", 0o600);
      try {
        // An unlinked file disappears even if the process is killed.
        await files.unlink(path);
        for (let chunk; (chunk = await next());) await file.appendFile(chunk);
        return await source(file, "The stream");
      } catch (error) {
        await file.close();
        throw error;
      }
    },
    close() {
      plain.destroy();
      secure.destroy();
    },
  };
}

/**
 * Spreads bulks over connections, as their calls would be without bulks, so that each connection
 * stays below its rate limit. An agent cannot be told which socket to use, so each has a pool.
 */
class Spread {
  /** @type {{refilledAt: number, requests: number}[]} */
  #pools = [];

  /**
   * @template T
   * @param {number} operationCount
   * @param {(pool: number) => Promise<T>} send
   */
  async run(operationCount, send) {
    const pool = this.#choose();
    pool.refilledAt = Math.max(pool.refilledAt, now()) + operationCount / OPERATIONS_PER_SECOND;
    pool.requests += 1;
    try {
      return await send(this.#pools.indexOf(pool));
    } finally {
      pool.requests -= 1;
    }
  }

  #choose() {
    const [pools, soon] = [this.#pools, now() + 1];
    const free = pools.find(({ requests, refilledAt }) => requests === 0 && refilledAt < soon);
    if (free) return free;
    if (pools.length < MAX_SPREAD) pools.push({ refilledAt: 0, requests: 0 });
    return pools.reduce((best, each) => (each.refilledAt < best.refilledAt ? each : best));
  }
}

/**
 * Lets an agent reuse a connection only for the same IP address, not for the same host name, and
 * only within the same `pool`.
 * @param {Untyped} agent
 */
function byAddress(agent) {
  const getName = agent.getName.bind(agent);
  agent.getName = (/** @type {Untyped} */ options) =>
    `${getName(options)}:${options?.addresses?.[0] ?? ""}:${options?.pool ?? ""}`;
  return agent;
}

/**
 * The address of a removed machine or pod is silent, so a TCP handshake gets little time at first.
 * That time doubles with each timeout, for slow networks.
 * @param {Untyped} agent
 * @param {Untyped} timers
 */
function withConnectTimeout(agent, timers) {
  const createConnection = agent.createConnection.bind(agent);
  /** @type {Map<string, number>} */
  const timeouts = new Map();
  agent.createConnection = (/** @type {Untyped[]} */ ...[options, callback]) => {
    const address = `${options.addresses?.[0] ?? options.host}:${options.port}`;
    const seconds = Math.max(MIN_CONNECT_TIMEOUT, timeouts.get(address) ?? 0);
    const [socket, startedAt] = [createConnection(options, callback), now()];
    const expire = () => {
      if (!socket.connecting) return;
      timeouts.set(address, 2 * seconds);
      socket.destroy(new Error("timed out while connecting"));
    };
    if (timeouts.size > MAX_ADDRESSES) timeouts.clear();
    // After the event loop was blocked, timers run before it notices that the socket has connected.
    const cancel = after(Math.min(seconds, MAX_CONNECT_TIMEOUT), () => timers.setImmediate(expire));
    return socket.once("close", cancel).once("connect", () => {
      cancel();
      timeouts.set(address, 4 * (now() - startedAt));
    });
  };
  return agent;
}

/**
 * Replaces `dns.lookup` for one request. `Host`, SNI and the certificate check still use the name.
 * @param {string[]} addresses
 * @returns {(host: string, options: Untyped, done: Untyped) => void}
 */
function lookupOf(addresses) {
  const found = addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
  const [{ address, family }] = found;
  return (_, { all }, done) => {
    // Node.js has not attached its listeners to the socket yet.
    setTimeout(() => (all ? done(null, found) : done(null, address, family)));
  };
}

/**
 * Reads the certificates from the option, or else from the file named by PARLEY_CA.
 * @param {string | Uint8Array | undefined} ca
 * @param {Untyped} files
 * @param {Untyped} crypto
 */
async function readAuthorities(ca, files, crypto) {
  const path = getEnv("PARLEY_CA");
  if (!ca && !path) return undefined;
  try {
    const given = ca || await files.readFile(path);
    const text = typeof given === "string" ? given : decodeText(given);
    // TLS would silently skip a damaged certificate, and `X509Certificate` reads only the first.
    const blocks = text.match(/-----BEGIN (\w+ )?CERTIFICATE-----.*?(?=-----BEGIN|$)/gs);
    if (!blocks) throw new Error('it has no certificate ("BEGIN CERTIFICATE")');
    try {
      for (const block of blocks) new crypto.X509Certificate(block);
    } catch {
      throw new Error("a certificate in it is damaged. Use the PEM text as it was issued.");
    }
    return blocks;
  } catch (error) {
    const origin = ca ? "The option ca" : `The file of PARLEY_CA, ${path},`;
    throw new ParleyError(`${origin} cannot be used: ${describe(error)}`);
  }
}

/** @param {Uint8Array} bytes A byte order mark is dropped. */
function decodeText(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new Error("it is not UTF-8. Save it as UTF-8.");
  }
}

/**
 * @param {Untyped} request
 * @param {Uint8Array | undefined} bytes
 * @param {import("./platform.js").Attempt} attempt
 * @returns {Promise<import("./platform.js").Incoming>}
 */
function finish(request, bytes, attempt) {
  return new Promise((resolve, reject) => {
    /** @param {unknown} error */
    const fail = (error) => reject(new AttemptError(describe(error)));
    request.on("error", fail);
    const cancel = onAbort(attempt.signal, () => request.destroy());
    const cancelWithdrawal = onAbort(attempt.abandoned, () => {
      if (bytes && !request.writableFinished) request.destroy();
      // After a half-close, the node has either written its response or revokes the grant.
      else if (attempt.wait > 0) request.socket?.end();
    });
    request.on("socket", (/** @type {Untyped} */ socket) => {
      if (request.reusedSocket) attempt.sent = true;
      else socket.once(socket.encrypted ? "secureConnect" : "connect", () => attempt.sent = true);
    });
    request.on("response", (/** @type {Untyped} */ response) => {
      /** @type {Uint8Array[]} */
      const parts = [];
      response.on("error", fail);
      response.on("data", (/** @type {Uint8Array} */ part) => parts.push(part));
      response.on("end", () => {
        cancel();
        cancelWithdrawal();
        const { statusCode, headers } = response;
        resolve({ status: statusCode, header: (name) => headers[name], bytes: concat(parts) });
      });
    });
    request.end(bytes);
  });
}

/**
 * @param {Untyped} file
 * @param {string} name
 * @returns {Promise<import("./platform.js").Source>}
 */
async function source(file, name) {
  const stats = await file.stat();
  if (!stats.isFile()) {
    await file.close();
    throw new TypeError(`${name} is not a regular file.`);
  }
  return {
    name,
    size: stats.size,
    async read(from, to) {
      const bytes = new Uint8Array(to - from);
      const { bytesRead } = await file.read(bytes, 0, bytes.length, from);
      if (bytesRead === 0) throw new Error(`${name} was truncated during the upload.`);
      return bytes.subarray(0, bytesRead);
    },
    close: () => file.close(),
  };
}

/**
 * A hidden file beside the target, which gets the target's name only when it is complete.
 * @param {string} path
 * @param {Untyped} files
 * @param {Untyped} paths
 * @returns {Promise<import("./platform.js").Sink>}
 */
async function draft(path, files, paths) {
  const old = await files.stat(path).catch((/** @type {Untyped} */ error) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (old && !old.isFile()) throw new TypeError(`${path} is not a regular file.`);
  const target = old ? await files.realpath(path) : paths.resolve(path);
  const hidden = paths.join(paths.dirname(target), `.parley-download-${uniqueId()}`);
  const file = await files.open(hidden, "wx", old ? 0o600 : 0o666);
  return {
    write: (bytes) => file.appendFile(bytes),
    async close() {
      if (old) await file.chmod(old.mode & 0o777);
      // Otherwise a power cut could leave an empty file in place of the old one.
      await file.sync();
      await file.close();
      await files.rename(hidden, target);
    },
    async abort() {
      await file.close().catch(() => {});
      await files.unlink(hidden).catch(() => {});
    },
  };
}
