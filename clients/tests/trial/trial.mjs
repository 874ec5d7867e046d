// Uses every service until SIGTERM, and prints the results, which test_trial.py checks.

import { createHash, randomBytes, randomInt } from "node:crypto";
import { writeSync } from "node:fs";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { Parley, ParleyError } from "parley-client";

const name = process.argv[2];
const QUEUE = "trial-ordered";
const OPTIONS = { keep: 86_400, backoff: 0.1, attempts: 1000 };
const parley = new Parley();
const stop = new AbortController();
const { signal } = stop;

/** @param {object} line */
function print(line) {
  writeSync(1, `${JSON.stringify(line)}\n`);
}

/** @type {(loop: string, id: string, error: unknown) => void} */
function report(loop, id, error) {
  if (error === signal.reason) return;
  if (error instanceof ParleyError) {
    return print({ failed: loop, id, error: error.name, detail: error.message });
  }
  console.error(error);
  process.exit(1);
}

/** @type {(loop: string, pause: number, step: (id: string) => Promise<void>) => Promise<void>} */
async function repeat(loop, pause, step) {
  for (let count = 1; !signal.aborted; count++) {
    const id = `${name}-${count}`;
    await step(id).catch((error) => report(loop, id, error));
    await sleep(pause * 1000, undefined, { signal }).catch(() => {});
  }
}

/** @param {string} id */
async function send(id) {
  await parley.send("trial", { id }, { attempts: 1000 });
  print({ sent: id });
}

/** @param {import("parley-client").Job} job */
async function handle(job) {
  const { id } = job.data;
  await sleep(id.endsWith("00") ? 4000 : 50);
  try {
    await job.commit([parley.operation("queue.send", "trial-done", { body: job.data })]);
  } catch (error) {
    report("work", id, error);
    throw error;
  }
  print({ done: id });
}

async function order() {
  const group = "abc"[randomInt(3)];
  let id = "";
  for (let count = 0; count < 3; count++) {
    id = await parley.send(QUEUE, {}, { group, ...OPTIONS });
    print({ ordered: id });
  }
  print({ canceling: id });
  print({ canceled: id, state: await parley.cancel(QUEUE, id) ?? null });
}

async function schedule() {
  const { runs } = await parley.schedules.set(QUEUE, "tick", {}, { every: 1, ...OPTIONS });
  print({ scheduled: runs });
}

/** The clock that all programs share. */
const monotonic = () => Number(process.hrtime.bigint()) / 1e9;

/** @param {import("parley-client").Job} job */
async function handleOrdered(job) {
  const { id, group } = job;
  const start = monotonic();
  await sleep(100);
  const end = monotonic();
  if (!job.lost) print({ held: id, group, start, end });
  if (randomInt(10) === 0) throw new Error("as planned");
  const record = parley.operation("queue.send", "trial-commits", { body: { id } });
  await job.commit([record], { result: id });
}

function workOrdered() {
  return parley.work(QUEUE, handleOrdered, { concurrency: 2, lease: 3, signal });
}

function lock() {
  return parley.lock("trial", { ttl: 3, wait: 10, signal }, async ({ fence, commit }) => {
    const count = (await parley.cache.get("trial-count") ?? 0) + 1;
    await commit([
      parley.operation("cache.set", "trial-count", { body: { data: count } }),
      parley.operation("queue.send", "trial-fences", { body: { fence, count } }),
    ]);
    print({ locked: fence, count });
  });
}

async function swap() {
  const { data = 0, version = 0 } = await parley.cache.entry(`trial-${name}`) ?? {};
  await parley.cache.set(`trial-${name}`, data + 1, { version });
  print({ swapped: data + 1 });
}

let room = parley.room("trial", { user: name, create: true });

/** @param {string} id */
async function post(id) {
  print({ posted: id, sequence: await room.send(id) });
}

async function listen() {
  // A room gives up only if its first join fails, so no message is received twice.
  if (room.state === "closed") room = parley.room("trial", { user: name, create: true });
  for await (const { content, sequence, gap } of room) print({ received: content, sequence, gap });
}

async function upload() {
  const bytes = randomBytes(randomInt(1, 600_001));
  const id = await parley.upload(bytes, { pieceSize: 128 << 10 });
  print({ uploaded: id, sha256: createHash("sha256").update(bytes).digest("hex") });
  if (!bytes.equals(await parley.download(id))) throw new Error(`image ${id} differs`);
}

process.on("SIGTERM", () => {
  stop.abort();
  // Calls in progress may finish, but several in a row could exceed the timeout of the test.
  sleep(30_000, undefined, { ref: false }).then(() => parley.close());
});
const listening = repeat("listen", 0, listen);
await Promise.all([
  repeat("send", 0.5, send),
  repeat("work", 0, () => parley.work("trial", handle, { concurrency: 4, lease: 3, signal })),
  repeat("order", 2, order),
  repeat("schedule", 5, schedule),
  repeat("work_ordered", 0, workOrdered),
  repeat("lock", 0.3, lock),
  repeat("swap", 0.5, swap),
  repeat("post", 1, post),
  repeat("upload", 5, upload),
]);
await parley.close();
await listening;
