// The schedules of a queue.

import { h } from "./dom.js";
import { duration, localTime, number, pluralize, shellQuote } from "./format.js";
import { excerpt, jobLink } from "./jobs.js";
import { parley } from "./nodes.js";
import { action, confirmed } from "./page.js";
import { badge, card, table } from "./parts.js";

/**
 * @typedef {object} Schedule
 * @property {string} id
 * @property {string} queue
 * @property {unknown} data
 * @property {string | null} cron
 * @property {string | null} timezone
 * @property {number | null} every
 * @property {string | null} next_run
 * @property {string | null} last_job
 * @property {number} runs
 * @property {number} skipped
 * @property {string | null} [start_at]
 * @property {string | null} [end_at]
 * @property {boolean} [paused]
 * @property {boolean} [suspended]
 * @property {"allow" | "skip"} [overlap]
 */

/**
 * @param {string} queue
 * @param {number} count How many the queue has.
 * @param {Schedule[]} schedules Those that could be read.
 */
export const schedulesCard = (queue, count, schedules) =>
  card("Schedules", pluralize(count, "schedule"),
    schedules.length > 0 &&
      table(["Schedule", "When", "Message", "Next run", "Last job", "#Runs", "#Skipped", "Action"],
        schedules.map(row)),
    schedules.length < count && h("p.note", {}, "To list all, with write access: ",
      h("code", {}, `parley schedule list ${shellQuote(queue)}`)));

/** @param {Schedule} schedule */
const row = (schedule) => ({
  key: schedule.id,
  cells: [
    schedule.id,
    timing(schedule),
    excerpt(schedule.data),
    nextRun(schedule),
    schedule.last_job ? h("span.nowrap", {}, jobLink(schedule.queue, schedule.last_job)) : "–",
    number(schedule.runs),
    number(schedule.skipped),
    h("button.small.danger", {
      onclick: action(() => remove(schedule)), "aria-label": `Delete ${schedule.id}`,
    }, "Delete"),
  ],
});

/** @param {Schedule} schedule */
const timing = ({ cron, timezone, every, start_at, end_at, overlap }) => [
  cron ? h("code.nowrap", {}, cron) : h("span.nowrap", {}, `every ${number(every)} s`),
  ...[
    cron && timezone,
    start_at && `from ${localTime(start_at)}`,
    end_at && `until ${localTime(end_at)}`,
    overlap === "skip" && "skips overlapping runs",
  ].flatMap((note) => (note ? [" ", h("span.note.nowrap", {}, note)] : [])),
];

/** @param {Schedule} schedule */
function nextRun({ next_run: time, end_at, paused, suspended }) {
  if (suspended) return badge("creator revoked", "bad");
  if (paused) return badge("paused", "warn");
  if (!time) return end_at ? badge("ended") : "–";
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  return [
    h("span.nowrap", {}, seconds > 0 ? `in ${duration(Math.ceil(seconds))}` : "now"), " ",
    h("time.nowrap", { datetime: time }, localTime(time)),
  ];
}

/** @param {Schedule} schedule */
async function remove({ queue, id }) {
  if (!await confirmed(`Delete ${id}?`, "The jobs that it has sent stay.", "Delete")) return;
  await parley.call("queue.unschedule", queue, { id });
  return `Deleted the schedule ${id}.`;
}
