// Uploads with tus 1.0, which work in pieces and can resume at any node, and the list of images.

import { checkOptions, checkUnicode, kindOf, readOptions, spelling } from "./arguments.js";
import { IMAGE_BYTES, TUS } from "./call.js";
import { AttemptError, ParleyError } from "./errors.js";
import { imageId } from "./grants.js";
import { camelCase, pages } from "./jobs.js";
import { Pace } from "./pace.js";
import { build } from "./request.js";
import { blobSource, bytesSource, isStream, openStream, readingAhead } from "./streams.js";
import { now } from "./time.js";
import { Unclaimed } from "./unclaimed.js";

/**
 * @typedef {import("./client.js").Client} Client
 * @typedef {import("./client.js").Answer} Answer
 * @typedef {import("./request.js").Request} Request
 * @typedef {import("./platform.js").Source} Source
 * @typedef {Parameters<import("./index.js").Parley["upload"]>[0]} Image
 */

const MIN_PIECE_SIZE = 32 << 10;

/**
 * @param {Client} client
 * @param {Image} image
 * @param {import("./index.js").UploadOptions} [given]
 */
export async function upload(client, image, given) {
  const options = checkOptions("upload", given);
  const { pieceSize, size, room, user, progress, signal, timeout } = options;
  checkRoom(given);
  if (user !== undefined && typeof user !== "string") {
    throw new TypeError(`user must be a string, not ${kindOf(user)}.`);
  }
  if (pieceSize !== undefined && !(Number.isInteger(pieceSize) && pieceSize >= MIN_PIECE_SIZE)) {
    throw new TypeError(`pieceSize must be ${MIN_PIECE_SIZE} bytes or more, not ${pieceSize}.`);
  }
  if (size !== undefined && !(Number.isSafeInteger(size) && size >= 0)) {
    throw new TypeError(`size must be a number of bytes, not ${kindOf(size)}.`);
  }
  const source = await (isStream(image)
    ? openStream(client, image, size, signal)
    : open(client, image));
  /** @type {Transfer | undefined} */
  let transfer;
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
    const pace = new Pace(timeout ?? client.timeout, pieceSize);
    transfer = new Transfer(client, source, pace, { signal, timeout });
    if (source.size > 0) progress?.(0, source.size);
    const created = await transfer.begin(withHeaders(request, TUS));
    const [{ header, node }, id] = [created, imageId(created)];
    if (!id) throw new ParleyError("The response to a new upload has no Location.", { node });
    let done = Number(header("upload-offset")) || 0;
    if (done > 0 || source.size === 0) progress?.(done, source.size);
    while (done < source.size) {
      done = await transfer.append(id, done);
      progress?.(done, source.size);
    }
    transfer.unclaimed.claim();
    return id;
  } catch (error) {
    const deleted = transfer?.unclaimed.giveBack();
    // A call that is canceled or has timed out does not wait.
    if (!signal?.aborted && !(error instanceof ParleyError)) await deleted;
    throw error;
  } finally {
    await source.close?.();
  }
}

/**
 * Unlike other options, `room: undefined` is an error: a failed lookup must not publish an
 * attachment as an ordinary image.
 * @param {import("./index.js").UploadOptions} [given]
 */
function checkRoom(given) {
  for (const [name, value] of Object.entries(readOptions("upload", given))) {
    if (typeof value === "string" || !spelling(name, ["room", "roomId", "parleyRoom"])) continue;
    const hint = "Await room.joined() before reading room.id, or omit room for an ordinary image.";
    throw new TypeError(`room must be the ID of a room, not ${kindOf(value)}. ${hint}`);
  }
}

/** The requests of one upload. */
class Transfer {
  #client;
  #size;
  #read;
  #pace;
  #options;
  /** @type {import("./slots.js").Call | undefined} */
  #beginning;
  /** The last piece that was sent would complete the image. */
  #isCompleting = false;

  /**
   * @param {Client} client
   * @param {Source} source
   * @param {Pace} pace
   * @param {import("./index.js").CallOptions} options
   */
  constructor(client, source, pace, options) {
    this.#client = client;
    this.#size = source.size;
    this.#read = readingAhead(source);
    this.#pace = pace;
    this.#options = options;
    /** @type {Unclaimed<Answer | number>} The answer of `begin`, and then offsets. */
    this.unclaimed = new Unclaimed(client, (results, _, policy) => {
      return this.#deleteUnfinished(results, policy);
    });
  }

  /**
   * Creates the image, with its first bytes.
   * @param {Request} request
   */
  async begin(request) {
    const piece = this.#size > 0 ? await this.#read(0, this.#pace.size) : undefined;
    const call = this.#beginning = this.#client.begin(request);
    this.unclaimed.defer(() => call?.end());
    /** @type {import("./client.js").Attempt[]} */
    const attempts = [];
    const action = this.unclaimed.guard((attempt) => {
      // The bytes may be stored, or be the cause. The response says where to continue.
      const body = attempts.some(({ sent }) => sent) ? undefined : piece;
      attempts.push(attempt);
      return this.#send(attempt, { ...request, call }, body);
    });
    const created = await this.#client.withRetries({ ...this.#options, call }, action);
    call?.end();
    return created;
  }

  /**
   * Sends a piece, and returns how many bytes of the image are then durable.
   * @param {string} id
   * @param {number} offset
   */
  async append(id, offset) {
    const client = this.#client;
    const piece = await this.#read(offset, this.#pace.size);
    const request = build("image.append", id, { uploadOffset: offset });
    let isRetry = false;
    const policy = { ...this.#options, call: client.beginOwn() };
    return client.withRetries(policy, this.unclaimed.guard(async (attempt) => {
      if (isRetry) {
        const { durable } = await getProgress(client, attempt, id);
        if (durable !== offset) return durable;
      }
      isRetry = true;
      const body = piece.subarray(0, this.#pace.size);
      const answer = await this.#send(attempt, request, body, [409, 423]);
      const durable = Number(answer.header("upload-offset"));
      if (answer.status < 300 && durable > offset) return durable;
      const cause = answer.json?.detail ?? "the node accepted no bytes";
      throw new AttemptError(cause, { keepNode: true });
    }));
  }

  /**
   * Without its ID, the caller cannot resume the upload, and it would count against the quota for a
   * day. A complete image stays, because others may have seen it.
   * @param {(Answer | number)[]} results
   * @param {import("./client.js").Policy} policy
   */
  async #deleteUnfinished(results, policy) {
    const client = this.#client;
    // The image could become complete between the lookup and the deletion. A second call follows.
    if (this.#isCompleting && this.unclaimed.isPending) return;
    // Repeating the request for an empty image would complete it.
    const call = this.#size > 0 ? this.#beginning : undefined;
    const created = results[0] ?? await this.unclaimed.repeat(call, policy);
    const id = typeof created === "object" && imageId(created);
    if (!id) return;
    const { durable } = await client.withRetries(policy, (at) => getProgress(client, at, id));
    if (durable < this.#size) await client.request(build("image.delete", id), policy, [404]);
  }

  /**
   * Makes one exchange, and adapts the size of the next piece to its outcome.
   * @param {import("./client.js").Attempt} attempt
   * @param {Request} request
   * @param {Uint8Array | undefined} body
   * @param {number[]} [expected]
   */
  async #send(attempt, request, body, expected) {
    if (!body) return this.#client.send(attempt, request, expected);
    this.#isCompleting = Number(request.headers["Upload-Offset"] ?? 0) + body.length === this.#size;
    const withBody = { ...withHeaders(request, IMAGE_BYTES), body };
    try {
      const answer = await this.#client.send(attempt, withBody, expected);
      if (answer.status < 300) this.#pace.onSuccess(body.length, now() - answer.sentAt);
      return answer;
    } catch (error) {
      // A node's own 413 is about the whole image, and is no `AttemptError`.
      if (error instanceof AttemptError && attempt.sent) {
        const isTooLarge = error.status === 413;
        if (isTooLarge || !error.refused) this.#pace.onFailure(body.length, isTooLarge);
      }
      throw error;
    }
  }
}

/**
 * @param {Client} client
 * @param {import("./client.js").Attempt} attempt
 * @param {string} id
 */
export async function getProgress(client, attempt, id) {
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
 * @param {import("./index.js").CallOptions & {owner?: string, room?: string}} given
 * @returns {AsyncGenerator<import("./index.js").ImageInfo>}
 */
export async function* listImages(client, given) {
  const { owner, room, signal, timeout } = checkOptions("images", given);
  // A loop that erases one user's images must not get those of everybody.
  if (room === undefined && typeof owner !== "string") {
    const hint = "Or give the ID of a room.";
    throw new TypeError(`owner must be a string such as "web/ann", not ${kindOf(owner)}. ${hint}`);
  }
  if (room !== undefined && (typeof room !== "string" || !room)) {
    throw new TypeError(`room must be the ID of a room, not ${room === "" ? '""' : kindOf(room)}.`);
  }
  yield* list(client, { owner, room, signal, timeout });
}

/**
 * @param {Client} client
 * @param {import("./index.js").CallOptions} [given]
 */
export async function* listAllImages(client, given) {
  const { signal, timeout } = checkOptions("allImages", given);
  yield* list(client, { signal, timeout });
}

/**
 * @param {Client} client
 * @param {import("./index.js").RouteOptions} parameters
 * @returns {AsyncGenerator<import("./index.js").ImageInfo>}
 */
async function* list(client, parameters) {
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
  await client.request(build("image.delete", id), { signal, timeout }, [404]);
}

/**
 * @param {Client} client
 * @param {Image} image
 * @returns {Promise<Source>}
 */
async function open(client, image) {
  if (typeof image === "string") return (await client.platform()).openFile(image);
  if (image instanceof ArrayBuffer || ArrayBuffer.isView(image)) return bytesSource(image);
  if (image instanceof Blob) return blobSource(image);
  throw new TypeError(`upload needs a path, bytes, a Blob or a stream, not ${kindOf(image)}.`);
}

/**
 * @param {Request} request
 * @param {Record<string, string>} headers
 */
function withHeaders(request, headers) {
  return { ...request, headers: { ...request.headers, ...headers } };
}

/** @param {string} text */
function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}
