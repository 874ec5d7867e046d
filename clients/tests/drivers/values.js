// The driver's commands for the cache and the registers. value_commands.py describes them.

import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * @typedef {import("../../javascript/index.js").Json} Json
 * @typedef {import("../../javascript/index.js").Parley} Parley
 */

/** @param {Json} value */
function stored(value) {
  return value?.base64 === undefined ? value : new Uint8Array(Buffer.from(value.base64, "base64"));
}

/** @param {unknown} value */
function shown(value) {
  return value instanceof Uint8Array ? { base64: Buffer.from(value).toString("base64") } : value;
}

/**
 * @param {Iterable<[string, Json]>} pairs
 * @param {(value: Json) => unknown} change
 */
function mapValues(pairs, change) {
  return Object.fromEntries([...pairs].map(([key, value]) => [key, change(value)]));
}

/** @param {string | undefined} path */
export async function waitFor(path) {
  while (path && !existsSync(path)) await sleep(10);
}

/**
 * @template T
 * @param {AsyncIterable<T>} list
 */
export async function all(list) {
  const items = [];
  for await (const item of list) items.push(item);
  return items;
}

/**
 * @param {Parley} parley
 * @param {Json} command
 */
async function watch(parley, { do: name, key, prefix, count, close_at, cancel_at }) {
  const stop = new AbortController();
  if (close_at) waitFor(close_at).then(() => parley.close());
  if (cancel_at) waitFor(cancel_at).then(() => stop.abort());
  const service = name.startsWith("cache") ? parley.cache : parley.registers;
  const content = (/** @type {Json} */ entry) => entry?.value ?? shown(entry?.data) ?? null;
  const options = { signal: stop.signal };
  const states = key ? service.watch(key, options) : service.watchPrefix(prefix, options);
  try {
    for await (const it of states) {
      const state = it instanceof Map ? mapValues(it, content) : content(it);
      console.log(JSON.stringify({ state }));
      if (--count === 0) break;
    }
  } catch (error) {
    if (error !== stop.signal.reason) throw error;
  }
}

/** @type {Record<string, (parley: Parley, command: Json) => Promise<unknown>>} */
export const valueCommands = {
  "cache.set": ({ cache }, { do: _, key, value, ...options }) =>
    cache.set(key, stored(value), options),
  async "cache.set_at_once"({ cache }, { keys, value }) {
    await Promise.all(keys.map((/** @type {string} */ key) => cache.set(key, stored(value))));
  },
  async "cache.entry"({ cache }, { key }) {
    const entry = await cache.entry(key);
    return entry && [shown(entry.data), entry.version, entry.ttl ?? null];
  },
  "cache.get_many": async ({ cache }, { keys }) => mapValues(await cache.getMany(keys), shown),
  "cache.set_many": ({ cache }, { values, ttl, evictable }) =>
    cache.setMany(mapValues(Object.entries(values), stored), { ttl, evictable }),
  "cache.load": ({ cache }, { key, value, ttl, evictable }) =>
    cache.load(key, () => stored(value), { ttl, evictable }).then(shown),
  async "cache.batch"(parley, { key, value, ttl, prefix }) {
    await parley.batch([
      parley.operation("cache.set_bytes", key, { body: stored(value), ttl }),
      parley.operation("cache.delete_prefix", undefined, { prefix }),
      parley.operation("register.delete", key),
    ]);
  },
  "cache.increment": ({ cache }, { key, if_exists: ifExists }) =>
    cache.increment(key, { ifExists }),
  "cache.touch": ({ cache }, { key, ttl = null }) => cache.touch(key, ttl),
  "cache.delete": ({ cache }, { key }) => cache.delete(key),
  "cache.delete_many": ({ cache }, { keys }) => cache.deleteMany(keys),
  "cache.delete_prefix": ({ cache }, { prefix }) => cache.deletePrefix(prefix),
  "cache.keys": ({ cache }, { prefix }) => all(cache.keys(prefix)),
  "cache.watch": watch,
  "cache.watch_prefix": watch,
  "registers.delete": ({ registers }, { key, version }) => registers.delete(key, { version }),
  "registers.items": async ({ registers }, { prefix }) =>
    (await all(registers.items(prefix))).map(([key, { value }]) => [key, value]),
  "registers.watch": watch,
  "registers.watch_prefix": watch,
};
