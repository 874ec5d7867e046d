// Queues, and the dead letters of one queue.

import { h } from "./dom.js";
import { bytes, pluralize, duration, number, shellQuote } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, link, redraw, formValue } from "./page.js";
import {
  badge, card, empty, field, listCard, longText, nodeOption, pager, readPage, table, tiles,
} from "./parts.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {{id: string, message: unknown, deliveries: number}} DeadLetter
 * @typedef {object} Queue
 * @property {string} queue
 * @property {number} depth
 * @property {number} in_flight
 * @property {number} delayed
 * @property {number} dead_letters
 * @property {number} waiting_consumers
 * @property {number | null} oldest_age
 * @property {number} bytes
 */

/** @param {Route} route */
export const queuesView = (route) => (route.name ? oneQueue(route) : allQueues(route));

/** @param {Queue} queue */
const size = (queue) => queue.depth + queue.in_flight + queue.delayed + queue.dead_letters;

/** @param {Queue} queue */
const age = (queue) => duration(size(queue) > 0 ? queue.oldest_age : null);

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<Queue>>}
 */
function allQueues(route) {
  const columns = [
    "Queue", "#Ready", "#In flight", "#Delayed", "#Dead letters", "#Oldest", "#Idle workers",
  ];
  /**
   * @param {Queue} queue
   * @param {number} deepest
   */
  const row = (queue, deepest) => ({
    key: queue.queue,
    cells: [
      h("a", { href: link("queues", queue.queue) }, queue.queue),
      h("span.depth", {},
        h("progress", { value: queue.depth, max: deepest, "aria-hidden": "true" }),
        h("span", {}, number(queue.depth))),
      number(queue.in_flight),
      number(queue.delayed),
      queue.dead_letters > 0 ? badge(number(queue.dead_letters), "bad") : "0",
      age(queue),
      number(queue.waiting_consumers),
    ],
  });
  return {
    title: "Queues",
    load: (signal) => readPage({ id: "queue.list", items: "queues", key: "queue" }, route, signal),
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
 * @returns {import("./page.js").View<[Queue, import("./parts.js").Page<DeadLetter>]>}
 */
function oneQueue(route) {
  const { name } = route;
  const dead = { id: "queue.dead", name, items: "messages", key: "id", size: 20 };
  /** Only expanded dead letters are rendered, because each can be up to 1 MiB. */
  const opened = new Set();
  return {
    title: name,
    async load(signal) {
      const queue = await read("queue.stats", name, { signal });
      const hasDead = queue.dead_letters > 0;
      return [queue, hasDead ? await readPage(dead, route, signal) : { items: [], next: "" }];
    },
    draw: ([queue, deadLetters]) => [
      tiles([
        ["Ready", number(queue.depth)],
        ["In flight", number(queue.in_flight)],
        ["Delayed", number(queue.delayed)],
        ["Dead letters", number(queue.dead_letters)],
        ["Oldest", age(queue)],
        ["Idle workers", number(queue.waiting_consumers)],
      ]),
      card("Dead letters",
        queue.dead_letters > 0 && h("div.buttons", {},
          h("button", { onclick: action(() => resend(queue)) }, "Resend all"),
          h("button.danger", { onclick: action(() => purgeDead(queue)) }, "Purge dead letters")),
        queue.dead_letters > 0
          ? [deadLetters.items.map((each) => deadLetter(each, opened)), pager(route, deadLetters)]
          : empty("No dead letters", "Messages end up here after their last failed attempt.")),
      card("Send a message", null,
        h("form.row", { onsubmit: action((form) => send(name, form)) },
          field("Message, a JSON object", {
            name: "message", class: "code", required: true, placeholder: '{"file": "cat.png"}',
          }),
          h("button.solid", {}, "Send")),
        h("p.note", {}, "To take one: ",
          h("code", {}, `parley queue receive ${shellQuote(name)} ${nodeOption()}`))),
      size(queue) > 0 && card("Purge",
        h("button.danger", { onclick: action(() => purge(queue)) }, "Purge the queue"),
        h("p.note", {}, `It has ${pluralize(size(queue), "message")}, ${bytes(queue.bytes)}.`)),
    ],
  };
}

/**
 * @param {DeadLetter} deadLetter
 * @param {Set<string>} opened
 */
function deadLetter({ id, message, deliveries }, opened) {
  /** @param {Event} event */
  const ontoggle = ({ target }) => {
    if (/** @type {HTMLDetailsElement} */ (target).open) opened.add(id);
    else opened.delete(id);
    redraw();
  };
  return h("details.letter", { key: id, ontoggle },
    h("summary", {},
      h("b", {}, `#${id}`),
      h("code", {}, JSON.stringify(message).slice(0, 200)),
      h("span.note", {}, pluralize(deliveries, "delivery", "deliveries"))),
    opened.has(id) && longText(JSON.stringify(message, null, 2), `Message ${id}`));
}

/**
 * @param {string} name
 * @param {HTMLFormElement} form
 */
async function send(name, form) {
  // Sent as typed, so that numbers keep their digits. The node validates it.
  const body = new TextEncoder().encode(formValue(form, "message"));
  const { id } = await parley.call("queue.send", name, { body });
  form.reset();
  return `Sent message #${id}.`;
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
async function resend(queue) {
  const title = `Resend ${pluralize(queue.dead_letters, "dead letter")}?`;
  if (!await confirmed(title, `They will be requeued in ${queue.queue}.`, "Resend")) return;
  return `Resent ${await forAllDead("queue.requeue", queue)}.`;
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
