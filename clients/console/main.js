// The console's shell: it opens the view that the URL names, and refreshes it. All modules are
// imported up front, because the node that served the page may fail later.

import {
  access, checkUnauthorized, statusOf, takeTokenFromAddress, tokenUser, useToken,
} from "./access.js";
import { cacheView } from "./cache.js";
import { chatView } from "./chat.js";
import { clusterView } from "./cluster.js";
import { element, h, render } from "./dom.js";
import { imagesView } from "./images.js";
import { locksView } from "./locks.js";
import { record, timeline } from "./metrics.js";
import { addresses, addressInUse, answering, pollNodes } from "./nodes.js";
import { action, currentRoute, link, page, errorMessage, formValue } from "./page.js";
import { card, empty, field } from "./parts.js";
import { queuesView } from "./queues.js";
import { routesView } from "./routes.js";

/** @typedef {import("./page.js").View<any>} View */

/** @type {Map<string, {label: string, open: (route: import("./page.js").Route) => View}>} */
const views = new Map([
  ["cluster", { label: "Cluster", open: clusterView }],
  ["locks", { label: "Locks", open: locksView }],
  ["queues", { label: "Queues", open: queuesView }],
  ["cache", { label: "Cache", open: cacheView }],
  ["images", { label: "Images", open: imagesView }],
  ["chat", { label: "Chat", open: chatView }],
  ["routes", { label: "Routes", open: routesView }],
]);

/** A token, optionally quoted or after "Authorization: Bearer". Group 1 is the token. */
const PASTED_TOKEN = String.raw`[\s"']*(?:[\w\-]+:\s*)?(?:[Bb]earer\s+)?["']?` +
  String.raw`([\w\-]+\.[\w\-]+\.[\w\-]+)[\s"']*`;

/** @type {View} */
const noSuchView = {
  title: "Not found",
  load: () => Promise.resolve(null),
  draw: () => empty("There is no such view", "Choose one from the menu."),
};

/** The open view, with its last data and error. */
class Screen {
  route = currentRoute();
  view = views.get(this.route.view)?.open(this.route) ?? noSuchView;
  /** @type {unknown} */
  data;
  /** @type {unknown} */
  error;
  /** @type {AbortController | undefined} */
  #loading;
  #dueAt = 0;

  get isForbidden() {
    return statusOf(this.error) === 403;
  }

  loadIfDue() {
    if (!this.#loading && performance.now() >= this.#dueAt) this.load();
  }

  async load() {
    // Wait for the first status, so that a closed cluster refuses one request and not several.
    const mayBeRefused = access.refusal !== undefined || addresses[0].state === "connecting";
    if (this.isForbidden || (mayBeRefused && !this.view.isPublic)) return;
    this.#loading?.abort();
    const { signal } = this.#loading = new AbortController();
    const token = access.token;
    // Half a tick early, or a tick that fires slightly too soon would skip the load.
    this.#dueAt = performance.now() + 1000 * (this.view.interval ?? 1) - 500;
    const outcome = await this.view.load(signal).then(
      (data) => ({ data, error: undefined }),
      (error) => ({ data: statusOf(error) === 403 ? undefined : this.data, error }),
    );
    if (signal.aborted) return;
    this.#loading = undefined;
    Object.assign(this, outcome);
    checkUnauthorized(outcome.error, token);
    redraw();
  }

  close() {
    this.#loading?.abort();
    this.view.close?.();
  }
}

takeTokenFromAddress();
let screen = new Screen();
let isDrawDue = false;

function open() {
  screen.close();
  screen = new Screen();
  screen.load();
  draw();
}

/** Coalesces all changes within one frame, such as a room's history, into one draw. */
function redraw() {
  if (isDrawDue) return;
  isDrawDue = true;
  requestAnimationFrame(() => {
    isDrawDue = false;
    draw();
  });
}

function draw() {
  const { route, view, data } = screen;
  const focused = document.activeElement;
  const needsToken = access.refusal !== undefined && !view.isPublic;
  const isLockedOut = needsToken && data === undefined;
  const title = isLockedOut ? "This cluster is closed" : view.title;
  const parent = route.name && !isLockedOut && views.get(route.view)?.label;
  document.title = `${title} · Parley`;
  render(element("views"), [...views].map(([name, { label }]) =>
    h("a", { href: link(name), "aria-current": name === route.view && "page" }, label)));
  render(element("connection"), connectionStatus());
  render(element("main"), [
    h("div.heading", {},
      parent && h("a", { href: link(route.view) }, parent),
      h("h1", { id: "title", tabindex: -1 }, title)),
    h("div.notices", { role: "status" }, !needsToken && notice()),
    (needsToken || screen.isForbidden) && tokenForm(),
    data === undefined
      ? !needsToken && !screen.error && h("p.loading", {}, "Loading …")
      : h("div.view", { key: location.hash }, view.draw(data)),
  ]);
  // The focused element may be gone, such as the button of a deleted item.
  if (focused && !focused.isConnected && document.activeElement === document.body) focusTitle();
}

const focusTitle = () => element("title").focus({ preventScroll: true });

function connectionStatus() {
  const address = addressInUse();
  const name = address?.name || location.host;
  const [tone, text] = access.refusal !== undefined ? ["warn", "Needs a token"] : {
    "connecting": ["plain", "Connecting"],
    "serves": ["good", `Connected to ${name}`],
    "not ready": ["warn", `${name} is not ready`],
    "silent": ["bad", "No node answers"],
  }[address?.state ?? "connecting"];
  return [
    h("span.state", { role: "status", class: tone }, text),
    access.token && h("button.small", { onclick: () => useToken(""), title: tokenUser() },
      "Forget the token"),
  ];
}

function notice() {
  const address = addressInUse();
  if (address?.state === "silent") {
    return h("p.notice.bad", {}, h("b", {}, "No node answers. "),
      "Showing the last known state. The console keeps retrying.");
  }
  if (address?.state === "not ready") {
    const why = address.status?.leader === null ? "There is no leader. " : "No node is ready. ";
    const name = address.name || "this node";
    // After a restart, a node serves stale reads only once it has caught up.
    const what = screen.error && screen.data === undefined
      ? `The state of ${name} cannot be read yet. `
      : `Showing the local state of ${name}, which may be out of date. `;
    return h("p.notice.warn", {}, h("b", {}, why), what, "Changes need a majority of the members.");
  }
  return Boolean(screen.error) && !screen.isForbidden &&
    h("p.notice.bad", {}, h("b", {}, "This view could not be loaded. "),
      errorMessage(screen.error));
}

function tokenForm() {
  const isRefused = access.refusal !== undefined;
  // Without a token, the node's error explains an HTTP header, which is no help here.
  const why = isRefused ? access.token && access.refusal : errorMessage(screen.error);
  return h("div.gate", {}, card(
    isRefused ? "Enter a token" : "Your token does not allow this view",
    null,
    why && h("p.problem", { role: "alert" }, why),
    h("form.row", { onsubmit: action(submitToken) },
      field("Token", {
        name: "token",
        class: "secret",
        required: true,
        pattern: PASTED_TOKEN,
        title: "Three parts separated by dots",
        created: (/** @type {HTMLElement} */ input) => {
          if (isRefused && screen.data === undefined) input.focus();
        },
      }),
      h("button.solid", {}, "Use the token")),
    h("p.note", {}, "It stays in this tab. To create one, run this on one of the servers:"),
    h("code.command", {}, "parley access token --user admin --write '*' --for 12h"),
  ));
}

/** @param {HTMLFormElement} form */
function submitToken(form) {
  useToken(formValue(form, "token").match(PASTED_TOKEN)?.[1] ?? "");
  form.reset();
}

async function tick() {
  if (document.hidden) return;
  // Without a valid token, only a public view loads.
  if (access.refusal !== undefined) return screen.loadIfDue();
  await pollNodes();
  record(answering().map((address) => address.meter));
  screen.loadIfDue();
  redraw();
}

access.addEventListener("token", () => {
  screen.error = undefined;
  if (!access.token) {
    // The next person at this screen must not see what the token allowed.
    timeline.length = 0;
    for (const address of addresses) address.status = undefined;
    addresses[0].state = "connecting";
    open();
  }
  redraw();
});
access.addEventListener("refusal", redraw);
page.addEventListener("redraw", redraw);
page.addEventListener("refresh", () => screen.load());
addEventListener("hashchange", (event) => {
  // Pasting a token URL into an open page should not leave the current view.
  if (takeTokenFromAddress()) return history.replaceState(null, "", event.oldURL);
  open();
  scrollTo(0, 0);
  focusTitle();
});
// A file dropped outside the drop zone would replace the console.
for (const type of ["dragover", "drop"]) {
  addEventListener(type, (event) => {
    const types = /** @type {DragEvent} */ (event).dataTransfer?.types;
    if (types?.includes("Files")) event.preventDefault();
  });
}
element("skip").onclick = focusTitle;

draw();
setInterval(tick, 1000);
tick();
