// Uploads with tus 1.0, and downloads. Both work in pieces and can resume at any node.

import { checkUnicode, kindOf, spelling, warnOnce } from "./arguments.js";
import { IMAGE_BYTES, TUS } from "./call.js";
import { AttemptError, ParleyError } from "./errors.js";
import { camelCase, pages } from "./jobs.js";
import { unsupported } from "./messages.js";
import { build } from "./request.js";
import { blobSource, isStream, openStream } from "./streams.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./platform.js").Source} Source
 * @typedef {Parameters<import("./index.js").Parley["upload"]>[0]} Image
 */

const MIN_PIECE_SIZE = 32 << 10;
const DOWNLOAD_PIECE_SIZE = 4 << 20;

/**
 * @param {Client} client
 * @param {Image} image
 * @param {import("./index.js").UploadOptions} [given]
 */
export async function upload(client, image, given) {
  const options = client.check("upload", given);
  const { pieceSize = 1 << 20, size, room, user, progress, signal, timeout } = options;
  checkRoom(client, options);
  if (user !== undefined && typeof user !== "string") {
    throw new TypeError(`user must be a string, not ${kindOf(user)}.`);
  }
  if (!Number.isInteger(pieceSize) || pieceSize < MIN_PIECE_SIZE) {
    throw new TypeError(`pieceSize must be ${MIN_PIECE_SIZE} bytes or more, not ${pieceSize}.`);
  }
  if (size !== undefined && !(Number.isSafeInteger(size) && size >= 0)) {
    throw new TypeError(`size must be a number of bytes, not ${kindOf(size)}.`);
  }
  const source = await (isStream(image)
    ? openStream(client, image, size, signal)
    : open(client, image));
  try {
    if (size !== undefined && size !== source.size) {
      throw new TypeError(`The image has ${source.size} bytes, but size is ${size}.`);
    }
    const name = options.name ?? source.name;
    const pairs = name ? [`filename ${base64(checkUnicode("name", name))}`] : [];
    // A node refuses an empty ID. Leaving it out would make the attachment an ordinary image.
    if (room !== undefined) pairs.push(`parley-room ${base64(room)}`);
    if (user !== undefined) pairs.push(`parley-user ${base64(checkUnicode("user", user))}`);
    const request = build("image.begin", undefined, {
      uploadLength: source.size,
      uploadMetadata: pairs.join(",") || undefined,
    });
    // After a lost response, this starts another upload. The cluster removes the unused one.
    const { header, node } = await client.request(withHeaders(request, TUS), { signal, timeout });
    const id = header("location")?.split("/").pop();
    if (!id) throw new ParleyError("The response to a new upload has no Location.", { node });
    // An older node makes the caller the owner, so erasing the user would miss the image.
    if (user !== undefined && header("parley-owner") === undefined) {
      await deleteImage(client, id, { signal, timeout }).catch(() => {});
      throw unsupported("uploads for a user", node);
    }
    progress?.(0, source.size);
    for (let done = 0; done < source.size;) {
      const end = Math.min(source.size, done + pieceSize);
      const piece = await source.read(done, end).catch(async (error) => {
        // The unfinished upload would count against the quota for a day.
        await deleteImage(client, id, { signal, timeout }).catch(() => {});
        throw error;
      });
      done = await append(client, id, done, piece, { signal, timeout, isMutation: true });
      progress?.(done, source.size);
    }
    return id;
  } finally {
    await source.close?.();
  }
}

/**
 * `room: undefined` may mean no room, or be the ID of one that has not joined yet.
 * @param {Client} client
 * @param {import("./index.js").UploadOptions} options
 */
function checkRoom(client, options) {
  const name = Object.keys(options).find((key) => spelling(key, ["room", "roomId", "parleyRoom"]));
  if (!name || options.room !== undefined) return;
  const [early] = client.roomsReadEarly;
  if (early) {
    throw new TypeError(`The room "${early.name}" has no ID yet. Await room.joined() first.`);
  }
  warnOnce(client.log, `upload stores an ordinary image, because ${name} is undefined.`);
}

/**
 * Sends a piece, and returns how many bytes of the image are then durable.
 * @param {Client} client
 * @param {string} id
 * @param {number} offset
 * @param {Uint8Array} body
 * @param {import("./client.js").Policy} policy
 */
function append(client, id, offset, body, policy) {
  const request = build("image.append", id, { uploadOffset: offset, body });
  let isRetry = false;
  return client.withRetries(policy, async (attempt) => {
    if (isRetry) {
      const { durable } = await getProgress(client, attempt, id);
      if (durable !== offset) return durable;
    }
    isRetry = true;
    const answer = await client.send(attempt, withHeaders(request, IMAGE_BYTES), [409, 423]);
    const durable = Number(answer.header("upload-offset"));
    if (answer.status < 300 && durable > offset) return durable;
    throw new AttemptError(answer.json?.detail ?? "the node accepted no bytes", { keepNode: true });
  });
}

/**
 * @param {Client} client
 * @param {import("./client.js").Attempt} attempt
 * @param {string} id
 */
async function getProgress(client, attempt, id) {
  // Omit Tus-Resumable, so that the node responds with 503 or 401 instead of 423 for both.
  const answer = await client.send({ ...attempt }, build("image.progress", id), [404, 423]);
  const { status, header } = answer;
  if (status === 404) throw new ParleyError(`There is no image ${id}.`, answer);
  if (status === 423) {
    throw new AttemptError("the node cannot report the upload offset", { status });
  }
  const [durable, size] = ["upload-offset", "upload-length"].map((name) => Number(header(name)));
  return { durable, size, header };
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {import("./index.js").CallOptions} options
 */
export async function download(client, id, { signal, timeout }) {
  const policy = { signal, timeout };
  const progress = client.withRetries(policy, (attempt) => getProgress(client, attempt, id));
  let { durable, size, header } = await progress.catch(async (error) => {
    // A response to HEAD has no body that could say why it is refused.
    if (error?.name === "ParleyError" && [401, 403].includes(error.status)) {
      await client.request(build("image.get", id, { range: "bytes=0-0" }), policy, [404, 416]);
    }
    throw error;
  });
  if (durable < size) {
    throw new ParleyError(`The upload of ${id} is not finished.`, { status: 404 });
  }
  const bytes = new Uint8Array(size);
  for (let done = 0; done < size;) {
    const range = `bytes=${done}-${Math.min(size, done + DOWNLOAD_PIECE_SIZE) - 1}`;
    const answer = await client.request(build("image.get", id, { range, accept: "*/*" }), policy);
    // A proxy may ignore the range and send the whole image.
    if (answer.status === 200) done = 0;
    bytes.set(answer.bytes, done);
    done += answer.bytes.length;
    header = answer.header;
  }
  const name = fileName(header("content-disposition") ?? "");
  return { name, type: header("content-type") ?? "", content: bytes };
}

/**
 * `filename*` comes last, and wins (RFC 6266, 4.3). A node puts no % or quote in `filename`.
 * @param {string} disposition
 */
function fileName(disposition) {
  const found = disposition.match(/filename(?:="([^"]*)"|\*=UTF-8''([\w%.~-]+))$/);
  return found?.[2] ? decodeURIComponent(found[2]) : found?.[1];
}

/**
 * @param {Client} client
 * @param {import("./index.js").CallOptions & {owner?: string, room?: string}} given
 * @returns {AsyncGenerator<import("./index.js").ImageInfo>}
 */
export async function* listImages(client, given) {
  const { owner, room, signal, timeout } = client.check("images", given);
  // A loop that erases one user's images must not get those of everybody.
  if (room === undefined && typeof owner !== "string") {
    const hint = "Or give the ID of a room.";
    throw new TypeError(`owner must be a string such as "web/ann", not ${kindOf(owner)}. ${hint}`);
  }
  if (room !== undefined && (typeof room !== "string" || !room)) {
    throw new TypeError(`room must be the ID of a room, not ${room === "" ? '""' : kindOf(room)}.`);
  }
  const parameters = { owner, room, signal, timeout };
  for await (const page of pages(client, "image.list", undefined, parameters)) {
    yield* page.images.map((/** @type {{}} */ json) => camelCase({ uploaded_at: null, ...json }));
  }
}

/**
 * @param {Client} client
 * @param {string} id
 * @param {import("./index.js").CallOptions} options
 */
export async function deleteImage(client, id, { signal, timeout }) {
  await client.request(build("image.delete", id), { signal, timeout, isMutation: true }, [404]);
}

/**
 * @param {Client} client
 * @param {Image} image
 * @returns {Promise<Source>}
 */
async function open(client, image) {
  if (typeof image === "string") return (await client.platform()).openFile(image);
  const isBytes = image instanceof ArrayBuffer || ArrayBuffer.isView(image);
  const blob = isBytes ? new Blob([image]) : image;
  if (blob instanceof Blob) return blobSource(blob);
  throw new TypeError(`upload needs a path, bytes, a Blob or a stream, not ${kindOf(image)}.`);
}

/**
 * @param {import("./request.js").Request} request
 * @param {Record<string, string>} headers
 */
function withHeaders(request, headers) {
  return { ...request, headers: { ...request.headers, ...headers } };
}

/** @param {string} text */
function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}
