// Uses each service from a browser, and returns what it saw.

import { Parley } from "../../javascript/index.js";

/** @param {{nodes: string[], token: string}} cluster */
export async function visit({ nodes, token }) {
  const parley = new Parley(nodes, { token: () => token, shuffle: false });
  const version = await parley.cache.set("page/1", "茶", { version: 0 });
  const conflict = await parley.cache.set("page/1", 2, { version: version + 1 }).catch(String);
  await parley.lock("page", ({ commit }) => {
    return commit([parley.operation("queue.send", "page", { body: { n: 1 } })]);
  });
  let job;
  const stop = new AbortController();
  await parley.work("page", ({ data }) => (job = data, stop.abort()), { signal: stop.signal });

  const room = parley.room("page", { user: "ann", create: true });
  await room.send("hello");
  const received = (await room[Symbol.asyncIterator]().next()).value.content;
  const file = new File(["GIF89a".repeat(20_000)], "a.gif");
  const attachment = await parley.upload(file, { pieceSize: 32_768, room: room.id });
  const image = await parley.downloadBlob(attachment);
  const streamed = await Promise.all([undefined, file.size].map(async (size) => {
    const id = await parley.upload(file.stream(), { size });
    return await (await parley.downloadBlob(id)).text() === await file.text();
  }));
  /** @type {Uint8Array[]} */
  const pieces = [];
  const sink = new WritableStream({ write: (piece) => void pieces.push(piece) });
  const { length } = await parley.downloadTo(attachment, sink);
  streamed.push(length === file.size && await new Blob(pieces).text() === await file.text());
  const seen = {
    isSecureContext,
    node: parley.node,
    value: await parley.cache.get("page/1"),
    conflict: String(conflict).split(":")[0],
    job,
    received,
    name: (await parley.downloadFile(attachment)).name,
    image: [image.type, await image.text() === await file.text()],
    streamed,
  };
  await parley.close();
  return seen;
}

/**
 * Chats and uploads without tokens.
 * @param {{nodes: string[], name: string}} cluster
 */
export async function visitOpenNodes({ nodes, name }) {
  const parley = new Parley(nodes, { shuffle: false });
  const room = parley.room(name, { user: "ann", create: true });
  const { readSequence } = await room.markRead(await room.send("hello"));
  const { revision } = await room.deleteMessage(1);
  await room.delete();
  const id = await parley.upload(new Blob(["GIF89a"]));
  const image = await (await parley.downloadBlob(id)).text();
  await parley.deleteImage(id);
  const deleted = await parley.download(id).catch((error) => error.status);
  await parley.close();
  return { readSequence, revision, image, deleted };
}
