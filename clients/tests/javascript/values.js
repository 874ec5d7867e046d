// What only JavaScript has to get right about bytes and watches.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect, fails, mockNode, name, reply, until } from "./tools.js";

/** @typedef {import("../../javascript/index.js").Json} Json */

export async function bytesAreCopiedAndABufferIsBytes() {
  const { cache } = connect();
  const bytes = Uint8Array.of(9, 0, 255, 9);
  const writes = [cache.set(name, bytes.subarray(1, 3)), cache.set(`${name}-2`, Buffer.of(1))];
  bytes.fill(7);
  await Promise.all(writes);
  const values = [Uint8Array.of(0, 255), Uint8Array.of(1)];
  assert.deepEqual(await Promise.all([name, `${name}-2`].map((key) => cache.get(key))), values);
  assert.deepEqual(await cache.get(name), values[0]);
}

export async function invalidArgumentsChangeNothing() {
  const parley = connect();
  const cache = /** @type {Json} */ (parley.cache);
  await cache.setMany(new Map([[name, 1]]), { ttl: 900 });
  await fails(cache.touch(name), "TypeError", /ttl/);
  await fails(cache.deletePrefix(), "TypeError", /prefix/);
  await fails(cache.deleteMany(name), "TypeError", /iterable/);
  await fails(cache.getMany([name, 7]), "TypeError", /name/);
  await fails(cache.setMany(Promise.resolve({})), "TypeError", /Promise/);
  await fails(cache.setMany([[name, 2], ["b", undefined]]), "TypeError", /undefined/);
  await fails(cache.set(name, 2, { evictable: "false" }), "TypeError", /true or false/);
  await fails(parley.call("cache.set_bytes", name, { body: "a" }), "TypeError", /Uint8Array/);
  const { data, ttl } = await cache.entry(name);
  assert.deepEqual([data, ttl > 0], [1, true]);
}

export async function returnEndsAPendingPoll() {
  let openPolls = 0;
  const { url } = await mockNode((request, response) => {
    if (request.url.endsWith("wait=0")) return reply(response, 404);
    openPolls += 1;
    response.on("close", () => openPolls = 0);
  });
  const watch = connect(url).cache.watch(name);
  assert.deepEqual(await watch.next(), { value: undefined, done: false });
  const pending = watch.next();
  await until(() => openPolls > 0);
  await watch.return?.();
  assert.equal((await pending).done, true);
  await until(() => openPolls === 0);
}

export async function theCallerMayChangeAState() {
  const { cache } = connect();
  await cache.set(`${name}:a`, [1]);
  const watch = cache.watchPrefix(`${name}:`);
  const { value: first } = await watch.next();
  first.get(`${name}:a`).data.pop();
  first.clear();
  await cache.set(`${name}:b`, [2]);
  const { value: second } = await watch.next();
  assert.deepEqual([...second.values()].map(({ data }) => data), [[1], [2]]);
}

export async function aLongWaitByCallEndsWithADeletion() {
  const parley = connect();
  const index = await parley.cache.set(name, 1);
  const waiting = fails(parley.call("cache.get", name, { index, wait: 3000 }), "ParleyError");
  await parley.cache.delete(name);
  assert.equal((await waiting).status, 404);
}
