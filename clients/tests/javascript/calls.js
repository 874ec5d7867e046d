// Addresses, calls, values and images, on healthy nodes.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { runInNewContext } from "node:vm";
import { Conflict, ParleyError, version } from "../../javascript/index.js";
import { connect, fails, mockNode, name, control, proxy, reply, until, urls } from "./tools.js";

export function addressesAreReadAsPeopleTypeThem() {
  const parley = connect(" a:1/ , https://b/parley/ [::1]:3,,a:1");
  assert.deepEqual(parley.nodes, ["http://a:1", "https://b/parley", "http://[::1]:3"]);
  parley.nodes = ["c:4", "a:1"];
  assert.equal(parley.node, "http://a:1");
  parley.nodes = "d:5";
  assert.equal(parley.node, "http://d:5");
  assert.deepEqual(connect("a;b:80;http://c").nodes, ["http://a:8000", "http://b", "http://c"]);
  for (const wrong of ["", "ftp://a", "a:port", "::1"]) {
    assert.throws(() => connect(wrong), TypeError);
  }
  const firsts = Array.from({ length: 200 }, () => connect(undefined, { shuffle: true }).node);
  assert.deepEqual(new Set(firsts), new Set(urls));
  assert.equal(parley.version, version);
}

export async function callReachesAnyRoute() {
  const parley = connect();
  const { version } = await parley.call("cache.set", name, { body: { data: 1 }, ttl: 60 });
  await fails(parley.call("cache.delete", name, { if_match: version + 1 }), "Conflict");
  assert.equal((await parley.call("cache.get", name, { consistency: "stale" })).data, 1);
  const metrics = await parley.call("node.metrics", { accept: "text/plain" });
  assert.match(new TextDecoder().decode(metrics), /^# TYPE /m);
  assert.ok((await parley.call("cluster.get")).role);
  const taken = parley.call("queue.take", name, { wait: 600 });
  await until(async () => (await parley.call("queue.stats", name)).waiting_consumers === 1);
  await parley.send(name, { n: 1 });
  assert.deepEqual((await taken).message, { n: 1 });
  await fails(parley.call("queue.receive", name, { wait: 0.1 }), "ParleyError", /empty/);
  await fails(parley.call("cache.got", name), "TypeError", /no operation/);
  await fails(parley.call("cache.get", name, { tll: 1 }), "TypeError", /no option "tll"/);
}

export async function conditionalWritesWork() {
  const { cache, registers } = connect();
  assert.equal(await cache.get(name), undefined);
  const version = await cache.set(name, null, { version: 0 });
  assert.deepEqual(await cache.entry(name), { data: null, version });
  const error = await fails(cache.set(name, 2, { version: 0 }), "Conflict", /has version/);
  assert.ok(error instanceof Conflict && error instanceof ParleyError);
  assert.deepEqual([error.status, error.node], [412, urls[0]]);
  await fails(cache.delete(name, { version: version + 1 }), "Conflict");
  await cache.delete(name, { version });
  await cache.delete(name);
  await fails(cache.delete(name, { version }), "Conflict");
  await cache.set(name, 3, { ttl: 0.1 });
  await until(async () => await cache.get(name) === undefined);
  await fails(cache.set(name, "x".repeat(3 << 20)), "ParleyError", /MiB|large/);

  assert.equal(await registers.get(name), undefined);
  assert.equal(await registers.set(name, "red"), 1);
  await fails(registers.set(name, "blue", { version: 2 }), "Conflict");
  assert.deepEqual(await registers.get(name), { value: "red", version: 1 });
}

export async function oddNamesWorkOrAreRefused() {
  const parley = connect();
  for (const key of ["js a/b", "js%2F?#&+", "js/../茶🍵", "js$&"]) {
    await parley.batch([parley.operation("cache.set", key, { body: { data: key } })]);
    const { key: stored, data } = await parley.call("cache.get", key);
    assert.deepEqual([stored, data], [key, key]);
  }
  for (const key of ["", ".", ".."]) await fails(parley.cache.get(key), "TypeError", /A name/);
}

export async function loadRunsOneLoaderAndYieldsToOtherWriters() {
  const { cache } = connect();
  let runs = 0;
  const loads = Array.from({ length: 20 }, () => cache.load(name, () => ++runs));
  assert.deepEqual(await Promise.all(loads), Array(20).fill(1));
  const key = `${name}-2`;
  await fails(cache.load(key, () => Promise.reject(new RangeError("no"))), "RangeError");
  assert.equal(await cache.load(key, () => cache.set(key, "newer").then(() => "older")), "newer");
}

export async function aBatchIsAtomic() {
  const parley = connect();
  const first = parley.operation("cache.set", name, { body: { data: 1 } });
  const second = parley.operation("register.set", name, { body: { value: "a" }, ifMatch: 7 });
  const error = await fails(parley.batch([first, second]), "Conflict", /Operation 1.*not exist/);
  assert.equal(error.answer.operation, 1);
  assert.equal(await parley.cache.get(name), undefined);
  assert.equal((await parley.batch([first]))[0].new_data, 1);
  assert.deepEqual(await parley.batch([]), []);
  const body = new TextEncoder().encode('{"n":1}');
  await parley.batch([parley.operation("queue.send", name, { body })]);
  assert.deepEqual((await parley.call("queue.receive", name)).message, { n: 1 });
  await parley.send(name, {});
  await fails(parley.call("queue.send", name, { body: {}, limit: 1 }), "Full");
}

export async function aRetryDoesNotDuplicateAWrite() {
  const parley = connect(proxy);
  await control("lose", "message produced");
  await parley.send(name, {});
  await control("lose", "message produced");
  await parley.call("queue.send", name, { body: {} });
  await control("lose", "all done");
  await parley.batch([parley.operation("queue.send", name, { body: {} })]);
  assert.equal((await parley.call("queue.stats", name)).depth, 3);
  await control("lose", "data updated");
  await parley.cache.set(name, 1, { version: 0 });
  await control("lose", "message consumed");
  await fails(parley.call("queue.take", name), "OutcomeUnknown");
  assert.equal(await control("lost"), 5);
}

export async function aSilentConnectionLeavesTimeForAnother() {
  const parley = connect(proxy, { timeout: 9 });
  await control("lose", "message produced", true);
  await parley.send(name, {});
  assert.deepEqual([(await parley.call("queue.stats", name)).depth, await control("lost")], [1, 1]);
}

export async function aBurstIsQueued() {
  /** @type {(() => void)[]} */
  const open = [];
  let isHolding = true;
  const slow = await mockNode((request, response) => {
    const body = JSON.stringify({ key: name, queue: name });
    const answer = () => response.writeHead(200, { "Content-Type": "application/json" }).end(body);
    if (isHolding && request.url.startsWith("/cache")) open.push(answer);
    else answer();
  });
  const [parley, stop] = [connect(slow.url, { batching: false }), new AbortController()];
  const reads = Array.from({ length: 200 }, () => parley.cache.get(name));
  const cancelled = fails(parley.cache.get(name, { signal: stop.signal }), "AbortError");
  await until(() => open.length >= 64);
  stop.abort();
  await cancelled;
  await fails(parley.send(name, {}, { timeout: 0.2 }), "Unavailable", /Earlier calls/);
  await parley.call("queue.receive", name, { wait: 1 });
  assert.equal(open.length, 64);
  isHolding = false;
  for (const answer of open) answer();
  await Promise.all(reads);
}

export async function errorsShowWhetherTheOutcomeIsUnknown() {
  const shortTimeout = { timeout: 3 };
  const gone = await mockNode(() => {});
  gone.close();
  const parley = connect(gone.url, shortTimeout);
  const cause = new RegExp(`ECONNREFUSED.*at ${gone.url}`);
  const silent = await mockNode(() => {});
  /** @param {number} status */
  const answering = async (status, isNode = true) => {
    const { url } = await mockNode((_, response) => {
      if (isNode) reply(response, status, {}, { "Retry-After": "60" });
      else response.writeHead(status, { "Content-Type": "text/html" }).end();
    });
    return connect(url, shortTimeout);
  };
  await Promise.all([
    fails(parley.send(name, {}), "Unavailable", cause),
    fails(parley.lock(name, () => {}), "Unavailable", cause),
    fails(parley.work(name, () => {}), "Unavailable", cause),
    fails(parley.room(name, { user: "ann" }).send("hello"), "Unavailable", cause),
    fails(parley.rooms(), "Unavailable", cause),
    fails(connect(silent.url, shortTimeout).send(name, {}), "OutcomeUnknown", /no answer/),
    fails(connect(silent.url, shortTimeout).lock(name, () => {}), "OutcomeUnknown", /no answer/),
    fails((await answering(503)).send(name, {}), "Unavailable", /503/),
    fails((await answering(504)).send(name, {}), "OutcomeUnknown", /504/),
    fails((await answering(507)).send(name, {}), "Full"),
    fails((await answering(503, false)).send(name, {}), "OutcomeUnknown", /503/),
    fails((await answering(200, false)).cache.get(name), "Unavailable", /not from a Parley node/),
    fails((await answering(404, false)).work(name, () => {}), "Unavailable", /404/),
  ]);
}

export async function bytesOfAnotherRealmAreBytes() {
  const body = runInNewContext("Uint8Array").from(new TextEncoder().encode('{"data": 7}'));
  const parley = connect();
  assert.equal((await parley.call("cache.set", name, { body })).new_data, 7);
  assert.deepEqual(parley.operation("cache.set", name, { body }).body, { data: 7 });
}

export async function tooManyKeysIsNotARateLimit() {
  const full = await mockNode((_, response) => {
    response.writeHead(429, { "Content-Type": "application/problem+json" });
    response.end('{"title": "Too many keys"}');
  });
  await fails(connect(full.url).cache.set(name, 1, { version: 0 }), "Full");
}

export async function retryAfterIsHonored() {
  let requests = 0;
  const busy = await mockNode((request, response) => {
    if (request.url !== "/health") requests++;
    response.writeHead(429, { "Retry-After": "60" }).end();
  });
  await fails(connect(busy.url).cache.get(name, { timeout: 3 }), "Unavailable", /429/);
  assert.equal(requests, 1);
}

export async function cancellingClosesTheConnections() {
  const [parley, other, stop] = [connect(proxy), connect(), new AbortController()];
  const { signal } = stop;
  const waits = Array.from({ length: 30 }, () => {
    return fails(parley.call("queue.receive", name, { wait: 600, signal }), "AbortError");
  });
  const waiting = async () => (await other.call("queue.stats", name)).waiting_consumers;
  await until(async () => await waiting() === 30);
  stop.abort();
  await Promise.all(waits);
  await until(async () => await waiting() === 0);
  await parley.send(name, {});
}

export async function imagesRoundTrip() {
  const parley = connect();
  const bytes = new Uint8Array(randomBytes(5 << 20));
  const path = `${await control("directory")}/kätzchen.png`;
  await writeFile(path, bytes);
  /** @type {number[]} */
  const steps = [];
  const progress = (/** @type {number} */ done) => steps.push(done >> 20);
  const id = await parley.upload(path, { pieceSize: 2 << 20, progress });
  assert.deepEqual(steps, [0, 2, 4, 5]);
  assert.deepEqual(await parley.download(id), bytes);
  assert.equal((await parley.call("image.list", { after: id })).images[0].name, "kätzchen.png");
  await parley.deleteImage(id);
  await fails(parley.download(id), "ParleyError", /no image/);

  const gif = await parley.upload(new Blob(["GIF89a"]), { name: "a.gif" });
  const blob = await parley.downloadBlob(gif);
  assert.deepEqual([blob.type, await blob.text()], ["image/gif", "GIF89a"]);
  assert.equal((await parley.download(await parley.upload(new Uint8Array()))).length, 0);
  await fails(parley.upload(`${path}.missing`), "Error", /ENOENT/);
}

export async function anUploadIsNotForgottenAfter423() {
  /** @type {string[]} */
  const methods = [];
  const unsure = await mockNode((request, response) => {
    if (request.url !== "/health") methods.push(request.method);
    reply(response, 423);
  });
  const parley = connect([proxy, unsure.url, urls[1]]);
  const bytes = new Uint8Array(randomBytes(100_000));
  await control("lose", "Upload-Offset: 65536");
  const id = await parley.upload(bytes, { pieceSize: 32_768 });
  assert.deepEqual([methods, parley.node], [["HEAD"], urls[1]]);
  assert.deepEqual(await parley.download(id), bytes);
}
