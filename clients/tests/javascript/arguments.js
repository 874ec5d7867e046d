// No argument is ignored or altered silently. Many calls here are wrong on purpose.

import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import { connect, fails, receive, logged, name } from "./tools.js";

/** @type {import("./tools.js").Json} */
const parley = connect();

export async function unknownAndMalformedOptionsAreRefused() {
  const { cache, registers } = parley;
  const run = () => assert.fail("it ran");
  /** @type {[Promise<unknown>, RegExp][]} */
  const calls = [
    [cache.set(name, 1, "PX", 500), /must be an object.*String.*ttl/],
    [cache.set(name, 1, new Date()), /must be an object.*Date/],
    [cache.set(name, 1, { expirationTtl: 5 }), /no option "expirationTtl".*ttl/],
    [cache.set(name, 1, { NX: true }), /"NX"/],
    [cache.set(name, 1, { tll: 5 }), /"tll"\. Did you mean "ttl"\?/],
    [cache.set(name, 1, { verison: 5 }), /"verison"\. Did you mean "version"\?/],
    [cache.set(name, 1, { author: "ann" }), /"author"\. Its options are: .*ttl/],
    [cache.set(name, 1, Object.create({ ex: 5 })), /"ex"/],
    [cache.set(name, 1, { ttl: 5, TTL: 6 }), /ttl has two values/],
    [cache.get(name, { ttl: 60 }), /"ttl"/],
    [cache.set(name, 1, { signal: new AbortController() }), /AbortSignal/],
    [cache.delete(name, 3), /must be an object, not 3/],
    [cache.load(name, run, { version: 0 }), /"version"/],
    [registers.set(name, "a", { ttl: 5 }), /"ttl"/],
    [parley.lock(name, run, 5), /must be an object/],
    [parley.lock(name, run, { leaseMs: 5 }), /"leaseMs"/],
    [parley.lock(name, run, { blocking: false }), /"blocking"/],
    [parley.lock(`${name}-3`, (/** @type {object} */ lock) => cache.set(name, 1, lock)), /"fence"/],
    [parley.lock(name, run, { shared: "false" }), /true or false/],
    [parley.lock(name, async function* () {}), /generator/],
    [parley.lock(`${name}-2`, (/** @type {typeof parley} */ lock) => lock.commit([], 1)), /object/],
    [parley.work(name, run, 4), /must be an object/],
    [parley.work(name, run, { concurency: 4 }), /"concurency"/],
    [parley.work(name, run, { limiter: { max: 1 } }), /"limiter"/],
    [parley.work(name, function* () {}), /generator/],
    [parley.schedules.set(name, "a", {}, { cron: "0 3 * * *", tz: "Asia/Tokyo" }), /"tz"/],
    [parley.cache.increment(name, 5), /must be an object/],
    [parley.setRateLimit(name), /rate must be/],
    [parley.cancel(name), /must be a string/],
    [parley.send(name, {}, 30), /must be an object/],
    [parley.send(name, {}, { dedup: { order: 7 } }), /dedup must be/],
    [parley.send(name, {}, { dedup: "" }), /dedup is empty/],
    [parley.send(name, {}, { dealy: 5 }), /Did you mean "delay"/],
    [parley.send(name, {}, { body: { n: 1 } }), /"body"/],
    [parley.call("cache.set", name, { tll: 5, body: { data: 1 } }), /Did you mean "ttl"/],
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

export async function otherSpellingsTakeEffect() {
  const { cache } = parley;
  await cache.set(name, 2, { TTL: 600, EX: undefined });
  const [entry] = (await parley.call("cache.list", { after: name })).values;
  assert.ok(entry.key === name && entry.expires_in > 0);
  await fails(cache.set(name, 3, runInNewContext("({ Version: 0 })")), "Conflict");
  const schedule = await parley.schedules.set(name, "a", {}, { every: 86_400, time_limit: 7 });
  assert.equal(schedule.timeLimit, 7);
  assert.deepEqual(await Promise.all([name, name].map(cache.get)), [2, 2]);
  await Promise.all([name].map(cache.delete));
  assert.deepEqual(logged, []);
}

export async function largeNumbersComeBackWithTheirType() {
  const data = { id: 2n ** 60n + 1n, huge: -(10n ** 40n), double: 2 ** 60, small: 2 ** 53 - 1 };
  await parley.cache.set(name, data);
  assert.deepEqual(await parley.cache.get(name), data);

  const room = parley.room(name, { user: "ann", create: true });
  await room.send("paid", { data });
  const [message] = await receive(parley.room(name, { user: "ben", history: 1 }), 1);
  assert.deepEqual(message.data, data);
}

export async function valuesThatJSONCannotRepresentAreRefused() {
  const wrong = [
    NaN, -Infinity, Symbol(), () => {}, new Map([[1, 2]]), new Set([1]), /a/, [undefined],
    new Date(NaN), Promise.resolve(1), new Uint16Array(2), new ArrayBuffer(2), new Blob(["a"]),
    Object.assign(new Error("no"), { code: 7 }),
  ];
  for (const value of wrong) {
    await fails(parley.cache.set(name, value), "TypeError", /JSON cannot represent/);
    await fails(parley.send(name, { a: { deep: value } }), "TypeError", /\(at "(deep|0)"\)/);
  }
  await fails(parley.cache.set(name, [new Uint8Array(2)]), "TypeError", /Uint8Array/);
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
  const ann = parley.room(name, { user: "ann", create: true });
  await Promise.all(["a", "b", "c"].map((text) => ann.send(text)));
  const [last] = await receive(parley.room(name, { user: "ben", since: null, history: 1 }), 1);
  assert.deepEqual([last.content, logged], ["c", []]);
}

export async function mistakesThatWouldLoseJobsOrExposeImagesAreRefused() {
  await fails(parley.sendMany(name, [{}, {}], { key: "k" }), "TypeError", /no option "key"/);
  await fails(parley.images({ owner: undefined }).next(), "TypeError", /owner/);
  await fails(parley.upload(new Uint8Array(1), { roomId: "a" }), "TypeError", /roomId/);
  await fails(parley.send(name, {}, { at: new Date(NaN) }), "ParleyError", /RFC 3339/);
}

export async function aRestrictionIsRefusedUnderItsOtherNames() {
  const bytes = new Uint8Array(1);
  const conditions = [
    { ifmatch: 7 }, { IFNONEMATCH: "*" }, { "if.match": 7 }, { if_match: 7 },
    { headers: { "If-Match": '"7"' } }, { headers: new Headers({ "If-Match": '"7"' }) },
  ];
  for (const each of conditions) await fails(parley.cache.set(name, 1, each), "TypeError");
  const rooms = [{ parleyRoom: "a" }, { metadata: { "parley-room": "a" } }, { private: true }];
  for (const each of rooms) await fails(parley.upload(bytes, each), "TypeError", /no option/);
  assert.throws(() => parley.room(name, { user: "ann", read_only: true }), /read_only/);
  await fails(parley.sendMany(name, [{}, {}], { Key: "k" }), "TypeError", /no option "Key"/);
  await fails(parley.call("cache.delete", name, { ifMatch: 1, if_match: 2 }), "TypeError", /two/);
}

export async function unreadableValuesAreRefused() {
  const room = parley.room(name, { user: "ann", since: NaN, create: true });
  await fails(room.history({ before: NaN }), "TypeError", /before.*NaN/);
  await fails(parley.lock(name, () => {}, { shared: Promise.resolve(false) }), "TypeError");
  await fails(parley.rooms({ user: () => "eve" }), "TypeError", /user/);
  await fails(parley.rooms("eve"), "TypeError", /object/);
  for (const roles of [{ ben: undefined }, ["ben"], "reader"]) {
    await fails(parley.chat.createRoom(name, { private: true, roles }), "TypeError", /role/);
  }
  await room.joined();
}

export async function inheritedOptionsTakeEffect() {
  class Absent {
    get version() {
      return 0;
    }
  }
  await parley.cache.set(name, 1);
  await fails(parley.cache.set(name, 2, new Absent()), "Conflict");
  const id = await parley.send(name, {}, Object.create({ delay: 600 }));
  assert.equal((await parley.job(name, id)).state, "delayed");
}

export async function aPrivateRoomStaysPrivate() {
  assert.throws(() => parley.room(name, { user: "ann", private: true }), /"private"/);
  const { id } =
    await parley.chat.createRoom(name, { creator: "ann", private: true, users: ["ann"] });
  await parley.room(name, { user: "ann" }).joined();
  for (const eve of [{ username: "eve" }, { User: "eve" }]) {
    assert.ok(!JSON.stringify(await parley.rooms(eve)).includes(id));
  }
  await fails(parley.room(name, { watch: true, userName: "eve" }).joined(), "ParleyError");
}

export async function anAttachmentNeedsTheIdOfItsRoom() {
  const upload = (/** @type {unknown} */ options) => parley.upload(new Uint8Array(1), options);
  const room = parley.room(name, { user: "ann", create: true });
  await fails(upload({ room: room.id }), "TypeError", /joined/);
  await room.joined();
  await upload({ room: room.id });
  const mistakes = [
    { room: undefined }, { room: null }, { room: false }, { room }, { roomId: undefined },
    { room_id: undefined }, Object.create({ room: undefined }),
  ];
  for (const each of mistakes) await fails(upload(each), "TypeError", /the ID of a room/);
  await fails(upload({ room: "" }), "ParleyError");
}
