// Edits, signals, private rooms and the shared WebSocket, on healthy nodes.

import assert from "node:assert/strict";
import {
  connect, control, fails, name, proxy, receive, rewritingProxy, until, urls,
} from "./tools.js";

/** @typedef {import("./tools.js").Json} Json */

const { chat } = connect(urls[1]);

/**
 * The next events of a room, each as a line of text.
 * @param {import("../../javascript/index.js").Room} room
 * @param {number} count
 */
async function events(room, count) {
  const iterator = room.events();
  const lines = [];
  while (lines.length < count) {
    const { kind, message, username, name } = (await iterator.next()).value;
    lines.push([kind, message?.sequence ?? username, message?.content ?? name].join(" ").trim());
  }
  return lines;
}

export async function allRoomsShareOneSocket() {
  const parley = connect(proxy);
  // Creating them would take an HTTP connection.
  for (const n of [0, 1, 2, 3]) await chat.createRoom(`${name}-${n}`, { creator: "ann" });
  const rooms = [0, 1, 2, 3].map((n) => parley.room(`${name}-${n}`, { user: "ann" }));
  const signals = parley.chat.signals(name);
  await Promise.all([signals.listening(), ...rooms.map((room) => room.send(room.name))]);
  for (const room of rooms) assert.equal((await receive(room, 1))[0].content, room.name);
  await fails(parley.room(name, { watch: true }).joined(), "ParleyError", /no room/);
  await chat.signalUser(name, "ben", "ring", { loud: true });
  assert.deepEqual((await signals[Symbol.asyncIterator]().next()).value, {
    kind: "signal", username: "ben", name: "ring", data: { loud: true },
  });

  const [first, second] = rooms;
  first.close();
  await until(async () => (await chat.members(String(first.id))).length === 0);
  assert.deepEqual([await second.send("still here"), await control("connections")], [2, 1]);
  for (const each of [...rooms, signals]) each.close();
  await until(async () => await control("connections") === 0);
}

export async function aRoomShowsChangesSignalsAndMembers() {
  const ann = connect().room(name, { user: "ann", create: true });
  await ann.send("one", { data: { tags: ["a"] } });
  const watcher = connect(urls[2]).room(name, { user: "cat", watch: true });
  assert.deepEqual((await receive(watcher, 1))[0].data, { tags: ["a"] });
  assert.equal(await watcher.send("two"), 2);
  assert.deepEqual(await ann.edit(1, "uno"), { revision: 1, remoteCopies: false });
  assert.equal((await fails(ann.edit(2, "mine"), "ParleyError")).status, 403);
  assert.equal((await fails(ann.deleteMessage(9), "ParleyError")).status, 404);
  await watcher.deleteMessage(2);
  const changes = ["message 2 two", "edited 1 uno", "deleted 2 [deleted]"];
  assert.deepEqual(await events(watcher, 3), changes);
  await ann.signal("typing");
  assert.deepEqual([await events(watcher, 1), ann.members], [["signal ann typing"], ["ann"]]);

  const [newest, { messages: [first], hasMore }] =
    await Promise.all([ann.history({ limit: 1 }), ann.history({ before: 2 })]);
  assert.deepEqual([newest.messages[0].deleted, newest.hasMore, hasMore], [true, true, false]);
  assert.deepEqual([first.content, first.data, first.revision], ["uno", { tags: ["a"] }, 1]);
  const position = { readSequence: 1, lastSequence: 2, unreadCount: 1, badgeCount: 0 };
  assert.deepEqual(await ann.markRead(1), position);
  ann.close();
  assert.deepEqual(await events(watcher, 1), ["left ann"]);
}

export async function aRejoinBringsTheMissedChanges() {
  const { id } = await chat.createRoom(name, { creator: "ann" });
  for (const text of ["one", "two"]) await chat.publish(id, "ann", text);
  const ben = connect(proxy).room(name, { user: "ben" });
  await receive(ben, 2);
  await control("lose", "message_edited");
  await chat.edit(id, 1, "uno");
  await chat.deleteMessage(id, 2);
  assert.deepEqual(await events(ben, 2), ["edited 1 uno", "deleted 2 [deleted]"]);
  await control("lose", "new_message");
  await chat.publish(id, "ann", "three");
  assert.deepEqual(await events(ben, 1), ["message 3 three"]);
  await chat.edit(id, 3, "tres");
  assert.deepEqual([await events(ben, 1), await control("lost")], [["edited 3 tres"], 2]);
}

export async function anUnreadRoomCatchesUpAndStallsNoOther() {
  const parley = connect();
  const { id } = await chat.createRoom(name, { creator: "ann" });
  const unread = parley.room(name, { watch: true });
  await unread.joined();
  await Promise.all(Array.from({ length: 1100 }, () => chat.publish(id, "ann", "hello")));
  await chat.edit(id, 1, "changed");
  const busy = parley.room(`${name}-2`, { user: "ann", create: true });
  await busy.send("hi");
  await receive(busy, 1);
  const expected = Array.from({ length: 1100 }, (_, n) => `message ${n + 1} hello`);
  assert.deepEqual(await events(unread, 1101), [...expected, "edited 1 changed"]);
}

export async function aRemovedUserLosesOnlyThatRoom() {
  const users = ["ben", "cat"];
  const { id } = await chat.createRoom(name, { creator: "ann", private: true, users });
  const parley = connect();
  const rooms = [{ user: "ben" }, { user: "cat", watch: true }].map((as) => parley.room(name, as));
  const lobby = parley.room(`${name}-2`, { user: "ben", create: true });
  await Promise.all([...rooms, lobby].map((room) => room.joined()));
  assert.deepEqual([rooms[0].private, await chat.users(id)], [true, users]);
  assert.equal(await chat.findRoom(name, { user: "eve" }), undefined);
  await fails(parley.room(name, { user: "eve", create: true }).joined(), "Conflict");

  await parley.batch(users.map((user) => parley.operation("room.removeUser", id, { user })));
  for (const room of rooms) {
    assert.equal((await fails(receive(room, 1), "ParleyError", /removed/)).status, 403);
  }
  assert.equal(await lobby.send("still here"), 1);
  await chat.addUser(id, "ben");
  assert.equal(await parley.room(name, { user: "ben" }).send("back"), 1);
}

export async function aBackendUsesRoomsWithoutASocket() {
  const { chat } = connect(proxy);
  const room = await chat.createRoom(name, { creator: "ann", description: "for all" });
  await fails(chat.createRoom(name, { creator: "ben" }), "Conflict");
  assert.deepEqual(await chat.findRoom(name, { user: "ann" }), room);
  await control("lose", "message_id");
  assert.equal(await chat.publish(room.id, "ann", "one", { data: 7 }), 1);
  assert.equal(await chat.publish(room.id, "ann", "two"), 2);
  await fails(chat.edit(room.id, 1, "mine", { user: "ben" }), "ParleyError");
  await fails(chat.edit(room.id, 1, "mine", /** @type {Json} */ ({ as: "ben" })), "TypeError");
  await chat.edit(room.id, 1, undefined, { data: null, user: "ann" });
  const [first] = (await chat.history(room.id, { after: 0, limit: 1 })).messages;
  assert.deepEqual([first.content, first.data, await control("lost")], ["one", undefined, 1]);

  await chat.markRead(room.id, "ben", 1);
  const listed = (await chat.rooms({ user: "ben" })).find(({ id }) => id === room.id);
  assert.deepEqual([listed?.description, listed?.unreadCount], ["for all", 1]);
  await chat.signal(room.id, "ann", "typing");
  await chat.deleteRoom(room.id, { user: "ann" });
  assert.equal((await fails(chat.getRoom(room.id), "ParleyError")).status, 404);
}

export async function aRetriedEditDoesNotOverwriteALaterOne() {
  /** @type {Promise<unknown> | undefined} */
  let later;
  // Before it retries, the client asks for its token.
  const token = async () => {
    if (await control("lost") > 0) await (later ??= chat.edit(String(room.id), 1, "later"));
    return "any";
  };
  /** @type {import("../../javascript/index.js").Room} */
  const room = connect(proxy, { token }).room(name, { user: "ann", create: true });
  await room.send("one");
  await control("lose", "remote_copies");
  const { revision } = await room.edit(1, "earlier");
  const content = async () => (await chat.history(String(room.id))).messages[0].content;
  assert.deepEqual([revision, await content()], [1, "later"]);

  const changes = await Promise.all(["a", "b", "c"].map((text) => room.edit(1, text)));
  assert.deepEqual([changes.map((each) => each.revision), await content()], [[3, 4, 5], "c"]);
}

export async function aRetriedDeletionOrReadPositionChangesNothing() {
  const room = connect(proxy).room(name, { user: "ann", create: true });
  await room.send("one");
  await control("lose", "delete_message_success");
  assert.equal((await room.deleteMessage(1)).revision, 1);
  await control("lose", "read_sequence_number");
  assert.deepEqual([(await room.markRead(1)).readSequence, await control("lost")], [1, 2]);
}

export async function deeplyNestedDataIsRefused() {
  const room = connect().room(name, { user: "ann", create: true });
  const nested = (/** @type {number} */ n) => JSON.parse("[".repeat(n) + "]".repeat(n));
  await fails(room.send("deep", { data: nested(40) }), "ParleyError", /24 levels/);
  await fails(room.signal("deep", nested(25)), "ParleyError", /24 levels/);
  assert.equal(await room.send("fits", { data: nested(24) }), 1);
}

export async function aFullSocketGetsAnotherOne() {
  const parley = connect(proxy);
  const streams = Array.from({ length: 101 }, (_, n) => parley.chat.signals(`${name}-${n}`));
  await Promise.all(streams.map((stream) => stream.listening()));
  assert.equal(await control("connections"), 2);
}

export async function aWatcherMovesOnFromANodeThatLacksItsMessageType() {
  const refusal = JSON.stringify({
    type: "error", data: { success: false, message: "Never heard of it" },
  });
  let refusals = 0;
  const older = await rewritingProxy((bytes) => {
    if (!bytes.includes("watch_room_success")) return bytes;
    refusals += 1;
    return String.fromCharCode(0x81, refusal.length) + refusal;
  });
  const { id } = await chat.createRoom(name, { creator: "ann" });
  const watcher = connect([proxy, older]).room(name, { watch: true });
  await watcher.joined();
  await control("lose", "new_message");
  await chat.publish(id, "ann", "one");
  assert.deepEqual([await events(watcher, 1), refusals], [["message 1 one"], 1]);
}
