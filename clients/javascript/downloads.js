// Downloads in ranges, each of which any node can serve. The timeout applies to each range.

import { checkOptions, kindOf } from "./arguments.js";
import { ParleyError } from "./errors.js";
import { getProgress } from "./images.js";
import { build } from "./request.js";
import { race } from "./time.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").FileInfo} FileInfo
 */

const PIECE_SIZE = 4 << 20;

/**
 * @param {Client} client
 * @param {string} id
 * @param {CallOptions} options
 */
export async function download(client, id, { signal, timeout }) {
  const policy = { signal, timeout };
  const progress = client.withRetries(policy, (attempt) => getProgress(client, attempt, id));
  const { durable, size, header } = await progress.catch(async (error) => {
    // A response to HEAD has no body that could say why it is refused.
    if (error?.name === "ParleyError" && [401, 403].includes(error.status)) {
      await client.request(build("image.get", id, { range: "bytes=0-0" }), policy, [404, 416]);
    }
    throw error;
  });
  if (durable < size) {
    throw new ParleyError(`The upload of ${id} is not finished.`, { status: 404 });
  }
  const content = new Uint8Array(size);
  const { name, type } = size === 0
    ? describe(header, size)
    : await transfer(client, id, policy, (piece, offset) => content.set(piece, offset));
  return { name, type, content };
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {string | WritableStream<Uint8Array>} target
 * @param {import("./index.js").DownloadOptions} [given]
 */
export async function downloadTo(client, id, target, given) {
  const { progress, signal, timeout } = checkOptions("downloadTo", given);
  const sink = await openSink(client, target, signal);
  try {
    const info = await transfer(client, id, { signal, timeout }, async (piece, offset, total) => {
      // A byte stream may take over the buffer, which leaves `piece` empty.
      const done = offset + piece.length;
      if (done > offset) await sink.write(piece);
      progress?.(done, total);
    });
    signal?.throwIfAborted();
    await sink.close();
    return info;
  } catch (error) {
    await sink.abort(error);
    throw error;
  }
}

/**
 * @param {Client} client
 * @param {string | WritableStream<Uint8Array>} target
 * @param {AbortSignal | undefined} signal
 * @returns {Promise<import("./platform.js").Sink>}
 */
async function openSink(client, target, signal) {
  if (typeof target === "string") return (await client.platform()).createFile(target);
  if (!("getWriter" in Object(target))) {
    const hint = "pipe" in Object(target) ? " Pass Writable.toWeb(stream)." : "";
    const kind = kindOf(target);
    throw new TypeError(`downloadTo needs a path or a WritableStream, not ${kind}.${hint}`);
  }
  const writer = target.getWriter();
  /** @param {Promise<void>} promise A stream whose reader has stalled never settles it. */
  const unlessStopped = (promise) => race(race(promise, signal), client.closing);
  return {
    write: (bytes) => unlessStopped(writer.write(bytes)),
    close: () => unlessStopped(writer.close()),
    // Not awaited: a stream aborts only after its pending write.
    abort: (reason) => void writer.abort(reason).catch(() => {}),
  };
}

/**
 * Passes the pieces of an image to `store`, in order. An empty image has one empty piece.
 * @param {Client} client
 * @param {string} id
 * @param {CallOptions} policy
 * @param {(piece: Uint8Array, offset: number, total: number) => Promise<void> | void} store
 */
async function transfer(client, id, policy, store) {
  /** @type {{tag: string | undefined, info: FileInfo} | undefined} */
  let first;
  for (let done = 0; !first || done < first.info.length;) {
    const range = `bytes=${done}-${done + PIECE_SIZE - 1}`;
    const request = build("image.get", id, { range, ifMatch: first?.tag, accept: "*/*" });
    let answer = await client.request(request, policy, first ? [] : [416]);
    // An empty image satisfies no range.
    if (answer.status === 416) {
      answer = await client.request(build("image.get", id, { accept: "*/*" }), policy);
    }
    const [start, length] = position(answer);
    const end = start + answer.bytes.length;
    // A proxy may weaken the tag, and `If-Match` accepts only a strong one.
    const tag = answer.header("etag")?.replace(/^W\//, "");
    first ??= { tag, info: describe(answer.header, length) };
    const isNext = length === 0 || (start <= done && done < end && end <= length);
    if (tag !== first.tag || length !== first.info.length || !isNext) {
      throw new ParleyError(`The response does not continue the download of ${id}.`, answer);
    }
    await store(answer.bytes.subarray(done - start), done, length);
    done = end;
  }
  return first.info;
}

/**
 * The offset of the body in the image, and the image's length. NaN if the response lacks them.
 * @param {Answer} answer
 */
function position({ status, header, bytes }) {
  // A proxy may ignore the range.
  if (status === 200) return [0, bytes.length];
  const found = header("content-range")?.match(/^bytes (\d+)-\d+\/(\d+)$/);
  return [Number(found?.[1]), Number(found?.[2])];
}

/**
 * Neither platform has a parser for `Content-Disposition`, so this reads only what a node writes.
 * `filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`.
 * @param {Answer["header"]} header
 * @param {number} length
 * @returns {FileInfo}
 */
function describe(header, length) {
  const disposition = header("content-disposition") ?? "";
  const found = disposition.match(/filename(?:="([^"]*)"|\*=UTF-8''([\w%.~-]+))$/);
  const name = found?.[2] ? decodeURIComponent(found[2]) : found?.[1];
  return { name, type: header("content-type") ?? "", length };
}
