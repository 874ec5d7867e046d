// Interrupts a call at each point where it waits, and checks that the cluster then holds nothing.

import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { request } from "node:http";
import { connect as dial, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as turn, setTimeout as sleep } from "node:timers/promises";
import { connect, name, urls } from "./tools.js";

/**
 * @typedef {import("./tools.js").Json} Json
 * @typedef {import("../../javascript/index.js").Parley} Parley
 *
 * @typedef {object} Scenario Each run has its own `id`, for its lock, queue, image or room.
 * @property {(id: string, parley: Parley) => Promise<unknown>} [prepare]
 * @property {(id: string, parley: Parley, signal: AbortSignal) => Promise<unknown>} call
 * @property {(id: string) => Promise<unknown>} [isWaiting] The call waits at the node.
 * @property {(id: string) => Promise<unknown>} [unblock] Ends that wait.
 * @property {(id: string) => Promise<unknown>} [meanwhile] Runs just before the interruption.
 * @property {(id: string) => Promise<unknown[]>} held
 * @property {(id: string) => Promise<unknown>} [cleanUp]
 * @property {boolean} [mayKeep] If the call succeeds, its caller has what the cluster holds.
 * @property {number} [sockets] The WebSockets that `prepare` leaves open.
 *
 * @typedef {"abort" | "close" | "timeout" | "loss"} Way `close` also closes the client at once, and
 *   `loss` also drops the connection.
 */

/**
 * Asks the cluster without the library, whose clock the cases change.
 * @param {string} line The method and the path.
 * @param {unknown} [body]
 * @returns {Promise<Json>}
 */
export async function ask(line, body) {
  const [method, path] = line.split(" ");
  const response = await new Promise((resolve, reject) => {
    request(urls[0] + path, { method }, resolve).on("error", reject).end(JSON.stringify(body));
  });
  return JSON.parse(await text(response) || "{}");
}

/** Makes the library's time pass slowly, so that nothing times out unless `skip` is called. */
function slowClock() {
  const [{ setTimeout, clearTimeout }, now] = [globalThis, performance.now.bind(performance)];
  /** @type {Map<unknown, () => void>} */
  const timers = new Map();
  let skipped = 0;
  performance.now = () => now() / 20 + skipped;
  Object.assign(globalThis, {
    setTimeout(/** @type {() => void} */ action, ms = 0) {
      const fire = () => timers.delete(timer) && (clearTimeout(timer), action());
      // The short ones are the pauses between attempts.
      const timer = setTimeout(fire, ms < 400 ? ms : Math.min(20 * ms, 2 ** 31 - 1));
      timers.set(timer, fire);
      return timer;
    },
    clearTimeout: (/** @type {number} */ timer) => timers.delete(timer) && clearTimeout(timer),
  });
  return function skip() {
    skipped += 1e7;
    for (const fire of [...timers.values()]) fire();
  };
}

const skip = slowClock();

/**
 * A proxy that passes on half-closes, as a network does.
 * @param {() => Promise<boolean>} mayPass Called for each read. False drops the connection.
 */
async function steppingProxy(mayPass) {
  /** @type {Set<unknown>} The connections with a WebSocket, or with an unanswered request. */
  const busy = new Set();
  const options = { allowHalfOpen: true, noDelay: true };
  const server = createServer(options, (/** @type {Json} */ client) => {
    const node = dial({ ...options, port: Number(new URL(urls[0]).port), host: "127.0.0.1" });
    let isUpgraded = false;
    for (const [from, to] of [[client, node], [node, client]]) {
      /** @type {Promise<unknown>} */
      let previous = Promise.resolve();
      const next = (/** @type {() => unknown} */ action) => previous = previous.then(action);
      from.setEncoding("latin1").on("data", (/** @type {string} */ bytes) => {
        isUpgraded ||= bytes.startsWith("HTTP/1.1 101");
        if (from === client || isUpgraded) busy.add(client);
        else busy.delete(client);
        next(async () => {
          if (await mayPass()) return to.write(withLongLease(bytes), "latin1");
          for (const socket of [client, node]) socket.destroy();
        });
      });
      for (const event of ["end", "error"]) from.on(event, () => next(() => to.end()));
    }
    node.on("close", () => busy.delete(client));
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { url: `127.0.0.1:${server.address().port}`, busy, close: () => server.close() };
}

/** @param {string} bytes A grant that expired by itself would hide that it was not given back. */
function withLongLease(bytes) {
  return bytes.replace(/^POST \S+/, (target) =>
    target.replace(/ttl=\d+/, "ttl=600").replace("&provisional=true", ""));
}

let runs = 0;

/**
 * Returns false if the call has ended before the interruption.
 * @param {Scenario} scenario
 * @param {Way} way
 * @param {number} point Counts the requests, the responses, and the wait at the node.
 * @param {(abort: () => void) => void} [begin] Runs just before the call.
 */
async function runOnce(scenario, way, point, begin) {
  const [id, stop] = [`${name}-${++runs}`, new AbortController()];
  let [steps, hasEnded, isArmed] = [0, false, false];
  /** @type {Promise<unknown> | undefined} */
  let closed;
  async function step() {
    if (!isArmed || hasEnded || steps++ !== point) return true;
    await scenario.meanwhile?.(id);
    if (way === "timeout") await turn(skip());
    stop.abort();
    if (way === "close") closed = parley.close();
    await turn();
    return way !== "loss";
  }
  async function unblock() {
    while (!hasEnded && !stop.signal.aborted && !await scenario.isWaiting?.(id)) await sleep(2);
    await step();
    // A node can lose a grant that it makes just as the connection ends. Only a lease covers that.
    if (!stop.signal.aborted) await scenario.unblock?.(id);
  }

  const proxy = await steppingProxy(step);
  const parley = connect(proxy.url);
  await scenario.prepare?.(id, parley);
  isArmed = true;
  begin?.(() => hasEnded || stop.abort());
  const outcome = scenario.call(id, parley, stop.signal).then(() => undefined, (error) => error)
    .finally(() => hasEnded = true);
  const [error] = await Promise.all([outcome, scenario.isWaiting && unblock()]);
  await closed;
  const label = `after "${way}" at point ${point} of ${id}`;
  const expected = ["AbortError", "Unavailable", "OutcomeUnknown", "LeaseLost"];
  if (error) assert.ok(stop.signal.aborted && expected.includes(error.name), `${error} ${label}`);

  const remains = async () => [
    ...error || !scenario.mayKeep ? await scenario.held(id) : [],
    ...proxy.busy.size > (scenario.sockets ?? 0) ? ["a connection"] : [],
  ];
  // The first look could come before the grant. Closing waits for what is being given back.
  for (const action of [() => {}, () => parley.close()]) {
    await action();
    let left = await remains();
    for (let n = 0; n < 3000 && left.length > 0; n++) left = await sleep(5).then(remains);
    assert.deepEqual(left, [], `Something remains ${label}.`);
  }
  await scenario.cleanUp?.(id);
  proxy.close();
  return stop.signal.aborted;
}

/**
 * @param {Scenario} scenario
 * @param {Way[]} ways
 */
export async function interruptEverywhere(scenario, ways = ["abort", "close", "timeout"]) {
  for (const way of ways) {
    let point = 0;
    while (await runOnce(scenario, way, point)) point += 1;
    assert.ok(point >= 2, "The call has made no request.");
  }
}

/**
 * For a call that never ends by itself.
 * @param {number} point
 * @param {Scenario} scenario
 */
export async function interruptAt(point, scenario) {
  assert.ok(await runOnce(scenario, "abort", point));
}

/**
 * Aborts the call after each of the microtasks in which it handles its first answer.
 * @param {Scenario} scenario
 */
export async function abortAfterEachMicrotask(scenario) {
  const channel = "http.client.response.finish";
  // No response passes through more promises than this.
  for (let count = 0; count < 45; count++) {
    await runOnce(scenario, "abort", -1, (abort) => {
      const onResponse = (/** @type {Json} */ { response }) => {
        if (response.statusCode === 428) return;
        unsubscribe(channel, onResponse);
        response.on("end", async () => {
          for (let n = 0; n < count; n++) await undefined;
          abort();
        });
      };
      subscribe(channel, onResponse);
    });
  }
}
