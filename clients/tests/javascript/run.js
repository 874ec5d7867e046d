// Runs one case: node run.js FILE CASE. The process must exit by itself, with no timer or
// socket left open.

import process from "node:process";
import { finish } from "./tools.js";

process.on("warning", (/** @type {Error} */ warning) => {
  throw warning;
});
const [file, name] = process.argv.slice(2);
await (await import(`./${file}`))[name]();
await finish();
