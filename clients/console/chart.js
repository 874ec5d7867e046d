// A line chart of the last minute.

import { h } from "./dom.js";
import { timeline, WINDOW } from "./metrics.js";

/** @typedef {(rates: import("./metrics.js").Rates) => number | undefined} Series */

/**
 * @param {string} label
 * @param {Series[]} series
 * @param {(value: number) => string} format
 * @param {number} minScale The lowest value for the top of the y axis.
 */
export function chart(label, series, format, minScale) {
  const values = series.flatMap((value) => timeline.map((rates) => value(rates) ?? 0));
  const top = roundUp(Math.max(minScale, ...values));
  // The lines stretch with the card. The labels are outside the SVG, so that they do not.
  const frame = { viewBox: "0 0 600 100", preserveAspectRatio: "none" };
  return h("div.chart", { role: "img", "aria-label": `${label}, over the last minute` },
    h("div.scale", {}, [format(top), format(top / 2), "0"].map((text) => h("span", {}, text))),
    h("svg", frame,
      h("path.grid", { d: "M0 0H600M0 50H600M0 100H600" }),
      series.map((value, index) => {
        const runs = runsOf(value, top);
        const areas = runs.map((run) => `M${run[0][0]},100L${run.join(" ")}V100Z`);
        return h("g", { class: `line${index}` },
          index === 0 && h("path.area", { d: areas.join("") }),
          // "h0" draws a single-point run as a dot.
          h("path.line", { d: runs.map((run) => `M${run.join(" ")}h0`).join("") }));
      })),
    h("div.times", {}, ["60 s ago", "30 s", "now"].map((text) => h("span", {}, text))));
}

/**
 * Splits a series into runs of points. A run ends where values are missing.
 * @param {Series} value
 * @param {number} top
 */
function runsOf(value, top) {
  /** @type {string[][][]} */
  const runs = [];
  const now = Math.max(timeline.at(-1)?.time ?? 0, performance.now() - 2000);
  let last = -Infinity;
  for (const rates of timeline) {
    const height = value(rates);
    if (height === undefined) continue;
    if (rates.time - last > 2500) runs.push([]);
    last = rates.time;
    const x = Math.max(0, 600 * (1 - (now - rates.time) / WINDOW));
    runs.at(-1)?.push([x.toFixed(1), (100 * (1 - height / top)).toFixed(1)]);
  }
  return runs;
}

/** @param {number} value */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 3, 4, 6, 8].find((step) => step * unit >= value) ?? 10);
}
