// The fields of a refusal decide how it is handled, and its words do not.

import assert from "node:assert/strict";
import { SHIPS_WITH_NODE } from "../../javascript/client.js";
import { connect, fails, mockNode, name, reply, rewritingProxy, urls } from "./tools.js";

const [past, future] = ["2001-01-01T00:00:00.000+00:00", "2999-01-01T00:00:00.000+00:00"];

/** @type {[refusal: object, isWrongClock: boolean][]} */
const TOKEN_REFUSALS = [
  [{ detail: "no", node_time: future, token_expired_at: future }, true],
  [{ detail: "no", node_time: past, token_valid_from: past }, true],
  [{ detail: "no", node_time: future, token_expired_at: past }, false],
  [{ detail: "no", node_time: past, token_valid_from: future }, false],
  [{ detail: `the token expired at ${future}; here it is ${future}` }, false],
  [{ detail: "no" }, false],
];

export async function aNodeWithAWrongClockIsLeft() {
  for (const [refusal, isWrongClock] of TOKEN_REFUSALS) {
    const { url } = await mockNode((_, response) => reply(response, 401, refusal));
    const status = await connect([url, urls[0]]).cache.get(name).catch((error) => error.status);
    assert.deepEqual([refusal, status], [refusal, isWrongClock ? undefined : 401]);
  }
}

export async function aWebSocketLeavesANodeWithAWrongClock() {
  for (const [refusal, isWrongClock] of TOKEN_REFUSALS) {
    const { detail: message, ...fields } = Object(refusal);
    const data = { error_code: "UNAUTHENTICATED", message, ...fields };
    const text = JSON.stringify({ type: "error", data });
    const frame = String.fromCharCode(0x81, 126, text.length >> 8, text.length & 255) + text;
    const url = await rewritingProxy((bytes) => bytes.includes("rooms_list") ? frame : bytes);
    const status = await connect([url, urls[0]]).rooms().then(() => 200, (error) => error.status);
    assert.deepEqual([refusal, status], [refusal, isWrongClock ? 200 : 401]);
  }
}

export async function aHandlerWaitsOnlyForALimitThatRoomLifts() {
  /** @type {[refusal: object, outcome: string][]} */
  const table = [
    [{ limit: "a_future_limit", no_room: true }, "stored"],
    [{ limit: "state", no_room: false }, "Full"],
    [{ limit: "state" }, "Full"],
  ];
  const parley = connect();
  for (const [refusal, expected] of table) {
    const { url } = await mockNode((request, response) => {
      if (request.headers["parley-job"]) reply(response, 200, { key: name });
      else reply(response, 507, refusal);
    });
    const stop = new AbortController();
    let outcome;
    await parley.send(name, {});
    await parley.work(name, async () => {
      outcome = await connect(url).cache.set(name, 1).then(() => "stored", (error) => error.name);
      stop.abort();
    }, { signal: stop.signal });
    assert.deepEqual([refusal, outcome], [refusal, expected]);
  }
}

/** Like release 1.3.0, it refuses an unknown query parameter, and takes any key. */
async function olderNode() {
  /** @type {string[]} */
  const executed = [];
  const execute = (/** @type {{path: string}} */ { path }) => {
    if (path.includes("cluster_version=")) return { status: 400, body: { title: "Unknown" } };
    executed.push(path);
    return { status: 200, body: { key: name, queue: name, id: "1" } };
  };
  const { url } = await mockNode(async (request, response) => {
    let text = "";
    for await (const part of request) text += part;
    if (request.url === "/health") return reply(response, 200);
    const { status, body } = request.url === "/bulk"
      ? { status: 200, body: { responses: JSON.parse(text).operations.map(execute) } }
      : execute({ path: request.url });
    reply(response, status, body);
  });
  return { url, executed };
}

export async function anOlderNodeExecutesNoChange() {
  const { url, executed } = await olderNode();
  const parley = connect(url);
  const run = () => assert.fail("it ran");
  const changes = [
    () => parley.cache.set(name, 1, { ttl: 5 }),
    () => parley.send(name, {}),
    () => parley.sendMany(name, [{}, {}]),
    () => parley.batch([parley.operation("cache.delete", name)]),
    () => parley.lock(name, run),
    () => parley.work(name, run),
  ];
  /** @param {() => Promise<unknown>} change */
  const check = async (change) => {
    const { status, node } = await fails(change(), "ParleyError", /Update the nodes first/);
    assert.deepEqual([status, node], [501, url]);
  };
  for (const change of changes) await check(change);
  // Now some of them share a bulk.
  await Promise.all(changes.map(check));
  assert.deepEqual(executed, []);
}

export async function theConsoleWorksWithAnOlderNode() {
  const { url, executed } = await olderNode();
  await connect(url, Object({ [SHIPS_WITH_NODE]: true })).cache.set(name, 1);
  assert.deepEqual(executed, [`/cache/${name}`]);
}

export async function anInvalidFirstChangeIsNotBlamedOnTheNode() {
  const error = await fails(connect().send(name, {}, { priority: 99 }), "ParleyError", /priority/);
  assert.equal(error.status, 400);
}

export async function aWebSocketErrorHasTheStatusOfHTTP() {
  /** @type {[code: string, outcome: string][]} */
  const table = [
    ["ROOM_FULL", "Full 429"],
    ["ALREADY_ACKNOWLEDGED", "Conflict 409"],
    ["NOT_MEMBER", "retried"],
    ["SESSION_EXPIRED", "retried"],
    ["OVERLOADED", "retried"],
  ];
  for (const [code, expected] of table) {
    const text = JSON.stringify({ type: "error", data: { error_code: code, message: "no" } });
    const frames = [String.fromCharCode(0x81, text.length) + text];
    const url = await rewritingProxy((it) => it.includes("rooms_list") && frames.pop() || it);
    const outcome = await connect(url).rooms()
      .then(() => "retried", (error) => `${error.name} ${error.status}`);
    assert.deepEqual([code, outcome, frames], [code, expected, []]);
  }
}
