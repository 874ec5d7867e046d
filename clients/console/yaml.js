// Reads the subset of YAML that OpenAPI.swift writes: indented mappings and lists, folded text
// (`>-`), comment lines, and values on one line, whose strings are plain or quoted as in JSON.

/** @typedef {{indent: number, text: string}} Line */

const ENTRY = /^("[^"]*"|[^\s"{[]\S*):(?: (.*))?$/;
/** A quoted string, a punctuation mark, or a plain scalar. */
const TOKEN = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"][^{}[\],:"]*/g;

/**
 * @param {string} text
 * @returns {any}
 */
export function parseYAML(text) {
  const lines = text.split("\n")
    .filter((line) => !/^\s*(#|$)/.test(line))
    .map((line) => ({ indent: line.search(/\S/), text: line.trim() }));
  return block(lines);
}

/**
 * @param {Line[]} lines
 * @returns {unknown}
 */
function block(lines) {
  /** @type {Line[][]} Each line of the outermost level, with the indented lines below it. */
  const groups = [];
  for (const line of lines) {
    if (line.indent > lines[0].indent) groups[groups.length - 1].push(line);
    else groups.push([line]);
  }
  if (lines.length === 0) return null;
  return lines[0].text.startsWith("- ") ? groups.map(item) : Object.fromEntries(groups.map(entry));
}

/** @param {Line[]} lines */
function item([first, ...rest]) {
  const text = first.text.slice(2);
  return ENTRY.test(text) ? block([{ indent: first.indent + 2, text }, ...rest]) : inline(text);
}

/** @param {Line[]} lines */
function entry([first, ...rest]) {
  const [, key, value] = first.text.match(ENTRY) ?? fail(first.text);
  if (value === ">-") return [scalar(key), rest.map(({ text }) => text).join(" ")];
  return [scalar(key), value ? inline(value) : block(rest)];
}

/** @param {string} text */
function inline(text) {
  if (!/^[{[]/.test(text)) return scalar(text);
  const tokens = text.match(TOKEN) ?? [];
  let position = 0;
  const next = () => tokens[position++] ?? fail(text);

  /** @returns {unknown} */
  function value() {
    const token = next();
    if (token === "[") return until("]", value);
    if (token !== "{") return scalar(token.trimEnd());
    return Object.fromEntries(until("}", () => [value(), next() === ":" ? value() : fail(text)]));
  }

  /**
   * @template T
   * @param {string} end
   * @param {() => T} read
   */
  function until(end, read) {
    const items = [];
    while (tokens[position] !== end) {
      items.push(read());
      if (tokens[position] === ",") position++;
    }
    position++;
    return items;
  }

  return value();
}

/** @param {string} text */
const scalar = (text) =>
  /^(".*"|-?\d+(\.\d+)?(e[+-]?\d+)?|true|false|null)$/s.test(text) ? JSON.parse(text) : text;

/**
 * @param {string} text
 * @returns {never}
 */
function fail(text) {
  throw new Error(`Unexpected YAML: ${text.slice(0, 80)}`);
}
