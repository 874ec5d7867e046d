// Images: a gallery with uploads, and one image.

import { checkUnauthorized } from "./access.js";
import { element, h } from "./dom.js";
import { bytes, shellQuote } from "./format.js";
import { parley, read } from "./nodes.js";
import { action, confirmed, link, errorMessage, redraw, refresh } from "./page.js";
import { badge, card, empty, nodeOption, pager, readPage } from "./parts.js";
import { Previews } from "./previews.js";

/**
 * @typedef {import("./page.js").Route} Route
 * @typedef {import("./previews.js").Picture} Picture
 * @typedef {{key: number, file: File, done: number, id?: string, error?: string}} Upload
 */

/** A download is buffered in the page's memory. */
const MAX_DOWNLOAD_SIZE = 256 << 20;

/**
 * Uploads continue while other views are open.
 * @type {Upload[]}
 */
let uploads = [];
let uploadCount = 0;
let lastUpload = Promise.resolve();

/** @param {Upload} upload */
const isFinished = (upload) => upload.id !== undefined || upload.error !== undefined;

addEventListener("beforeunload", (event) => {
  if (!uploads.every(isFinished)) event.preventDefault();
});

/** @param {Route} route */
export const imagesView = (route) => (route.name ? oneImage(route.name) : gallery(route));

/**
 * @param {Route} route
 * @returns {import("./page.js").View<import("./parts.js").Page<Picture>>}
 */
function gallery(route) {
  const previews = new Previews(400);
  /** @param {Picture} picture */
  const tile = (picture) =>
    h("li", { key: picture.id }, h("a", { href: link("images", picture.id) },
      previews.frame(picture, ""),
      h("span.name", {}, picture.name || picture.id),
      h("span.note", {}, bytes(picture.length))));
  return {
    title: "Images",
    load(signal) {
      previews.resume();
      return readPage({ id: "image.list", items: "images", key: "id", size: 24 }, route, signal);
    },
    draw: (page) => [
      dropZone(),
      uploads.length > 0 && uploadList(),
      card("Stored images", null,
        page.items.length > 0
          ? h("ul.gallery", {}, page.items.map(tile))
          : empty("There are no images", "Drop one above, or send it from a shell:",
            `parley images send-image cat.png ${nodeOption()}`),
        pager(route, page)),
    ],
    close: () => previews.close(),
  };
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
    h("input", { id: "files", type: "file", multiple: true, hidden: true, onchange }));
}

/**
 * Uploads files one at a time, which leaves browser connections for other requests.
 * @param {File[]} files
 */
function upload(files) {
  for (const file of files) {
    /** @type {Upload} */
    const entry = { key: uploadCount++, file, done: 0 };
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
    entry.id = await parley.upload(entry.file, { progress, timeout: 60 });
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
    h("ul.uploads", { "aria-live": "polite" }, uploads.map(({ key, file, done, id, error }) =>
      h("li", { key },
        h("span.name", {}, id ? h("a", { href: link("images", id) }, file.name) : file.name),
        h("span.note", {}, bytes(file.size)),
        id && badge("stored", "good"),
        error && h("span.problem", {}, error),
        !id && !error &&
          h("progress", { value: done, max: file.size, "aria-label": file.name })))));
}

/**
 * @param {string} id
 * @returns {import("./page.js").View<Picture | null>}
 */
function oneImage(id) {
  const previews = new Previews(1600);
  return {
    title: "Image",
    async load(signal) {
      previews.resume();
      const { images: [first] } = await read("image.list", undefined, { after: id, signal });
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
          picture.length <= MAX_DOWNLOAD_SIZE &&
            h("button", { onclick: action(() => download(picture)) }, "Download"),
          h("button.danger", { onclick: action(() => remove(picture)) }, "Delete the image")),
        h("div.large", {}, previews.frame(picture, `Preview of ${picture.name || id}`)),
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

/** @param {Picture} picture */
async function remove({ id, name }) {
  if (!await confirmed(`Delete ${name || id}?`, "All nodes will remove it.", "Delete")) return;
  await parley.deleteImage(id);
  uploads = uploads.filter((each) => each.id !== id);
  location.hash = link("images");
  return `Deleted ${name || id}.`;
}
