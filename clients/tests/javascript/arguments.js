// No argument is ignored or altered silently. Many calls here are wrong on purpose.

import assert from "node:assert/strict";
import { connect, fails, receive, logged, name } from "./tools.js";

/** @type {import("./tools.js").Json} */
const parley = connect();

export async function optionsThatCouldChangeTheMeaningAreRefused() {
  const { cache, registers } = parley;
  const run = () => assert.fail("it ran");
  /** @type {[Promise<unknown>, RegExp][]} */
  const calls = [
    [cache.set(name, 1, "PX", 500), /must be an object.*String.*ttl/],
    [cache.set(name, 1, new Date()), /must be an object.*Date/],
    [cache.set(name, 1, { expirationTtl: 5 }), /no option "expirationTtl".*ttl/],
    [cache.set(name, 1, { NX: true }), /"NX"/],
    [cache.set(name, 1, { TTL: 5 }), /"TTL"/],
    [cache.set(name, 1, { verison: 5 }), /"verison"/],
    [cache.set(name, 1, { signal: new AbortController() }), /AbortSignal/],
    [cache.delete(name, 3), /must be an object, not 3/],
    [cache.load(name, run, { version: 0 }), /"version"/],
    [registers.set(name, "a", { ttl: 5 }), /"ttl"/],
    [parley.lock(name, run, 5), /must be an object/],
    [parley.lock(name, run, { leaseMs: 5 }), /"leaseMs"/],
    [parley.lock(name, run, { shared: "false" }), /true or false/],
    [parley.lock(name, async function* () {}), /generator/],
    [parley.lock(`${name}-2`, (/** @type {typeof parley} */ lock) => lock.commit([], 1)), /object/],
    [parley.work(name, run, 4), /must be an object/],
    [parley.work(name, run, { concurency: 4 }), /"concurency"/],
    [parley.work(name, function* () {}), /generator/],
    [parley.schedules.set(name, "a", {}, { cron: "0 3 * * *", tz: "Asia/Tokyo" }), /"tz"/],
    [parley.cache.increment(name, 5), /must be an object/],
    [parley.setRateLimit(name), /rate must be/],
    [parley.cancel(name), /must be a string/],
    [parley.send(name, {}, 30), /must be an object/],
    [parley.send(name, {}, { dedup: { order: 7 } }), /dedup must be/],
    [parley.send(name, {}, { dedup: "" }), /dedup is empty/],
    [parley.call("cache.set", name, 30), /must be an object/],
    [parley.batch(parley.operation("cache.delete", name)), /must be an array/],
    [parley.upload(new Uint8Array(1), "cat.png"), /must be an object/],
  ];
  await Promise.all(calls.map(([call, message]) => fails(call, "TypeError", message)));
  const Parley = parley.constructor;
  assert.throws(() => new Parley({ host: "a" }), /nodes must be a string/);
  assert.throws(() => new Parley("a", { accessToken: "t" }), /"accessToken"/);
  assert.throws(() => parley.room(name, { user: "ann", limit: 5 }), /"limit"/);
  assert.deepEqual([await cache.get(name), await registers.get(name)], [undefined, undefined]);
  assert.deepEqual([(await parley.call("queue.stats", name)).depth, logged], [0, []]);
}

export async function harmlessOptionsGetOneWarning() {
  const { cache } = parley;
  for (const n of [1, 2]) await cache.set(name, n, { author: "ann", EX: undefined });
  assert.equal(await cache.get(name, { ttl: 60 }), 2);
  assert.deepEqual(await Promise.all([name, name].map(cache.get)), [2, 2]);
  await Promise.all([name].map(cache.delete));
  assert.deepEqual(logged.map(({ message }) => message.split(". ")[0]), [
    'cache.set ignores the option "author"',
    'cache.get ignores the option "ttl"',
  ]);
}

export async function valuesThatJSONCannotRepresentAreRefused() {
  const wrong = [
    NaN, -Infinity, 1n, Symbol(), () => {}, new Map([[1, 2]]), new Set([1]), /a/, [undefined],
    new Date(NaN), Promise.resolve(1), new Uint8Array(2), new ArrayBuffer(2), new Blob(["a"]),
    Object.assign(new Error("no"), { code: 7 }),
  ];
  for (const value of wrong) {
    await fails(parley.cache.set(name, value), "TypeError", /JSON cannot represent/);
    await fails(parley.send(name, { a: { deep: value } }), "TypeError", /\(at "(deep|0)"\)/);
  }
  await fails(parley.cache.load(name, () => 0 / 0), "TypeError", /NaN/);
  const write = parley.operation("cache.set", name, { body: { data: new Set() } });
  await fails(parley.batch([write]), "TypeError", /Set/);
  assert.equal(await parley.cache.get(name), undefined);

  class Order {
    at = new Date(0);
    note = undefined;
    items = [null, Object.create(null)];
  }
  await parley.cache.set(name, new Order());
  const expected = { at: "1970-01-01T00:00:00.000Z", items: [null, {}] };
  assert.deepEqual(await parley.cache.get(name), expected);
}

export async function brokenUnicodeIsNamed() {
  const half = "🍵".slice(0, 1);
  await Promise.all([
    parley.cache.get(half),
    parley.cache.set(name, [half]),
    parley.send(name, { [half]: 1 }),
    parley.send(name, {}, { dedup: half }),
    parley.registers.set(name, half),
    parley.upload(new Uint8Array(1), { name: `${half}.png` }),
  ].map((call) => fails(call, "TypeError", /half a character/)));
}

export async function zeroIsADedupKeyAndNullIsNoSequence() {
  const first = await parley.send(name, {}, { dedup: 0 });
  assert.equal(await parley.send(name, {}, { dedup: 0 }), first);
  const ann = parley.room(name, { user: "ann" });
  await Promise.all(["a", "b", "c"].map((text) => ann.send(text)));
  const [last] = await receive(parley.room(name, { user: "ben", since: null, history: 1 }), 1);
  assert.deepEqual([last.content, logged], ["c", []]);
}

export async function mistakesThatWouldLoseJobsOrExposeImagesAreRefused() {
  await fails(parley.sendMany(name, [{}, {}], { key: "k" }), "TypeError", /no key/);
  await fails(parley.images({ owner: undefined }).next(), "TypeError", /owner/);
  await fails(parley.upload(new Uint8Array(1), { roomId: "a" }), "TypeError", /roomId/);
  await fails(parley.send(name, {}, { at: new Date(NaN) }), "ParleyError", /RFC 3339/);
}
