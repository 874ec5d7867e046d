// Runs the commands of the shared tests with the JavaScript library: one JSON line in, one out.

import { createWriteStream, existsSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { Parley, PermanentError } from "../../javascript/index.js";
import { parseJSON, stringifyJSON } from "../../javascript/json.js";
import { all, valueCommands, waitFor } from "./values.js";

/** @typedef {import("../../javascript/index.js").Json} Json */

const KINDS = ["Unavailable", "OutcomeUnknown", "Conflict", "Locked", "LeaseLost", "Full"];

const { timeout, tokens, reuse, addresses } = JSON.parse(process.argv[2]);
let fetches = 0;
const token = tokens && (() => tokens[Math.min(fetches++, tokens.length - 1)]);
/** @type {import("../../javascript/index.js").Room} */
let room;
/** @type {AsyncIterator<import("../../javascript/index.js").Message>} */
let messages;
/** @type {AsyncIterator<Json>} */
let signals;
/** @type {import("../../javascript/index.js").LiveInbox} */
let inbox;

/** @param {unknown} value */
const print = (value) => console.log(stringifyJSON(value));

/** @param {import("../../javascript/index.js").Job} job */
async function handle(job) {
  const { data, attempts, group, schedule, signal } = job;
  if (job.change) {
    const { kind, roomName, username, sequence, roomDeleted: room_deleted } = job.change;
    const messages = (await all(job.messages())).map((m) => [m.sequence, m.content, m.deleted]);
    const it = job.change.image;
    const image = it && [it.id, it.name, it.length, it.complete, it.owner, it.roomId];
    const { restriction: name, changedBy, at, until, reason } = job.change;
    const restriction = name && [name, changedBy, details(at, until, reason)];
    const change = [kind, roomName, username, sequence];
    return print({ change, room_deleted, messages, image, restriction });
  }
  if (job.key) print({ key: job.key, messages: (await all(job.messages())).length });
  if (job.traceparent) print({ traceparent: job.traceparent });
  if (data.progress) await job.progress(data.progress);
  print({ job: data, attempts, group, schedule, due: seconds(job.scheduledAt) });
  while (data.until && !existsSync(data.until)) await sleep(50, undefined, { signal });
  if (data.close) await client?.close();
  while (data.until_lost) {
    try {
      await sleep(50, undefined, { signal });
      if (data.until_lost === "reporting") await job.progress(1);
    } catch (error) {
      print({ lost: job.lost });
      throw error;
    }
  }
  if (data.load) print({ loaded: await new Parley().cache.load(data.load, () => 1) });
  if (data.error) throw new (data.final ? PermanentError : Error)(data.error);
  let result = data.nan ? NaN : data.length ? "x".repeat(data.length) : data.result;
  for (let depth = 0; depth < (data.nesting ?? 0); depth++) result = [result];
  if (data.commit) {
    await job.commit([new Parley().operation("cache.increment", data.commit)], { result });
  }
  return result;
}

/** @param {string} path It waits until this file exists. */
async function closeAndExit(path) {
  while (!existsSync(path)) await sleep(50);
  await client?.close();
  process.exit(0);
}

/** @param {string | null} time */
const seconds = (time) => time && Date.parse(time) / 1000;

/** @param {import("../../javascript/index.js").JobInfo} job */
function describeJob({ state, data, error, progress, result, startedAgo, history }) {
  const outcomes = history.map(({ outcome }) => outcome);
  const has_started = typeof startedAgo === "number";
  return { state, data, error, progress, result, has_started, history: outcomes };
}

/** @param {import("../../javascript/index.js").Schedule} schedule */
function describeSchedule({ data, cron, every, timeLimit, nextRun, ...others }) {
  const options = [seconds(others.startAt), seconds(others.endAt), others.paused, others.overlap];
  return { data, cron, every, time_limit: timeLimit, next_run: seconds(nextRun), options };
}

/** @param {Json} command */
function options({ do: _, queue: _queue, id: _id, data: _data, time_limit, ...others }) {
  return { ...others, timeLimit: time_limit };
}

/** @param {import("../../javascript/index.js").Source} source */
function describeSource({ rooms, events, timeLimit, jobs, skipped }) {
  return [rooms, events, timeLimit, jobs, skipped];
}

/** @param {AsyncIterable<{id: string}>} list */
const ids = async (list) => (await all(list)).map(({ id }) => id);

/** @type {Record<string, (parley: Parley, command: Json) => Promise<unknown>>} */
const commands = {
  ...valueCommands,
  get: (parley, { key }) => parley.cache.get(key),
  set: (parley, { key, value, version }) =>
    parley.cache.set(key, value, { version: version ?? undefined }),
  async create_all(parley, { keys }) {
    const create = (/** @type {string} */ key) => parley.cache.set(key, 1, { version: 0 });
    await Promise.all(keys.map(create));
  },
  load(parley, { key, value, until, later }) {
    const first = parley.cache.load(key, async () => {
      if (until) print({ loading: true });
      await waitFor(until);
      return value;
    }, { ttl: 60 });
    const second = () => parley.cache.load(key, () => "later", { ttl: 60 });
    return Promise.all(later ? [first, waitFor(later).then(second)] : [first]);
  },
  increment: (parley, { key, by, ttl }) => parley.cache.increment(key, { by, ttl }),
  send: (parley, command) => parley.send(command.queue, command.data, options(command)),
  submit: (parley, { queue, data, dedup }) =>
    parley.submit(queue, data, { dedup }).then(({ id, duplicate }) => [id, duplicate]),
  async send_named(parley, { queue, data, key, replace, delay, at }) {
    const options = { key, replace, delay, at: at && new Date(at * 1000) };
    const { id, duplicate, replaced } = await parley.submit(queue, data, options);
    return [id, duplicate, replaced];
  },
  async job_by_key(parley, { queue, key }) {
    const job = await parley.jobByKey(queue, key);
    return job && [job.id, job.key, seconds(job.at)];
  },
  cancel_by_key: (parley, { queue, key }) => parley.cancelByKey(queue, key),
  failures: async (parley, { queue, id }) =>
    (await parley.job(queue, id))?.history.map(({ worker, trace }) => [worker, trace]),
  async job(parley, { queue, id, wait }) {
    const job = await parley.job(queue, id, { wait });
    return job && describeJob(job);
  },
  jobs: (parley, { queue, state }) => ids(parley.jobs(queue, { state })),
  cancel: (parley, { queue, id }) => parley.cancel(queue, id),
  retry: (parley, { queue, id }) => parley.retry(queue, id),
  pause: (parley, { queue }) => parley.pause(queue),
  resume: (parley, { queue }) => parley.resume(queue),
  limit: (parley, { queue, rate, per }) => parley.setRateLimit(queue, rate, { per }),
  async schedule(parley, { start_at, end_at, ...command }) {
    const [startAt, endAt] = [start_at, end_at].map((time) => time && new Date(time * 1000));
    const all = { ...options(command), startAt, endAt };
    const { queue, id, data } = command;
    return describeSchedule(await parley.schedules.set(queue, id, data, all));
  },
  async get_schedule(parley, { queue, id }) {
    const schedule = await parley.schedules.get(queue, id);
    return schedule && describeSchedule(schedule);
  },
  schedules: (parley, { queue }) => ids(parley.schedules.list(queue)),
  unschedule: (parley, { queue, id }) => parley.schedules.delete(queue, id),
  source: (parley, { rooms, ...command }) =>
    parley.sources.set(command.queue, command.id, rooms, options(command)).then(describeSource),
  async get_source(parley, { queue, id }) {
    const source = await parley.sources.get(queue, id);
    return source && describeSource(source);
  },
  sources: (parley, { queue }) => ids(parley.sources.list(queue)),
  delete_source: (parley, { queue, id }) => parley.sources.delete(queue, id),
  call: (parley, { route, name }) => parley.call(route, name).then(() => null),
  lock: (parley, { name, ttl, wait, shared, keep }) =>
    parley.lock(name, { ttl, wait, shared, keep }, ({ fence }) => fence),
  work(parley, { queue, concurrency, grace, lease, exit_at }) {
    if (exit_at) closeAndExit(exit_at);
    return parley.work(queue, handle, { concurrency, grace, lease });
  },
  join(parley, { do: _, room: name, ...options }) {
    room = parley.room(name, options);
    messages = room[Symbol.asyncIterator]();
    return room.joined();
  },
  position: () => Promise.resolve(room.position),
  async event() {
    for (;;) {
      const { kind, message } = (await room.events().next()).value;
      if (message) return [kind, message.sequence, message.gap];
    }
  },
  say: (_, { text, mark_read }) => room.send(text, { markRead: mark_read }),
  next: async () => (await messages.next()).value.content,
  rooms: async (parley) => (await parley.rooms()).map(({ name }) => name),
  create_private: async (parley, { name, users, roles }) =>
    (await parley.chat.createRoom(name, { creator: "ann", private: true, users, roles })).id,
  add_user: (parley, { room, user, role }) => parley.chat.addUser(room, user, { role }),
  roles: (parley, { room }) => parley.chat.roles(room).then(Object.fromEntries),
  close: (parley, { room }) => parley.chat.closeRoom(room),
  reopen: (parley, { room }) => parley.chat.reopenRoom(room),
  publish: (parley, { room, user, text, mark_read }) =>
    parley.chat.publish(room, user, text, { markRead: mark_read }),
  async inbox(parley, { user, prefix, after }) {
    const { rooms, next = null } = await parley.chat.inbox(user, { prefix, limit: 2, after });
    const states = rooms.map((room) => [room.id, room.unreadCount, room.role, room.closed]);
    return { rooms: states, last: rooms.map(({ lastMessage }) => lastMessage?.content), next };
  },
  change_user: ({ chat }, { method, room, user, duration, reason }) =>
    Reflect.get(chat, method)(room, user, { duration, reason }),
  subscribers: async ({ chat }, { room }) => (await all(chat.subscribers(room)))
    .map((each) => [each.username, each.readSequence, each.unreadCount, each.badgeCount]),
  restrictions: ({ chat }, { room }) => chat.restrictions(room).then(Object.fromEntries),
  restriction: () => Promise.resolve(room.restriction),
  restricted_users: async ({ chat }, { room }) =>
    (await all(chat.restrictedUsers(room))).map(({ followedBy: then, ...it }) => [
      it.username, !!it.revoked, it.restriction, it.restrictedBy, detailsOf(it),
      then && [then.restriction, then.restrictedBy, detailsOf(then)],
    ]),
  details: () => Promise.resolve(detailsOf(room)),
  room_details: ({ chat }, { room, user }) => chat.getRoom(room, { user }).then(detailsOf),
  badge_counts: ({ chat }, { users, prefix }) =>
    chat.badgeCounts(users, { prefix }).then(Object.fromEntries),
  signal: (_, { name }) => room.signal(name),
  delete_message: (_, { sequence }) => room.deleteMessage(sequence).then(() => null),
  follow: ({ chat }, { user }) => (inbox = chat.liveInbox(user)).ready(),
  async badges() {
    await inbox.ready();
    const entries = inbox.rooms.map((it) =>
      [it.unreadCount, it.lastReadableMessage?.content, !!it.subscribed, it.restriction]);
    return [inbox.badgeCount, ...entries];
  },
  inbox_end: () => all(inbox),
  fetches: () => Promise.resolve(fetches),
  listen(parley, { user }) {
    const stream = parley.chat.signals(user, { readPositions: true });
    signals = stream[Symbol.asyncIterator]();
    return stream.listening();
  },
  async heard() {
    const { kind, name, roomId, readSequence, unreadCount } = (await signals.next()).value;
    return kind === "read" ? [roomId, readSequence, unreadCount] : name;
  },
  upload: (parley, { do: _, text, ...options }) =>
    parley.upload(new TextEncoder().encode(text), options),
  async upload_file(parley, { path, piece_size: pieceSize }) {
    /** @type {number[][]} */
    const steps = [];
    const id = await parley.upload(path, { pieceSize, progress: (...step) => steps.push(step) });
    return [id, steps];
  },
  async download_to(parley, { id, path, stream, cancel }) {
    /** @type {number[][]} */
    const steps = [];
    const stop = new AbortController();
    const target = stream ? Writable.toWeb(createWriteStream(path)) : path;
    const { name, type, length } = await parley.downloadTo(id, target, {
      signal: stop.signal,
      progress(done, total) {
        steps.push([done, total]);
        if (cancel) stop.abort();
      },
    });
    return [name, type, length, steps];
  },
  all_images: (parley) => ids(parley.allImages()),
  upload_times: async (parley, { owner }) =>
    (await all(parley.images({ owner }))).map(({ uploadedAt = null }) => seconds(uploadedAt)),
  async download_file(parley, { id }) {
    const { name, type, content } = await parley.downloadFile(id);
    return [name, type, new TextDecoder().decode(content)];
  },
  async images(parley, { owner }) {
    const images = await all(parley.images({ owner }));
    return images.map((each) => [each.id, each.name, each.length, each.complete, each.roomId]);
  },
  download: async (parley, { id }) => new TextDecoder().decode(await parley.download(id)),
};

/**
 * The length of a restriction in seconds, and its reason.
 * @param {(string | undefined)[]} fields
 */
function details(...[at, until, reason]) {
  return at ? [until && Math.round((Date.parse(until) - Date.parse(at)) / 1000), reason] : null;
}

/** @param {Json} it */
function detailsOf(it) {
  return details(it.restrictedAt, it.restrictedUntil, it.restrictionReason);
}

/** @type {Parley | undefined} */
let client;
for await (const line of createInterface({ input: process.stdin })) {
  const command = parseJSON(line);
  try {
    client ??= new Parley(addresses, { timeout, token, reuseToken: reuse });
    print({ ok: await commands[command.do](client, command) ?? null });
  } catch (error) {
    const { name, status = null, reason = null, message } = /** @type {Json} */ (error);
    const [kind, restriction] = [KINDS.includes(name) ? name : "other", detailsOf(error)];
    print({ error: kind, status, reason, detail: message, restriction });
  }
}
await client?.close();
