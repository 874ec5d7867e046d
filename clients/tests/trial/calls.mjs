// Makes the calls that history_trial.py asks for, concurrently, with one client.

import process from "node:process";
import { createInterface } from "node:readline";
import { Parley, ParleyError } from "parley-client";

/** @typedef {import("parley-client").Json} Json */

const parley = new Parley();
/** @type {Json} For each caller, its lock and the function that releases it. */
const holds = {};

/** @type {Record<string, (command: Json) => Promise<unknown>>} */
const calls = {
  async "value.get"({ key }) {
    const entry = await parley.cache.entry(key);
    return entry && { value: entry.data, version: entry.version };
  },
  async "value.set"({ key, value, if_version: version }) {
    return { version: await parley.cache.set(key, value, { version }) };
  },
  "value.delete": async ({ key }) => void await parley.cache.delete(key),
  "value.increment": async ({ key }) => ({ value: await parley.cache.increment(key) }),
  async "register.get"({ key }) {
    const found = await parley.registers.get(key);
    return found && { value: Number(found.value), version: found.version };
  },
  async "register.set"({ key, value, if_version: version }) {
    return { version: await parley.registers.set(key, `${value}`, { version }) };
  },
  "lock.acquire": ({ caller, key, wait }) =>
    new Promise((resolve, reject) => {
      /** @type {Promise<unknown>} */
      const block = parley.lock(key, { wait }, (lock) =>
        new Promise((leave) => {
          holds[caller] = { lock, leave, block };
          resolve({ fence: lock.fence });
        }));
      block.catch(reject);
    }),
  async "lock.commit"({ caller, register, value }) {
    const write = parley.operation("register.set", register, { body: { value: `${value}` } });
    const [{ version }] = await holds[caller].lock.commit([write]);
    return { version };
  },
  async "lock.release"({ caller }) {
    holds[caller].leave();
    await holds[caller].block;
  },
};

/** @param {Json} command */
async function answer(command) {
  let response;
  try {
    response = { result: await calls[command.do](command) };
  } catch (error) {
    if (!(error instanceof ParleyError)) throw error;
    response = { error: error.name, detail: error.message };
  }
  console.log(JSON.stringify({ caller: command.caller, ...response }));
}

for await (const line of createInterface({ input: process.stdin })) answer(JSON.parse(line));
