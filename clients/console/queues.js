// All queues, and one queue with its jobs, schedules, sources and settings.

import { h } from "./dom.js";
import { bytes, pluralize, duration, number, shellQuote } from "./format.js";
import { jobReader, jobTable, keyCard, oneJob, STATES, states } from "./jobs.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, link, formValue } from "./page.js";
import {
  badge, card, empty, field, listCard, nodeOption, readPage, table, tiles,
} from "./parts.js";
import { QueueRates } from "./queue-rates.js";
import { schedulesCard } from "./schedules.js";
import { sourcesCard } from "./sources.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("./jobs.js").State} State
 * @typedef {import("./jobs.js").JobPage} JobPage
 * @typedef {import("./schedules.js").Schedule} Schedule
 * @typedef {import("./sources.js").Source} Source
 * @typedef {Statistics & import("./queue-rates.js").Counters} Queue
 * @typedef {object} Statistics
 * @property {number} depth
 * @property {number} in_flight
 * @property {number} delayed
 * @property {number} dead_letters
 * @property {number} done
 * @property {number} waiting_consumers
 * @property {number | null} oldest_ready_age
 * @property {number} bytes
 * @property {number} schedules
 * @property {number} sources
 * @property {boolean} paused
 * @property {number | null} rate
 * @property {number | null} per
 */

/** @param {Route} route */
export function queuesView(route) {
  const id = route.query.get("job");
  if (!route.name) return allQueues(route);
  return id ? oneJob(route.name, id) : oneQueue(route);
}

/** @param {Queue} queue */
const size = (queue) => states.reduce((sum, state) => sum + queue[STATES[state].count], 0);

/** @param {Queue} queue */
const backlog = (queue) => duration(queue.depth > 0 ? queue.oldest_ready_age : null);

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<Queue>>}
 */
function allQueues(route) {
  const columns = [
    "Queue", "#Ready", "#Active", "#Delayed", "#Dead", "#Oldest ready", "#Sent/s", "#Completed/s",
    "#Failed/s", "#Idle workers",
  ];
  const rates = new QueueRates();
  /**
   * @param {Queue} queue
   * @param {number} deepest
   */
  const row = (queue, deepest) => ({
    key: queue.queue,
    cells: [
      [
        h("a", { href: link("queues", queue.queue) }, queue.queue),
        queue.paused && [" ", badge("paused", "warn")],
      ],
      h("span.depth", {},
        h("progress", { value: queue.depth, max: deepest, "aria-hidden": "true" }),
        h("span", {}, number(queue.depth))),
      number(queue.in_flight),
      number(queue.delayed),
      queue.dead_letters > 0 ? badge(number(queue.dead_letters), "bad") : "0",
      backlog(queue),
      number(rates.of(queue.queue)?.sent),
      number(rates.of(queue.queue)?.completed),
      number(rates.of(queue.queue)?.failed),
      number(queue.waiting_consumers),
    ],
  });
  return {
    title: "Queues",
    async load(signal) {
      const page = await readPage({ id: "queue.list", items: "queues", key: "queue" }, route, signal);
      rates.add(page.items);
      return page;
    },
    draw(page) {
      const deepest = Math.max(1, ...page.items.map((queue) => queue.depth));
      return listCard("All queues", route, page,
        table(columns, page.items.map((queue) => row(queue, deepest))),
        empty("There are no queues", "A queue is created by its first message:",
          `parley queue send jobs '{"file": "cat.png"}' ${nodeOption()}`));
    },
  };
}

/**
 * @param {Route} route
 * @returns {import("./page.js").View<[Queue, State, JobPage, Schedule[], Source[]]>}
 */
function oneQueue(route) {
  const { name } = route;
  const rates = new QueueRates();
  const readJobs = jobReader(route);
  let chosen = states.find((state) => state === route.query.get("state"));
  return {
    title: name,
    async load(signal) {
      /** @type {Queue} */
      const queue = await read("queue.stats", name, { signal });
      rates.add([queue]);
      // The first state that has jobs, which then stays selected.
      chosen ??= states.find((state) => queue[STATES[state].count] > 0);
      const state = chosen ?? "ready";
      const jobs = await readJobs(state, signal);
      const { schedules } = queue.schedules > 0 && !jobs.problem
        ? await read("queue.schedules", name, { signal })
        : { schedules: [] };
      const { sources } = queue.sources > 0 && !jobs.problem
        ? await read("queue.sources", name, { signal })
        : { sources: [] };
      return [queue, state, jobs, schedules, sources];
    },
    draw: ([queue, state, jobs, schedules, sources]) => [
      queue.paused && h("p.notice.warn", {}, h("b", {}, "This queue is paused. "),
        "It accepts jobs, but delivers none."),
      tiles([
        ["Oldest ready job", backlog(queue)],
        ["Sent", number(rates.of(name)?.sent), "per second"],
        ["Completed", number(rates.of(name)?.completed), "per second"],
        ["Failed", number(rates.of(name)?.failed), "per second"],
        ["Idle workers", number(queue.waiting_consumers)],
      ]),
      card("Jobs",
        state === "dead" && queue.dead_letters > 0 && h("div.buttons", {},
          h("button", { onclick: action(() => retryAll(queue)) }, "Retry all"),
          h("button.danger", { onclick: action(() => purgeDead(queue)) }, "Purge dead letters")),
        tabs(queue, state),
        jobTable(route, state, jobs)),
      queue.schedules > 0 && schedulesCard(name, queue.schedules, schedules),
      queue.sources > 0 && sourcesCard(name, queue.sources, sources),
      h("div.halves", {}, sendCard(name), settingsCard(queue)),
      size(queue) > 0 && h("div.halves", {},
        keyCard(name),
        card("Purge",
          h("button.danger", { onclick: action(() => purge(queue)) }, "Purge the queue"),
          h("p.note", {}, `It has ${pluralize(size(queue), "message")}, ${bytes(queue.bytes)}.`))),
    ],
  };
}

/**
 * @param {Queue} queue
 * @param {State} current
 */
const tabs = (queue, current) =>
  h("nav.tabs", { "aria-label": "States" }, states.map((state) => {
    const count = queue[STATES[state].count];
    return h("a", {
      href: link("queues", queue.queue, { state }), "aria-current": state === current && "page",
    }, STATES[state].label, " ", badge(number(count), count > 0 ? STATES[state].tone : "plain"));
  }));

/** @param {string} name */
const sendCard = (name) =>
  card("Send a message", null,
    h("form.row", { onsubmit: action((form) => send(name, form)) },
      field("Message, a JSON object", {
        name: "message", class: "code", required: true, placeholder: '{"file": "cat.png"}',
      }),
      field("Not before", { name: "at", type: "datetime-local" }),
      field("Key", { name: "key", placeholder: "none" }),
      h("label.check", {}, h("input", { name: "replace", type: "checkbox" }), "Replace its job"),
      h("button.solid", {}, "Send")),
    h("p.note", {}, "To take one: ",
      h("code", {}, `parley queue receive ${shellQuote(name)} ${nodeOption()}`)));

/** @param {Queue} queue */
const settingsCard = ({ queue, paused, rate, per }) =>
  card("Delivery",
    h("button", { onclick: action(() => setPaused(queue, !paused)) }, paused ? "Resume" : "Pause"),
    h("form.row", { onsubmit: action((form) => setRate(queue, form)) },
      field("Jobs at most", {
        name: "rate", type: "number", min: 1, value: rate ?? "", placeholder: "no limit",
      }),
      field("Per seconds", { name: "per", type: "number", min: 0, step: "any", value: per ?? 1 }),
      h("button", {}, "Set the limit")),
    h("p.note", {},
      rate ? `At most ${pluralize(rate, "job")} in ${duration(per)}.` : "There is no rate limit."));

/**
 * @param {string} queue
 * @param {boolean} paused
 */
async function setPaused(queue, paused) {
  await parley.call("queue.configure", queue, { body: { paused } });
  return `${paused ? "Paused" : "Resumed"} ${queue}.`;
}

/**
 * @param {string} queue
 * @param {HTMLFormElement} form
 */
async function setRate(queue, form) {
  const [rate, per] = [formValue(form, "rate"), formValue(form, "per") || 1];
  const body = rate ? { rate: Number(rate), per: Number(per) } : { rate: null };
  await parley.call("queue.configure", queue, { body });
  form.reset();
  return rate ? "Set the rate limit." : "Removed the rate limit.";
}

/**
 * @param {string} name
 * @param {HTMLFormElement} form
 */
async function send(name, form) {
  // Sent as typed, so that numbers keep their digits. The node validates it.
  const body = new TextEncoder().encode(formValue(form, "message"));
  const time = formValue(form, "at");
  const { id, duplicate, replaced } = await parley.call("queue.send", name, {
    body,
    at: time ? new Date(time).toISOString() : undefined,
    key: formValue(form, "key") || undefined,
    replace: formValue(form, "replace") ? true : undefined,
  });
  if (duplicate) throw new Error(`Job #${id} has this key, so no other was sent.`);
  form.reset();
  return `Sent message #${id}${replaced ? `, which replaces #${replaced}` : ""}.`;
}

/**
 * The node handles 1,000 dead letters per request. This stops at the count that the user saw, even
 * if workers keep producing new ones.
 * @param {string} id
 * @param {Queue} queue
 */
async function forAllDead(id, { queue, dead_letters: wanted }) {
  let done = 0;
  while (done < wanted) {
    const { count } = await parley.call(id, queue);
    if (count === 0) break;
    done += count;
  }
  return pluralize(done, "dead letter");
}

/** @param {Queue} queue */
async function retryAll(queue) {
  const title = `Retry ${pluralize(queue.dead_letters, "dead letter")}?`;
  if (!await confirmed(title, "Each gets all its attempts again.", "Retry")) return;
  return `Retried ${await forAllDead("queue.requeue", queue)}.`;
}

/** @param {Queue} queue */
async function purgeDead(queue) {
  const title = `Purge ${pluralize(queue.dead_letters, "dead letter")}?`;
  const text = `This cannot be undone. The other messages of ${queue.queue} are kept.`;
  if (!await confirmed(title, text, "Purge")) return;
  return `Purged ${await forAllDead("queue.purgeDead", queue)}.`;
}

/** @param {Queue} queue */
async function purge({ queue }) {
  const text = "This deletes all its messages, including those in flight and the dead letters.";
  if (!await confirmed(`Purge ${queue}?`, text, "Purge")) return;
  const { count } = await parley.call("queue.purge", queue);
  return `Purged ${pluralize(count, "message")}.`;
}
