// Locks and workers, on healthy nodes.

import assert from "node:assert/strict";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import {
  aborted, connect, fails, mockNode, logged, name, control, proxy, reply, rewritingProxy, until,
} from "./tools.js";

const other = connect();
const state = () => other.call("lock.get", name);
const stats = () => other.call("queue.stats", name);

export async function aGrantThatExpiredInFlightIsRequestedAgain() {
  let late = 2;
  const { url } = await mockNode((request, response) => {
    const status = request.method === "POST" && late-- > 0 ? 409 : 200;
    reply(response, status, { lock_name: name, fence: 7 });
  });
  assert.equal(await connect(url).lock(name, (lock) => lock.fence), 7);
  late = Infinity;
  await fails(connect(url).lock(name, () => {}, { wait: 0 }), "Locked", /Raise ttl/);
}

export async function aGrantInFlightIsReleasedWhenTheCallIsCancelled() {
  const stop = new AbortController();
  await control("lose", "lock acquired", true);
  const acquiring = connect(proxy).lock(name, () => {}, { ttl: 600, signal: stop.signal });
  await until(async () => await control("lost") === 1);
  stop.abort();
  await fails(acquiring, "AbortError");
  assert.equal((await state()).status, "available");
}

export async function aGrantThatArrivesAfterItsCallHasFailedIsReleased() {
  const stop = new AbortController();
  let [later, hasFailed] = [{ fence: 0 }, false];
  const url = await rewritingProxy(async (bytes) => {
    if (!bytes.includes("lock acquired")) return bytes;
    // A later reader hides the fence from a lookup.
    later = await other.call("lock.acquire", name, { lockType: "shared", ttl: 600 });
    stop.abort();
    await until(() => hasFailed);
    await other.call("lock.renew", name, { token: bytes.match(/"fence":(\d+)/)?.[1], ttl: 600 });
    return bytes;
  });
  const options = { shared: true, signal: stop.signal };
  await fails(connect(url).lock(name, () => {}, options), "AbortError");
  hasFailed = true;
  await until(async () => (await state()).owner_count === 1);
  await other.call("lock.release", name, { token: later.fence });
}

export async function aLockExcludesOthersAndIsRenewed() {
  const parley = connect();
  /** @type {Promise<number> | undefined} */
  let next;
  const fence = await parley.lock(name, { ttl: 2 }, async (lock) => {
    await fails(other.lock(name, () => {}, { wait: 0 }), "Locked", /held by others/);
    assert.ok((await state()).owners[0].includes(`-${process.pid}-`));
    // It waits for longer than its own lease and timeout.
    next = other.lock(name, { ttl: 2, timeout: 2 }, (lock) => lock.lost ? 0 : lock.fence);
    await sleep(2500);
    await fails(other.lock(name, () => {}, { wait: 0.1 }), "Locked");
    const write = parley.operation("cache.set", name, { body: { data: 1 }, ifNoneMatch: "*" });
    assert.deepEqual((await lock.commit([write])).map((answer) => answer.new_data), [1]);
    await fails(lock.commit([write]), "Conflict", /Operation 0/);
    return lock.fence;
  });
  assert.ok(Number(await next) > fence);
  await fails(parley.lock(name, () => Promise.reject(new RangeError("no"))), "RangeError");
  assert.equal((await state()).status, "available");
}

export async function locksAreSharedAndKept() {
  const shared = { shared: true, wait: 0 };
  const inner = await other.lock(name, shared, () => other.lock(name, shared, state));
  assert.equal(inner.owner_count, 2);
  await fails(other.lock(name, () => assert.fail(), { keep: 7 * 86_400 }), "TypeError", /keep/);
  const kept = await other.lock(name, (lock) => lock, { keep: 600 });
  await fails(kept.commit([]), "LeaseLost", /given back/);
  assert.ok((await state()).expires_in > 30);
}

export async function aLostLockIsNoticed() {
  const parley = connect();
  /** @param {number} token */
  const steal = (token) => other.call("lock.release", name, { token });
  const sleeper = parley.lock(name, { ttl: 2 }, async ({ fence, signal }) => {
    await steal(fence);
    await sleep(600_000, undefined, { signal });
  });
  await fails(sleeper, "LeaseLost");
  const writer = parley.lock(name, async (lock) => {
    await steal(lock.fence);
    const write = parley.operation("cache.set", name, { body: { data: 1 } });
    await fails(lock.commit([write]), "LeaseLost");
    assert.ok(lock.lost);
  });
  await fails(writer, "LeaseLost");
  assert.equal(await parley.cache.get(name), undefined);
  await fails(parley.lock(name, ({ fence }) => steal(fence)), "LeaseLost", /before its release/);
  await control("lose", "lock released");
  await connect(proxy).lock(name, () => {});
  assert.equal(await control("lost"), 1);
}

export async function watchingALockOutlastsTheTimeout() {
  const { index } = await state();
  const change = other.call("lock.get", name, { index, timeout: 2 });
  await sleep(2500);
  await other.lock(name, () => change);
}

export async function aBlockedEventLoopLearnsOfTheLoss() {
  const body = (/** @type {{lost: boolean}} */ lock) => {
    while (!lock.lost) continue;
  };
  await fails(other.lock(name, { ttl: 1 }, body), "LeaseLost", /not renewed in time/);
}

export async function aLockWhoseGrantWasLostIsFound() {
  await control("lose", "lock acquired");
  await connect(proxy).lock(name, { ttl: 3600, wait: 0 }, async ({ fence }) => {
    assert.equal((await state()).fence, fence);
  });
  assert.equal(await control("lost"), 1);
}

export async function aWorkerRespectsItsConcurrency() {
  const stop = new AbortController();
  for (let n = 0; n < 5; n++) await other.send(name, { n }, { priority: n, dedup: `${n}` });
  await other.send(name, { n: 0 }, { dedup: "0" });
  /** @type {number[]} */
  const started = [];
  let mayEnd = false;
  const working = connect().work(name, async ({ data }) => {
    started.push(data.n);
    await until(() => mayEnd);
  }, { concurrency: 2, signal: stop.signal });
  await until(() => started.length === 2);
  assert.equal((await stats()).depth, 3);
  mayEnd = true;
  await until(() => started.length === 5);
  stop.abort();
  await working;
  const { depth, in_flight } = await stats();
  assert.deepEqual([started, depth, in_flight, logged], [[4, 3, 2, 1, 0], 0, 0, []]);
}

export async function aFailedJobIsRedeliveredAndCommitsOnce() {
  const [parley, stop] = [connect(proxy), new AbortController()];
  const id = await parley.send(name, {});
  await control("lose", "all done");
  await parley.work(name, async (job) => {
    if (job.deliveries === 1) throw new RangeError("no");
    stop.abort();
    await job.commit([parley.operation("queue.send", `${name}-done`, { body: { id: job.id } })]);
  }, { signal: stop.signal });
  assert.deepEqual(logged.map((error) => error.name), ["RangeError"]);
  const { messages } = await parley.call("queue.receive", `${name}-done`, { max: 9 });
  assert.deepEqual([messages.length, messages[0].message], [1, { id }]);
  const { depth, in_flight, delayed } = await stats();
  assert.equal(depth + in_flight + delayed, 0);
}

export async function aHandlerMayThrowAnyValueAndNeedNotAwaitItsProgress() {
  const stop = new AbortController();
  const thrown = ["text", { code: 7 }, Object.create(null), new RangeError("🍵".slice(0, 1))];
  const ids = [];
  for (const n of thrown.keys()) ids.push(await other.send(name, { n }, { attempts: 1 }));
  const working = connect().work(name, (job) => {
    aborted(job.signal).then(() => void job.progress("too late"));
    throw thrown[job.data.n];
  }, { signal: stop.signal });
  const jobs = await Promise.all(ids.map((id) => other.job(name, id, { wait: Infinity })));
  stop.abort();
  await working;
  const unprintable = "The handler threw a value that cannot be printed.";
  assert.deepEqual(
    jobs.map((job) => job?.error),
    ["text", '{"code":7}', unprintable, "RangeError: \uFFFD"],
  );
}

export async function aHugeResultIsRefusedWithoutBeingEncoded() {
  const stop = new AbortController();
  let encoded = 0;
  const counted = { toJSON: () => ++encoded };
  const buffer = Object.assign(new Uint8Array(2 << 20), counted);
  const deep = Array.from({ length: 200 }).reduce((inner) => [inner], counted);
  const large = [buffer, { buffer }, Array(2 << 20).fill(counted), deep];
  const largest = "x".repeat((1 << 20) - 2);
  const results = [...large, largest];
  const ids = [];
  for (const n of results.keys()) ids.push(await other.send(name, { n }, { keep: 600 }));
  const working = connect().work(name, (job) => results[job.data.n], { signal: stop.signal });
  const jobs = await Promise.all(ids.map((id) => other.job(name, id, { wait: Infinity })));
  stop.abort();
  await working;
  assert.deepEqual(
    [encoded, ...jobs.map((job) => [job?.state, job?.result])],
    [0, ...large.map(() => ["dead", null]), ["done", largest]],
  );
}

export async function sigtermKeepsLeasesAndRequeuesUnfinishedJobs() {
  for (const kind of ["slow", "endless"]) await other.send(name, { kind });
  let started = 0;
  const working = connect().work(name, async ({ data }) => {
    if (++started === 2) process.kill(process.pid, "SIGTERM");
    await (data.kind === "slow" ? sleep(2500) : new Promise(() => {}));
  }, { concurrency: 2, lease: 2, grace: 4 });
  await working;
  const { messages } = await other.call("queue.receive", name, { max: 9 });
  assert.deepEqual([messages.length, messages[0].message], [1, { kind: "endless" }]);
  const listeners = ["SIGTERM", "SIGINT"].map((signal) => process.listenerCount(signal));
  assert.deepEqual([started, logged, listeners], [2, [], [0, 0]]);
}

export async function closeEndsEverything() {
  const parley = connect();
  await parley.send(name, {});
  let started = 0;
  /** @param {{signal: AbortSignal}} held */
  const hold = ({ signal }) => (started++, aborted(signal));
  const room = parley.room(name, { user: "ann", create: true });
  const tasks = [
    parley.work(name, hold, { lease: 3600, grace: 0 }),
    parley.lock(name, hold, { ttl: 3600 }),
    fails(parley.call("queue.receive", `${name}-2`, { wait: 600 }), "OutcomeUnknown", /closed/),
  ];
  parley.lock(`${name}-2`, () => (started++, new Promise(() => {})), { ttl: 3600 });
  await until(() => started === 3 && room.state === "joined");
  await parley.close();
  await Promise.all(tasks);
  assert.deepEqual([(await stats()).depth, (await state()).status], [1, "available"]);
  assert.equal(room.state, "closed");
  await fails(parley.cache.get(name), "Unavailable", /closed/);
}
