// A WebSocket client (RFC 6455) for Node.js. Text messages only.
//
// Node.js has a `WebSocket` only from version 22 on, and Debian 12 has version 18. The standard API
// also takes neither a CA nor an IP address for a host name, and hides the progress of a long
// message, which would make a node on a slow link seem silent.

import { describe } from "./errors.js";
import { concat } from "./request.js";

/** @typedef {import("./node.js").Untyped} Untyped */

const [CONTINUATION, TEXT, CLOSE, PING, PONG] = [0, 1, 8, 9, 10];
/** The longest message from a node is a list of rooms, at about 1 MB. */
const MAX_MESSAGE_SIZE = 16 << 20;

/**
 * @param {(options: object) => Untyped} begin Starts the HTTP request.
 * @param {Untyped} crypto
 * @param {import("./platform.js").SocketEvents} events
 * @returns {import("./platform.js").Socket}
 */
export function connect(begin, crypto, events) {
  const key = crypto.randomBytes(16).toString("base64");
  const accept = crypto.createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`);
  const request = begin({
    headers: {
      "Connection": "Upgrade",
      "Upgrade": "websocket",
      "Sec-WebSocket-Key": key,
      "Sec-WebSocket-Version": "13",
    },
  });
  /** @type {Untyped} */
  let socket;
  /** @type {(opcode: number, payload: Uint8Array) => void} */
  const write = (opcode, payload) => socket.write(frame(opcode, payload, crypto.randomBytes(4)));
  /** @param {unknown} error */
  const fail = (error) => events.close(describe(error));

  request.on("error", fail);
  request.on("response", (/** @type {Untyped} */ response) => {
    fail(`the WebSocket was refused with status ${response.statusCode}`);
  });
  request.on("upgrade", (/** @type {Untyped[]} */ ...[response, upgraded, head]) => {
    socket = upgraded.setNoDelay();
    socket.on("error", fail).on("close", () => fail("the connection ended"));
    if (response.headers["sec-websocket-accept"] !== accept.digest("base64")) {
      return fail("the WebSocket handshake response is invalid");
    }
    const read = reader(events, (payload) => write(PONG, payload));
    socket.on("data", read);
    events.open();
    read(head);
  });
  request.end();

  return {
    send: (text) => write(TEXT, new TextEncoder().encode(text)),
    close() {
      // Do not wait for the node's close frame: a paused node sends none.
      if (socket?.writable) write(CLOSE, Uint8Array.of(1000 >> 8, 1000 & 255));
      (socket ?? request).destroy();
    },
  };
}

/**
 * @param {number} opcode
 * @param {Uint8Array} payload
 * @param {Uint8Array} mask
 */
function frame(opcode, payload, mask) {
  const { length } = payload;
  const start = length < 126 ? 2 : length < 65536 ? 4 : 10;
  const bytes = new Uint8Array(start + 4 + length);
  const view = new DataView(bytes.buffer);
  bytes[0] = 0x80 | opcode;
  bytes[1] = 0x80 | (start === 2 ? length : start === 4 ? 126 : 127);
  if (start === 4) view.setUint16(2, length);
  if (start === 10) view.setUint32(6, length);
  bytes.set(mask, start);
  bytes.set(payload.map((byte, index) => byte ^ mask[index % 4]), start + 4);
  return bytes;
}

/**
 * Returns a function that parses the bytes from the node, however they are split.
 * @param {import("./platform.js").SocketEvents} events
 * @param {(payload: Uint8Array) => void} pong
 * @returns {(part: Uint8Array) => void}
 */
export function reader(events, pong) {
  const decoder = new TextDecoder();
  let rest = new Uint8Array();
  let text = "";
  return (part) => {
    events.progress?.();
    rest = concat([rest, part]);
    while (rest.length >= 2) {
      const view = new DataView(rest.buffer, rest.byteOffset);
      const [isLast, opcode, short] = [rest[0] >= 0x80, rest[0] & 0x7f, rest[1]];
      const start = short < 126 ? 2 : short === 126 ? 4 : 10;
      if (rest.length < start) return;
      const length = start === 2
        ? short
        : start === 4
        ? view.getUint16(2)
        : Number(view.getBigUint64(2));
      if (short > 127 || text.length + length > MAX_MESSAGE_SIZE) {
        return events.close("a WebSocket frame is masked or too long");
      }
      if (rest.length < start + length) return;
      const payload = rest.subarray(start, start + length);
      rest = rest.subarray(start + length);
      if (opcode === TEXT || opcode === CONTINUATION) {
        text += decoder.decode(payload, { stream: !isLast });
        if (!isLast) continue;
        events.message(text);
        text = "";
      } else if (opcode === PING) {
        pong(payload);
      } else if (opcode !== PONG) {
        const code = opcode === CLOSE && length >= 2 ? view.getUint16(start) : 1005;
        return events.close(`the connection ended with code ${code}`, code);
      }
    }
  };
}
