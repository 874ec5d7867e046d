// Uploads from streams.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { readdir, writeFile } from "node:fs/promises";
import process from "node:process";
import { PassThrough, Readable } from "node:stream";
import { connect, control, fails, mockNode, name, proxy, reply, until } from "./tools.js";

const bytes = new Uint8Array(randomBytes(150_000));
const pieceSize = 32_768;

/** It reuses its buffer, as readers of sockets do. */
async function* chunks(onRead = (/** @type {number} */ _offset) => {}) {
  const buffer = new Uint8Array(10_000);
  for (let offset = 0; offset < bytes.length; offset += buffer.length) {
    onRead(offset);
    buffer.set(bytes.subarray(offset, offset + buffer.length));
    yield buffer;
  }
}

export async function streamsOfAllKindsAreUploaded() {
  const parley = connect();
  const directory = process.env.TMPDIR = await control("directory");
  await writeFile(`${directory}/cat.png`, bytes);
  for (const size of [undefined, bytes.length]) {
    for (const stream of [chunks(), new Blob([bytes]).stream()]) {
      const id = await parley.upload(stream, { size, pieceSize });
      assert.deepEqual(await parley.download(id), bytes);
    }
    const id = await parley.upload(createReadStream(`${directory}/cat.png`), { size });
    const blob = await parley.downloadBlob(id);
    assert.deepEqual([blob.type, new Uint8Array(await blob.arrayBuffer())], ["image/png", bytes]);
    const empty = await parley.upload(Readable.from([]), { size: size && 0 });
    assert.equal((await parley.download(empty)).length, 0);
  }
  assert.deepEqual(await readdir(directory), ["cat.png"]);
}

export async function aStreamWithASizeIsSentAsItIsReadAndSurvivesALostResponse() {
  const parley = connect(proxy);
  let [safe, ahead] = [0, 0];
  const stream = chunks((offset) => ahead = Math.max(ahead, offset - safe));
  await control("lose", "Upload-Offset: 65536");
  const progress = (/** @type {number} */ done) => safe = done;
  const id = await parley.upload(stream, { size: bytes.length, pieceSize, progress });
  assert.deepEqual([await parley.download(id), await control("lost")], [bytes, 1]);
  assert.ok(ahead <= pieceSize);
}

export async function anInvalidStreamLeavesNoImage() {
  const parley = connect();
  /** @type {(stream: import("./tools.js").Json, size?: number) => Promise<string>} */
  const upload = (stream, size) => parley.upload(stream, { name, size, pieceSize });
  await fails(upload(chunks(), 150_001), "TypeError", /ended after 150000 bytes/);
  await fails(upload(chunks(), 140_000), "TypeError", /more bytes/);
  await fails(upload(chunks(), 0), "TypeError", /more bytes/);
  await fails(upload(bytes, 5), "TypeError", /has 150000 bytes/);
  for (const size of [undefined, 5]) {
    await fails(upload(Readable.from(["hello"]), size), "TypeError", /must yield bytes/);
    await fails(upload(createReadStream("/missing.png"), size), "Error", /ENOENT/);
  }
  for (const unfinished of [false, true]) {
    const { images, uploads } = await parley.call("image.list", { unfinished });
    assert.ok(!JSON.stringify(images ?? uploads).includes(name));
  }
}

export async function aCanceledUploadIsNotDeletedWhileItsLastPieceMayCompleteIt() {
  const stop = new AbortController();
  /** @type {string[]} */
  const events = [];
  const { url } = await mockNode((request, response) => {
    if (request.url === "/health") return reply(response, 200);
    events.push(request.method);
    const progress = { "Upload-Offset": 32_768, "Upload-Length": 32_769 };
    const headers = { "Tus-Resumable": "1.0.0", Location: "/images/a", ...progress };
    if (request.method !== "PATCH") return response.writeHead(201, headers).end();
    request.resume().on("end", () => stop.abort());
    response.on("close", () => events.push("closed"));
  });
  const options = { pieceSize: 32_768, signal: stop.signal };
  await fails(connect(url).upload(new Uint8Array(32_769), options), "AbortError");
  await until(() => events.includes("DELETE") && events.includes("closed"));
  assert.deepEqual(events, ["POST", "PATCH", "closed", "HEAD", "DELETE"]);
}

export async function aSignalEndsTheWaitForAStream() {
  const [stream, stop] = [new PassThrough(), new AbortController()];
  const uploading = connect().upload(stream, { signal: stop.signal });
  stream.write(bytes, () => stop.abort());
  await fails(uploading, "AbortError");
  assert.ok(stream.destroyed);
}
