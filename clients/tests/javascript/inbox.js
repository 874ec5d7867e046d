// Live inboxes, interruptions and changes of rooms, on healthy nodes.

import assert from "node:assert/strict";
import {
  connect, control, fails, logged, name, proxy, rewritingProxy, summary, until, urls,
} from "./tools.js";

/** @typedef {import("./tools.js").Json} Json */

const { chat } = connect(urls[1]);

/** @param {string} suffix */
async function createRoom(suffix, users = [name, "ann"]) {
  return (await chat.createRoom(`${name}/${suffix}`, { creator: "ann", private: true, users })).id;
}

/** A proxy that holds back the first page of an inbox until `release`, and counts the notices. */
async function holdingProxy(rewriteNotice = (/** @type {string} */ bytes) => bytes) {
  const gate = { url: "", pages: 0, notices: 0, release() {} };
  gate.url = await rewritingProxy(async (bytes) => {
    if (bytes.includes('"reload":false')) {
      gate.notices += 1;
      return rewriteNotice(bytes);
    }
    if (bytes.includes('"next":') && ++gate.pages === 1) {
      await new Promise((resolve) => gate.release = () => resolve(undefined));
    }
    return bytes;
  });
  return gate;
}

export async function aLiveInboxFollowsItsRooms() {
  const [a, b] = [await createRoom("a"), await createRoom("b")];
  await chat.createRoom(`${name}/public`, { creator: "ann" });
  await chat.publish(a, "ann", "one");
  const parley = connect();
  const prefix = `${name}/`;
  const inbox = parley.chat.liveInbox(name, { prefix });
  // Listening as the same user must not replace the inbox's subscription.
  const signals = parley.chat.signals(name);
  assert.equal(inbox.isCurrent, false);
  await Promise.all([inbox.ready(), signals.listening()]);
  assert.equal(summary(inbox), "a 1, b 0");

  await chat.createRoom(`other/${name}`, { creator: "ann", private: true, users: [name] });
  await chat.publish(b, "ann", "I offer 10");
  await until(() => summary(inbox) === "b 1, a 1");
  assert.equal(inbox.unreadCount, 2);
  await chat.markRead(a, name, 1);
  await chat.edit(b, 1, "I offer 1000");
  await chat.updateRoom(b, { description: "A bike", data: { listing: 7 } });
  await chat.addUser(await createRoom("c", ["ben"]), name);
  await until(() => summary(inbox) === "b 1, a 0, c 0" && inbox.rooms[0].data);
  assert.deepEqual(inbox.rooms, (await chat.inbox(name, { prefix, listed: true })).rooms);
  const [{ data, lastMessage }] = inbox.rooms;
  assert.deepEqual([data, lastMessage?.changedBy], [{ listing: 7 }, "[moderator]"]);

  // All changes so far count as one.
  const changes = inbox[Symbol.asyncIterator]();
  assert.equal((await changes.next()).value, inbox);
  await Promise.all([changes.next(), chat.removeUser(b, name)]);
  assert.equal(summary(inbox), "a 0, c 0");
  await Promise.all([changes.next(), chat.deleteRoom(a)]);
  assert.equal(summary(inbox), "c 0");
  await chat.signalUser(name, "ben", "ring");
  assert.equal((await signals[Symbol.asyncIterator]().next()).value.name, "ring");
  inbox.close();
  assert.deepEqual([(await changes.next()).done, inbox.isCurrent], [true, false]);
  assert.throws(() => chat.liveInbox(name, { prefix: /** @type {Json} */ (7) }), /prefix must/);
}

export async function aLiveInboxLoadsAllPages() {
  await Promise.all(Array.from({ length: 101 }, (_, n) => createRoom(String(n))));
  const inbox = chat.liveInbox(name);
  await inbox.ready();
  assert.equal(inbox.rooms.length, 101);
}

export async function aStalePageDoesNotUndoANotice() {
  const [a, b] = [await createRoom("a"), await createRoom("b")];
  const gate = await holdingProxy();
  const inbox = connect(gate.url).chat.liveInbox(name);
  await until(() => gate.pages === 1);
  await chat.deleteRoom(b);
  await chat.publish(a, "ann", "one");
  await until(() => summary(inbox) === "a 1");
  await fails(inbox.ready({ timeout: 0.1 }), "Unavailable");
  gate.release();
  await inbox.ready();
  assert.deepEqual([summary(inbox), gate.pages], ["a 1", 1]);
}

export async function aReloadNoticeDuringALoadCausesAnother() {
  const a = await createRoom("a");
  const gate = await holdingProxy((bytes) => bytes.replace('"reload":false', '"reload":true '));
  const parley = connect(gate.url);
  const inbox = parley.chat.liveInbox(name);
  await until(() => gate.pages === 1);
  await chat.publish(a, "ann", "one");
  await until(() => gate.notices === 1);
  // This answer follows the notice on the same socket.
  await parley.chat.signals(`${name}-2`).listening();
  gate.release();
  await inbox.ready();
  assert.deepEqual([summary(inbox), gate.pages], ["a 1", 2]);
}

export async function aFailedLoadIsRetried() {
  await createRoom("a");
  const inbox = connect((await holdingProxy()).url).chat.liveInbox(name, { timeout: 3 });
  await inbox.ready({ timeout: 60 });
  assert.deepEqual([summary(inbox), logged[0].name], ["a 0", "Unavailable"]);
}

export async function signalsReportALostConnection() {
  /** @type {string[]} */
  const states = [];
  const { chat: proxied } = connect(proxy);
  const signals = proxied.signals(name, { onChange: ({ state }) => states.push(state) });
  await signals.listening();
  await control("lose", "ring");
  await chat.signalUser(name, "ben", "ring");
  await until(() => states.length === 3);
  assert.deepEqual(states, ["joined", "connecting", "joined"]);
}

export async function signalsReportAFullBuffer() {
  const text = JSON.stringify({ type: "signal", data: { to_user: name, name: "ring" } });
  const frame = String.fromCharCode(0x81, text.length) + text;
  // A node limits the rate of signals, so the proxy multiplies one.
  const url = await rewritingProxy((bytes) => bytes.includes("ring") ? frame.repeat(1001) : bytes);
  /** @type {string[]} */
  const states = [];
  const signals = connect(url).chat.signals(name, { onChange: ({ state }) => states.push(state) });
  await signals.listening();
  await chat.signalUser(name, "ben", "ring");
  await until(() => states.length === 2);
  await signals[Symbol.asyncIterator]().next();
  assert.deepEqual(states, ["joined", "connecting", "joined"]);
}

export async function aRoomReportsItsChangesOnRequest() {
  const options = { creator: "ann", private: true, users: ["ben"], data: { listing: 7 } };
  const { id, data } = await chat.createRoom(name, options);
  const room = connect(proxy).room(name, { user: "ben", watch: true, roomChanges: true });
  const plain = connect().room(name, { user: "ben", watch: true });
  await Promise.all([room.joined(), plain.joined()]);
  const events = room.events();
  const next = async () => (await events.next()).value;
  const changed = { kind: "room_changed", description: "A bike", closed: false };
  const unknown = { kind: "users_changed", username: undefined, role: undefined };

  await chat.updateRoom(id, { description: "A bike" });
  assert.deepEqual(await next(), { ...changed, data: { listing: 7 }, changedBy: "[moderator]" });
  assert.deepEqual(data, { listing: 7 });
  await chat.addUser(id, "cat", { role: "reader" });
  await chat.removeUser(id, "cat");
  const cat = { kind: "users_changed", username: "cat", changedBy: "[moderator]" };
  for (const role of ["reader", null]) assert.deepEqual(await next(), { ...cat, role });

  await control("lose", "users_changed");
  await chat.addUser(id, "dan");
  assert.deepEqual(await next(), { ...unknown, changedBy: undefined });
  await control("lose", "room_changed");
  await chat.updateRoom(id, { data: null });
  assert.deepEqual(await next(), { ...changed, data: undefined, changedBy: undefined });

  await chat.publish(id, "ben", "one");
  assert.equal((await plain.events().next()).value.kind, "message");
}

export async function aSourceReportsWhoChangedWhat() {
  const parley = connect();
  const id = await createRoom("a");
  await chat.publish(id, "ann", "one");
  await parley.sources.set(name, "changes", `${name}/`, { events: ["edited", "room_closed"] });
  await chat.edit(id, 1, "uno");
  await chat.closeRoom(id);
  /** @type {unknown[]} */
  const seen = [];
  const working = parley.work(name, ({ change }) => seen.push([change?.kind, change?.changedBy]));
  await until(() => seen.length === 2);
  assert.deepEqual(seen, [["edited", "[moderator]"], ["room_closed", undefined]]);
  await parley.close();
  await working;
}

export async function aRepeatedPublishAddsNoMessage() {
  const id = await createRoom("a");
  const publish = () => connect(proxy).chat.publish(id, "ann", "one", { clientMessageId: name });
  await control("lose", "message_id");
  assert.deepEqual([await publish(), await publish(), await control("lost")], [1, 1, 1]);
  assert.equal(await chat.publish(id, "ann", "two"), 2);
}

export async function imagesAreListedByRoom() {
  const parley = connect();
  const room = await createRoom("a");
  const id = await parley.upload(new Uint8Array(3), { room });
  await parley.upload(new Uint8Array(3));
  const list = async (/** @type {Json} */ options) => {
    const ids = [];
    for await (const image of parley.images(options)) ids.push(image.id);
    return ids;
  };
  assert.deepEqual(await list({ room }), [id]);
  // A loop that deletes these must never get the images of everybody.
  for (const room of [undefined, null, ""]) await fails(list({ room }), "TypeError", /room/);
}
