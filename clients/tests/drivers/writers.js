// The JavaScript worker of test_full_cluster.py. Its argument is the queue.

import process from "node:process";
import { Parley } from "../../javascript/index.js";

const queue = process.argv[2];
const [parley, target] = [new Parley(), `${queue}-next`];

await new Parley().work(queue, async (job) => {
  const { write, size } = job.data;
  const text = "x".repeat(size);
  const operations = [parley.operation("queue.send", target, { body: { text } })];
  if (write === "send") await parley.send(target, { text });
  if (write === "send_many") await parley.sendMany(target, [{ text }, { text }]);
  if (write === "send_group") await parley.sendMany(target, [{ text }, {}], { group: "a" });
  if (write.startsWith("set")) await parley.cache.set(target, text);
  if (write === "batch") await parley.batch(operations);
  if (write === "commit") await job.commit(operations);
  if (write === "commit_result") await job.commit([], { result: text });
  if (write === "set_and_hang") {
    await job.progress(1);
    await new Promise((resolve) => job.signal.onabort = resolve);
  }
  if (write === "lock") {
    await parley.lock(queue, { ttl: size, signal: job.signal }, (lock) => {
      return new Promise((resolve) => lock.signal.onabort = resolve);
    });
  }
  return write === "result" ? text : null;
}, { concurrency: 9, lease: 9, grace: 0 });
