// The platform of Node.js. It uses node:http and not fetch, which takes no certificate authority,
// does not tell whether a request was sent, and is refused where the node refuses browsers.

import { describe, Miss, ParleyError } from "./errors.js";
import { connect } from "./node-socket.js";
import { variable } from "./platform.js";
import { onAbort } from "./time.js";

/**
 * A value from a module of Node.js. Their types would be a dependency.
 * @typedef {import("./index.js").Json} Untyped
 */

/** @param {string} name Computed, so that bundlers for browsers do not look for the module. */
function builtin(name) {
  const specifier = ["node", name].join(":");
  return import(/* webpackIgnore: true */ /* @vite-ignore */ specifier);
}

/**
 * @param {string | Uint8Array | undefined} ca
 * @returns {Promise<import("./platform.js").Platform>}
 */
export async function create(ca) {
  const names = ["http", "https", "fs/promises", "path", "crypto", "os", "process"];
  const [http, https, files, paths, crypto, os, { pid }] = await Promise.all(names.map(builtin));
  const authority = variable("PARLEY_CA");
  /** @type {unknown} It matters only for https. */
  let unreadable;
  if (authority) ca ??= await files.readFile(authority).catch((/** @type {unknown} */ error) => {
    unreadable = error;
  });
  const plain = new http.Agent({ keepAlive: true });
  const secure = new https.Agent({ keepAlive: true, ca });
  /** @type {(url: string, options: object) => Untyped} */
  const begin = (url, options) => {
    if (!url.startsWith("https:")) return http.request(url, { agent: plain, ...options });
    if (!unreadable) return https.request(url, { agent: secure, ...options });
    throw new ParleyError(`The file of PARLEY_CA cannot be read: ${describe(unreadable)}`);
  };

  return {
    program: `${os.hostname().slice(0, 64)}-${pid}-`,
    exchange(attempt, { method, path, headers, bytes }) {
      // Node.js would send the body of a DELETE without its length.
      const length = bytes && { "Content-Length": bytes.length };
      const request = begin(attempt.node + path, { method, headers: { ...headers, ...length } });
      return finish(request, bytes, attempt);
    },
    connect: (node, events) => connect((options) => begin(`${node}/`, options), crypto, events),
    openFile: async (path) => source(await files.open(path), paths.basename(path)),
    close() {
      plain.destroy();
      secure.destroy();
    },
  };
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
    const fail = (error) => reject(new Miss(describe(error)));
    request.on("error", fail);
    const forget = onAbort(attempt.signal, () => request.destroy());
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
        forget();
        const { statusCode, headers } = response;
        resolve({ status: statusCode, header: (name) => headers[name], bytes: join(parts) });
      });
    });
    request.end(bytes);
  });
}

/** @param {Uint8Array[]} parts */
function join(parts) {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}

/**
 * @param {Untyped} file
 * @param {string} name
 * @returns {Promise<import("./platform.js").Source>}
 */
async function source(file, name) {
  const facts = await file.stat();
  if (!facts.isFile()) {
    await file.close();
    throw new TypeError(`${name} is not a regular file.`);
  }
  return {
    name,
    size: facts.size,
    async read(from, to) {
      const bytes = new Uint8Array(to - from);
      const { bytesRead } = await file.read(bytes, 0, bytes.length, from);
      if (bytesRead === 0) throw new Error(`${name} became shorter during the upload.`);
      return bytes.subarray(0, bytesRead);
    },
    close: () => file.close(),
  };
}
