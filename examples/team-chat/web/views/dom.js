// Helpers that build the page. Strings always become text nodes: nothing here parses HTML.

import { ParleyError } from "../parley.js";

/** @typedef {Node | string | false | undefined} Child */

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
export const dialog = (id) => /** @type {HTMLDialogElement} */ (byId(id));

/**
 * @param {string} selector A tag with optional classes, such as "p.soft".
 * @param {object} properties Those of the DOM, such as `onclick` and `ariaLabel`.
 * @param {Child[]} children
 */
export function h(selector, properties = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = Object.assign(document.createElement(tag), properties);
  element.classList.add(...classes);
  element.append(...children.flatMap((child) => child || []));
  return element;
}

/** @param {string} name A symbol of icons.svg. */
export function icon(name) {
  const [svg, use] = ["svg", "use"].map((tag) => {
    return document.createElementNS("http://www.w3.org/2000/svg", tag);
  });
  svg.ariaHidden = "true";
  use.setAttribute("href", `/icons.svg#${name}`);
  svg.append(use);
  return svg;
}

/**
 * @param {string} name
 * @param {string} label
 * @param {() => unknown} onclick
 */
export const iconButton = (name, label, onclick) =>
  h("button.icon", { type: "button", ariaLabel: label, title: label, onclick }, icon(name));

const HUES = [245, 160, 45, 15, 350, 200, 300];

/** @param {string} user */
export function avatar(user) {
  const hash = [...user].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 9973, 0);
  const element = h("span.avatar", { ariaHidden: "true" });
  element.dataset.initial = [...user][0];
  element.style.setProperty("--hue", String(HUES[hash % HUES.length]));
  return element;
}

/**
 * A user who has changed another user's message is named next to its author.
 * @param {import("../parley.js").Message} message
 */
export const authorOf = ({ username, changedBy, deleted }) =>
  changedBy ? `${username} (${deleted ? "deleted" : "edited"} by ${changedBy})` : username;

/**
 * Unlike assigning `textContent`, this does not make a screen reader repeat an unchanged text.
 * @param {HTMLElement} element
 * @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** @type {WeakMap<Element, Map<string, Element>>} */
const drawn = new WeakMap();

/**
 * Draws a list, and keeps the element of each key that was there before, with its focus.
 * @param {Element} parent
 * @param {{key: unknown[], create: () => Element}[]} items A key has all that the element shows.
 */
export function drawList(parent, items) {
  const before = drawn.get(parent);
  const wanted = new Map(items.map(({ key, create }) => {
    const text = JSON.stringify(key);
    return [text, before?.get(text) ?? create()];
  }));
  for (const [key, element] of before ?? []) if (!wanted.has(key)) element.remove();
  let next = parent.firstElementChild;
  for (const element of wanted.values()) {
    if (element === next) next = element.nextElementSibling;
    else parent.insertBefore(element, next);
  }
  drawn.set(parent, wanted);
}

/** @param {unknown} error */
export function describe(error) {
  if (error instanceof ParleyError) return error.detail;
  return error instanceof Error ? error.message : String(error);
}

let toastTimer = 0;

/** @param {unknown} error */
export function showError(error) {
  byId("toast").textContent = describe(error);
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => byId("toast").textContent = "", 8000);
}

/**
 * Runs one submission at a time, and shows its error in the form.
 * @param {string} id
 * @param {(fields: object, button: string) => Promise<void>} submit
 */
export function onSubmit(id, submit) {
  const form = /** @type {HTMLFormElement} */ (byId(id));
  const alert = /** @type {HTMLElement} */ (form.querySelector(".error"));
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (form.ariaBusy) return;
    form.ariaBusy = "true";
    alert.textContent = "";
    const button = /** @type {HTMLButtonElement | null} */ (event.submitter)?.value ?? "";
    await submit(Object.fromEntries(new FormData(form)), button).catch((error) => {
      alert.textContent = describe(error);
    });
    form.ariaBusy = null;
  });
}
