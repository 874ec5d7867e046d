// A call that is canceled or times out gives back what its caller never received.

import assert from "node:assert/strict";
import { Client } from "../../javascript/client.js";
import { Unclaimed } from "../../javascript/unclaimed.js";
import { abortAfterEachMicrotask, ask, interruptAt, interruptEverywhere } from "./interrupt.js";
import { connect, control, fails, name, proxy, until } from "./tools.js";

/**
 * @typedef {import("./interrupt.js").Scenario} Scenario
 * @typedef {import("./tools.js").Json} Json
 */

/** @type {import("./interrupt.js").Way[]} For calls that can find a grant without its response. */
const ALL_WAYS = ["abort", "close", "timeout", "loss"];

// Locks

/** @type {Map<string, number>} The fences of the cases' own holds. */
const fences = new Map();

/** @param {string} id */
async function hold(id, type = "exclusive") {
  const { fence } = await ask(`POST /lock/${id}?owner=test&ttl=600&lock_type=${type}`);
  if (fence) fences.set(id, fence);
}

/** @param {string} id */
async function release(id) {
  if (fences.has(id)) await ask(`DELETE /lock/${id}?token=${fences.get(id)}`);
}

/** @param {string} id */
async function claims(id) {
  const { owners, owner_count, waiter_count } = await ask(`GET /lock/${id}`);
  const others = owner_count - Number(owners.includes("test")) + waiter_count;
  return Array(others).fill("a claim of the lock");
}

/**
 * @param {import("../../javascript/index.js").LockOptions} options
 * @returns {Scenario}
 */
function locking(options) {
  return {
    call: (id, parley, signal) => parley.lock(id, () => {}, { ...options, signal }),
    // A later reader hides the fence from a lookup.
    meanwhile: async (id) => options.shared && await hold(id, "shared"),
    held: claims,
    cleanUp: release,
  };
}

const behindAHolder = {
  prepare: (/** @type {string} */ id) => hold(id),
  isWaiting: async (/** @type {string} */ id) => (await ask(`GET /lock/${id}`)).waiter_count,
  unblock: release,
};

export async function anExclusiveLockIsGivenBack() {
  await interruptEverywhere(locking({}));
  await interruptEverywhere({ ...locking({ ttl: 600 }), ...behindAHolder });
}

export async function aSharedLockIsGivenBack() {
  await interruptEverywhere(locking({ shared: true }));
  await interruptEverywhere({ ...locking({ shared: true }), ...behindAHolder });
  await abortAfterEachMicrotask(locking({ shared: true }));
}

export async function aLockIsKeptOnlyIfItsBodyHasRun() {
  const ran = new Set();
  await interruptEverywhere({
    call: (id, parley, signal) => parley.lock(id, () => ran.add(id), { keep: 9000, signal }),
    async held(id) {
      if (!ran.has(id)) return claims(id);
      return (await ask(`GET /lock/${id}`)).expires_in > 600 ? [] : ["a lock that is not kept"];
    },
    cleanUp: async (id) => fences.set(id, (await ask(`GET /lock/${id}`)).fence ?? 1) && release(id),
  }, ["abort", "close"]);
}

export async function aLockFromCallIsGivenBack() {
  /** @type {(wait: number) => Scenario} */
  const acquiring = (wait) => ({
    call: (id, parley, signal) => parley.call("lock.acquire", id, { ttl: 600, wait, signal }),
    held: claims,
    mayKeep: true,
    cleanUp: (id) => ask(`DELETE /lock/${id}`).then(() => release(id)),
  });
  await interruptEverywhere(acquiring(0), ALL_WAYS);
  await interruptEverywhere({ ...acquiring(100), ...behindAHolder });
  await abortAfterEachMicrotask(acquiring(0));
}

export async function aGrantThatItsCallerCanFindStays() {
  const [parley, stop] = [connect(proxy), new AbortController()];
  const options = { ttl: 600, idempotencyKey: name };
  await control("lose", "lock acquired", true);
  const canceled = parley.call("lock.acquire", name, { ...options, signal: stop.signal });
  await until(async () => await control("lost") === 1);
  stop.abort();
  await fails(canceled, "AbortError");
  await control("lose", "lock acquired");
  const owned = parley.call("lock.acquire", `${name}-2`, { ttl: 600, wait: 9, owner: "ann" });
  await fails(owned, "OutcomeUnknown");
  await parley.close();
  for (const id of [name, `${name}-2`]) {
    const { fence, status } = await ask(`GET /lock/${id}`);
    assert.equal(status, "held");
    await ask(`DELETE /lock/${id}?token=${fence}`);
  }
}

export async function aResponseThatArrivesBeforeTheRetryIsUsed() {
  const unclaimed = new Unclaimed(new Client(undefined), () => assert.fail());
  let grants = 0;
  const take = unclaimed.guard(() => Promise.resolve(++grants));
  const attempt = { node: "", sent: true, wait: 0 };
  const timeout = new AbortController();
  const late = take({ ...attempt, signal: timeout.signal });
  timeout.abort();
  await late;
  assert.equal(await take({ ...attempt, signal: new AbortController().signal }), 1);
  unclaimed.claim();
}

// Jobs

/** @param {string} id */
function fill(id, count = 2) {
  const send = { method: "POST", path: `/queue/${id}`, body: {} };
  return ask("POST /batch", { operations: Array(count).fill(send) });
}

/** @param {string} id */
async function deliveries(id) {
  const { in_flight, waiting_consumers, delayed } = await ask(`GET /queue/${id}/stats`);
  const { messages = [] } = await ask(`GET /queue/${id}/messages`);
  return [
    ...Array(in_flight + delayed).fill("a job"),
    ...Array(waiting_consumers).fill("a consumer"),
    ...messages.filter((/** @type {Json} */ job) => job.deliveries > 0).map(() => "a used attempt"),
  ];
}

const queue = {
  held: deliveries,
  cleanUp: (/** @type {string} */ id) => ask(`DELETE /queue/${id}`),
};

const emptyQueue = {
  ...queue,
  isWaiting: async (/** @type {string} */ id) =>
    (await ask(`GET /queue/${id}/stats`)).waiting_consumers,
  unblock: (/** @type {string} */ id) => fill(id, 1),
};

/**
 * Ends when the handler has run `count` times.
 * @param {number} count
 * @returns {Scenario["call"]}
 */
function working(count) {
  return (id, parley, signal) => {
    const stop = new AbortController();
    signal.addEventListener("abort", () => stop.abort());
    let runs = 0;
    const handler = () => void (++runs === count && stop.abort());
    return parley.work(id, handler, { concurrency: 2, lease: 600, signal: stop.signal });
  };
}

export async function aWorkerReturnsTheJobsThatItHasNotStarted() {
  await interruptEverywhere({ ...queue, prepare: (id) => fill(id, 4), call: working(4) });
  await interruptEverywhere({ ...emptyQueue, call: working(1) });
  await abortAfterEachMicrotask({ ...queue, prepare: (id) => fill(id), call: working(2) });
}

export async function jobsFromCallAreReturned() {
  /** @type {(operation: "queue.receive" | "queue.take", options: object) => Json} */
  const receiving = (operation, options) => ({
    mayKeep: true,
    /** @type {Scenario["call"]} */
    call: (id, parley, signal) =>
      parley.call(operation, id, { visibility: 600, ...options, signal }),
  });
  const full = { ...queue, prepare: (/** @type {string} */ id) => fill(id) };
  await interruptEverywhere({ ...full, ...receiving("queue.receive", { max: 2 }) }, ALL_WAYS);
  await interruptEverywhere({ ...full, ...receiving("queue.take", {}) });
  await interruptEverywhere({ ...emptyQueue, ...receiving("queue.receive", { wait: 100 }) });
}

export async function aBatchGivesBackItsGrantsAndKeepsItsChanges() {
  /** @type {(isShared: boolean) => Scenario} */
  const batching = (isShared) => ({
    // With a position, the first request of the batch is executed.
    prepare: (id, parley) => Promise.all([fill(id), parley.cache.delete(id)]),
    async call(id, parley, signal) {
      const batch = parley.batch([
        parley.operation("lock.acquire", id, { ttl: 600 }),
        parley.operation("cache.set", id, { body: { data: 1 } }),
        parley.operation("queue.receive", id, { visibility: 600 }),
      ], { signal });
      // Concurrent batches travel in one bulk.
      const other = isShared && parley.cache.delete(`${id}-2`).catch(() => {});
      await batch.finally(() => other);
    },
    async held(id) {
      const isUndone = (await ask(`GET /cache/${id}`)).data !== 1;
      return [...await claims(id), ...await deliveries(id), ...isUndone ? ["no change"] : []];
    },
    mayKeep: true,
    cleanUp: (id) =>
      Promise.all(["lock", "cache", "queue"].map((it) => ask(`DELETE /${it}/${id}`))),
  });
  await interruptEverywhere(batching(false));
  await interruptEverywhere(batching(true));
}

export async function aBulkGivesBackItsGrants() {
  /** @type {(encode: (body: object) => unknown) => Scenario} */
  const bulk = (encode) => ({
    prepare: (id) => fill(id),
    call(id, parley, signal) {
      const receive = { method: "post", path: `/queue/${id}/receive?visibility=600` };
      const operations = [
        { method: "POST", path: `/lock/${id}?ttl=600` },
        { method: "POST", path: "/batch", body: { operations: [receive] } },
        receive,
      ];
      return parley.call("bulk", { body: encode({ operations }), signal });
    },
    held: async (id) => [...await claims(id), ...await deliveries(id)],
    mayKeep: true,
    cleanUp: (id) => Promise.all(["lock", "queue"].map((it) => ask(`DELETE /${it}/${id}`))),
  });
  await interruptEverywhere(bulk((body) => body));
  const bytes = bulk((body) => new TextEncoder().encode(JSON.stringify(body)));
  await interruptEverywhere(bytes, ["abort"]);
}

export async function anOperationWithItsOwnKeyKeepsItsGrant() {
  const wasGranted = new Set();
  await interruptEverywhere({
    prepare: (id) => fill(id),
    call(id, parley, signal) {
      const operations = [
        { method: "POST", path: `/lock/${id}?ttl=600`, idempotency_key: id },
        { method: "POST", path: `/queue/${id}/receive?visibility=600` },
      ];
      return parley.call("bulk", { body: { operations }, signal });
    },
    meanwhile: async (id) => (await claims(id)).length > 0 && wasGranted.add(id),
    async held(id) {
      const isReleased = wasGranted.has(id) && (await claims(id)).length === 0;
      return [...await deliveries(id), ...isReleased ? ["no lock"] : []];
    },
    mayKeep: true,
    cleanUp: (id) => Promise.all(["lock", "queue"].map((it) => ask(`DELETE /${it}/${id}`))),
  }, ["abort"]);
  assert.ok(wasGranted.size > 0);
}

export async function aCanceledReceiveThatCannotBeUndoneIsNotRepeated() {
  const depths = new Map();
  const depth = async (/** @type {string} */ id) => (await ask(`GET /queue/${id}/stats`)).depth;
  await interruptEverywhere({
    ...queue,
    prepare: (id) => fill(id, 1),
    call(id, parley, signal) {
      const operations = [{ method: "POST", path: `/queue/${id}/receive`, query: { ack: "auto" } }];
      return parley.call("batch", { body: { operations }, signal });
    },
    // If the request is dropped on its way, the job must stay.
    meanwhile: async (id) => depths.set(id, await depth(id)),
    held: async (id) => await depth(id) === depths.get(id) ? [] : ["a lost job"],
    mayKeep: true,
  }, ["loss"]);
}

// Images

/** @param {string} id */
async function images(id, isUnfinished = false) {
  const found = [];
  for (let after = ""; after !== null;) {
    const page = await ask(`GET /images?unfinished=${isUnfinished}${after && `&after=${after}`}`);
    found.push(...page.images ?? page.uploads);
    after = page.next;
  }
  return found.filter((image) => image.name === id);
}

/** @type {(size: number) => Scenario} */
function uploading(size) {
  const wasComplete = new Set();
  return {
    call: (id, parley, signal) =>
      parley.upload(new Uint8Array(size), { name: id, pieceSize: 32_768, signal }),
    meanwhile: async (id) => (await images(id)).length > 0 && wasComplete.add(id),
    async held(id) {
      const isUndone = wasComplete.has(id) && (await images(id)).length === 0;
      return [...await images(id, true), ...isUndone ? ["no image"] : []];
    },
    async cleanUp(id) {
      for (const image of await images(id)) await ask(`DELETE /images/${image.id}`);
    },
  };
}

export async function anUnfinishedUploadIsDeletedAndACompleteImageStays() {
  await interruptEverywhere(uploading(6), ALL_WAYS);
  await interruptEverywhere(uploading(40_000), ALL_WAYS);
}

export async function anUploadFromCallIsDeleted() {
  await interruptEverywhere({
    ...uploading(0),
    call(id, parley, signal) {
      const uploadMetadata = `filename ${btoa(id)}`;
      return parley.call("image.begin", { uploadLength: 9, uploadMetadata, signal });
    },
    mayKeep: true,
    async cleanUp(id) {
      for (const image of await images(id, true)) await ask(`DELETE /images/${image.id}`);
    },
  }, ALL_WAYS);
}

// Watches and rooms

export async function aWatchEndsWithItsCall() {
  const [job, { index }] = [await ask(`POST /queue/${name}`, {}), await ask(`GET /lock/${name}`)];
  /** @type {Scenario["call"][]} */
  const watches = [
    (_, parley, signal) => parley.job(name, job.id, { wait: 600, signal }),
    (_, parley, signal) => parley.call("lock.get", name, { index, wait: 600, signal }),
  ];
  for (const call of watches) await interruptAt(0, { call, held: () => Promise.resolve([]) });
  await ask(`DELETE /queue/${name}`);
}

export async function aRoomIsLeft() {
  const { room_id: room } = await ask("POST /rooms", { room_name: name, creator_id: "ann" });
  /** @type {Scenario} */
  const joining = {
    async call(id, parley, signal) {
      const room = parley.room(name, { user: id, signal });
      await room.joined().finally(() => signal.aborted || room.close());
    },
    held: async () => (await ask(`GET /rooms/${room}/members`)).members,
  };
  await interruptEverywhere(joining, ["abort", "close"]);
  // Another stream keeps the connection open.
  const prepare = (/** @type {string} */ id, /** @type {Json} */ parley) =>
    parley.chat.signals(id).listening();
  await interruptEverywhere({ ...joining, prepare, sockets: 1 }, ["abort"]);
  await ask(`DELETE /rooms/${room}`);
}

export async function signalsAndLiveInboxesCloseTheirConnection() {
  const held = () => Promise.resolve([]);
  await interruptEverywhere({
    held,
    async call(id, parley, signal) {
      const signals = parley.chat.signals(id, { signal });
      await signals.listening().finally(() => signal.aborted || signals.close());
    },
  }, ["abort"]);
  await interruptEverywhere({
    held,
    async call(id, parley, signal) {
      const inbox = parley.chat.liveInbox(id, { signal });
      await inbox.ready().finally(() => signal.aborted || inbox.close());
    },
  }, ["abort"]);
}
