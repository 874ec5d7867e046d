// The cluster: its findings, its members and links, and its load.

import { chart } from "./chart.js";
import { h } from "./dom.js";
import { bytes, pluralize, duration, number } from "./format.js";
import { latency, recent } from "./metrics.js";
import { nodeDetails } from "./node-details.js";
import { addresses, answering, statuses } from "./nodes.js";
import { link } from "./page.js";
import { badge, card, table, tiles } from "./parts.js";
import { drawTopology, readTopology } from "./topology.js";

/** @typedef {import("./topology.js").Topology} Topology */
/** @typedef {import("./metrics.js").Rates} Rates */
/** @typedef {import("./nodes.js").Finding} Finding */

const SEVERITIES = ["notice", "warning", "critical"];

/**
 * The page polls the nodes continuously, so this view sends no requests of its own.
 * @param {import("./page.js").Route} route
 * @returns {import("./page.js").View<Topology>}
 */
export function clusterView({ name }) {
  return {
    title: name || "Cluster",
    load() {
      const topology = readTopology();
      const refusal = addresses.find((each) => each.refusal)?.refusal;
      if (topology.members.length === 0 && refusal) return Promise.reject(refusal);
      return Promise.resolve(topology);
    },
    draw: (topology) => (name ? nodeDetails(name) : overview(topology)),
  };
}

/** @param {Topology} topology */
function overview(topology) {
  const now = recent();
  const leader = topology.members.find((member) => member.isLeader);
  const summary = leader ? `${leader.name} leads in term ${topology.term}` : "No known leader";
  const blocker = leader?.status?.change_waits;
  return [
    blocker && h("p.notice.warn", {}, h("b", {}, "A membership change is waiting: "), blocker, "."),
    findings(),
    h("div.overview", {},
      card("Members", summary, drawTopology(topology, (now?.entries ?? 0) >= 1)),
      throughput(now),
      latencies(now)),
    totals(now),
    card("Nodes", "Lag counts the committed entries that a node has not applied",
      nodeTable(topology)),
  ];
}

/** Findings with the same name and subject are shown once, in the words of the most severe. */
function findings() {
  /** @param {Finding} finding */
  const rank = ({ severity, active }) => 2 * SEVERITIES.indexOf(severity) + Number(active);
  const reports = statuses()
    .flatMap(({ node, findings }) => findings.map((finding) => ({ ...finding, node })))
    .sort((a, b) => rank(b) - rank(a) || a.node.localeCompare(b.node));
  /** @type {Map<string, typeof reports>} */
  const groups = new Map();
  for (const report of reports) {
    const key = `${report.name} ${report.subject}`;
    groups.set(key, [...(groups.get(key) ?? []), report]);
  }
  return groups.size > 0 && card("Findings", "What the nodes have found themselves",
    h("ul.findings", {}, [...groups].map(([key, group]) => {
      const [{ severity, facts, remedy }] = group;
      const tone = severity === "critical" ? "bad" : severity === "warning" ? "warn" : "plain";
      return h("li", { key },
        h("p", {}, badge(severity, tone), " ", h("b", {}, facts)),
        h("p", {}, remedy),
        h("p.note", {}, `Reported by ${group.map((each) => each.node).sort().join(", ")}`));
    })));
}

/** @param {Rates | undefined} now */
const throughput = (now) =>
  card("Throughput",
    h("span.reading", {}, h("b", { id: "throughput" }, number(now?.requests)), " requests/s"),
    chart("Requests per second", [(rates) => rates.requests], number, 10));

/** @param {Rates | undefined} now */
const latencies = (now) =>
  card("HTTP latency",
    [
      h("span.reading.line0", {},
        h("b", { id: "median" }, duration(now && latency(now, 0.5))), " median"),
      h("span.reading.line1", {}, h("b", {}, duration(now && latency(now, 0.99))), " p99"),
    ],
    chart("Median and 99th percentile of the latency",
      [(rates) => latency(rates, 0.5), (rates) => latency(rates, 0.99)], duration, 0.001));

/** @param {Rates | undefined} now */
function totals(now) {
  /** @param {string} name */
  const all = (name) => answering().flatMap(({ meter }) => meter.samples.get(name) ?? []);
  const [limit] = all("state_limit_bytes");
  return tiles([
    ["Log entries", number(now?.entries), "per second"],
    ["Chat deliveries", number(now?.deliveries), "per second"],
    ["Connections", number(all("connections").reduce((a, b) => a + b, 0)), "open"],
    ["State in memory", bytes(all("state_bytes")[0]), limit > 0 && `of ${bytes(limit)}`],
    ["State on disk", bytes(all("state_disk_bytes")[0]), "chat history and jobs"],
  ]);
}

/**
 * @param {Map<string, number> | undefined} samples
 * @param {string} kind
 */
function damageBadge(samples, kind) {
  const lost = samples?.get(`unrecoverable_${kind}s`) ?? 0;
  if (lost > 0) return badge(pluralize(lost, `unrecoverable ${kind}`), "bad");
  const damaged = samples?.get(`damaged_${kind}s`) ?? 0;
  return damaged > 0 && badge(pluralize(damaged, `damaged ${kind}`), "warn");
}

/** @param {Topology} topology */
const nodeTable = ({ members }) =>
  table(
    ["Node", "State", "Address", "#Lag", "#Applied", "#Requests/s", "#Memory"],
    members.map(({ name, state, tone, lag, status, address, missingImages }) => {
      const meter = status && address?.meter;
      return {
        key: name,
        cells: [
          h("a", { href: link("cluster", name) }, name),
          [
            badge(state, tone),
            missingImages > 0 && badge(`lacks ${pluralize(missingImages, "image")}`, "warn"),
            ...["block", "image"].map((kind) => damageBadge(meter?.samples, kind)),
          ],
          address ? h("a.quiet", { href: address.url }, new URL(address.url).host) : "–",
          number(lag),
          number(status?.applied_index),
          number(meter?.rates?.requests),
          bytes(meter?.samples.get("memory_bytes")),
        ],
      };
    }),
  );
