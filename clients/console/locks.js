// Locks, with their holders and waiters.

import { h } from "./dom.js";
import { duration, number, shellQuote } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, link } from "./page.js";
import { badge, card, empty, listCard, nodeOption, readPage, table, tiles } from "./parts.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {object} Lock
 * @property {string} lock_name
 * @property {string} type
 * @property {string[]} owners
 * @property {number} owner_count
 * @property {string[]} waiters
 * @property {number} waiter_count
 * @property {number} fence
 * @property {number} expires_in
 */

/** @param {Route} route */
export const locksView = (route) => (route.name ? oneLock(route.name) : allLocks(route));

/** @param {string} name */
const command = (name) => `parley lock run ${shellQuote(name)} ${nodeOption()} -- sleep 60`;

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<Lock>>}
 */
function allLocks(route) {
  const columns = ["Lock", "Type", "Held by", "Waiting", "#Fence", "#Lease ends in"];
  /** @param {Lock} lock */
  const row = (lock) => ({
    key: lock.lock_name,
    cells: [
      h("a", { href: link("locks", lock.lock_name) }, lock.lock_name),
      lock.type,
      nameBadges(lock.owners, lock.owner_count, "good"),
      nameBadges(lock.waiters, lock.waiter_count, "warn"),
      lock.fence,
      duration(lock.expires_in),
    ],
  });
  return {
    title: "Locks",
    load: (signal) =>
      readPage({ id: "lock.list", items: "locks", key: "lock_name" }, route, signal),
    draw: (page) =>
      listCard("Held locks", route, page, table(columns, page.items.map(row)),
        empty("No lock is held", "Hold one for a minute:", command("backup"))),
  };
}

/**
 * @param {string[]} names
 * @param {number} count
 * @param {"good" | "warn"} tone
 */
function nameBadges(names, count, tone) {
  const shown = names.slice(0, 3);
  return count === 0 ? "–" : [
    shown.map((name) => badge(name, tone)),
    count > shown.length && badge(`${number(count - shown.length)} more`),
  ];
}

/**
 * @param {string} name
 * @returns {import("./page.js").View<Lock>}
 */
function oneLock(name) {
  return {
    title: name,
    load: (signal) => read("lock.get", name, { signal }),
    draw(lock) {
      if (lock.owner_count === 0) {
        return card("Holders", null, empty("This lock is free", "Take it:", command(name)));
      }
      const label = lock.owner_count > 1 ? "Release the last holder" : "Release the lock";
      return [
        tiles([
          ["Type", lock.type],
          ["Fence", lock.fence],
          ["Lease ends in", duration(lock.expires_in)],
          ["Waiting", number(lock.waiter_count)],
        ]),
        h("div.halves", {},
          card("Holders", h("button.danger", { onclick: action(() => release(lock)) }, label),
            nameList(lock.owners, lock.owner_count)),
          card("Waiters", "In the order they will be served",
            lock.waiter_count > 0
              ? nameList(lock.waiters, lock.waiter_count)
              : h("p.note", {}, "Nobody waits."))),
      ];
    },
  };
}

/**
 * @param {string[]} names
 * @param {number} count
 */
const nameList = (names, count) => [
  h("ol.line", {}, names.map((name) => h("li", {}, name))),
  count > names.length && h("p.note", {}, `and ${number(count - names.length)} more`),
];

/** @param {Lock} lock */
async function release({ lock_name: name, owners, fence }) {
  const text = `${owners.at(-1)} may still be working, and will only notice at its next renewal.`;
  if (!await confirmed(`Release ${name}?`, text, "Release")) return;
  // Passing the fence protects a holder that acquired the lock while the dialog was open.
  await parley.call("lock.release", name, { token: fence });
  return `Released ${name}.`;
}
