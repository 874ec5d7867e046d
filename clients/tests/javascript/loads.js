// Callers of `cache.load` that overlap.

import assert from "node:assert/strict";
import { connect, fails, mockNode, name, reply, until } from "./tools.js";

/** A cache for one value. While `isSlow` is set, its misses wait in `reads`. */
async function emptyCache() {
  const node = { isSlow: false, reads: /** @type {(() => void)[]} */ ([]) };
  let isStored = false;
  const { url } = await mockNode((request, response) => {
    if (request.url === "/health") return reply(response, 200);
    isStored ||= request.method !== "GET";
    if (isStored) return reply(response, 200, { key: name, data: "stored" });
    if (node.isSlow) node.reads.push(() => reply(response, 404));
    else reply(response, 404, { miss_version: 1 });
  });
  return { node, cache: connect(url, { batching: false }).cache };
}

export async function aFailureIsSharedEvenWithACallerWhoIsStillReading() {
  const { node, cache } = await emptyCache();
  let [runs, mayFail] = [0, false];
  const loader = async () => {
    runs += 1;
    await until(() => mayFail);
    throw new RangeError("The database is down.");
  };
  const load = () => fails(cache.load(name, loader), "RangeError");
  const first = load();
  await until(() => runs > 0);
  node.isSlow = true;
  const slow = Array.from({ length: 11 }, load);
  await until(() => node.reads.length === slow.length);
  mayFail = true;
  await first;
  node.isSlow = false;
  for (const answer of node.reads) answer();
  assert.deepEqual([new Set(await Promise.all([first, ...slow])).size, runs], [1, 1]);
  // A caller who comes afterward tries again.
  await load();
  assert.equal(runs, 2);
}

export async function oneCallersAbortDoesNotFailTheOthers() {
  for (const usesSignal of [false, true]) {
    const [{ cache }, stop] = [await emptyCache(), new AbortController()];
    /** @type {string[]} */
    const runs = [];
    let mayEnd = false;
    const first = cache.load(name, async () => {
      runs.push("first");
      await until(() => mayEnd);
      if (usesSignal) stop.signal.throwIfAborted();
      return "stored";
    }, { signal: stop.signal });
    await until(() => runs.length > 0);
    const others = [1, 2, 3].map(() => cache.load(name, () => runs.push("other") && "stored"));
    await cache.get(name);
    stop.abort();
    await fails(first, "AbortError");
    mayEnd = true;
    assert.deepEqual(await Promise.all(others), Array(3).fill("stored"));
    assert.deepEqual(runs, usesSignal ? ["first", "other"] : ["first"]);
  }
}

export async function aCallerSeesItsOwnWriteDuringAnothersLoad() {
  const { cache } = connect();
  let [isLoading, mayEnd] = [false, false];
  const slow = cache.load(name, () => until(() => (isLoading = true, mayEnd)).then(() => "old"));
  await until(() => isLoading);
  await cache.set(name, "new");
  assert.equal(await cache.load(name, () => "unused"), "new");
  mayEnd = true;
  await slow;
  await cache.delete(name);
}
