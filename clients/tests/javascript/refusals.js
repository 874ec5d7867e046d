// The fields of a refusal decide how it is handled, and its words do not.

import assert from "node:assert/strict";
import { connect, mockNode, name, reply, rewritingProxy, urls } from "./tools.js";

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
