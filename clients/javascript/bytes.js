// Cached values of bytes. They travel raw, and in Base64 only inside JSON.

export const BYTES_TYPE = "application/octet-stream";
/** The `Accept` of a read that takes any value as it is stored. */
export const ANY_VALUE_TYPE = `${BYTES_TYPE}, */*`;

/**
 * True for `cache.set_bytes`.
 * @param {{method: string, headers: Record<string, string>}} request
 */
export function writesBytes({ method, headers }) {
  return method === "PUT" && headers["Content-Type"] === BYTES_TYPE;
}

/**
 * The body with which `cache.set` stores bytes, in a bulk or a batch.
 * @param {Uint8Array} bytes
 */
export function inBase64(bytes) {
  let text = "";
  // The number of a function's arguments is limited.
  for (let start = 0; start < bytes.length; start += 8192) {
    text += String.fromCharCode(...bytes.subarray(start, start + 8192));
  }
  return { data: btoa(text), encoding: "base64" };
}

/** @param {string} base64 */
export function fromBase64(base64) {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
  return bytes;
}
