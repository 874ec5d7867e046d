// Calls that share a request, on healthy nodes.

import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import {
  connect, control, fails, forward, logged, mockNode, name, proxy, reply, until,
} from "./tools.js";

/** @typedef {import("./tools.js").Json} Json */

const other = connect();
const stats = () => other.call("queue.stats", name);
const [ack, acks, receive] = ["ack", "acks", "receive"].map((it) => `/queue/${name}/${it}`);
const numbers = (/** @type {number} */ length) => Array.from({ length }, (_, n) => n);

/**
 * A proxy that records each request as the list of its operations' paths, without their queries.
 * It leaves out those that only fetch a position.
 * @param {(operations: Json[] | undefined, response: Json) => unknown} [intercept] Returns true if
 *   it has responded. Only a bulk has operations.
 */
async function spy(intercept) {
  /** @type {string[][]} */
  const seen = [];
  const { url } = await mockNode(async (request, response) => {
    const body = await text(request) || undefined;
    const operations = request.url === "/bulk" ? JSON.parse(String(body)).operations : undefined;
    /** @type {{path: string}[]} */
    const parts = operations ?? [{ path: request.url }];
    const lacksPosition = /[0-9a-f]{16}\/\d+\/0"/.test(JSON.stringify(request.headers) + body);
    if (!lacksPosition) {
      if (request.url !== "/health") seen.push(parts.map(({ path }) => path.split("?")[0]));
      if (await intercept?.(operations, response)) return;
    }
    const stop = new AbortController();
    response.on("close", () => stop.abort());
    const answer = await forward(request, body, stop.signal).catch(() => undefined);
    response.writeHead(answer?.status ?? 502, answer?.headers).end(answer?.body);
  });
  return { url, seen, sizes: () => seen.splice(0).map(({ length }) => length) };
}

/** The `n` of each job in the queue, in order. */
async function queued() {
  const found = [];
  for await (const job of other.jobs(name)) found.push(job.data.n);
  return found;
}

export async function concurrentCallsShareARequestAndKeepTheirResults() {
  const { url, sizes } = await spy();
  const parley = connect(url);
  await parley.cache.set(name, "first");
  assert.deepEqual(sizes(), [1]);
  const [id, conflict, invalid, sum, [answer]] = await Promise.all([
    parley.send(name, { n: 1 }),
    fails(parley.cache.set(name, 2, { version: 0 }), "Conflict"),
    fails(parley.send(name, {}, { priority: 99 }), "ParleyError", /priority/),
    parley.cache.increment(`${name}-sum`, { by: 7 }),
    parley.batch([parley.operation("cache.set", `${name}-2`, { body: { data: "茶" } })]),
  ]);
  assert.deepEqual([conflict.status, invalid.status, sum, answer.new_data], [412, 400, 7, "茶"]);
  const reads = [parley.cache.get(name), parley.cache.get(`${name}-none`), parley.job(name, id)];
  const [value, missing, job] = await Promise.all(reads);
  assert.deepEqual([value, missing, job.data, sizes()], ["first", undefined, { n: 1 }, [5, 3]]);

  const plain = connect(url, { batching: false });
  await Promise.all([plain.cache.get(name), plain.cache.deleteMany([name, "b"])]);
  assert.deepEqual(sizes(), [1, 1, 1]);
}

export async function aLostBulkIsAppliedOnce() {
  const parley = connect(proxy);
  await control("lose", '"responses"');
  const sends = numbers(3).map((n) => parley.send(name, { n }));
  const sums = await Promise.all(numbers(3).map(() => parley.cache.increment(name)));
  await Promise.all(sends);
  await control("lose", '"responses"');
  await parley.sendMany(name, [{ n: 3 }, { n: 4 }, { n: 5 }]);
  assert.deepEqual([sums, await queued(), await control("lost")], [[1, 2, 3], numbers(6), 2]);
}

export async function cancelingOneCallLeavesTheOthers() {
  let isHolding = true;
  const { url, seen } = await spy(() => until(() => !isHolding));
  const [parley, early, late] = [connect(url), new AbortController(), new AbortController()];
  const never = fails(parley.send(name, { n: -1 }, { signal: early.signal }), "AbortError");
  const canceled = fails(parley.send(name, { n: 0 }, { signal: late.signal }), "AbortError");
  const sent = parley.send(name, { n: 1 });
  early.abort();
  await until(() => seen.length > 0);
  late.abort();
  await Promise.all([never, canceled]);
  isHolding = false;
  await sent;
  assert.deepEqual([await queued(), seen.length], [[0, 1], 1]);
}

export async function aSlowBulkDoesNotHoldBackLaterCalls() {
  const { url, seen } = await spy((operations) => operations !== undefined);
  const [parley, stop] = [connect(url), new AbortController()];
  const stuck = [];
  for (const round of numbers(6)) {
    const reads = numbers(2).map(() => parley.cache.get(name, { signal: stop.signal }));
    stuck.push(...reads.map((read) => fails(read, "AbortError")));
    await until(() => seen.length > round);
  }
  assert.equal(await parley.cache.get(name), undefined);
  stop.abort();
  await Promise.all(stuck);
}

export async function eachCallOfAFailedBulkKnowsWhetherItsOutcomeIsUnknown() {
  const { url } = await spy((operations, response) => {
    const responses = [503, 504].map((status) => ({ status, body: { title: "No leader" } }));
    reply(response, operations ? 200 : 507, { responses });
    return true;
  });
  const parley = connect(url);
  await Promise.all(["Full", "OutcomeUnknown"].map((kind) => fails(parley.send(name, {}), kind)));
  const error = await fails(parley.sendMany(name, [{}, {}]), "Full");
  assert.deepEqual(error.results.map((/** @type {Error} */ { name }) => name), [
    "Full",
    "OutcomeUnknown",
  ]);
}

export async function aProxyThatBlocksBulksGetsSingleRequests() {
  const { url, sizes } = await spy((operations, response) => {
    if (operations) reply(response, 404, { title: "No such resource" });
    return operations !== undefined;
  });
  const parley = connect(url);
  await Promise.all([parley.cache.set(name, 1), parley.cache.set(`${name}-2`, 2)]);
  assert.deepEqual(sizes(), [2, 1, 1]);
  await parley.sendMany(name, numbers(3).map((n) => ({ n })));
  assert.equal(await parley.cache.deleteMany([name, "none"]), 1);
  assert.deepEqual([await queued(), sizes()], [numbers(3), [1, 1, 1, 1, 1]]);
}

export async function manyItemsTravelInOrderInBoundedBulks() {
  const { url, sizes } = await spy();
  const parley = connect(url);
  const items = numbers(300).map((n) => ({ n, text: n === 280 ? "x".repeat(20_000) : "" }));
  const ids = await parley.sendMany(name, items, { attempts: 2 });
  assert.deepEqual([await queued(), sizes()], [numbers(300), [256, 24, 1, 19]]);
  assert.equal((await other.job(name, ids[299]))?.data.n, 299);

  await other.cache.set(`${name}-299`, null);
  const found = await parley.cache.deleteMany(numbers(300).map((n) => `${name}-${n}`));
  assert.deepEqual([found, sizes()], [1, [256, 44]]);
  assert.deepEqual(await parley.sendMany(name, []), []);
  await fails(parley.sendMany(name, [{}, { n: NaN }]), "TypeError", /NaN/);
  await fails(parley.sendMany(name, [{}], /** @type {Json} */ ({ dedup: "a" })), "TypeError");
  assert.deepEqual(sizes(), []);
}

export async function bulksAreSpreadOverConnections() {
  /** @type {Map<unknown, number>} */
  const counts = new Map();
  const { url } = await spy((operations = [], response) => {
    counts.set(response.socket, (counts.get(response.socket) ?? 0) + operations.length);
    const badge = { status: 200, body: { badge_count: 0 } };
    reply(response, 200, { responses: operations.map(() => badge) });
    return true;
  });
  // While no time passes, a connection has only its burst of 2,000 operations.
  const frozen = performance.now();
  performance.now = () => frozen;
  await connect(url).chat.badgeCounts(numbers(20 * 256).map(String));
  Reflect.deleteProperty(performance, "now");
  assert.deepEqual([...counts.values()], Array(5).fill(4 * 256));
}

export async function sendManyTellsWhichItemsWereSent() {
  const options = /** @type {Json} */ ({ limit: 2 });
  const { results } = await fails(other.sendMany(name, Array(300).fill({}), options), "Full");
  const kinds = results.map((/** @type {Json} */ result) => result?.name ?? typeof result);
  assert.deepEqual(kinds, [
    ...Array(2).fill("string"),
    ...Array(254).fill("Full"),
    ...Array(44).fill("undefined"),
  ]);
}

export async function sendManyReportsAJobThatWasOvertaken() {
  const { url } = await spy((operations, response) => {
    const responses = [{ status: 503, body: { title: "No" } }, { status: 200, body: { id: "0" } }];
    if (operations) reply(response, 200, { responses });
    return operations !== undefined;
  });
  const parley = connect(url);
  const sending = parley.sendMany(name, [{}, {}], { group: "a" });
  const { results } = await fails(sending, "ParleyError", /not in order/);
  assert.deepEqual([typeof results[0], results[1], logged], ["string", "0", []]);
  assert.deepEqual([(await parley.sendMany(name, [{}, {}])).length, logged.length], [2, 1]);
}

export async function aWorkerAcknowledgesInTheRequestThatFetches() {
  const { url, seen } = await spy();
  const stop = new AbortController();
  await other.sendMany(name, Array(8).fill({}));
  const working = connect(url).work(name, () => {}, { concurrency: 4, signal: stop.signal });
  await until(async () => (await stats()).waiting_consumers === 1);
  stop.abort();
  await working;
  const bulk = [acks, receive];
  assert.deepEqual([seen, (await stats()).in_flight], [[[receive], bulk, bulk, [receive]], 0]);
}

export async function aJobWithAResultKeepsItsOwnAcknowledgment() {
  const { url, seen } = await spy();
  const stop = new AbortController();
  const ids = await other.sendMany(name, numbers(4).map((n) => ({ n })), { keep: 600 });
  let mayEnd = () => {};
  const together = new Promise((resolve) => mayEnd = () => resolve(undefined));
  const working = connect(url).work(name, async ({ id, data }) => {
    // Its outcome is "stale", which needs no second request.
    if (data.n === 0) await other.cancel(name, id).then(mayEnd);
    await together;
    return data.n === 1 ? "result" : undefined;
  }, { concurrency: 4, signal: stop.signal });
  await until(async () => (await stats()).waiting_consumers === 1);
  stop.abort();
  await working;
  assert.deepEqual(seen, [[receive], [ack, acks, receive], [receive]]);
  const jobs = await Promise.all(ids.slice(1).map((id) => other.job(name, id)));
  assert.deepEqual(
    [jobs.map((job) => [job?.state, job?.result]), logged],
    [[["done", "result"], ...Array(2).fill(["done", null])], []],
  );
}

export async function aLoneJobKeepsItsOwnAcknowledgment() {
  const { url, seen } = await spy();
  const stop = new AbortController();
  await other.send(name, {});
  const working = connect(url).work(name, () => {}, { signal: stop.signal });
  await until(async () => (await stats()).waiting_consumers === 1);
  stop.abort();
  await working;
  assert.deepEqual(seen, [[receive], [ack, receive], [receive]]);
}

export async function aRefusedListOfReceiptsIsNotTriedAgainForAMinute() {
  const other = connect(undefined, { timeout: 600 });
  for (const refusal of [400, 403, 404, 405, 503, "the whole bulk"]) {
    const { url, seen } = await spy(async (operations = [], response) => {
      if (operations[0]?.path !== acks) return false;
      if (refusal === "the whole bulk") {
        reply(response, 400);
      } else {
        const body = await other.call("queue.receive", name, { max: 2, visibility: 600 });
        const responses = [{ status: refusal, body: { title: "No" } }, { status: 200, body }];
        reply(response, 200, { responses });
      }
      return true;
    });
    const stop = new AbortController();
    await other.sendMany(name, numbers(12).map((n) => ({ n })), { attempts: 1 });
    // The clock stands still, except that a minute passes before the last jobs.
    let [time, runs] = [performance.now(), 0];
    performance.now = () => time;
    const lists = () => seen.flat().filter((path) => path === acks).length;
    /** @type {number[]} */
    const counts = [];
    const working = connect(url).work(name, () => {
      if (++runs !== 8) return;
      counts.push(lists());
      time += 61_000;
    }, { concurrency: 2, lease: 600, timeout: 600, signal: stop.signal });
    await until(async () => runs === 12 && (await other.call("queue.stats", name)).in_flight === 0);
    stop.abort();
    await working;
    Reflect.deleteProperty(performance, "now");
    const { depth } = await stats();
    assert.deepEqual([refusal, counts, lists(), depth, logged], [refusal, [1], 2, 0, []]);
  }
}

export async function aListWhoseResponseIsLostIsRepeatedSingly() {
  const stop = new AbortController();
  await other.sendMany(name, [{}, {}]);
  await control("lose", '"outcomes"');
  let runs = 0;
  const options = { concurrency: 2, signal: stop.signal };
  const working = connect(proxy).work(name, () => void runs++, options);
  await until(async () => (await stats()).waiting_consumers === 1);
  stop.abort();
  await working;
  assert.deepEqual([await control("lost"), runs, (await stats()).in_flight, logged], [1, 2, 0, []]);
}

export async function theJobsOfALostBulkAreNotLost() {
  const stop = new AbortController();
  await other.sendMany(name, numbers(2).map((n) => ({ n })));
  await control("lose", '"responses"');
  /** @type {number[][]} */
  const runs = [];
  await connect(proxy).work(name, ({ data, deliveries }) => {
    if (runs.push([data.n, deliveries]) === 2) stop.abort();
  }, { lease: 600, signal: stop.signal });
  assert.deepEqual([await control("lost"), runs, logged], [1, [[0, 1], [1, 1]], []]);
}

export async function aWaitingReceiveDoesNotDelayAnAcknowledgment() {
  const stop = new AbortController();
  const id = await other.send(name, {}, { keep: 600 });
  const handler = () => until(async () => (await stats()).waiting_consumers === 1);
  const working = connect().work(name, handler, { concurrency: 2, signal: stop.signal });
  assert.equal((await other.job(name, id, { wait: Infinity }))?.state, "done");
  stop.abort();
  await working;
}

export async function aJobThatArrivesAfterTheStopIsReturned() {
  const stop = new AbortController();
  const { url } = await spy((operations) => operations && stop.abort());
  await other.sendMany(name, [{ n: 0 }, { n: 1 }], { attempts: 1 });
  let runs = 0;
  await connect(url).work(name, () => void runs++, { signal: stop.signal });
  assert.deepEqual([runs, await queued(), (await stats()).in_flight, logged], [1, [1], 0, []]);
}

export async function whatABulkWouldAlterGoesAlone() {
  const { url, sizes } = await spy();
  const parley = connect(url);
  /** @type {[id: string, parameters: Json, sizes: number[]][]} */
  const table = [
    ["lock.get", {}, [2]],
    ["lock.get", { index: 1, wait: 0 }, [1, 1]],
    ["cache.get", { consistency: "stale" }, [1, 1]],
    ["cache.get", { ifNoneMatch: 1 }, [1, 1]],
    ["lock.release", { token: 1 }, [2]],
    ["lock.release", { lockToken: 1 }, [1, 1]],
    ["lock.acquire", {}, [1, 1]],
    ["queue.receive", {}, [1, 1]],
  ];
  for (const [id, parameters, expected] of table) {
    await Promise.allSettled([1, 2].map(() => parley.call(id, name, parameters)));
    assert.deepEqual([id, parameters, sizes()], [id, parameters, expected]);
  }
}
