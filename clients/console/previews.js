// Makes previews of uploaded files. A file is only ever loaded into an <img>, where an SVG cannot
// run scripts, and the page shows a small bitmap of it.

import { access, checkUnauthorized } from "./access.js";
import { h } from "./dom.js";
import { addressInUse, discountRequest, parley } from "./nodes.js";
import { errorMessage, redraw } from "./page.js";

/**
 * @typedef {{id: string, name: string, length: number, complete?: boolean, owner?: string | null,
 *   room_id?: string | null, uploaded_at?: string | null}} Picture
 */

const MAX_BYTES = 16 << 20;
const MAX_PIXELS = 64e6;
/** A browser opens six connections per node, and status polling needs some of them. */
const MAX_CONCURRENT_DOWNLOADS = 2;

/** The previews of one view. Each is fetched when it first scrolls into view. */
export class Previews {
  /** @type {Map<string, {url?: string, placeholder?: string}>} */
  #previews = new Map();
  /** @type {Map<Element, Picture>} */
  #frames = new Map();
  /** @type {Picture[]} */
  #wanted = [];
  #running = 0;
  #end = new AbortController();
  #observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) {
      const picture = this.#frames.get(target);
      if (!isIntersecting || !picture) continue;
      this.#observer.unobserve(target);
      this.#frames.delete(target);
      this.#wanted.push(picture);
    }
    this.resume();
  }, { rootMargin: "200px" });

  /** @param {number} side The maximum width and height of a preview, in pixels. */
  constructor(side) {
    this.side = side;
  }

  /**
   * @param {Picture} picture
   * @param {string} alt
   */
  frame(picture, alt) {
    if (picture.complete === false) return h("div.preview", {}, "Unfinished upload");
    const isLarge = picture.length > MAX_BYTES;
    const { url, placeholder } = this.#previews.get(picture.id) ?? {};
    /** @param {Element} frame */
    const created = (frame) => {
      if (isLarge || this.#previews.has(picture.id)) return;
      this.#frames.set(frame, picture);
      this.#observer.observe(frame);
    };
    return h("div.preview", { key: picture.id, created },
      url ? h("img", { src: url, alt }) : isLarge ? "Too large for a preview" : placeholder);
  }

  /** Starts loading the missing previews. Downloading an image needs a leader. */
  resume() {
    if (access.refusal !== undefined || addressInUse()?.state !== "serves") return;
    while (this.#running < MAX_CONCURRENT_DOWNLOADS && !this.#end.signal.aborted) {
      const picture = this.#wanted.shift();
      if (!picture) return;
      this.#make(picture);
    }
  }

  /** @param {Picture} picture */
  async #make(picture) {
    this.#running += 1;
    const token = access.token;
    try {
      discountRequest();
      const bytes = await parley.download(picture.id, { signal: this.#end.signal });
      this.#previews.set(picture.id, await shrink(bytes, picture.name, this.side));
    } catch (error) {
      checkUnauthorized(error, token);
      const isTemporary = access.refusal !== undefined || addressInUse()?.state !== "serves";
      if (isTemporary) this.#wanted.push(picture);
      else this.#previews.set(picture.id, { placeholder: errorMessage(error) });
    }
    this.#running -= 1;
    redraw();
    this.resume();
  }

  close() {
    this.#end.abort();
    this.#observer.disconnect();
  }
}

/**
 * @param {Uint8Array} bytes
 * @param {string} name
 * @param {number} side
 */
async function shrink(bytes, name, side) {
  const image = new Image();
  try {
    // A blob: URL would have the origin of this page. A data: URL has none.
    const type = /\.svg$/i.test(name) ? "image/svg+xml" : "application/octet-stream";
    const source = await dataURL(new Blob([bytes], { type }));
    // Loading reads only the size. The pixels are decoded when they are drawn.
    await new Promise((onload, onerror) => Object.assign(image, { onload, onerror, src: source }));
    const [width, height] = [image.naturalWidth || side, image.naturalHeight || side];
    if (width * height > MAX_PIXELS) return { placeholder: "Too large for a preview" };
    const scale = Math.min(1, side / width, side / height);
    const canvas = document.createElement("canvas");
    canvas.width = Math.max(1, width * scale);
    canvas.height = Math.max(1, height * scale);
    canvas.getContext("2d")?.drawImage(image, 0, 0, canvas.width, canvas.height);
    return { url: canvas.toDataURL("image/webp", 0.9) };
  } catch {
    return { placeholder: "No preview" };
  }
}

/**
 * @param {Blob} blob
 * @returns {Promise<string>}
 */
function dataURL(blob) {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result));
    reader.onerror = reject;
    reader.readAsDataURL(blob);
  });
}
