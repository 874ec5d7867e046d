// Idempotency keys. The cluster remembers only the latest sequence number of a slot, so a process
// costs it one key per concurrent call, however many calls it makes.

import { uniqueId } from "./request.js";

/** @type {{name: string, sequence: number}[]} */
const free = [];

/** Returns a key for one call and its retries. Always release it when the call ends. */
export function takeKey() {
  const slot = free.pop() ?? { name: uniqueId(), sequence: 0 };
  slot.sequence += 1;
  return { key: `parley-slot/${slot.name}/${slot.sequence}`, release: () => void free.push(slot) };
}
