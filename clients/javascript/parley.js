// The public API, documented in index.d.ts.

import { checkOptions, readOptions } from "./arguments.js";
import { batch, call } from "./call.js";
import { createChat } from "./chat.js";
import { Client } from "./client.js";
import { download, downloadTo } from "./downloads.js";
import { deleteImage, listAllImages, listImages, upload } from "./images.js";
import {
  cancel, cancelByKey, configure, createSchedules, createSources, listJobs, lookUp, lookUpByKey,
  rateLimit, send,
} from "./jobs.js";
import { parseJSON } from "./json.js";
import { withLock } from "./lock.js";
import { sendMany } from "./many.js";
import { build, isBytes, toBatchOperation } from "./request.js";
import { Room } from "./room.js";
import { listRooms } from "./room-list.js";
import { version } from "./routes.js";
import { createCache, createRegisters } from "./values.js";
import { Worker } from "./worker.js";

/**
 * @typedef {import("./index.js").CallOptions} CallOptions
 * @typedef {import("./index.js").LockOptions} LockOptions
 * @typedef {import("./index.js").Operation} Operation
 * @typedef {import("./index.js").RouteOptions} RouteOptions
 */

export class Parley {
  version = version;
  #client;

  /**
   * @param {string | readonly string[]} [nodes]
   * @param {import("./index.js").ParleyOptions} options
   */
  constructor(nodes, options = {}) {
    this.#client = new Client(nodes, options);
    this.cache = createCache(this.#client);
    this.chat = createChat(this.#client);
    this.registers = createRegisters(this.#client);
    this.schedules = createSchedules(this.#client);
    this.sources = createSources(this.#client);
  }

  get node() {
    return this.#client.nodes.current;
  }

  /** @returns {readonly string[]} */
  get nodes() {
    return this.#client.nodes.list;
  }

  set nodes(nodes) {
    this.#client.nodes.replace(nodes);
  }

  /**
   * @param {string} id
   * @param {string | RouteOptions} [name]
   * @param {RouteOptions} options
   */
  call(id, name, options = {}) {
    return typeof name === "object" && name !== null
      ? call(this.#client, id, undefined, name)
      : call(this.#client, id, name ?? undefined, options);
  }

  /**
   * @param {string} id
   * @param {string} [name]
   * @param {import("./index.js").RouteParameters} [parameters]
   * @returns {Operation}
   */
  operation(id, name, parameters) {
    const operation = toBatchOperation(build(id, name, readOptions("operation", parameters)));
    // Bytes hold encoded JSON, as for `call`. Inside a batch they would become {"0": 123, ...}.
    if (isBytes(operation.body)) {
      operation.body = parseJSON(new TextDecoder().decode(operation.body));
    }
    return operation;
  }

  /**
   * @param {readonly Operation[]} operations
   * @param {CallOptions} options
   */
  async batch(operations, options = {}) {
    return await batch(this.#client, operations, checkOptions("batch", options));
  }

  /**
   * @template T
   * @param {string} name
   * @param {LockOptions | ((lock: import("./index.js").Lock) => T)} first
   * @param {LockOptions | ((lock: import("./index.js").Lock) => T)} [second]
   */
  lock(name, first, second) {
    const [body, options] = typeof first === "function" ? [first, second] : [second, first];
    if (typeof body !== "function" || typeof options === "function") {
      return Promise.reject(new TypeError("lock needs one function to run."));
    }
    return this.#client.track(withLock(this.#client, name, body, options));
  }

  /**
   * @param {string} queue
   * @param {object} data
   * @param {import("./index.js").SendOptions} options
   * @returns {Promise<string>}
   */
  async send(queue, data, options = {}) {
    return (await send(this.#client, queue, data, options, "send")).id;
  }

  /**
   * @param {string} queue
   * @param {object} data
   * @param {import("./index.js").SendOptions} options
   */
  submit(queue, data, options = {}) {
    return send(this.#client, queue, data, options, "submit");
  }

  /**
   * @param {string} queue
   * @param {Iterable<object>} items
   * @param {import("./index.js").SendManyOptions} [options]
   */
  sendMany(queue, items, options) {
    return sendMany(this.#client, queue, items, options);
  }

  /**
   * @param {string} queue
   * @param {string} id
   * @param {CallOptions & {wait?: number}} [options]
   */
  job(queue, id, options) {
    return lookUp(this.#client, queue, id, options);
  }

  /**
   * @param {string} queue
   * @param {string} key
   * @param {CallOptions} [options]
   */
  jobByKey(queue, key, options) {
    return lookUpByKey(this.#client, queue, key, options);
  }

  /**
   * @param {string} queue
   * @param {import("./index.js").JobsOptions} [options]
   */
  jobs(queue, options) {
    return listJobs(this.#client, queue, options);
  }

  /**
   * @param {string} queue
   * @param {string} id
   * @param {CallOptions} [options]
   */
  cancel(queue, id, options) {
    return cancel(this.#client, queue, id, options);
  }

  /**
   * @param {string} queue
   * @param {string} key
   * @param {CallOptions} [options]
   */
  cancelByKey(queue, key, options) {
    return cancelByKey(this.#client, queue, key, options);
  }

  /**
   * @param {string} queue
   * @param {string} id
   * @param {CallOptions} [options]
   */
  async retry(queue, id, options) {
    const { signal, timeout } = checkOptions("retry", options);
    await call(this.#client, "queue.retry", queue, { id, signal, timeout });
  }

  /**
   * @param {string} queue
   * @param {CallOptions} [options]
   */
  async pause(queue, options) {
    await configure(this.#client, queue, { paused: true }, checkOptions("pause", options));
  }

  /**
   * @param {string} queue
   * @param {CallOptions} [options]
   */
  async resume(queue, options) {
    await configure(this.#client, queue, { paused: false }, checkOptions("resume", options));
  }

  /**
   * @param {string} queue
   * @param {number | null} rate
   * @param {CallOptions & {per?: number}} [options]
   */
  async setRateLimit(queue, rate, options) {
    const { per = 1, ...others } = checkOptions("setRateLimit", options);
    await configure(this.#client, queue, rateLimit(rate, per), others);
  }

  /**
   * @param {string} queue
   * @param {(job: import("./index.js").Job) => unknown} handler
   * @param {import("./index.js").WorkOptions} options
   */
  async work(queue, handler, options = {}) {
    await this.#client.trackWorker(new Worker(this.#client, queue, handler, options).run());
  }

  /**
   * @param {string} name
   * @param {import("./index.js").RoomOptions} options
   */
  room(name, options) {
    return new Room(this.#client, name, options);
  }

  /** @param {CallOptions & {stale?: boolean, user?: string}} options */
  async rooms(options = {}) {
    return await listRooms(this.#client, checkOptions("rooms", options));
  }

  /**
   * @param {import("./images.js").Image} image
   * @param {import("./index.js").UploadOptions} options
   */
  upload(image, options = {}) {
    return upload(this.#client, image, options);
  }

  /**
   * @param {string} id
   * @param {CallOptions} options
   */
  async download(id, options = {}) {
    return (await this.downloadFile(id, options)).content;
  }

  /**
   * @param {string} id
   * @param {CallOptions} options
   */
  async downloadFile(id, options = {}) {
    return await download(this.#client, id, checkOptions("download", options));
  }

  /**
   * @param {string} id
   * @param {CallOptions} options
   */
  async downloadBlob(id, options = {}) {
    const { content, type } = await this.downloadFile(id, options);
    return new Blob([content], { type });
  }

  /**
   * @param {string} id
   * @param {string | WritableStream<Uint8Array>} target
   * @param {import("./index.js").DownloadOptions} options
   */
  downloadTo(id, target, options = {}) {
    return downloadTo(this.#client, id, target, options);
  }

  /** @param {CallOptions} options */
  allImages(options = {}) {
    return listAllImages(this.#client, options);
  }

  /** @param {CallOptions & {owner?: string, room?: string}} options */
  images(options) {
    return listImages(this.#client, options);
  }

  /**
   * @param {string} id
   * @param {CallOptions} options
   */
  async deleteImage(id, options = {}) {
    await deleteImage(this.#client, id, checkOptions("deleteImage", options));
  }

  close() {
    return this.#client.close();
  }
}
