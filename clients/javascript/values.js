// The cache and the registers.

import { checkFunction, checkOptions, kindOf, toJSON } from "./arguments.js";
import { ANY_VALUE_TYPE } from "./bytes.js";
import { call } from "./call.js";
import { buildWrite, entryOf, readEntries } from "./entries.js";
import { ParleyError } from "./errors.js";
import { pages } from "./jobs.js";
import { parseJSON } from "./json.js";
import { Loads, moment } from "./loads.js";
import { changeMany, toArray } from "./many.js";
import { build, isBytes } from "./request.js";
import { checkSeconds } from "./time.js";
import {
  registerOf, registersOf, watchRegister, watchRegisters, watchValue, watchValues,
} from "./watches.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").Cache} Cache
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Json} Json
 */

/**
 * @param {Client} client
 * @returns {Cache}
 */
export function createCache(client) {
  const loads = new Loads();
  return {
    ...createManyKeys(client),

    async get(key, options, ...rest) {
      const checked = checkOptions("cache.get", unlessIndex(options, rest));
      return entryOf(await read(client, key, checked))?.data;
    },

    async entry(key, options, ...rest) {
      const checked = checkOptions("cache.entry", unlessIndex(options, rest));
      return entryOf(await read(client, key, checked));
    },

    async set(key, data, options) {
      const { version, signal, timeout, ...parameters } = checkOptions("cache.set", options);
      const request = buildWrite(key, data, { ...parameters, ...condition(version) });
      return (await client.request(request, { signal, timeout })).json.version;
    },

    async touch(key, ttl, options) {
      if (ttl !== null) checkSeconds("ttl", ttl);
      const request = build("cache.touch", key, { ttl });
      return await isFound(client, request, checkOptions("cache.touch", options));
    },

    /** @returns {Promise<Json>} */
    async delete(key, options, ...rest) {
      const { version, ...limits } = checkOptions("cache.delete", unlessIndex(options, rest));
      return await isFound(client, build("cache.delete", key, condition(version)), limits);
    },

    async increment(key, options) {
      const checked = checkOptions("cache.increment", options);
      return (await call(client, "cache.increment", key, checked)).data;
    },

    async load(key, loader, options) {
      checkFunction("cache.load", loader);
      const { signal, ...shared } = checkOptions("cache.load", options);
      const get = async () => entryOf(await read(client, key, { signal, timeout: shared.timeout }));
      // The shared load has no signal: one caller's abort must not cancel it for the others.
      return await loads.get(key, get, () => fill(client, key, loader, shared), signal);
    },

    watch: (key, options) => watchValue(client, key, checkOptions("cache.watch", options)),

    watchPrefix: (prefix, options) =>
      watchValues(client, checkPrefix(prefix), checkOptions("cache.watchPrefix", options)),
  };
}

/**
 * @param {Client} client
 * @returns {Pick<Cache, "getMany" | "setMany" | "deleteMany" | "keys" | "deletePrefix">}
 */
function createManyKeys(client) {
  return {
    async getMany(keys, options) {
      const limits = checkOptions("cache.getMany", options);
      const entries = await readEntries(unique(keys), (request) => client.request(request, limits));
      return new Map([...entries].map(([key, { data }]) => [key, data]));
    },

    async setMany(values, options) {
      const { signal, timeout, ...parameters } = checkOptions("cache.setMany", options);
      const requests = [...toMap(values)].map(([key, data]) => buildWrite(key, data, parameters));
      await changeMany(client, requests, { signal, timeout });
    },

    async deleteMany(keys, options) {
      const limits = checkOptions("cache.deleteMany", options);
      const requests = unique(keys).map((key) => build("cache.delete", key));
      const statuses = await changeMany(client, requests, limits, [404]);
      return statuses.filter((status) => status !== 404).length;
    },

    async *keys(prefix = "", options) {
      const parameters = { ...checkOptions("cache.keys", options), prefix: checkPrefix(prefix) };
      for await (const page of pages(client, "cache.list", undefined, parameters)) {
        for (const { key } of page.values) yield key;
      }
    },

    async deletePrefix(prefix, options) {
      const limits = checkOptions("cache.deletePrefix", options);
      const request = build("cache.delete_prefix", undefined, { prefix: checkPrefix(prefix) });
      await client.request(request, limits);
    },
  };
}

/**
 * Runs a loader, unless the key has a value by now.
 * @param {Client} client
 * @param {string} key
 * @param {() => unknown} loader
 * @param {{ttl?: number, evictable?: boolean, timeout?: number}} options
 * @returns {Promise<import("./loads.js").Loaded>}
 */
async function fill(client, key, loader, { ttl, evictable, timeout }) {
  // Another load may have finished while the caller's read was in flight.
  const readAt = moment();
  const found = await read(client, key, { timeout }, true);
  if (found.status !== 404) return { value: entryOf(found)?.data, currentAt: readAt };
  const loadedAt = moment();
  const data = await loader();
  if (data === undefined) throw new TypeError(`The loader for "${key}" returned undefined.`);
  // As later readers will see it: a date becomes a string, for example.
  const value = isBytes(data) ? new Uint8Array(data) : parseJSON(toJSON({ data })).data;
  const missVersion = found.json.miss_version;
  // The cluster is too old to tell whether the key has changed.
  if (missVersion === undefined) return { value, currentAt: loadedAt };
  const request = buildWrite(key, value, { ttl, evictable, missVersion });
  const storedAt = moment();
  const cached = await store(client, key, value, request, timeout);
  return { value: cached ? cached.data : value, currentAt: cached ? storedAt : loadedAt };
}

/**
 * Sends a loaded value. Returns it, or the one that the key has got meanwhile, if either is cached.
 * @param {Client} client
 * @param {string} key
 * @param {Json} data
 * @param {import("./request.js").Request} request
 * @param {number | undefined} timeout
 * @returns {Promise<{data: Json} | undefined>}
 */
async function store(client, key, data, request, timeout) {
  const send = () => client.request(request, { timeout }, [412]);
  try {
    // A job must not wait for room for this.
    const { currentJob } = await client.platform();
    const { status } = await (currentJob ? currentJob.run(undefined, send) : send());
    return status === 412 ? entryOf(await read(client, key, { timeout })) : { data };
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
      return registerOf(await client.request(build("register.get", key), checked, [404]));
    },

    async set(key, value, options) {
      const { version, ...limits } = checkOptions("registers.set", options);
      const request = build("register.set", key, { body: { value }, ...condition(version) });
      return (await client.request(request, limits)).json.version;
    },

    async delete(key, options, ...rest) {
      const { version, ...limits } = checkOptions("registers.delete", unlessIndex(options, rest));
      return await isFound(client, build("register.delete", key, condition(version)), limits);
    },

    async *items(prefix = "", options) {
      const limits = checkOptions("registers.items", options);
      const parameters = { ...limits, prefix: checkPrefix(prefix) };
      for await (const page of pages(client, "register.list", undefined, parameters)) {
        yield* registersOf(page);
      }
    },

    watch: (key, options) => watchRegister(client, key, checkOptions("registers.watch", options)),

    watchPrefix: (prefix, options) =>
      watchRegisters(client, checkPrefix(prefix), checkOptions("registers.watchPrefix", options)),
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

/** @param {unknown} prefix */
function checkPrefix(prefix) {
  if (typeof prefix === "string") return prefix;
  throw new TypeError(`A prefix must be a string, not ${kindOf(prefix)}.`);
}

/** @param {Iterable<string>} keys */
function unique(keys) {
  return [...new Set(toArray("keys", keys))];
}

/**
 * @param {Json} values
 * @returns {Map<string, unknown>}
 */
function toMap(values) {
  if (typeof values === "object" && values?.[Symbol.iterator]) return new Map(values);
  if (Object.prototype.toString.call(values) === "[object Object]") {
    return new Map(Object.entries(values));
  }
  throw new TypeError(`The values must be an object, a Map or pairs, not ${kindOf(values)}.`);
}

/** @param {number | undefined} version */
function condition(version) {
  return version === 0 ? { ifNoneMatch: "*" } : { ifMatch: version };
}

/**
 * @param {Client} client
 * @param {string} key
 * @param {CallOptions} limits
 * @param {true} [load]
 */
function read(client, key, limits, load) {
  return client.request(build("cache.get", key, { load, accept: ANY_VALUE_TYPE }), limits, [404]);
}

/**
 * @param {Client} client
 * @param {import("./request.js").Request} request
 * @param {CallOptions} limits
 */
async function isFound(client, request, limits) {
  return (await client.request(request, limits, [404])).status !== 404;
}
