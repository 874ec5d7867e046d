// Chat, on healthy nodes.

import assert from "node:assert/strict";
import { reader } from "../../javascript/node-socket.js";
import { connect, fails, receive, name, control, proxy, until, urls } from "./tools.js";

/** @param {{content: string}[]} messages */
const contents = (messages) => messages.map(({ content }) => content);

export async function membersTalkUntilTheRoomIsDeleted() {
  const parley = connect();
  await fails(parley.room(name, { user: "ann" }).joined(), "ParleyError", /no room/);
  /** @type {string[]} */
  const changes = [];
  const ann = parley.room(name, {
    user: "ann",
    create: true,
    description: "for all",
    onChange: ({ state, members }) => changes.push(`${state} ${members}`),
  });
  const long = "🍵".repeat(5000);
  assert.deepEqual(await Promise.all(["a", "b", long].map((text) => ann.send(text))), [1, 2, 3]);
  await fails(ann.send(" "), "ParleyError");
  await fails(ann.send(long.slice(0, 3)), "ParleyError", /half a character/);
  await fails(ann.send("x".repeat(100_000)), "ParleyError");
  await fails(ann.send("x".repeat(2 << 20)), "ParleyError", /1 MiB/);
  const ben = connect(urls[1]).room(name, { user: "ben", history: 2 });
  assert.deepEqual(contents(await receive(ben, 2)), ["b", long]);
  const listed = (await parley.rooms()).find((room) => room.name === name);
  assert.deepEqual([listed?.description, listed?.creator], ["for all", "ann"]);
  await fails(ben.delete(), "ParleyError");
  ben.close();
  await until(() => changes.length === 3);

  const cat = parley.room(name, { user: "cat", since: 2 });
  const [{ id, timestamp, ...rest }] = await receive(cat, 1);
  const unchanged = { data: undefined, revision: 0, editedAt: undefined, deleted: false };
  const position = { sequence: 3, epoch: 0, gap: false };
  assert.deepEqual(rest, { username: "ann", content: long, ...position, ...unchanged });
  assert.ok(id && Date.parse(timestamp));
  await until(() => changes.length === 4);
  await ann.delete();
  for await (const message of cat) assert.fail(message.content);
  await fails(cat.send("late"), "ParleyError", /deleted/);
  const members = ["ann", "ann,ben", "ann", "ann,cat"];
  assert.deepEqual(changes, [...members.map((names) => `joined ${names}`), "deleted "]);
}

export async function aUserMayBeInARoomTwice() {
  let changes = 0;
  const first = connect().room(name, { user: "ann", create: true, onChange: () => changes++ });
  await first.joined();
  for (const url of urls.slice(0, 2)) {
    const second = connect(url).room(name, { user: "ann" });
    await second.send("hello");
    second.close();
  }
  await connect(urls[1]).room(name, { user: "ben" }).send("last");
  assert.deepEqual(contents(await receive(first, 3)), ["hello", "hello", "last"]);
  assert.deepEqual([first.members, changes], [["ann", "ben"], 2]);
}

export async function aLostConnectionLosesAndRepeatsNothing() {
  const ann = connect(urls[1]).room(name, { user: "ann", create: true });
  await ann.send("before");
  const ben = connect(proxy).room(name, { user: "ben", history: 0 });
  await ben.joined();
  await control("lose", "new_message");
  await ann.send("one");
  await until(async () => await control("lost") === 1);
  await control("lose", "message_sent");
  assert.deepEqual([await ben.send("two"), await ben.send("three")], [3, 4]);
  const received = await receive(ben, 3);
  assert.deepEqual(contents(received), ["one", "two", "three"]);
  assert.ok(received.every(({ gap }) => !gap));
}

export async function aListenerNoticesASilentConnection() {
  const ben = connect(proxy, { timeout: 3 }).room(name, { user: "ben", create: true });
  await ben.joined();
  await control("lose", "new_message", true);
  await connect().room(name, { user: "ann" }).send("one");
  assert.deepEqual(contents(await receive(ben, 1)), ["one"]);
  assert.equal(await control("lost"), 1);
}

export async function aLateReaderMissesNothing() {
  const parley = connect();
  // Together they send more messages than a room buffers.
  const open = (/** @type {string} */ user) => parley.room(name, { user, create: true });
  const rooms = Array.from({ length: 21 }, (_, n) => open(`user${n}`));
  await Promise.all(rooms.map(async (room) => {
    for (let n = 0; n < 50; n++) await room.send("hello");
  }));
  const received = await receive(rooms[0], 1050);
  assert.ok(received.every(({ sequence, gap }, index) => sequence === index + 1 && !gap));
}

export function framesAreReadWhereverTheyAreSplit() {
  const text = new TextEncoder().encode("ü".repeat(35_000));
  const bytes = Uint8Array.from([
    ...[0x01, 1, 0xc3, 0x89, 1, 7, 0x80, 1, 0xbc], // "ü" in two frames, a ping between them
    ...[0x81, 126, 0, 200, ...text.subarray(0, 200)],
    ...[0x81, 127, 0, 0, 0, 0, 0, 1, 0x11, 0x70, ...text],
    ...[0x88, 2, 0x11, 0x31],
  ]);
  for (const size of [1, 3, 1000, bytes.length]) {
    /** @type {unknown[]} */
    const seen = [];
    const read = reader({
      open() {},
      message: (message) => seen.push(message),
      close: (_, code) => seen.push(code),
    }, (payload) => seen.push([...payload]));
    for (let at = 0; at < bytes.length;) read(bytes.subarray(at, at += at < 300 ? size : 9999));
    assert.deepEqual(seen, [[7], "ü", "ü".repeat(100), "ü".repeat(35_000), 4401]);
  }
}
