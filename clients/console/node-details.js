// The status and the metrics of one node.

import { h } from "./dom.js";
import { bytes, duration } from "./format.js";
import { answering } from "./nodes.js";
import { card, empty, table } from "./parts.js";

/** @param {string} name */
export function nodeDetails(name) {
  const address = answering().find((each) => each.name === name);
  if (!address?.status) {
    return card("Status", null,
      empty(`This browser cannot reach ${name}`, "Check from a server:", "parley doctor"));
  }
  // Other views show the queues and the quantiles of the histograms.
  const samples = [...address.meter.samples].filter(([metric, value]) =>
    !/^queue_|_bucket\{/.test(metric) && (value > 0 || !metric.startsWith("rare_paths"))
  );
  // The cluster view has the findings in full.
  const status = { ...address.status, findings: address.status.findings.map(({ name }) => name) };
  return h("div.halves.tops", {},
    card("Status", h("a", { href: `${address.url}/openapi.yaml` }, "HTTP API"),
      pairs("Field", Object.entries(status).map(([field, value]) => [
        field.replaceAll("_", " "),
        field === "time" ? new Date(Number(value)).toISOString() : text(value),
      ]))),
    card("Metrics", "In /metrics, each name begins with parley_",
      pairs("Metric", samples.map(([metric, value]) => [metric, measurement(metric, value)]))));
}

/**
 * @param {string} title
 * @param {string[][]} rows
 */
const pairs = (title, rows) =>
  h("div.pairs", {}, table([title, "Value"], rows.map((cells) => ({ key: cells[0], cells }))));

/**
 * @param {unknown} value
 * @returns {string}
 */
function text(value) {
  if (value === null || value === undefined) return "–";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (Array.isArray(value)) return value.map(text).join(", ") || "–";
  if (typeof value === "object") return Object.values(value).map(text).join(": ");
  return typeof value === "number" ? value.toLocaleString("en") : String(value);
}

/**
 * @param {string} metric
 * @param {number} value
 */
function measurement(metric, value) {
  if (/_bytes(_total)?($|\{)/.test(metric)) return bytes(value);
  return /_seconds(_total|_sum)?($|\{)/.test(metric) && value > 0 ? duration(value) : text(value);
}
