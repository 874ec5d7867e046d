// Sends, looks up, lists and cancels jobs, and manages schedules and sources.

import { checkOptions } from "./arguments.js";
import { call } from "./call.js";
import { ParleyError } from "./errors.js";
import { build } from "./request.js";
import { checkSeconds } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").Json} Json
 */

/**
 * @param {Client} client
 * @param {string} queue
 * @param {object} data
 * @param {import("./index.js").SendOptions} options
 * @param {"send" | "submit"} method
 * @returns {Promise<import("./index.js").Submission>}
 */
export async function send(client, queue, data, options, method) {
  const { signal, timeout, ...given } = checkOptions(method, options);
  // `dedup: isRetry && id` gives false for no key.
  const [dedup, key, replace] = [given.dedup, given.key, given.replace]
    .map((value) => value === false ? undefined : value ?? undefined);
  const request = build("queue.send", queue, { ...given, key, replace, dedup, body: data });
  const { json } = await client.request(request, { signal, timeout });
  const duplicate = json.duplicate === true;
  return { id: json.id, duplicate, ...json.replaced && { replaced: json.replaced } };
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {string} id
 * @param {CallOptions & {wait?: number}} [options]
 */
export async function lookUp(client, queue, id, options) {
  const { signal, timeout, wait } = checkOptions("job", options);
  const json = await unlessUnknown(call(client, "queue.job", queue, { id, wait, signal, timeout }));
  return json && jobInfo(json);
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {string} key
 * @param {CallOptions} [options]
 */
export async function lookUpByKey(client, queue, key, options) {
  const { signal, timeout } = checkOptions("jobByKey", options);
  const json = await unlessUnknown(call(client, "queue.jobByKey", queue, { key, signal, timeout }));
  return json && jobInfo(json);
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {import("./index.js").JobsOptions} [options]
 */
export async function* listJobs(client, queue, options) {
  const { signal, timeout, state } = checkOptions("jobs", options);
  const parameters = { state, limit: 100, signal, timeout };
  for await (const page of pages(client, "queue.jobs", queue, parameters)) {
    yield* page.messages.map(jobInfo);
  }
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {string} id
 * @param {CallOptions} [options]
 */
export async function cancel(client, queue, id, options) {
  const { signal, timeout } = checkOptions("cancel", options);
  return (await unlessUnknown(call(client, "queue.cancel", queue, { id, signal, timeout })))?.state;
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {string} key
 * @param {CallOptions} [options]
 */
export async function cancelByKey(client, queue, key, options) {
  const { signal, timeout } = checkOptions("cancelByKey", options);
  const request = call(client, "queue.cancelByKey", queue, { key, signal, timeout });
  return (await unlessUnknown(request))?.state;
}

/**
 * @param {Client} client
 * @param {string} queue
 * @param {object} body The settings to change.
 * @param {CallOptions} options
 */
export async function configure(client, queue, body, { signal, timeout }) {
  await call(client, "queue.configure", queue, { body, signal, timeout });
}

/**
 * @param {number | null} rate
 * @param {number} per
 */
export function rateLimit(rate, per) {
  if (rate === null) return { rate };
  if (typeof rate !== "number") throw new TypeError(`rate must be a number or null, not ${rate}.`);
  return { rate, per: checkSeconds("per", per) };
}

/**
 * @param {Client} client
 * @returns {import("./index.js").Schedules}
 */
export function createSchedules(client) {
  return {
    async set(queue, id, data, given) {
      const { signal, timeout, timeLimit, startAt, endAt, ...others } =
        checkOptions("schedules.set", given);
      const body = { ...others, data, time_limit: timeLimit, start_at: startAt, end_at: endAt };
      return camelCase(await call(client, "queue.schedule", queue, { id, body, signal, timeout }));
    },

    async get(queue, id, options) {
      const { signal, timeout } = checkOptions("schedules.get", options);
      const request = call(client, "queue.getSchedule", queue, { id, signal, timeout });
      const json = await unlessUnknown(request);
      return json && camelCase(json);
    },

    async *list(queue, options) {
      const { signal, timeout } = checkOptions("schedules.list", options);
      for await (const page of pages(client, "queue.schedules", queue, { signal, timeout })) {
        yield* page.schedules.map(camelCase);
      }
    },

    async delete(queue, id, options) {
      const { signal, timeout } = checkOptions("schedules.delete", options);
      await unlessUnknown(call(client, "queue.unschedule", queue, { id, signal, timeout }));
    },
  };
}

/**
 * @param {Client} client
 * @returns {import("./index.js").Sources}
 */
export function createSources(client) {
  return {
    async set(queue, id, rooms, given) {
      const { signal, timeout, timeLimit, ...others } = checkOptions("sources.set", given);
      const body = { ...others, rooms, time_limit: timeLimit };
      return camelCase(await call(client, "queue.source", queue, { id, body, signal, timeout }));
    },

    async get(queue, id, options) {
      const { signal, timeout } = checkOptions("sources.get", options);
      const request = call(client, "queue.getSource", queue, { id, signal, timeout });
      const json = await unlessUnknown(request);
      return json && camelCase(json);
    },

    async *list(queue, options) {
      const { signal, timeout } = checkOptions("sources.list", options);
      for await (const page of pages(client, "queue.sources", queue, { signal, timeout })) {
        yield* page.sources.map(camelCase);
      }
    },

    async delete(queue, id, options) {
      const { signal, timeout } = checkOptions("sources.delete", options);
      await unlessUnknown(call(client, "queue.deleteSource", queue, { id, signal, timeout }));
    },
  };
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {string | undefined} name
 * @param {import("./index.js").RouteOptions} options
 * @returns {AsyncGenerator<Json>}
 */
export async function* pages(client, id, name, options) {
  /** @type {string | null} */
  let after = null;
  do {
    /** @type {Json} */
    const page = await call(client, id, name, { ...options, after });
    yield page;
    after = page.next ?? null;
  } while (after !== null);
}

/**
 * Returns undefined if what the request names does not exist.
 * @param {Promise<Json>} request
 */
export async function unlessUnknown(request) {
  try {
    return await request;
  } catch (error) {
    // `Unavailable` may have the 404 of a proxy, but has no answer.
    if (!(error instanceof ParleyError && error.status === 404 && error.answer)) throw error;
  }
}

/**
 * @param {Json} json
 * @returns {import("./index.js").JobInfo}
 */
function jobInfo({ message, ...fields }) {
  return { resultDropped: false, key: null, at: null, ...camelCase(fields), data: message };
}

/**
 * Renames only the fields of the object itself, because the values may be the caller's data.
 * @param {object} json
 * @returns {Json}
 */
export function camelCase(json) {
  const rename = (/** @type {string} */ name) => name.replace(/_(.)/g, (_, c) => c.toUpperCase());
  return Object.fromEntries(Object.entries(json).map(([name, value]) => [rename(name), value]));
}
