// The browser platform: fetch and WebSocket.

import { AttemptError, describe } from "./errors.js";
import { blobSource } from "./streams.js";
import { Scope } from "./time.js";

/** A page cannot see how much of a body is sent. One up to this size is assumed to be gone. */
const SMALL_BODY = 64 << 10;

/** @returns {import("./platform.js").Platform} */
export function create() {
  return {
    ownerPrefix: "browser-",
    processName: "browser",

    async exchange(attempt, { method, path, headers, bytes }) {
      // A page cannot half-close a connection.
      const mustClose = attempt.wait > 0 || (bytes?.length ?? 0) > SMALL_BODY;
      const scope = new Scope(attempt.signal, mustClose ? attempt.abandoned : undefined);
      const request = new Request(attempt.node + path, {
        method,
        headers,
        body: bytes,
        signal: scope.signal,
        cache: "no-store",
        redirect: "manual",
      });
      // A page cannot distinguish a refused connection from a lost response.
      attempt.sent = true;
      try {
        const response = await fetch(request);
        return {
          status: response.status,
          header: (name) => response.headers.get(name) ?? undefined,
          bytes: new Uint8Array(await response.arrayBuffer()),
        };
      } catch (error) {
        throw new AttemptError(`the node is down or rejects this origin (${describe(error)})`);
      }
    },

    connect({ node }, events) {
      const socket = new WebSocket(`${node.replace(/^http/, "ws")}/`);
      socket.onopen = events.open;
      socket.onmessage = ({ data }) => events.message(data);
      socket.onclose = ({ code }) => events.close(`the connection ended with code ${code}`, code);
      return socket;
    },

    // A timer would be throttled in a hidden tab.
    defer: (action) => queueMicrotask(action),

    openFile() {
      throw new TypeError("A page cannot open a path. Pass a File or a Blob to upload.");
    },

    createFile() {
      throw new TypeError("A page cannot write to a path. Pass a WritableStream to downloadTo.");
    },

    readText: () => Promise.reject(new TypeError("A page cannot read a file.")),

    async spool(next) {
      // Browsers spill large Blobs to disk.
      const parts = [];
      for (let chunk; (chunk = await next());) parts.push(new Blob([chunk]));
      return blobSource(new Blob(parts));
    },

    close() {},
  };
}
