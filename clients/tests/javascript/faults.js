// Cases with their own cluster, which requires tokens and keeps five messages per room.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHmac, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { connect as dial } from "node:net";
import process from "node:process";
import { createServer } from "node:tls";
import {
  aborted, connect, control, fails, logged, name, receive, summary, until, urls,
} from "./tools.js";

export async function workContinuesWhenItsNodeIsPausedOrKilled() {
  const parley = connect(undefined, { timeout: 9 });
  const room = parley.room(name, { user: "test", create: true });
  await room.joined();
  let jobs = 0;
  const working = parley.work(name, () => jobs++, { lease: 2 });
  await until(async () => (await parley.call("queue.stats", name)).waiting_consumers === 1);

  await control("pause", 1);
  const other = connect(urls[2]);
  await other.room(name, { user: "ann" }).send("one");
  assert.equal((await receive(room, 1))[0].content, "one");
  await control("resume", 1);
  assert.equal(parley.node, urls[1]);

  await parley.lock(name, async ({ commit }) => {
    const bytes = new Uint8Array(randomBytes(200_000));
    /** @type {Promise<unknown> | undefined} */
    let killed;
    const progress = (/** @type {number} */ done) =>
      killed ??= done ? control("kill", 2) : undefined;
    const id = await parley.upload(bytes, { pieceSize: 32_768, progress, timeout: 60 });
    await killed;
    assert.deepEqual(await parley.download(id, { timeout: 60 }), bytes);
    await commit([parley.operation("queue.send", name, { body: {} })]);
  });
  await until(() => jobs > 0);
  assert.equal(await room.send("two"), 2);
  await parley.close();
  await working;
}

export async function leasesExpireAndWorkersRecoverAfterAnOutage() {
  const parley = connect();
  let jobs = 0;
  const working = parley.work(name, () => jobs++, { timeout: 2, lease: 2 });
  await until(async () => (await parley.call("queue.stats", name)).waiting_consumers === 1);
  const holding = parley.lock(name, { ttl: 2 }, async ({ signal }) => {
    for (const node of [1, 2, 3]) await control("kill", node);
    await aborted(signal);
  });
  await fails(holding, "LeaseLost", /not renewed in time/);
  await until(() => logged.length >= 2);
  await control("start", 1, 2, 3);
  await parley.send(name, {});
  await until(() => jobs > 0);
  await parley.close();
  await working;
}

export async function aLiveInboxIsRightAfterItsNodeDiesAndEndsWithItsToken() {
  const backend = connect(urls[2]);
  const [a, b] = await Promise.all(["a", "b"].map(async (suffix) => {
    const options = { private: true, users: ["ben", "test"] };
    return (await backend.chat.createRoom(`${name}/${suffix}`, options)).id;
  }));
  const token = await control("token", "--user", "ben", "--read", "room*:");
  const { chat } = connect(undefined, { token });
  assert.equal((await fails(chat.liveInbox("ann").ready(), "ParleyError")).status, 403);
  /** @type {boolean[]} */
  const states = [];
  const inbox = chat.liveInbox("ben", { onChange: ({ isCurrent }) => states.push(isCurrent) });
  await inbox.ready();

  // The node hangs first, so that the notices of these changes die with it.
  await control("pause", 1);
  await Promise.all([backend.chat.publish(a, "test", "one"), backend.chat.deleteRoom(b)]);
  await control("kill", 1);
  await until(() => summary(inbox) === "a 1" && inbox.isCurrent);
  assert.deepEqual(states.slice(0, 3), [true, false, true]);
  await backend.chat.publish(a, "test", "two");
  await until(() => inbox.unreadCount === 2);

  await backend.call("access.revoke", "parley/ben");
  const loop = async () => {
    for await (const _ of inbox);
  };
  assert.deepEqual([(await fails(loop(), "ParleyError")).status, inbox.isCurrent], [401, false]);
}

export async function gapsAreReported() {
  const parley = connect();
  const ann = parley.room(name, { user: "ann", create: true });
  let readers = 0;
  const read = () => receive(parley.room(name, { user: `ben${readers++}`, since: 1 }), 2);
  // A new cluster has the default limits until its leader has proposed those of its settings.
  await until(async () => {
    // Long messages, because a room trims its history in blocks.
    for (let n = 0; n < 30; n++) await ann.send("🍵".repeat(5000));
    return (await read())[0].sequence > 2;
  });
  const [first, second] = await read();
  assert.deepEqual([first.sequence > 2, first.gap, second.gap], [true, true, false]);
}

export async function tokensAreSentAndRenewed() {
  const anonymous = connect(undefined, { token: "" });
  assert.equal((await fails(anonymous.cache.get(name), "ParleyError")).status, 401);
  assert.equal((await fails(anonymous.rooms(), "ParleyError")).status, 401);
  const room = anonymous.room(name, { user: "ann" });
  assert.equal((await fails(receive(room, 1), "ParleyError")).status, 401);

  await connect().room(name, { user: "ben", create: true }).send("one");
  const key = await control("key", "web");
  /** @param {object} json */
  const part = (json) => Buffer.from(JSON.stringify(json)).toString("base64url");
  let tokenCalls = 0;
  const token = () => {
    if (++tokenCalls === 2) throw new Error("the backend is down");
    const exp = Math.floor(Date.now() / 1000) + 3;
    const claims = { iss: "web", sub: "ann", exp, read: [`room:${name}`] };
    const text = `${part({ alg: "HS256" })}.${part(claims)}`;
    return `${text}.${createHmac("sha256", key).update(text).digest("base64url")}`;
  };
  let changes = 0;
  const ann = connect(undefined, { token }).room(name, { user: "ann", onChange: () => changes++ });
  assert.equal((await fails(ann.send("two"), "ParleyError")).status, 403);
  await until(() => tokenCalls >= 3);
  assert.deepEqual([ann.state, changes], ["joined", 1]);
}

export async function aFunctionIsToldOnlyIfItRepeatsARefusedToken() {
  const valid = process.env.PARLEY_ACCESS;
  /** @type {unknown} */
  let cached = "a.b.c";
  let fetches = 0;
  const parley = connect(undefined, {
    async token(wasRefused = false) {
      if (wasRefused) cached = undefined;
      if (!cached) fetches += 1;
      return String(await (cached ??= control("token", "--user", "a", "--write", "*")));
    },
  });
  const reads = Array.from({ length: 20 }, () => parley.cache.get(name));
  await Promise.all([...reads, parley.room(name, { user: "a", create: true }).joined()]);
  assert.equal(fetches, 1);

  // The parameters of these two mean something else.
  const tokens = ["a.b.c", valid];
  await connect(undefined, { token: (list = tokens) => list.shift() }).cache.get(name);
  const token = (user = "ann") => user === "ann" ? "a.b.c" : valid;
  const error = await fails(connect(undefined, { token }).cache.get(name), "ParleyError");
  assert.equal(error.status, 401);
}

export async function httpsTrustsTheNamedAuthority() {
  const directory = await control("certificate");
  const [key, cert] = await Promise.all(["key", "cert"].map((f) => readFile(`${directory}/${f}`)));
  const server = createServer({ key, cert }, (/** @type {import("./tools.js").Json} */ client) => {
    const node = dial(Number(new URL(urls[0]).port), "127.0.0.1");
    client.on("error", () => node.destroy()).pipe(node);
    node.on("error", () => client.destroy()).pipe(client);
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve).unref());
  const url = `https://127.0.0.1:${server.address().port}`;
  await fails(connect(url).send(name, {}, { timeout: 3 }), "Unavailable", /certificate/);
  const parley = connect(url, { ca: cert });
  await parley.send(name, {});
  assert.equal(await parley.room(name, { user: "ann", create: true }).send("one"), 1);
  process.env.PARLEY_CA = `${directory}/cert`;
  await connect(url).send(name, {});
  const annotated = `\uFEFFsubject=test\n${cert}\n# again\n${cert}the end`.replaceAll("\n", "\r\n");
  await connect(url, { ca: new TextEncoder().encode(annotated) }).send(name, {});
  const utf16 = Uint8Array.of(0xFF, 0xFE, ...[...cert].flatMap((byte) => [byte, 0]));
  await fails(connect(url, { ca: utf16 }).send(name, {}), "ParleyError", /Save it as UTF-8/);
  await fails(connect(url, { ca: key }).send(name, {}), "ParleyError", /ca .*no certificate/);
  const cut = String(cert).replace(/\n.*\n/, "\n");
  const pasted = [JSON.stringify(String(cert)), String(cert).replace(/^/gm, "  ")];
  for (const ca of [cut, cert + String(cert).slice(0, 200), ...pasted]) {
    await fails(connect(url, { ca }).send(name, {}), "ParleyError", /damaged/);
  }
  process.env.PARLEY_CA = `${directory}/missing`;
  await fails(connect(url).send(name, {}), "ParleyError", /PARLEY_CA.*missing/);
  await fails(connect(url).room(name, { user: "ann" }).joined(), "ParleyError", /PARLEY_CA/);
  await connect(url, { ca: cert }).send(name, {});
  await connect().send(name, {});
}

export async function aListenerLeavesANodeThatHasLostItsLeader() {
  const parley = connect(undefined, { timeout: 3 });
  const room = parley.room(name, { user: "test", create: true });
  await room.joined();
  await control("kill", 2);
  await control("kill", 3);
  await until(() => room.state !== "joined");
  // The node waits for some seconds before it lists the rooms of its own copy.
  const alone = connect(urls[0], { timeout: 12 });
  const [stale] = await Promise.all([
    alone.rooms({ stale: true, timeout: 30 }),
    fails(alone.rooms(), "Unavailable"),
  ]);
  assert.equal(stale[0].name, name);
  await control("start", 2);
  await connect(urls[1]).room(name, { user: "ann" }).send("one");
  assert.equal((await receive(room, 1))[0].content, "one");
}
