// A message's `data` is {replyTo?, picture?}. Other users can put anything there, so only this
// module reads it.

/** @typedef {import("../parley.js").Message} Message */

export const MAX_PICTURE_BYTES = 8 << 20;
export const PICTURE_TYPES = ["image/png", "image/jpeg", "image/gif", "image/webp"];

/**
 * The sequence number of the message that this one replies to.
 * @param {Message} message
 * @returns {number | undefined}
 */
export function replyOf({ data, sequence }) {
  const target = data?.replyTo;
  return Number.isInteger(target) && target > 0 && target < sequence ? target : undefined;
}

/**
 * The ID of the attached image.
 * @param {Message} message
 * @returns {string | undefined}
 */
export function pictureOf({ data }) {
  const id = data?.picture;
  return typeof id === "string" && /^[\w-]{1,64}$/.test(id) ? id : undefined;
}

/**
 * The library sends the token in a header, to any node that is up, so no URL contains it.
 *
 * The ID may name a huge file, or an SVG with a script. So the download is limited, and the result
 * has a type that a browser may show in `<img>`, but never opens as a page.
 * @param {import("../parley.js").Parley} parley
 * @param {string} id
 */
export async function loadPicture(parley, id) {
  const range = `bytes=0-${MAX_PICTURE_BYTES - 1}`;
  const bytes = await parley.call("image.get", id, { range, accept: "*/*" });
  return new Blob([bytes], { type: "application/octet-stream" });
}
