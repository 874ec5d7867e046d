// Never run: tsc checks that index.d.ts matches the implementation and typical programs.

import * as declared from "parley-client";
import * as errors from "../../javascript/errors.js";
import { Parley } from "../../javascript/parley.js";
import { version } from "../../javascript/routes.js";

export const implemented: typeof declared = { ...errors, Parley, version };
type Undeclared = Exclude<keyof Parley, keyof declared.Parley>;
export const isComplete: [Undeclared] extends [never] ? true : Undeclared = true;

export async function program(file: File, signal: AbortSignal): Promise<unknown[]> {
  const parley = new declared.Parley(["a:8000"], { token: () => Promise.resolve("t") });
  parley.nodes = "a:8000,b:8000";
  const user: { id: number } = await parley.cache.load("user", () => Promise.resolve({ id: 7 }));
  const fence: number = await parley.lock("report", (lock) => lock.fence, { wait: 0 });
  const answers = await parley.lock("report", { ttl: 3 }, (lock) => {
    return lock.commit([parley.operation("cache.set", "a", { body: { data: 1 }, ttl: 9 })]);
  });
  await parley.work<{ file: string }>("photos", (job) => job.data.file.length, { signal });
  const jobId = await parley.send("photos", {}, { group: "ann", keep: 60, timeLimit: 9 });
  const size: number | null | undefined =
    (await parley.job<object, number>("photos", jobId, { wait: 9 }))?.result;
  for await (const job of parley.jobs("photos", { state: "dead" })) {
    await parley.retry("photos", job.id);
  }
  await parley.schedules.set("photos", "nightly", { size }, { cron: "0 3 * * *", attempts: 1 });
  for await (const { gap } of parley.room("tea", { user: "ann" })) if (gap) break;
  for await (const event of parley.room("tea", { watch: true }).events()) {
    if (event.kind === "edited") await parley.chat.deleteMessage("id", event.message.sequence);
  }
  for await (const event of parley.room("tea", { watch: true, roomChanges: true }).events()) {
    if (event.kind === "room_changed" && event.closed) break;
  }
  await parley.sources.set("index", "chat", "ticket/", { events: ["message"] });
  await parley.work("index", async (job) => {
    const options = { key: job.change?.roomId, replace: true, at: new Date() };
    for await (const { id } of job.messages()) await parley.send("reminders", { id }, options);
  });
  for await (const { name } of parley.chat.signals("ann")) if (name) break;
  for await (const event of parley.chat.signals("ann", { readPositions: true })) {
    if (event.kind === "read") await parley.upload(file, { room: event.roomId });
  }
  for await (const { rooms, unreadCount } of parley.chat.liveInbox("ann", { prefix: "ticket/" })) {
    await parley.chat.updateRoom(rooms[0].id, { data: { unreadCount } });
    for await (const { id } of parley.images({ room: rooms[0].id })) await parley.deleteImage(id);
  }
  const ids: string[] = await parley.sendMany("photos", [{ file: "a" }], { priority: 9 });
  (await parley.cache.getMany<number>(ids)).get("a")?.toFixed();
  const forget = (key: string): Promise<void> => parley.cache.delete(key);
  const wasFound = await parley.cache.delete("a");
  if (wasFound) await forget("b");
  for await (const entry of parley.cache.watch<number>("a")) entry?.data.toFixed();
  const id: string = await parley.upload(file, { progress: (done, total) => done / total });
  const metrics = await parley.call<Uint8Array>("node.metrics", { accept: "text/plain" });

  // @ts-expect-error: a value may be missing
  const text: string = await parley.cache.get<string>("a");
  // @ts-expect-error: canceled jobs cannot be listed
  parley.jobs("photos", { state: "canceled" });
  // @ts-expect-error: a room needs a user
  parley.room("tea", {});
  // @ts-expect-error: a message is an object
  await parley.send("photos", "cat.png");
  return [user, fence, answers, metrics, text, URL.createObjectURL(await parley.downloadBlob(id))];
}
