// What views need from the surrounding page: routing, redrawing, confirmation dialogs and toasts.

import { ParleyError } from "../javascript/index.js";
import { checkUnauthorized } from "./access.js";
import { element, h, render } from "./dom.js";
import { restrictionTerms } from "./format.js";

/**
 * `#/queues/jobs?from=17` has the view "queues", the name "jobs" and a query.
 * @typedef {{view: string, name: string, query: URLSearchParams}} Route
 */

/**
 * The page calls `load` periodically, and `draw` with its latest result.
 * @template T
 * @typedef {object} View
 * @property {string} title
 * @property {(signal: AbortSignal) => Promise<T>} load
 * @property {(data: T) => import("./dom.js").Content} draw
 * @property {number} [interval] Seconds between loads. Default: 1.
 * @property {boolean} [isPublic] It needs no token, even on a closed cluster.
 * @property {() => void} [close]
 */

/** @returns {Route} */
export function currentRoute() {
  // `URL` would resolve a name such as "..".
  const [, view, name, query] = location.hash.match(/^#?\/?([^/?]*)\/?([^?]*)\??(.*)/) ?? [];
  return { view: view || "cluster", name: decode(name), query: new URLSearchParams(query) };
}

/** @param {string} text */
function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    // A name typed into the URL may contain a bare percent sign.
    return text;
  }
}

/**
 * @param {string} view
 * @param {Record<string, string>} query Empty values are left out.
 */
export function link(view, name = "", query = {}) {
  const search = String(new URLSearchParams(Object.entries(query).filter(([, value]) => value)));
  return `#/${view}${name && "/" + encodeURIComponent(name)}${search && "?" + search}`;
}

export const page = new EventTarget();
/** Redraws the view with its current data. */
export const redraw = () => void page.dispatchEvent(new Event("redraw"));
/** Loads the view's data now. */
export const refresh = () => void page.dispatchEvent(new Event("refresh"));

/** @param {unknown} error */
export function errorMessage(error) {
  if (error instanceof ParleyError) {
    const terms = restrictionTerms(error.restrictedUntil, error.restrictionReason);
    return terms ? `${error.detail} ${terms}` : error.detail;
  }
  return error instanceof Error ? error.message : String(error);
}

let toastTimer = 0;

/**
 * Shows the result of an action. An error stays until it is dismissed.
 * @param {string} text
 */
function toast(text, isError = false) {
  const dismiss = () => render(element("toast"), null);
  clearTimeout(toastTimer);
  if (!isError) toastTimer = setTimeout(dismiss, 6000);
  render(element("toast"), h("div.toast", { class: isError && "bad" },
    h("span", {}, text),
    isError && h("button", { onclick: dismiss }, "Dismiss")));
}

/**
 * Asks for confirmation of an irreversible action.
 * @param {string} title
 * @param {string} text
 * @param {string} verb
 * @returns {Promise<boolean>}
 */
export function confirmed(title, text, verb) {
  const dialog = /** @type {HTMLDialogElement} */ (element("question"));
  render(dialog, [
    h("h2", { id: "question-title" }, title),
    h("p", { id: "question-text" }, text),
    h("div.buttons", {},
      h("button", { autofocus: true, onclick: () => dialog.close() }, "Cancel"),
      h("button.danger.solid", { onclick: () => dialog.close("yes") }, verb)),
  ]);
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => resolve(dialog.returnValue === "yes");
  });
}

/**
 * Creates the handler of a button or form. It runs one `work` at a time, and shows the string that
 * it returns or the error that it throws.
 * @param {(target: any) => Promise<string | void> | string | void} work
 * @returns {(event: Event) => Promise<void>}
 */
export const action = (work) => async (event) => {
  event.preventDefault();
  const target = /** @type {HTMLElement} */ (event.currentTarget);
  // Not `disabled`, which would take the focus away.
  if (target.hasAttribute("aria-busy")) return;
  target.setAttribute("aria-busy", "true");
  try {
    const result = await work(target);
    if (result) toast(result);
  } catch (error) {
    checkUnauthorized(error);
    toast(errorMessage(error), true);
  } finally {
    target.removeAttribute("aria-busy");
    refresh();
  }
};

/**
 * @param {HTMLFormElement} form
 * @param {string} name
 */
export const formValue = (form, name) => String(new FormData(form).get(name) ?? "");
