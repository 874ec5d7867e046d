// The sources of an upload: streams, blobs and bytes.

import { kindOf } from "./arguments.js";
import { concat } from "./request.js";
import { race } from "./time.js";

/** @typedef {ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>} Stream */

/**
 * @param {unknown} value
 * @returns {value is Stream}
 */
export function isStream(value) {
  return "getReader" in Object(value) || Symbol.asyncIterator in Object(value);
}

/**
 * @param {import("./client.js").Client} client
 * @param {Stream} stream
 * @param {number | undefined} size
 * @param {AbortSignal | undefined} signal
 * @returns {Promise<import("./platform.js").Source>}
 */
export async function openStream(client, stream, size, signal) {
  const { next, close } = chunksOf(stream, [signal, client.closing]);
  const path = Reflect.get(stream, "path");
  const name = typeof path === "string" ? path.split(/[/\\]/).pop() : undefined;
  if (size !== undefined) {
    const read = reader(next, size);
    // An empty image has no pieces, so check here that the stream has no extra bytes.
    if (size === 0) await read(0, 0).finally(close);
    return { name, size, read, close, isSequential: true };
  }
  // A node must know the length when an upload begins.
  try {
    const source = await (await client.platform()).spool(next);
    return { ...source, name };
  } finally {
    close();
  }
}

/**
 * `next` returns undefined at the end. The first read starts immediately, because a Node.js stream
 * that fails without a reader crashes the process.
 * @param {Stream} stream
 * @param {(AbortSignal | undefined)[]} signals
 */
function chunksOf(stream, [signal, closing]) {
  // Not all browsers can iterate over a ReadableStream.
  const web = "getReader" in stream ? stream.getReader() : undefined;
  /** @type {{next(): Promise<{done?: boolean, value?: unknown}>, return?(): Promise<unknown>}} */
  const iterator = web
    ? { next: () => web.read(), return: () => web.cancel() }
    : /** @type {AsyncIterable<Uint8Array>} */ (stream)[Symbol.asyncIterator]();
  const pull = () => race(race(iterator.next(), signal), closing);
  /** @type {ReturnType<typeof pull> | undefined} */
  let first = pull();
  first.catch(() => {});
  return {
    async next() {
      const { done, value } = await (first ?? pull());
      first = undefined;
      if (done) return undefined;
      if (!ArrayBuffer.isView(value)) {
        throw new TypeError(`A stream for upload must yield bytes, not ${kindOf(value)}.`);
      }
      // A copy, because a producer may reuse its buffer.
      return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
    },
    close() {
      Reflect.get(stream, "destroy")?.call(stream);
      // Not awaited: an iterator returns only after its pending read.
      Promise.resolve(iterator.return?.()).catch(() => {});
    },
  };
}

/**
 * Buffers the bytes from the last `from` onward, because a node may accept only part of a piece.
 * @param {() => Promise<Uint8Array | undefined>} next
 * @param {number} size
 * @returns {import("./platform.js").Source["read"]}
 */
function reader(next, size) {
  let [start, end, kept] = [0, 0, new Uint8Array()];
  return async (from, to) => {
    if (from < start) throw new Error("The upload would have to rewind the stream.");
    const parts = [kept.subarray(from - start)];
    // The last piece completes the image, so the stream must have ended before that is sent.
    while (end < to || to === size) {
      const chunk = await next();
      if (!chunk && end === size) break;
      if (!chunk) throw new TypeError(`The stream ended after ${end} bytes, but size is ${size}.`);
      end += chunk.length;
      if (end > size) throw new TypeError(`The stream has more bytes than its size of ${size}.`);
      parts.push(chunk);
    }
    [start, kept] = [from, parts.length > 1 ? concat(parts) : parts[0]];
    return kept.subarray(0, to - from);
  };
}

/**
 * @param {Blob} blob
 * @returns {import("./platform.js").Source}
 */
export function blobSource(blob) {
  return {
    name: Reflect.get(blob, "name"),
    size: blob.size,
    read: async (from, to) => new Uint8Array(await blob.slice(from, to).arrayBuffer()),
  };
}

/**
 * @param {ArrayBuffer | ArrayBufferView} given
 * @returns {import("./platform.js").Source}
 */
export function bytesSource(given) {
  const view = ArrayBuffer.isView(given)
    ? new Uint8Array(given.buffer, given.byteOffset, given.byteLength)
    : new Uint8Array(given);
  // A copy, because the caller may reuse its buffer.
  const bytes = view.slice();
  return {
    name: undefined,
    size: bytes.length,
    read: (from, to) => Promise.resolve(bytes.subarray(from, to)),
  };
}

/**
 * Returns a function that reads a piece, and then the next one while that is being sent.
 * @param {import("./platform.js").Source} source
 * @returns {(from: number, count: number) => Promise<Uint8Array>}
 */
export function readingAhead(source) {
  /** @type {{from: number, to: number, piece: Promise<Uint8Array>} | undefined} */
  let next;
  /** @type {(from: number, count: number) => NonNullable<typeof next>} */
  const start = (from, count) => {
    const to = Math.min(source.size, from + count);
    const isStarted = next?.from === from && next.to === to;
    return next && isStarted ? next : { from, to, piece: source.read(from, to) };
  };
  return async (from, count) => {
    const piece = await start(from, count).piece;
    const end = from + piece.length;
    next = end < source.size && !source.isSequential ? start(end, count) : undefined;
    // The error is reported if the piece is needed.
    next?.piece.catch(() => {});
    return piece;
  };
}
