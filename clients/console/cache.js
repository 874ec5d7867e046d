// The keys of the cache, and the value of one key.

import { fromBase64 } from "../javascript/bytes.js";
import { stringifyJSON } from "../javascript/json.js";
import { statusOf } from "./access.js";
import { h } from "./dom.js";
import { bytes, duration } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, link, formValue } from "./page.js";
import {
  card, empty, field, listCard, longText, nodeOption, readPage, table, tiles,
} from "./parts.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {{key: string, version: number, bytes: number, expires_in: number | null}} Entry
 * @typedef {{version: number, text: string, isBytes: boolean, isEvictable: boolean}} Content
 * @typedef {Entry & Content} Value
 */

/** @param {Route} route */
export const cacheView = (route) => (route.name ? oneValue(route.name) : allKeys(route));

/** @param {Entry} entry */
const expiry = (entry) => (entry.expires_in === null ? "never" : duration(entry.expires_in));

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<Entry>>}
 */
function allKeys(route) {
  /** @param {Entry} entry */
  const row = (entry) => ({
    key: entry.key,
    cells: [
      h("a", { href: link("cache", entry.key) }, entry.key),
      bytes(entry.bytes),
      entry.version,
      expiry(entry),
    ],
  });
  return {
    title: "Cache",
    load: (signal) => readPage({ id: "cache.list", items: "values", key: "key" }, route, signal),
    draw: (page) => [
      card("Set a value", null, writeForm()),
      listCard("Keys", route, page,
        table(["Key", "#Size", "#Version", "#Expires in"], page.items.map(row)),
        empty("The cache is empty", "Set a value above, or from a shell:",
          `parley cache set greeting hello --ttl 60s ${nodeOption()}`)),
    ],
  };
}

/**
 * Only the list has the size and the expiry of a value.
 * @param {string} key
 * @param {AbortSignal} [signal]
 * @returns {Promise<Entry | undefined>}
 */
async function listed(key, signal) {
  const { values: [first] } = await read("cache.list", undefined, { after: key, signal });
  return first?.key === key ? first : undefined;
}

/**
 * @param {string} key
 * @param {AbortSignal} [signal]
 * @returns {Promise<Content | undefined>}
 */
async function contentOf(key, signal) {
  try {
    const { data, encoding, evictable, version } = await read("cache.get", key, { signal });
    const isBytes = encoding === "base64";
    const text = isBytes ? data : stringifyJSON(data, { indent: 2 });
    return { version, text, isBytes, isEvictable: evictable === true };
  } catch (error) {
    if (statusOf(error) !== 404) throw error;
  }
}

/**
 * @param {string} key
 * @returns {import("./page.js").View<Value | null>}
 */
function oneValue(key) {
  /** @type {Value | null} */
  let value = null;
  return {
    title: key,
    async load(signal) {
      const entry = await listed(key, signal);
      if (!entry) return null;
      // A value can be up to 1 MiB, so it is only refetched after a change.
      if (value?.version === entry.version) return value = { ...value, ...entry };
      const content = await contentOf(key, signal);
      return value = content ? { ...entry, ...content } : null;
    },
    draw: (value) => [
      value && tiles([
        ["Version", value.version],
        ["Size", bytes(value.bytes)],
        ["Expires in", expiry(value)],
        ["Evictable", value.isEvictable ? "yes" : "no"],
      ]),
      card(value?.isBytes ? "Value: bytes, shown in Base64" : "Value",
        value && h("button.danger", { onclick: action(() => remove(value)) }, "Delete the value"),
        value
          ? longText(value.text, "Value")
          : empty("This key has no value",
            "It was never set, was deleted or evicted, or has expired.")),
      card("Set a value", null, writeForm(key, value?.isBytes)),
    ],
  };
}

/**
 * The form has a `key`, so that its input is dropped if the value changes its type.
 * @param {string} [key]
 */
const writeForm = (key, isBytes = false) =>
  h("form.row", {
    key: isBytes ? "bytes" : "json",
    onsubmit: action((form) => write(key ?? formValue(form, "key"), form, isBytes)),
  },
    !key && field("Key", { name: "key", required: true, autocapitalize: "off" }),
    field(isBytes ? "Bytes, in Base64" : "Value, as JSON or text", {
      name: "value", class: "code", required: !isBytes,
    }),
    field("Seconds to live", {
      name: "ttl", type: "number", min: 0, step: "any", placeholder: "no expiry",
    }),
    h("button.solid", {}, "Set"));

/**
 * A value keeps its type, and stays evictable.
 * @param {string} key
 * @param {HTMLFormElement} form
 * @param {boolean} isBytes
 */
async function write(key, form, isBytes) {
  const text = formValue(form, "value");
  const body = isBytes ? asBytes(text) : new TextEncoder().encode(`{"data":${asJSON(text)}}`);
  // A browser would log the 404 of a new key as an error.
  const old = await listed(key) && await contentOf(key);
  if (old && old.isBytes !== isBytes) {
    throw new Error(`${key} holds ${old.isBytes ? "bytes" : "JSON"}. Change it on its own page.`);
  }
  if (old && !await confirmed(`Replace ${key}?`, "Its current value is lost.", "Replace")) return;
  await parley.call(isBytes ? "cache.set_bytes" : "cache.set", key, {
    body,
    evictable: old?.isEvictable || undefined,
    ttl: formValue(form, "ttl") || undefined,
    // The write fails if someone else has written in the meantime.
    ...(old ? { ifMatch: `"${old.version}"` } : { ifNoneMatch: "*" }),
  });
  form.reset();
  return `Set ${key}.`;
}

/** @param {string} text */
function asBytes(text) {
  try {
    return fromBase64(text);
  } catch {
    throw new Error("The value is not valid Base64.");
  }
}

/**
 * Valid JSON is sent as typed, so that numbers keep their digits. Anything else becomes a string.
 * @param {string} text
 */
function asJSON(text) {
  try {
    JSON.parse(text);
    return text;
  } catch {
    return JSON.stringify(text);
  }
}

/** @param {Entry} entry */
async function remove({ key, version }) {
  if (!await confirmed(`Delete ${key}?`, "This cannot be undone.", "Delete")) return;
  await parley.cache.delete(key, { version });
  location.hash = link("cache");
  return `Deleted ${key}.`;
}
