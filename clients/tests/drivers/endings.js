// The JavaScript workers of test_endings.py. Arguments: kind, queue, and perhaps a hang timeout.

import process from "node:process";
import { Parley, PermanentError, Postpone } from "../../javascript/index.js";

/** @param {unknown[]} errors */
const group = (...errors) => new AggregateError(errors);

/** @type {Record<string, () => unknown>} */
const results = {
  nothing: () => undefined,
  false: () => false,
  large: () => "x".repeat(1 << 20),
  not_json: () => Infinity,
  circular() {
    const circle = [{}];
    return circle[0] = circle;
  },
  task_group: () => Promise.any([Promise.reject(new Error("no child"))]),
  task_group_caught: () => Promise.any([Promise.reject(new Error("no child"))]).catch(() => {}),
  hangs: () => new Promise(() => setInterval(() => {}, 1000)),
  crashes: () => process.exit(3),
};

/** @type {Record<string, () => unknown>} */
const errors = {
  error: () => new Error("no stock"),
  long_error: () => new Error("long\n".repeat(50_000)),
  cause: () => new Error("no order", { cause: new Error("no route") }),
  cyclic_cause() {
    const first = new Error("first");
    return Object.assign(first, { cause: new Error("second", { cause: first }) });
  },
  group: () => group(new Error("one"), group(new Error("two"))),
  permanent: () => new PermanentError("no account"),
  permanent_in_group: () => group(...Array(20).keys(), new PermanentError("no")),
  permanent_cause: () => new Error("no order", { cause: new PermanentError("no account") }),
  unprintable() {
    const broken = { get: () => JSON.parse("") };
    return Object.create(Error.prototype, { message: broken, stack: broken, cause: broken });
  },
  unusual: () => undefined,
  canceled: () => new DOMException("It was aborted.", "AbortError"),
  postponed: () => new Postpone("3600"),
  postponed_in_group: () => group(new Postpone(1), new Postpone(3600)),
  postponed_and_failed: () => group(new Postpone(3600), new Error("two")),
  postponed_too_long: () => new Postpone(1e9),
};

/** @param {import("../../javascript/index.js").Job} job */
function endJob({ data: { ending } }) {
  if (ending in results) return results[ending]();
  throw errors[ending]();
}

const [kind, queue, hangTimeout] = process.argv.slice(2);
await new Parley().work(
  queue,
  kind === "javascript" ? (job) => Promise.resolve(job).then(endJob) : endJob,
  { grace: 3600, hangTimeout: hangTimeout ? Number(hangTimeout) || Infinity : undefined },
);
