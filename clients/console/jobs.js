// The jobs of a queue by state, and one job with its error and history.

import { stringifyJSON } from "../javascript/json.js";
import { statusOf } from "./access.js";
import { h } from "./dom.js";
import { duration, localTime, number } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, errorMessage, formValue, link } from "./page.js";
import { badge, card, empty, field, longText, table, tiles } from "./parts.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("./dom.js").Content} Content
 * @typedef {"ready" | "active" | "delayed" | "dead" | "done"} State
 * @typedef {{delivery: number, ago: number, outcome: string, error: string | null,
 *   worker?: string, trace?: string}} Failure
 * @typedef {{jobs: Job[], next: string, problem?: unknown}} JobPage
 * @typedef {object} Job
 * @property {string} id
 * @property {string} queue
 * @property {State} state
 * @property {unknown} message
 * @property {number} deliveries
 * @property {number} attempts
 * @property {number} priority
 * @property {string} [key]
 * @property {string} [at]
 * @property {string | null} group
 * @property {string | null} schedule
 * @property {number} age
 * @property {number | null} started_ago
 * @property {number | null} finished_ago
 * @property {number | null} due_in
 * @property {string | null} error
 * @property {unknown} progress
 * @property {unknown} result
 * @property {boolean} [result_dropped]
 * @property {Failure[]} history
 */

/**
 * `count` is the field of the queue's statistics, and `due` says what `due_in` means.
 * @type {Record<State, {
 *   label: string, count: "depth" | "in_flight" | "delayed" | "dead_letters" | "done",
 *   tone: "good" | "warn" | "bad" | "accent" | "plain", due?: string, whenEmpty: string}>}
 */
export const STATES = {
  ready: {
    label: "Ready", count: "depth", tone: "plain", whenEmpty: "No job waits for a worker.",
  },
  active: {
    label: "Active", count: "in_flight", tone: "accent", due: "Lease ends in",
    whenEmpty: "No worker holds a job.",
  },
  delayed: {
    label: "Delayed", count: "delayed", tone: "warn", due: "Ready in",
    whenEmpty: "No job waits for its delay or its next attempt.",
  },
  dead: {
    label: "Dead", count: "dead_letters", tone: "bad",
    whenEmpty: "Jobs end up here after their last failed attempt.",
  },
  done: {
    label: "Done", count: "done", tone: "good", due: "Removed in",
    whenEmpty: "Finished jobs stay here only if they were sent with keep.",
  },
};

export const states = /** @type {State[]} */ (Object.keys(STATES));

/**
 * @param {string} queue
 * @param {string} id
 */
export const jobLink = (queue, id) => h("a", { href: link("queues", queue, { job: id }) }, `#${id}`);

/** @param {unknown} value */
export const excerpt = (value) =>
  h("code.excerpt", {}, stringifyJSON(value).slice(0, 200));

/** @param {number | null} seconds */
const ago = (seconds) => (typeof seconds === "number" ? `${duration(seconds)} ago` : "–");

/**
 * Reads pages of one queue's jobs. A page that cannot be read has a `problem`, so that the rest of
 * the view still works.
 * @param {Route} route
 */
export function jobReader({ name, query }) {
  /** @type {unknown} */
  let refusal;
  /**
   * @param {State} state
   * @param {AbortSignal} signal
   * @returns {Promise<JobPage>}
   */
  return async (state, signal) => {
    const after = query.get("from") || undefined;
    let problem = refusal;
    if (!refusal) {
      try {
        const { messages, next } = await read("queue.jobs", name, {
          state, after, limit: 20, signal,
        });
        return { jobs: messages, next: next ?? "" };
      } catch (error) {
        if (statusOf(error) === 401 || signal.aborted) throw error;
        if (statusOf(error) === 403) refusal = error;
        problem = error;
      }
    }
    if (state !== "dead") return { jobs: [], next: "", problem };
    // This route needs only read access, and has no details.
    const { messages, next } = await read("queue.dead", name, { after, signal });
    return { jobs: messages, next: next ?? "", problem };
  };
}

/**
 * @param {Route} route
 * @param {State} state
 * @param {JobPage} page
 */
export function jobTable({ name, query }, state, { jobs, next, problem }) {
  const { label, due, whenEmpty } = STATES[state];
  if (jobs.length === 0 && problem) return empty("The jobs cannot be shown", errorMessage(problem));
  /** @type {[title: string, cell: (job: Job) => Content, isShown: unknown][]} */
  const all = [
    ["Job", (job) => (problem ? `#${job.id}` : jobLink(name, job.id)), true],
    ["Message", (job) => excerpt(job.message), true],
    ["Key", (job) => job.key ?? "–", jobs.some((job) => job.key)],
    ["Group", (job) => job.group ?? "–", jobs.some((job) => job.group)],
    ["Last error", (job) => h("span.excerpt.problem", {}, job.error), jobs.some((job) => job.error)],
    ["#Deliveries", (job) => number(job.deliveries), true],
    ["#Sent", (job) => ago(job.age), !problem],
    [`#${due}`, (job) => duration(job.due_in), due],
  ];
  const columns = all.filter(([, , isShown]) => isShown);
  return [
    jobs.length === 0
      ? empty(`No ${label.toLowerCase()} jobs`, whenEmpty)
      : table(columns.map(([title]) => title),
        jobs.map((job) => ({ key: job.id, cells: columns.map(([, cell]) => cell(job)) }))),
    (next || query.has("from")) && h("nav.pager", { "aria-label": "Pages" },
      query.has("from") && h("a.button", { href: link("queues", name, { state }) }, "First page"),
      next && h("a.button", { href: link("queues", name, { state, from: next }) }, "Next page")),
  ];
}

/**
 * @param {string} queue
 * @param {string} id
 * @returns {import("./page.js").View<Job | null>}
 */
export function oneJob(queue, id) {
  const back = h("a", { href: link("queues", queue) }, `All jobs of ${queue}`);
  return {
    title: `${queue} #${id}`,
    load: (signal) =>
      read("queue.job", queue, { id, signal }).catch((error) => {
        if (statusOf(error) === 404) return null;
        throw error;
      }),
    draw: (job) =>
      job ? details(job, back) : card("Job", back,
        empty("There is no such job", "It has finished or was canceled, and is no longer kept.")),
  };
}

/**
 * @param {Job} job
 * @param {Content} back
 */
function details(job, back) {
  const { label, tone, due } = STATES[job.state];
  /** @type {[string, Content, Content?][]} */
  const facts = [
    ["State", badge(label, tone)],
    ["Deliveries", `${number(job.deliveries)} of ${number(job.attempts)}`],
    ["Sent", ago(job.age)],
    ["Last started", ago(job.started_ago)],
    job.finished_ago === null ? ["Priority", job.priority] : ["Finished", ago(job.finished_ago)],
  ];
  if (due) facts.push([due, duration(job.due_in), job.at && localTime(job.at)]);
  const traced = job.history.filter(({ trace }) => trace).pop();
  /**
   * @param {string} title
   * @param {unknown} value
   */
  const json = (title, value) =>
    value !== null && card(title, null, longText(stringifyJSON(value, { indent: 2 }), title));
  return [
    h("div.card-head", {}, back,
      h("div.buttons", {},
        job.state === "dead" && h("button", { onclick: action(() => retry(job)) }, "Retry the job"),
        h("button.danger", { onclick: action(() => cancel(job)) }, `${removal(job)} the job`))),
    tiles(facts),
    job.error !== null && card("Last error", null, longText(job.error, "Last error")),
    traced?.trace &&
      card("Stack trace", `Delivery ${traced.delivery}`, longText(traced.trace, "Stack trace")),
    card("Message",
      [
        job.key && badge(`key ${job.key}`),
        job.group && badge(`group ${job.group}`),
        job.schedule && badge(`schedule ${job.schedule}`),
      ],
      longText(stringifyJSON(job.message, { indent: 2 }), "Message")),
    json("Progress", job.progress),
    json("Result", job.result),
    job.result_dropped && h("p.notice.warn", {},
      "The result is lost: its block was given up, or it could not be stored."),
    job.history.length > 0 && card("History", "The last failed deliveries",
      table(["Delivery", "Outcome", "Error", "Worker", "#Ended"], job.history.map((failure, row) => ({
        key: String(row),
        cells: [
          failure.delivery,
          badge(failure.outcome.replace("_", " "), failure.outcome === "failed" ? "bad" : "warn"),
          failure.error ?? "–",
          failure.worker ?? "–",
          ago(failure.ago),
        ],
      })))),
  ];
}

/** @param {Job} job */
const removal = ({ state }) => (state === "dead" || state === "done" ? "Delete" : "Cancel");

/** @param {Job} job */
async function retry({ queue, id }) {
  await parley.call("queue.retry", queue, { id });
  return `Job #${id} is ready again.`;
}

/** @param {Job} job */
async function cancel(job) {
  const { queue, id } = job;
  const text = job.state === "active"
    ? "Its worker is told at its next renewal. This cannot be undone."
    : "This cannot be undone.";
  if (!await confirmed(`${removal(job)} job #${id}?`, text, "Remove the job")) return;
  await parley.call("queue.cancel", queue, { id });
  location.hash = link("queues", queue, { state: job.state });
  return `Removed job #${id}.`;
}

/** @param {string} queue */
export const keyCard = (queue) =>
  card("Jobs by key", null,
    h("form.row", { onsubmit: action((form) => findByKey(queue, formValue(form, "key"))) },
      field("Key of an unfinished job", { name: "key", required: true }),
      h("button", {}, "Find"),
      h("button.danger", { type: "button", onclick: action(({ form }) => cancelByKey(queue, form)) },
        "Cancel by key")));

/**
 * @param {string} queue
 * @param {string} key
 */
async function findByKey(queue, key) {
  const { id } = await parley.call("queue.jobByKey", queue, { key });
  location.hash = link("queues", queue, { job: id });
}

/**
 * @param {string} queue
 * @param {HTMLFormElement} form
 */
async function cancelByKey(queue, form) {
  if (!form.reportValidity()) return;
  const key = formValue(form, "key");
  const text = "This also removes the job that was to run after it, and cannot be undone.";
  if (!await confirmed(`Cancel the job ${key}?`, text, "Remove the job")) return;
  await parley.call("queue.cancelByKey", queue, { key });
  form.reset();
  return `Removed the job ${key}.`;
}
