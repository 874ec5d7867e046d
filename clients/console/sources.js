// The sources of a queue, which send a job for each event of some rooms.

import { h } from "./dom.js";
import { number, pluralize, shellQuote } from "./format.js";
import { parley } from "./nodes.js";
import { action, confirmed, link } from "./page.js";
import { badge, card, table } from "./parts.js";

/**
 * @typedef {object} Source
 * @property {string} id
 * @property {string} queue
 * @property {string} rooms
 * @property {string[]} events
 * @property {boolean} suspended
 * @property {boolean} cluster_full
 * @property {number} jobs
 * @property {number} skipped
 * @property {number} gaps
 */

/**
 * @param {string} queue
 * @param {number} count How many the queue has.
 * @param {Source[]} sources Those that could be read.
 */
export const sourcesCard = (queue, count, sources) =>
  card("Sources", pluralize(count, "source"),
    sources.length > 0 &&
      table(["Source", "Rooms", "Events", "State", "#Jobs", "#Skipped", "#Gaps owed", "Action"],
        sources.map(row)),
    sources.some(({ gaps }) => gaps > 0) && h("p.note", {},
      "Each room with skipped events gets a gap job as soon as its source can send again."),
    sources.length < count && h("p.note", {}, "To list all, with write access: ",
      h("code", {}, `parley source list ${shellQuote(queue)}`)));

/** @param {Source} source */
const row = (source) => ({
  key: source.id,
  cells: [
    source.id,
    h("a.prefix", { href: link("chat", "", { prefix: source.rooms }) },
      source.rooms ? `${source.rooms}*` : "all"),
    h("span.note", {}, source.events.join(", ")),
    h("span.nowrap", {}, state(source)),
    number(source.jobs),
    number(source.skipped),
    number(source.gaps),
    h("button.small.danger", {
      onclick: action(() => remove(source)), "aria-label": `Delete the source ${source.id}`,
    }, "Delete"),
  ],
});

/** @param {Source} source */
function state({ suspended, cluster_full, gaps }) {
  if (suspended) return badge("creator revoked", "bad");
  if (cluster_full) return badge("cluster full", "bad");
  return gaps > 0 ? badge("behind", "warn") : badge("active", "good");
}

/** @param {Source} source */
async function remove({ queue, id }) {
  const text = "The jobs that it has sent stay. Later events get no job, and no gap is sent.";
  if (!await confirmed(`Delete ${id}?`, text, "Delete")) return;
  await parley.sources.delete(queue, id);
  return `Deleted the source ${id}.`;
}
