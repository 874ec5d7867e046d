// The cache and the registers.

import { checkFunction, checkOptions, toJSON } from "./arguments.js";
import { call } from "./call.js";
import { ParleyError } from "./errors.js";
import { parseJSON } from "./json.js";
import { Loads, moment } from "./loads.js";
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
      return await loads.get(key, get, () => fill(client, key, loader, { ttl, timeout }), signal);
    },
  };

  return cache;
}

/**
 * Runs a loader, unless the key has a value by now.
 * @param {Client} client
 * @param {string} key
 * @param {() => unknown} loader
 * @param {{ttl?: number, timeout?: number}} options
 * @returns {Promise<import("./loads.js").Loaded>}
 */
async function fill(client, key, loader, { ttl, timeout }) {
  // Another load may have finished while the caller's read was in flight.
  const readAt = moment();
  const found = await client.request(build("cache.get", key, { load: true }), { timeout }, [404]);
  if (found.status !== 404) return { value: found.json.data, currentAt: readAt };
  const loadedAt = moment();
  const data = await loader();
  if (data === undefined) throw new TypeError(`The loader for "${key}" returned undefined.`);
  // As later readers will see it: a date becomes a string, for example.
  const value = parseJSON(toJSON({ data })).data;
  const missVersion = found.json.miss_version;
  // The cluster is too old to tell whether the key has changed.
  if (missVersion === undefined) return { value, currentAt: loadedAt };
  const request = build("cache.set", key, { body: { data: value }, ttl, missVersion });
  const storedAt = moment();
  const cached = await store(client, key, request, timeout);
  return { value: cached ? cached.data : value, currentAt: cached ? storedAt : loadedAt };
}

/**
 * Sends a loaded value. Returns it, or the one that the key has got meanwhile, if either is cached.
 * @param {Client} client
 * @param {string} key
 * @param {import("./request.js").Request} request
 * @param {number | undefined} timeout
 * @returns {Promise<{data: import("./index.js").Json} | undefined>}
 */
async function store(client, key, request, timeout) {
  const send = () => client.request(request, { timeout }, [412]);
  try {
    // A job must not wait for room for this.
    const { currentJob } = await client.platform();
    const { status, json } = await (currentJob ? currentJob.run(undefined, send) : send());
    if (status !== 412) return { data: json.new_data };
    return await read(client, "cache.get", key, { timeout });
  } catch (error) {
    if (!(error instanceof ParleyError)) throw error;
    client.log(`The loaded value of "${key}" may not be stored.`, error);
  }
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
