// Helpers for the cases. test_javascript.py owns the nodes and a proxy in front of the first one.

import assert from "node:assert/strict";
import { createServer } from "node:http";
import { connect as dial, createServer as createTcpServer } from "node:net";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Parley } from "../../javascript/index.js";

/** @typedef {import("../../javascript/index.js").Json} Json */

/** @type {string[]} */
export const urls = process.env.PARLEY_HTTP_NODES.split(",");
/** @type {string} */
export const proxy = process.env.PROXY_URL;
/** The name of the case, for its locks, queues and keys. */
export const name = `js-${process.argv[3]}`;
/** @type {Json[]} The errors that clients have logged. */
export const logged = [];
/** @type {(() => unknown)[]} */
const cleanups = [];
const input = createInterface({ input: process.stdin });
const replies = input[Symbol.asyncIterator]();

export async function finish() {
  input.close();
  for (const cleanup of cleanups) await cleanup();
}

/**
 * @param {string | string[]} [nodes]
 * @param {import("../../javascript/index.js").ParleyOptions} [options]
 */
export function connect(nodes, options) {
  const log = (/** @type {string} */ _, /** @type {unknown} */ error) => logged.push(error);
  const parley = new Parley(nodes, { shuffle: false, log, ...options });
  cleanups.push(() => parley.close());
  return parley;
}

/**
 * Sends a command to the Python side, such as `control("kill", 2)`.
 * @param {unknown[]} words
 */
export async function control(...words) {
  console.log(JSON.stringify(words));
  return JSON.parse((await replies.next()).value);
}

/**
 * Waits for a true result. The Python side enforces the timeout.
 * @param {() => unknown} condition
 */
export async function until(condition) {
  while (!await condition()) await sleep(20);
}

/** @param {AbortSignal} signal */
export function aborted(signal) {
  return until(() => signal.aborted);
}

/**
 * Checks that a promise fails with an error of this name, and returns the error.
 * @param {Promise<unknown>} promise
 * @param {string} kind
 * @param {RegExp} [message]
 * @returns {Promise<Json>}
 */
export async function fails(promise, kind, message = /./) {
  await assert.rejects(promise, { name: kind, message });
  return promise.catch((error) => error);
}

/**
 * The next messages of a room. Unlike `break` in a loop, it leaves the room open.
 * @param {import("../../javascript/index.js").Room} room
 * @param {number} count
 * @returns {Promise<import("../../javascript/index.js").Message[]>}
 */
export async function receive(room, count) {
  const iterator = room[Symbol.asyncIterator]();
  const messages = [];
  while (messages.length < count) messages.push((await iterator.next()).value);
  return messages;
}

/**
 * The rooms of an inbox with their unread counts, such as "a 1, b 0", without `${name}/`.
 * @param {import("../../javascript/index.js").LiveInbox} inbox
 */
export function summary({ rooms }) {
  return rooms.map((room) => `${room.name.replace(`${name}/`, "")} ${room.unreadCount}`).join(", ");
}

/**
 * Returns the address of a proxy that changes or delays what the first node sends.
 * @param {(bytes: string) => string | Promise<string>} rewrite
 */
export async function rewritingProxy(rewrite) {
  const server = createTcpServer(async (/** @type {Json} */ client) => {
    const node = dial(Number(new URL(urls[0]).port), "127.0.0.1").setEncoding("latin1");
    client.on("error", () => node.destroy()).on("close", () => node.destroy()).pipe(node);
    try {
      for await (const bytes of node) client.write(await rewrite(bytes), "latin1");
    } catch {
      // Either side has closed the connection.
    }
    client.destroy();
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve).unref());
  return `127.0.0.1:${server.address().port}`;
}

/**
 * A mock node, for responses that real nodes rarely send.
 * @param {(request: Json, response: Json) => void} handler
 */
export async function mockNode(handler) {
  const server = createServer(handler);
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const close = () => {
    server.close();
    server.closeAllConnections();
  };
  cleanups.push(close);
  return { url: `http://127.0.0.1:${server.address().port}`, server, close };
}

/**
 * Passes a request on to the first node.
 * @param {{method: string, url: string, headers: Record<string, string>}} request
 * @param {string | undefined} body
 * @param {AbortSignal} [signal]
 */
export async function forward({ method, url, headers: all }, body, signal) {
  const headers = Object.entries(all).filter(([name]) => /^(idempotency|parley|if)-/.test(name));
  const answer = await fetch(urls[0] + url, { method, headers, body, signal });
  const type = answer.headers.get("content-type") ?? "";
  return { status: answer.status, headers: { "Content-Type": type }, body: await answer.text() };
}

/**
 * Responds in the format that a node uses.
 * @param {Json} response
 * @param {number} status
 * @param {object} [json]
 * @param {object} [headers]
 */
export function reply(response, status, json = {}, headers = {}) {
  const type = status < 400 ? "application/json" : "application/problem+json";
  const body = status < 400 ? json : { title: `Status ${status}`, ...json };
  response.writeHead(status, { "Content-Type": type, ...headers }).end(JSON.stringify(body));
}
