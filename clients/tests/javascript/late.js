// No attempt takes effect after its call has returned. test_late_requests.py has the cases that all
// libraries share.

import assert from "node:assert/strict";
import { connect as dial } from "node:net";
import { text } from "node:stream/consumers";
import {
  connect, control, fails, forward, logged, mockNode, name, proxy, reply, urls,
} from "./tools.js";

/**
 * @typedef {import("./tools.js").Json} Json
 * @typedef {{line: string, keys: string[], deliver: () => Promise<number>}} Seen
 */

const other = connect();
const lock = () => other.call("lock.get", name);
const stats = () => other.call("queue.stats", name);
const numbers = (/** @type {number} */ length) => Array.from({ length }, (_, n) => n);
const positionOf = (/** @type {string} */ key) => Number(key.split("/").at(-1));

/** A proxy in front of the first node. WebSockets pass through it untouched. */
async function gateway() {
  /** @type {Seen[]} */
  const seen = [];
  /** @type {{pattern: RegExp, respond: (response: Json, request: Seen) => unknown}[]} */
  const rules = [];
  const { url, server } = await mockNode(async (request, response) => {
    const body = await text(request) || undefined;
    const keys = (JSON.stringify(request.headers) + body).match(/[0-9a-f]{16}\/\d+\/\d+/g) ?? [];
    const deliver = async () => (await forward(request, body)).status;
    const each = { line: `${request.method} ${request.url}`, keys, deliver };
    if (keys.length > 0) seen.push(each);
    const isWanted = !keys.map(positionOf).includes(0) && rules[0]?.pattern.test(each.line);
    if (isWanted) return rules.shift()?.respond(response, each);
    const stop = new AbortController();
    response.on("close", () => stop.abort());
    const answer = await forward(request, body, stop.signal).catch(() => undefined);
    response.writeHead(answer?.status ?? 502, answer?.headers).end(answer?.body);
  });
  server.on("upgrade", (/** @type {Json} */ request, /** @type {Json} */ client) => {
    const node = dial(Number(new URL(urls[0]).port), "127.0.0.1");
    const lines = Object.entries(request.headers).map((field) => `${field.join(": ")}\r\n`);
    node.write(`GET / HTTP/1.1\r\n${lines.join("")}\r\n`);
    for (const [from, to] of [[client, node], [node, client]]) {
      from.on("error", () => {}).on("close", () => to.destroy()).pipe(to);
    }
  });

  /**
   * Takes over the next such request that has a position, after the earlier rules have applied.
   * @param {RegExp} pattern
   * @param {(response: Json) => unknown} respond By default, the connection is lost.
   * @returns {Promise<Seen>}
   */
  const hold = (pattern, respond = (response) => response.destroy()) =>
    new Promise((resolve) => {
      rules.push({ pattern, respond: (response, each) => (respond(response), resolve(each)) });
    });
  /** @type {(pattern: RegExp, status: number, json?: object) => Promise<Seen>} */
  const answer = (pattern, status, json) => hold(pattern, (to) => reply(to, status, json));
  return { parley: connect(url), url, seen, hold, answer };
}

// Values

export async function aLateBulkUndoesNothing() {
  const { parley: { cache }, hold } = await gateway();
  const keys = numbers(3).map((n) => `${name}-${n}`);
  await Promise.all(keys.slice(1).map((key) => other.cache.set(key, "first")));
  const held = hold(/bulk/);
  await Promise.all([
    cache.set(keys[0], "old"),
    cache.delete(keys[1]),
    fails(cache.set(keys[2], "refused", { version: 0 }), "Conflict"),
  ]);
  for (const key of keys.slice(0, 2)) await other.cache.set(key, "new");
  await other.cache.delete(keys[2]);
  assert.equal(await (await held).deliver(), 200);
  assert.deepEqual([...(await other.cache.getMany(keys)).values()], ["new", "new"]);
}

export async function aLateLoadOrBatchBringsNoValueBack() {
  const { parley, hold } = await gateway();
  const set = parley.operation("cache.set", name, { body: { data: 1 } });
  for (const change of [() => parley.cache.load(name, () => 1), () => parley.batch([set])]) {
    const held = hold(/^POST/);
    await change();
    await other.cache.delete(name);
    await (await held).deliver();
    assert.equal(await other.cache.get(name), undefined);
  }
}

export async function aLateBulkOfJobsAddsNone() {
  const { parley, hold } = await gateway();
  const held = hold(/bulk/);
  await parley.sendMany(name, [{}, {}, {}]);
  await (await held).deliver();
  assert.equal((await stats()).sent_total, 3);
}

// Locks and jobs

export async function aLateRenewalDoesNotShortenKeep() {
  const { parley, hold } = await gateway();
  const held = hold(/^PUT .*ttl=9&/, () => {});
  await parley.lock(name, { ttl: 9, keep: 600 }, () => held);
  await (await held).deliver();
  assert.ok((await lock()).expires_in > 300);
}

export async function aLateReleaseSparesTheNextHolder() {
  const { parley, hold } = await gateway();
  await other.call("lock.acquire", name, { ttl: 600 });
  const held = hold(/^DELETE/);
  await parley.call("lock.release", name);
  await other.call("lock.acquire", name, { ttl: 600 });
  await (await held).deliver();
  assert.equal((await lock()).status, "held");
}

export async function aLockThatWasRefusedIsNotTakenLater() {
  const { parley, hold } = await gateway();
  const calls = [
    () => parley.lock(name, () => {}, { wait: 0 }),
    () => parley.call("lock.acquire", name),
  ];
  for (const call of calls) {
    await other.call("lock.acquire", name, { ttl: 600 });
    const held = hold(/^POST/);
    await fails(call(), "Locked");
    await other.call("lock.release", name);
    await (await held).deliver();
    assert.equal((await lock()).status, "available");
  }
}

export async function aReceiveThatFoundNothingTakesNoLaterJob() {
  const { parley, hold } = await gateway();
  const held = hold(/receive/);
  await fails(parley.call("queue.receive", name), "ParleyError", /empty/);
  await other.send(name, {});
  await (await held).deliver();
  assert.equal((await stats()).depth, 1);
}

export async function aStoredAnswerDoesNotCountAsANewLease() {
  const { parley, seen, hold } = await gateway();
  const now = performance.now.bind(performance);
  // The confirmation is applied, and half of its lease passes before the retry.
  /** @type {Promise<Seen>} */
  const held = hold(/^PUT/, async (response) => {
    await (await held).deliver();
    performance.now = () => now() + 1800e3;
    response.destroy();
  });
  await parley.lock(name, { ttl: 3600, timeout: 9000 }, () => {
    const renewals = seen.filter(({ line }) => line.startsWith("PUT"));
    assert.equal(new Set(renewals.map(({ keys }) => keys[0].split("/")[1])).size, 2);
  });
}

// Rooms

export async function aLateCreationBringsNoRoomBack() {
  const { parley, hold } = await gateway();
  const held = hold(/^POST \/rooms$/);
  await parley.room(name, { user: "ann", create: true }).delete();
  await (await held).deliver();
  assert.equal(await other.chat.findRoom(name), undefined);
}

export async function aLateReadPositionMarksNoLaterMessage() {
  const { parley, hold } = await gateway();
  const room = parley.room(name, { user: "ann", create: true });
  await room.send("one");
  const held = hold(/^PUT/);
  assert.equal((await room.markRead(9)).readSequence, 1);
  await room.send("two");
  await (await held).deliver();
  assert.equal((await other.chat.getRoom(String(room.id), { user: "ann" })).readSequence, 1);
}

export async function aMessageThatIsRefusedAfterALostResponseMayHaveBeenSent() {
  const room = connect(proxy).room(name, { user: "ann", create: true });
  await room.joined();
  await control("lose", "message_error");
  await fails(room.send(" "), "OutcomeUnknown", /earlier attempt/);
  await fails(room.send(" "), "ParleyError");
}

// Positions and refusals

export async function concurrentCallsGetAPositionTogether() {
  const { parley, seen } = await gateway();
  const setAll = () => Promise.all(numbers(32).map((n) => parley.cache.set(`${name}-${n}`, n)));
  const shapes = () =>
    seen.splice(0).map(({ keys }) => [keys.length, keys.every((key) => positionOf(key) > 0)]);
  await setAll();
  await setAll();
  assert.deepEqual(shapes(), [[32, false], [32, true], [32, true]]);
  const now = performance.now.bind(performance);
  performance.now = () => now() + 121e3;
  await parley.sendMany(name, [{}, {}]);
  assert.deepEqual([shapes(), logged], [[[2, false], [2, true]], []]);
}

export async function theRefusalOfABulkIsNoOutageForACallWithAGoodPosition() {
  const { url, seen, answer } = await gateway();
  const parley = connect([url, urls[1]]);
  await parley.cache.set(name, 0);
  answer(/bulk/, 428, { position: positionOf(seen[1].keys[0]) });
  await Promise.all(numbers(2).map(() => parley.cache.increment(name)));
  assert.deepEqual([await other.cache.get(name), parley.node], [2, url]);
}

export async function anItemInDoubtKeepsItsPosition() {
  const { parley, seen, hold, answer } = await gateway();
  await parley.cache.set(name, 0);
  const position = positionOf(seen[1].keys[0]);
  seen.length = 0;
  hold(/bulk/);
  answer(/queue/, 200, { queue: name, id: "0" });
  for (const pattern of [/bulk/, /queue/]) answer(pattern, 428, { position: position + 1 });
  const { results } = await fails(parley.sendMany(name, [{}, {}, {}]), "OutcomeUnknown");
  assert.deepEqual(results.map((/** @type {Json} */ each) => each.name ?? each), [
    "0", "OutcomeUnknown", "OutcomeUnknown",
  ]);
  assert.deepEqual(new Set(seen.flatMap(({ keys }) => keys.map(positionOf))), new Set([position]));
}

export async function aLockAttemptInDoubtTakesANewPosition() {
  const { parley, seen, hold, answer } = await gateway();
  await parley.cache.set(name, 0);
  const position = positionOf(seen[1].keys[0]) + 1;
  hold(/^POST/);
  answer(/^POST/, 428, { position });
  const last = answer(/^POST/, 403);
  await fails(parley.lock(name, () => {}), "OutcomeUnknown", /earlier attempt/);
  assert.equal(positionOf((await last).keys[0]), position);
}

export async function anExpectedRefusalDoesNotHideADoubt() {
  const { parley, hold, answer } = await gateway();
  const set = parley.operation("cache.set", name, { body: { data: 1 } });
  /** @type {[status: number, call: () => Promise<unknown>][]} */
  const table = [
    [404, () => parley.cache.delete(name)],
    [404, () => parley.cancel(name, "1")],
    [404, () => parley.deleteImage("0".repeat(32))],
    [409, () => parley.batch([set])],
    [423, () => parley.lock(name, () => {}, { wait: 0 })],
  ];
  for (const [status, call] of table) {
    hold(/^(POST|DELETE)/);
    answer(/^(POST|DELETE)/, status, { detail: "Too late.", owners: [] });
    assert.equal((await fails(call(), "OutcomeUnknown", /Too late|by others/)).status, status);
  }
}

export async function withItsOwnKeyACallIsOnlySureOfASuccess() {
  const parley = connect(proxy);
  const options = { body: { data: 1 }, ifNoneMatch: "*" };
  await control("lose", "data updated");
  await parley.call("cache.set", name, { ...options, idempotencyKey: `${name}-1` });
  await control("lose", "HTTP/1.1 412");
  const refused = parley.call("cache.set", name, { ...options, idempotencyKey: `${name}-2` });
  assert.equal((await fails(refused, "OutcomeUnknown")).status, 412);
}
