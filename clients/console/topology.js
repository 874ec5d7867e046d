// Combines what the nodes report about each other, and draws it.

import { h } from "./dom.js";
import { number } from "./format.js";
import { addresses, statuses } from "./nodes.js";

/**
 * @typedef {import("./nodes.js").Status} Status
 * @typedef {object} Member
 * @property {string} name
 * @property {Status | undefined} status Undefined if the browser cannot reach the node.
 * @property {import("./nodes.js").Address | undefined} address
 * @property {boolean} isLeader
 * @property {string} state
 * @property {"accent" | "good" | "warn" | "bad" | "plain"} tone
 * @property {number | undefined} lag
 * @property {number} missingImages
 * @typedef {{members: Member[], term: number}} Topology
 */

/**
 * The last known members, which are still shown when no node responds.
 * @type {string[]}
 */
let names = [];

/** @returns {Topology} */
export function readTopology() {
  const all = statuses().sort((a, b) => b.term - a.term || b.commit_index - a.commit_index);
  const [newest] = all;
  if (newest) {
    names = [...new Set([...newest.members, ...newest.learners, ...all.map(({ node }) => node)])];
    names.sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  } else if (addresses.some((each) => each.refusal)) {
    names = [];
  }
  const leader = all.find((each) => each.term === newest.term && each.leader)?.leader;
  const committed = Math.max(...all.map((each) => each.commit_index));
  const members = names.map((name) => {
    const status = all.find((each) => each.node === name);
    const known = addresses.filter((each) => each.name === name);
    const isLinked = all.some((each) => each.connected.includes(name));
    const isLeader = name === leader && (status ? status.role === "leader" : isLinked);
    const [state, tone] = isLeader
      ? /** @type {const} */ (["leader", "accent"])
      : stateOf(status, isLinked, all.length > 0);
    return {
      name,
      status,
      address: known.find((each) => each.answers) ?? known[0],
      isLeader,
      state,
      tone,
      lag: status && Math.max(0, committed - status.applied_index),
      missingImages: newest?.missing_images.find(({ node }) => node === name)?.count ?? 0,
    };
  });
  return { members, term: newest?.term ?? 0 };
}

/**
 * @param {Status | undefined} status
 * @param {boolean} isLinked
 * @param {boolean} anyNodeAnswers
 * @returns {[string, Member["tone"]]}
 */
function stateOf(status, isLinked, anyNodeAnswers) {
  if (!status) {
    // A firewall may hide a node from the browser that the other members reach.
    if (isLinked) return ["up, not reachable from here", "plain"];
    return anyNodeAnswers ? ["down", "bad"] : ["unknown", "plain"];
  }
  if (status.retiring.includes(status.node)) return ["retiring", "warn"];
  if (status.learners.includes(status.node)) return ["learner", "warn"];
  if (status.ready) return ["follower", "good"];
  return [status.leader ? "not ready" : "without a leader", "warn"];
}

/**
 * A link is up only if neither end reports it down.
 * @param {Member} a
 * @param {Member} b
 */
function linkState(a, b) {
  const claims = [a.status?.connected.includes(b.name), b.status?.connected.includes(a.name)];
  return claims.includes(false) ? "down" : claims.includes(true) ? "up" : "unknown";
}

/**
 * Draws the members on a circle, with a line between each pair.
 * @param {Topology} topology
 * @param {boolean} isBusy Entries flow from the leader to the others.
 */
export function drawTopology({ members }, isBusy) {
  const positions = members.map((_, index) => {
    const angle = (-2 * Math.PI * index) / members.length;
    const [across, up] = members.length === 1 ? [0, 0] : [Math.sin(angle), Math.cos(angle)];
    return members.length === 3
      ? { x: 230 + 160 * across, y: 196 - 122 * up }
      : { x: 230 + 170 * across, y: 166 - 100 * up };
  });
  // More members leave less room for labels. The node table has the details.
  const isCrowded = members.length > 3;
  const pairs = members.flatMap((_, a) => members.slice(0, a).map((_, b) => [b, a]))
    .map(([a, b]) => (members[b].isLeader ? [b, a] : [a, b]));
  const labels = [
    ...members.map(({ name, state }) => `${name}: ${state}`),
    ...pairs.map(([a, b]) =>
      `link ${members[a].name} to ${members[b].name}: ${linkState(members[a], members[b])}`
    ),
  ];
  const frame = { viewBox: "0 0 460 332", class: isCrowded && "crowded" };
  return h("svg.topology", { ...frame, role: "img", "aria-label": labels.join(". ") },
    pairs.map(([a, b]) => linkLine(members[a], members[b], positions[a], positions[b], isBusy)),
    members.map((member, index) => memberCircle(member, positions[index], isCrowded)));
}

/** @typedef {{x: number, y: number}} Point */

/**
 * @param {Member} from
 * @param {Member} to
 * @param {Point} start
 * @param {Point} end
 * @param {boolean} isBusy
 */
function linkLine(from, to, start, end, isBusy) {
  const state = linkState(from, to);
  const ends = { x1: start.x, y1: start.y, x2: end.x, y2: end.y };
  const feeds = from.isLeader && state === "up";
  const label = feeds ? to.lag !== undefined && `lag ${number(to.lag)}` : state === "down" && "cut";
  const width = 22 + 7 * String(label).length;
  return h("g.link", { key: `${from.name} ${to.name}`, class: feeds ? "feeds" : state },
    h("line", ends),
    feeds && isBusy && h("line.flow", ends),
    label && h("g", { transform: `translate(${(start.x + end.x) / 2} ${(start.y + end.y) / 2})` },
      h("rect", { x: -width / 2, y: -12, width, height: 24, rx: 12 }),
      h("text", {}, label)));
}

/**
 * @param {Member} member
 * @param {Point} position
 * @param {boolean} isCrowded
 */
function memberCircle({ name, state, tone, isLeader }, { x, y }, isCrowded) {
  const radius = isCrowded ? 30 : 36;
  const away = (y < 160 ? -1 : 1) * (radius + 22);
  return h("g.member", { key: name, class: tone, transform: `translate(${x} ${y})` },
    isLeader && h("circle.halo", { r: radius + 8 }),
    h("circle", { r: radius }),
    h("text.name", {}, name),
    h("text.role", { y: away }, isCrowded ? state.split(",")[0] : state));
}
