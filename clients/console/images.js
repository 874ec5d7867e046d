// Images: a gallery with uploads, the attachments of a room, and one image.

import { access, checkUnauthorized, statusOf } from "./access.js";
import { element, h } from "./dom.js";
import { bytes, localTime, shellQuote } from "./format.js";
import { discountRequest, parley, read } from "./nodes.js";
import { action, confirmed, link, errorMessage, formValue, redraw, refresh } from "./page.js";
import { badge, card, empty, field, nodeOption, pager, readPage } from "./parts.js";
import { Previews } from "./previews.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("./previews.js").Picture} Picture
 * @typedef {{key: number, file: File, room: string, done: number, id?: string,
 *   error?: string}} Upload
 */

const LIST = { id: "image.list", items: "images", key: "id", size: 24 };
/** A download is buffered in the page's memory. */
const MAX_DOWNLOAD_SIZE = 256 << 20;

/**
 * Uploads continue while other views are open.
 * @type {Upload[]}
 */
let uploads = [];
let uploadCount = 0;
let lastUpload = Promise.resolve();

/**
 * A stale read would need the permission for all images, which a moderator may lack.
 * @param {string} room
 */
const inRoom = (room) => ({ room, consistency: undefined });

/** @param {Upload} upload */
const isFinished = (upload) => upload.id !== undefined || upload.error !== undefined;

addEventListener("beforeunload", (event) => {
  if (!uploads.every(isFinished)) event.preventDefault();
});

/** @param {Route} route */
export function imagesView(route) {
  const owner = route.query.get("owner") ?? "";
  const room = route.query.get("room") ?? "";
  return route.name ? oneImage(route.name, owner, room) : gallery(route, owner);
}

/** Looks up the name of each room once. It is empty until then, and if the lookup fails. */
function roomNames() {
  /** @type {Map<string, string>} */
  const names = new Map();
  /** @param {string} id */
  return (id) => {
    if (!names.has(id)) {
      names.set(id, "");
      discountRequest();
      parley.chat.getRoom(id).then(({ name }) => names.set(id, name), () => {}).then(redraw);
    }
    return names.get(id);
  };
}

/**
 * @param {Previews} previews
 * @param {Picture} picture
 * @param {Record<string, string>} filter That of the list which has the picture.
 * @param {import("./dom.js").Content} [note]
 */
const pictureLink = (previews, picture, filter, note) =>
  h("a", { href: link("images", picture.id, filter) },
    previews.frame(picture, ""),
    h("span.name", {}, picture.name || picture.id),
    h("span.note", {}, bytes(picture.length)),
    picture.owner && h("span.note.excerpt", {}, `by ${picture.owner}`),
    note);

/**
 * @param {Route} route
 * @param {string} owner Empty for the images of all.
 * @returns {import("./page.js").View<import("./parts.js").Page<Picture>>}
 */
function gallery(route, owner) {
  const previews = new Previews(400);
  const roomName = roomNames();
  /** @param {Picture} picture */
  const tile = (picture) =>
    h("li", { key: picture.id }, pictureLink(previews, picture, { owner },
      picture.room_id &&
        h("span.note.excerpt", {}, `in ${roomName(picture.room_id) || picture.room_id}`)));
  return {
    title: "Images",
    load(signal) {
      previews.resume();
      return readPage({ ...LIST, owner: owner || undefined }, route, signal);
    },
    draw: (page) => [
      dropZone(),
      uploads.length > 0 && uploadList(),
      card("Stored images", ownerForm(owner),
        page.items.length > 0
          ? h("ul.gallery", {}, page.items.map(tile))
          : owner
          ? empty("Nothing found", "An owner is written as ISSUER/USER, such as web/ann.")
          : empty("There are no images", "Drop one above, or send it from a shell:",
            `parley images send-image cat.png ${nodeOption()}`),
        pager(route, page)),
    ],
    close: () => previews.close(),
  };
}

/** The attachments of one room, as a card in its view. */
export class Attachments {
  #route;
  #previews = new Previews(400);
  /** @type {import("./parts.js").Page<Picture> | undefined} */
  #page;
  #problem = "";
  /** @type {string | undefined} It is not tried again, because the nodes log each refusal. */
  #refusedToken;

  /** @param {Route} route */
  constructor(route) {
    this.#route = route;
  }

  get isListed() {
    return this.#page !== undefined;
  }

  /**
   * A failure affects only this card, because a token may read the room without moderating it.
   * @param {string} room
   * @param {AbortSignal} signal
   */
  async load(room, signal) {
    const { token } = access;
    if (token === this.#refusedToken) return;
    this.#previews.resume();
    try {
      this.#page = await readPage({ ...LIST, ...inRoom(room) }, this.#route, signal);
      this.#problem = "";
    } catch (error) {
      if (signal.aborted) return;
      checkUnauthorized(error, token);
      this.#problem = errorMessage(error);
      if (statusOf(error) === 403) [this.#refusedToken, this.#page] = [token, undefined];
    }
  }

  draw() {
    const page = this.#page;
    const pages = page && pager(this.#route, page);
    /** @param {Picture} picture */
    const tile = (picture) =>
      h("li", { key: picture.id },
        pictureLink(this.#previews, picture, { room: picture.room_id ?? "" }),
        h("button.small.danger", {
          onclick: action(() => remove(picture)),
          "aria-label": `Delete the image ${picture.name || picture.id}`,
        }, "Delete"));
    return Boolean(page || this.#problem) && card("Attachments", null,
      this.#problem && h("p.note", {}, `The attachments cannot be listed. ${this.#problem}`),
      page && [
        page.items.length > 0
          ? h("ul.gallery", {}, page.items.map(tile))
          : h("p.note", {}, pages ? "None on this page." : "This room has no attachments."),
        pages,
      ]);
  }

  close() {
    this.#previews.close();
  }
}

/** @param {string} owner */
function ownerForm(owner) {
  const onsubmit = action((form) => {
    location.hash = link("images", "", { owner: formValue(form, "owner") });
  });
  return h("form.search", { role: "search", onsubmit },
    h("input", {
      name: "owner",
      type: "search",
      value: owner,
      placeholder: "Owner: issuer/user",
      "aria-label": "Owner",
      autocomplete: "off",
      autocapitalize: "off",
    }),
    h("button", {}, "Find"));
}

let isDragging = false;

function dropZone() {
  /** @param {boolean} isOver */
  const hover = (isOver) => {
    isDragging = isOver;
    redraw();
  };
  /** @param {DragEvent} event */
  const ondrop = (event) => {
    hover(false);
    upload([...event.dataTransfer?.files ?? []]);
  };
  /** @param {{target: HTMLInputElement}} event */
  const onchange = ({ target }) => {
    upload([...target.files ?? []]);
    target.value = "";
  };
  const handlers = { ondragover: () => hover(true), ondragleave: () => hover(false), ondrop };
  return h("div.drop", { class: isDragging && "over", ...handlers },
    h("p", {}, h("b", {}, "Drop images here"), " to upload them, or"),
    h("button", { onclick: () => element("files").click() }, "Choose files"),
    field("Attach them to the room", { id: "room", placeholder: "none" }),
    h("input", { id: "files", type: "file", multiple: true, hidden: true, onchange }));
}

/**
 * Uploads files one at a time, which leaves browser connections for other requests.
 * @param {File[]} files
 */
function upload(files) {
  const room = /** @type {HTMLInputElement} */ (element("room")).value;
  for (const file of files) {
    /** @type {Upload} */
    const entry = { key: uploadCount++, file, room, done: 0 };
    uploads.push(entry);
    lastUpload = lastUpload.then(() => transfer(entry));
  }
  redraw();
}

/** @param {Upload} entry */
async function transfer(entry) {
  /** @param {number} done */
  const progress = (done) => {
    entry.done = done;
    redraw();
  };
  try {
    const room = entry.room ? await parley.chat.findRoom(entry.room) : undefined;
    if (entry.room && !room) throw new Error("There is no such room.");
    const options = { ...room && { room: room.id }, progress, timeout: 60 };
    entry.id = await parley.upload(entry.file, options);
  } catch (error) {
    checkUnauthorized(error);
    entry.error = errorMessage(error);
  }
  refresh();
}

function uploadList() {
  const clear = () => {
    uploads = uploads.filter((each) => !isFinished(each));
    redraw();
  };
  return card("Uploads",
    uploads.some(isFinished) && h("button", { onclick: clear }, "Clear the list"),
    h("ul.uploads", { "aria-live": "polite" }, uploads.map(({ key, file, room, done, id, error }) =>
      h("li", { key },
        h("span.name", {}, id ? h("a", { href: link("images", id) }, file.name) : file.name),
        h("span.note", {}, bytes(file.size), room && ` in ${room}`),
        id && badge("stored", "good"),
        error && h("span.problem", {}, error),
        !id && !error &&
          h("progress", { value: done, max: file.size, "aria-label": file.name })))));
}

/**
 * @param {string} id
 * @param {string} owner Only the list of an owner or a room has unfinished uploads.
 * @param {string} room A moderator may read no other list.
 * @returns {import("./page.js").View<Picture | null>}
 */
function oneImage(id, owner, room) {
  const previews = new Previews(1600);
  const roomName = roomNames();
  /** @param {string} room */
  const roomLink = (room, name = roomName(room)) =>
    name ? h("a", { href: link("chat", name) }, name) : room;
  const backToList = () => {
    location.hash = room ? link("chat", roomName(room)) : link("images", "", { owner });
  };
  return {
    title: "Image",
    async load(signal) {
      previews.resume();
      const { images: [first] } = await read("image.list", undefined, {
        after: id, owner: owner || undefined, ...room && inRoom(room), signal,
      });
      if (first?.id !== id) return null;
      this.title = first.name || id;
      return first;
    },
    draw(picture) {
      if (!picture) {
        return card("Preview", null,
          empty("There is no such image", "It was deleted, or its upload is not complete."));
      }
      const file = shellQuote(picture.name.replace(/^.*\//, "") || id);
      return card("Preview",
        h("div.buttons", {},
          picture.complete !== false && picture.length <= MAX_DOWNLOAD_SIZE &&
            h("button", { onclick: action(() => download(picture)) }, "Download"),
          h("button.danger", { onclick: action(() => remove(picture, backToList)) },
            "Delete the image")),
        h("div.large", {}, previews.frame(picture, `Preview of ${picture.name || id}`)),
        picture.uploaded_at && h("p", {}, "Upload time: ", localTime(picture.uploaded_at)),
        picture.owner && h("p", {}, "Uploaded by ",
          h("a", { href: link("images", "", { owner: picture.owner }) }, picture.owner)),
        picture.room_id && h("p", {}, "Attached to the room ", roomLink(picture.room_id)),
        h("p.note", {}, `${bytes(picture.length)}. From a shell: `,
          h("code", {}, `parley images get-image ${id} ${file} ${nodeOption()}`)));
    },
    close: () => previews.close(),
  };
}

/** @param {Picture} picture */
async function download({ id, name }) {
  // With this type a browser saves the file and never shows it as a page.
  const type = "application/octet-stream";
  const href = URL.createObjectURL(new Blob([await parley.download(id)], { type }));
  Object.assign(document.createElement("a"), { href, download: name || id }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * @param {Picture} picture
 * @param {() => void} [onDeleted]
 */
async function remove({ id, name }, onDeleted) {
  if (!await confirmed(`Delete ${name || id}?`, "All nodes will remove it.", "Delete")) return;
  await parley.deleteImage(id);
  uploads = uploads.filter((each) => each.id !== id);
  onDeleted?.();
  return `Deleted ${name || id}.`;
}
