// Completes the npm package: writes its CommonJS files and its README. npm runs this before it
// packs, and when it installs from git. The library itself runs without a build.

import fs from "node:fs";
import path from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const library = path.join(root, "clients/javascript");

/**
 * Translates the forms of `import` and `export` that the library uses, and refuses others.
 * @param {string} name
 * @param {string} source
 */
function toCommonJS(name, source) {
  /** @type {string[]} */
  const exported = [];
  const body = source
    .replace(/^import (\{[^}]*\}) from "(.*)\.js";/gm, 'const $1 = require("$2.cjs");')
    .replace(/^export \{([^}]*)\} from "(.*)\.js";/gm, (_, names, file) => {
      exported.push(...names.match(/\w+/g));
      return `const {${names}} = require("${file}.cjs");`;
    })
    .replace(/^export ((?:async function\*?|function|class|const) (\w+))/gm, (_, code, symbol) => {
      exported.push(symbol);
      return code;
    })
    // Jest has no import(). A dot follows those in JSDoc types.
    .replace(/\bimport\("(\.\/[\w-]+)\.js"\)(?!\.)/g, 'require("$1.cjs")')
    .replace(/\bawait import\(/g, "require(");
  const left = body.match(/^(import|export)\b.*/m);
  if (left) throw new Error(`${name}: cannot translate ${left[0]}`);
  return `"use strict";\n${body}\nmodule.exports = { ${exported.join(", ")} };\n`;
}

function writeCommonJS() {
  const folder = path.join(library, "commonjs");
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder);
  for (const name of fs.readdirSync(library)) {
    if (!name.endsWith(".js")) continue;
    const text = toCommonJS(name, fs.readFileSync(path.join(library, name), "utf8"));
    fs.writeFileSync(path.join(folder, name.replace(/js$/, "cjs")), text);
  }
  fs.copyFileSync(path.join(library, "index.d.ts"), path.join(folder, "index.d.cts"));
}

/**
 * npm packs the README beside package.json, which in the repository is the server's. So that one
 * is replaced, but only in the temporary clone that npm makes in its cache, never in a checkout.
 */
function writeReadme() {
  const [readme, cache] = [path.join(root, "README.md"), process.env.npm_config_cache];
  const isClone = cache && fs.existsSync(cache) &&
    root.startsWith(path.join(fs.realpathSync(cache), "_cacache", path.sep));
  if (fs.existsSync(readme) && !isClone) return;
  const text = fs.readFileSync(path.join(library, "README.md"), "utf8")
    .replace(/\[([^\]]*)\]\(\.\.\/\.\.\/([^)]*)\)/g, "$1 (`$2` in Parley's repository)")
    .replace(/\]\(([\w.]+)\)/g, "](clients/javascript/$1)");
  fs.writeFileSync(readme, text);
}

writeCommonJS();
writeReadme();
