// Follows a key or a prefix with long polls.

import { ANY_VALUE_TYPE } from "./bytes.js";
import { entryOf, readEntries } from "./entries.js";
import { Full, Unavailable } from "./errors.js";
import { build } from "./request.js";
import { backoff, now, Scope, sleep } from "./time.js";

/**
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Entry} Entry
 * @typedef {import("./index.js").Register} Register
 *
 * @typedef {object} Reader
 * @property {(id: string, name: string | undefined, parameters?: object) => Promise<Answer>} poll
 *   Reads a key or a list once its index differs from the last one.
 * @property {(request: import("./request.js").Request) => Promise<Answer>} send
 */

/**
 * @template T
 * @typedef {object} Snapshot
 * @property {number} index The next poll waits until it differs.
 * @property {unknown} identity Its JSON is equal for equal states.
 * @property {T} state
 */

/** Shorter than the timeouts of proxies. It also bounds the wait on a dead connection. */
const WAIT = 30;
/** With this timeout, a node that hangs is left after two seconds and two probes. */
const POLL_TIMEOUT = 12;

/**
 * @param {Client} client
 * @param {string} key
 * @param {CallOptions} options
 */
export function watchValue(client, key, options) {
  return watch(client, options, async ({ poll }) => {
    const state = entryOf(await poll("cache.get", key, { accept: ANY_VALUE_TYPE }));
    const index = state?.version ?? 0;
    return { index, identity: index, state };
  });
}

/**
 * @param {Client} client
 * @param {string} prefix
 * @param {CallOptions} options
 */
export function watchValues(client, prefix, options) {
  /** @type {Map<string, Entry>} The caller gets copies, which it may change. */
  let known = new Map();
  return watch(client, options, async ({ poll, send }) => {
    /** @type {{index: number, values: {key: string, version: number}[]}} */
    const { index, values } = (await poll("cache.list", undefined, { prefix })).json;
    const changed = values.filter(({ key, version }) => known.get(key)?.version !== version);
    // A key that has changed again since the list ends the next poll at once.
    const fetched = await readEntries(changed.map(({ key }) => key), send);
    for (const { key } of changed) known.delete(key);
    known = new Map(values.flatMap(({ key }) => {
      const entry = fetched.get(key) ?? known.get(key);
      return entry ? [[key, entry]] : [];
    }));
    const identity = [...known].map(([key, { version }]) => [key, version]);
    return { index, identity, state: structuredClone(known) };
  });
}

/**
 * @param {Client} client
 * @param {string} key
 * @param {CallOptions} options
 */
export function watchRegister(client, key, options) {
  return watch(client, options, async ({ poll }) => {
    const state = registerOf(await poll("register.get", key));
    return { index: state?.version ?? 0, identity: state ?? null, state };
  });
}

/**
 * @param {Client} client
 * @param {string} prefix
 * @param {CallOptions} options
 */
export function watchRegisters(client, prefix, options) {
  return watch(client, options, async ({ poll }) => {
    const { json } = await poll("register.list", undefined, { prefix });
    return { index: json.index, identity: json.registers, state: new Map(registersOf(json)) };
  });
}

/**
 * @param {Answer} answer To `register.get`.
 * @returns {Register | undefined}
 */
export function registerOf({ status, json }) {
  return status === 404 ? undefined : { value: json.value, version: json.version };
}

/**
 * @param {{registers: (Register & {key: string})[]}} page
 * @returns {[string, Register][]}
 */
export function registersOf({ registers }) {
  return registers.map(({ key, value, version }) => [key, { value, version }]);
}

/**
 * @template T
 * @param {Client} client
 * @param {CallOptions} options
 * @param {(reader: Reader) => Promise<Snapshot<T>>} read
 * @returns {AsyncIterableIterator<T>}
 */
function watch(client, options, read) {
  const left = new Scope();
  const states = follow(client, options, read, left.signal);
  const finish = states.return.bind(states);
  // A generator would first wait for a pending `next`, and so for the next change.
  states.return = (value) => {
    left.abort();
    return finish(value);
  };
  return states;
}

/**
 * Holds no request, timer or listener while the caller has a state.
 * @template T
 * @param {Client} client
 * @param {CallOptions} options
 * @param {(reader: Reader) => Promise<Snapshot<T>>} read
 * @param {AbortSignal} left
 * @returns {AsyncGenerator<T, void>}
 */
async function* follow(client, { signal, timeout = client.timeout }, read, left) {
  /** @type {{index?: number, identity?: string}} */
  let last = {};
  for (let [failures, repeats] = [0, 0];;) {
    const [scope, startedAt] = [new Scope(signal, left, client.closing), now()];
    // After an outage, the cluster may be a restored one, in which the index means nothing.
    const index = failures > 0 ? undefined : last.index;
    let snapshot;
    try {
      snapshot = await read(createReader(client, index, scope.signal, timeout));
      scope.signal.throwIfAborted();
      failures = 0;
    } catch (error) {
      signal?.throwIfAborted();
      if (scope.signal.aborted) return;
      if (!(error instanceof Unavailable || error instanceof Full)) throw error;
      if (failures === 0) client.log("A watch is interrupted, and is retrying.", error);
      await sleep(backoff(failures++), scope.signal);
      continue;
    } finally {
      scope.abort();
    }
    const before = last;
    last = { index: snapshot.index, identity: JSON.stringify(snapshot.identity) };
    if (last.identity !== before.identity) {
      repeats = 0;
      yield snapshot.state;
    } else if (last.index === before.index) {
      // A response that comes early without news must not make the loop spin.
      await sleep(startedAt + backoff(repeats++) - now(), signal, left, client.closing);
    }
  }
}

/**
 * @param {Client} client
 * @param {number | undefined} index Without one, a poll does not wait. It still names an index, so
 *   that a list is complete or refused.
 * @param {AbortSignal} signal
 * @param {number} timeout
 * @returns {Reader}
 */
function createReader(client, index, signal, timeout) {
  const policy = index === undefined
    ? { signal, timeout }
    : { signal, timeout: Math.min(timeout, POLL_TIMEOUT), wait: WAIT };
  return {
    poll(id, name, parameters) {
      const request = build(id, name, { ...parameters, index: index ?? 0 });
      return client.request(request, policy, name === undefined ? [] : [404]);
    },
    send: (request) => client.request(request, { signal, timeout }),
  };
}
