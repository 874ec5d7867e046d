// The cache and the registers.

import { checkFunction, checkOptions } from "./arguments.js";
import { call } from "./call.js";
import { Conflict } from "./errors.js";
import { Loads } from "./loads.js";
import { getMany } from "./many.js";
import { build } from "./request.js";

/** @typedef {import("./client.js").Client} Client */

/**
 * @param {Client} client
 * @returns {import("./index.js").Cache}
 */
export function createCache(client) {
  const loads = new Loads();

  /** @type {import("./index.js").Cache} */
  const cache = {
    async get(key, options, ...rest) {
      const checked = checkOptions("cache.get", unlessIndex(options, rest));
      return (await read(client, "cache.get", key, checked))?.data;
    },

    async getMany(keys, options) {
      return await getMany(client, keys, checkOptions("cache.getMany", options));
    },

    async entry(key, options, ...rest) {
      const checked = checkOptions("cache.entry", unlessIndex(options, rest));
      const found = await read(client, "cache.get", key, checked);
      return found && { data: found.data, version: found.version };
    },

    async set(key, data, given) {
      const { ttl, ...options } = checkOptions("cache.set", given);
      if (data === undefined) throw new TypeError(`The value for "${key}" is undefined.`);
      return (await write(client, "cache.set", key, { body: { data }, ttl }, options)).version;
    },

    async delete(key, options, ...rest) {
      const checked = checkOptions("cache.delete", unlessIndex(options, rest));
      await write(client, "cache.delete", key, {}, checked, [404]);
    },

    async increment(key, options) {
      const { by, ttl, signal, timeout } = checkOptions("cache.increment", options);
      return (await call(client, "cache.increment", key, { by, ttl, signal, timeout })).data;
    },

    async load(key, loader, options) {
      checkFunction("cache.load", loader);
      const { ttl, signal, timeout } = checkOptions("cache.load", options);
      const get = () => read(client, "cache.get", key, { signal, timeout });
      // The shared load has no signal: one caller's abort must not cancel it for the others.
      return await loads.get(key, get, () => fill(key, loader, { ttl, timeout }), signal);
    },
  };

  /**
   * @param {string} key
   * @param {() => unknown} loader
   * @param {{ttl?: number, timeout?: number}} options
   */
  async function fill(key, loader, options) {
    // Another load may have finished while the caller's read was in flight.
    const found = await read(client, "cache.get", key, options);
    if (found) return found.data;
    const data = await loader();
    if (data === undefined) throw new TypeError(`The loader for "${key}" returned undefined.`);
    const request = build("cache.set", key, { body: { data }, ttl: options.ttl, ifNoneMatch: "*" });
    try {
      return (await client.request(request, options)).json.new_data;
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      return (await read(client, "cache.get", key, options) ?? { data }).data;
    }
  }

  return cache;
}

/**
 * @param {Client} client
 * @returns {import("./index.js").Registers}
 */
export function createRegisters(client) {
  return {
    async get(key, options, ...rest) {
      const checked = checkOptions("registers.get", unlessIndex(options, rest));
      const found = await read(client, "register.get", key, checked);
      return found && { value: found.value, version: found.version };
    },

    async set(key, value, given) {
      const options = checkOptions("registers.set", given);
      return (await write(client, "register.set", key, { body: { value } }, options)).version;
    },
  };
}

/**
 * `keys.map(cache.get)` passes an index and the array, which are not options.
 * @template T
 * @param {T} options
 * @param {unknown[]} rest
 */
function unlessIndex(options, rest) {
  return typeof rest[0] === "object" && typeof options !== "object" ? undefined : options;
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {string} key
 * @param {import("./index.js").CallOptions} options
 */
async function read(client, id, key, { signal, timeout } = {}) {
  const { status, json } = await client.request(build(id, key), { signal, timeout }, [404]);
  return status === 404 ? undefined : json;
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {string} key
 * @param {import("./index.js").RouteParameters} parameters
 * @param {import("./index.js").WriteOptions} options
 * @param {number[]} [expected]
 */
async function write(client, id, key, parameters, { version, signal, timeout }, expected) {
  const condition = version === 0 ? { ifNoneMatch: "*" } : { ifMatch: version };
  const request = build(id, key, { ...parameters, ...condition });
  return (await client.request(request, { signal, timeout }, expected)).json;
}
