// UI components shared by the views.

import { h } from "./dom.js";
import { number } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, link, formValue } from "./page.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./page.js").Route} Route */

/**
 * @param {string} title
 * @param {Content} note
 * @param {Content[]} content
 */
export const card = (title, note, ...content) =>
  h("section.card", { key: title },
    h("div.card-head", {}, h("h2", {}, title), h("div.note", {}, note)),
    content);

/** @param {[label: string, value: Content, note?: Content][]} items */
export const tiles = (items) =>
  h("dl.tiles", {}, items.map(([label, value, note]) =>
    h("div.card", {},
      h("dt", {}, label),
      h("dd", {}, h("span.figure", {}, value), " ", h("span.note", {}, note)))));

/**
 * @param {string} text
 * @param {"good" | "warn" | "bad" | "accent" | "plain"} tone
 */
export const badge = (text, tone = "plain") => h("span.badge", { class: tone }, text);

/** Marks a user whose tokens from the issuer of the console's token are all revoked. */
export const revokedBadge = () => badge("revoked", "bad");

/**
 * A column whose title starts with "#" is numeric. The first column is the row header.
 * @param {string[]} columns
 * @param {{key: string, cells: Content[]}[]} rows
 */
export function table(columns, rows) {
  const titles = columns.map((title) => title.replace("#", ""));
  const classes = columns.map((title) => title.startsWith("#") && "number");
  return h("table", {},
    h("thead", {}, h("tr", {}, titles.map((title, index) =>
      h("th", { scope: "col", class: classes[index] }, title)))),
    h("tbody", {}, rows.map(({ key, cells }) =>
      h("tr", { key }, cells.map((cell, index) =>
        index === 0
          ? h("th", { scope: "row" }, cell)
          : h("td", { class: classes[index], "data-title": titles[index] }, cell))))));
}

/**
 * An empty state, with a command that would fill it.
 * @param {string} title
 * @param {string} advice
 * @param {string} [command]
 */
export const empty = (title, advice, command) =>
  h("div.empty", {},
    h("p.empty-title", {}, title),
    h("p", {}, advice),
    command && h("code.command", {}, command));

/** The option that points `parley` at this cluster. */
export const nodeOption = () => `--node ${parley.node.replace("http://", "")}`;

/**
 * @param {string} label
 * @param {import("./dom.js").Properties} properties
 */
export const field = (label, properties, tag = "input") =>
  h("label.field", { class: properties.type === "number" && "narrow" },
    h("span", {}, label),
    h(tag, { autocomplete: "off", spellcheck: "false", ...properties }));

/**
 * @param {string} text
 * @param {string} label
 */
export function longText(text, label) {
  const maxLength = 100_000;
  const rest = text.length - maxLength;
  return h("pre", { tabindex: 0, role: "group", "aria-label": label },
    text.slice(0, maxLength), rest > 0 && `\n… and ${number(rest)} more characters`);
}

/**
 * @template T
 * @typedef {{items: T[], next: string}} Page
 */

/**
 * Reads the page of a sorted list that the route's `prefix` and `from` select.
 * @param {{id: string, items: string, key: string, name?: string, size?: number,
 *   owner?: string, room?: string}} list
 *   The operation, the field of its answer that has the items, and the field that orders them.
 * @param {Route} route
 * @param {AbortSignal} signal
 * @returns {Promise<Page<any>>}
 */
export async function readPage({ id, items, key, name, size = 50, ...filter }, { query }, signal) {
  const prefix = query.get("prefix") ?? "";
  const after = query.get("from") || prefix || undefined;
  const answer = await read(id, name, { ...filter, after, signal });
  /** @type {Record<string, string>[]} */
  const found = answer[items].filter((/** @type {any} */ item) => item[key].startsWith(prefix));
  const next = found[size]?.[key] ?? answer.next ?? "";
  return { items: found.slice(0, size), next: next.startsWith(prefix) ? next : "" };
}

/**
 * Nodes only page forward. The browser's Back button returns to the previous page.
 * @param {Route} route
 * @param {Page<unknown>} page
 */
export function pager({ view, name, query }, { next }) {
  /** @param {string} from */
  const href = (from) => link(view, name, { ...Object.fromEntries(query), from });
  return (next || query.has("from")) && h("nav.pager", { "aria-label": "Pages" },
    query.has("from") && h("a.button", { href: href("") }, "First page"),
    next && h("a.button", { href: href(next) }, "Next page"));
}

/**
 * A list with its search field and pages.
 * @param {string} title
 * @param {Route} route
 * @param {Page<unknown>} page
 * @param {Content} content
 * @param {Content} whenEmpty
 */
export function listCard(title, route, page, content, whenEmpty) {
  const isFiltered = route.query.has("prefix") || route.query.has("from");
  const onsubmit = action((form) => {
    const query = { ...Object.fromEntries(route.query), from: "" };
    location.hash = link(route.view, "", { ...query, prefix: formValue(form, "prefix") });
  });
  const search = h("form.search", { role: "search", onsubmit },
    h("input", {
      id: "prefix",
      name: "prefix",
      type: "search",
      value: route.query.get("prefix") ?? "",
      placeholder: "Name begins with",
      "aria-label": "Name begins with",
      autocomplete: "off",
      autocapitalize: "off",
    }),
    h("button", {}, "Find"));
  const nothing = isFiltered ? empty("Nothing found", "No name matches here.") : whenEmpty;
  const hasItems = page.items.length > 0;
  return card(title, (hasItems || isFiltered) && search,
    hasItems ? content : nothing,
    pager(route, page));
}
