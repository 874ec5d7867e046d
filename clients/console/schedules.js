// The schedules of a queue.

import { h } from "./dom.js";
import { duration, number, pluralize, shellQuote } from "./format.js";
import { excerpt, jobLink } from "./jobs.js";
import { parley } from "./nodes.js";
import { action, confirmed } from "./page.js";
import { card, table } from "./parts.js";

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
    schedule.cron
      ? [h("code.nowrap", {}, schedule.cron), " ", h("span.note.nowrap", {}, schedule.timezone)]
      : h("span.nowrap", {}, `every ${number(schedule.every)} s`),
    excerpt(schedule.data),
    nextRun(schedule.next_run),
    schedule.last_job ? h("span.nowrap", {}, jobLink(schedule.queue, schedule.last_job)) : "–",
    number(schedule.runs),
    number(schedule.skipped),
    h("button.small.danger", {
      onclick: action(() => remove(schedule)), "aria-label": `Delete ${schedule.id}`,
    }, "Delete"),
  ],
});

/**
 * In the browser's time zone.
 * @param {string | null} time
 */
function nextRun(time) {
  if (!time) return "–";
  const seconds = (Date.parse(time) - Date.now()) / 1000;
  const local = new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
  return [
    h("span.nowrap", {}, seconds > 0 ? `in ${duration(Math.ceil(seconds))}` : "now"), " ",
    h("time.nowrap", { datetime: time }, local),
  ];
}

/** @param {Schedule} schedule */
async function remove({ queue, id }) {
  if (!await confirmed(`Delete ${id}?`, "The jobs that it has sent stay.", "Delete")) return;
  await parley.call("queue.unschedule", queue, { id });
  return `Deleted the schedule ${id}.`;
}
