// Converts what a handler has thrown, which can be any value, into the fields of a nack. Errors are
// recognized by symbols, because a program may have both the ESM and the CommonJS library.

import { stringifyJSON } from "./json.js";

/** @typedef {import("./index.js").Json} Json */

/** A node keeps this many bytes. */
const MAX_ERROR_LENGTH = 2048;
const MAX_TRACE_LENGTH = 8192;
/** How many of the errors that are nested in one another are named, and how many are examined. */
const MAX_NAMED_ERRORS = 8;
const MAX_ERRORS = 10_000;

/** @param {unknown} error */
export function errorFields(error) {
  const errors = walk(error, (each) => [...members(each), read(each, "cause")], MAX_NAMED_ERRORS);
  const stacks = errors.map(stackOf).filter(Boolean);
  const isFinal = walk(error, members).some((each) => read(each, Symbol.for("parley.permanent")));
  return {
    error: join(errors.map(print), "; caused by ", MAX_ERROR_LENGTH),
    trace: join(stacks, "\nCaused by: ", MAX_TRACE_LENGTH) || undefined,
    final: isFinal || undefined,
  };
}

/**
 * The longest delay that was asked for, unless something has also failed.
 * @param {unknown} error
 */
export function postponement(error) {
  const delays = walk(error, members).filter((each) => members(each).length === 0)
    .map((each) => read(each, Symbol.for("parley.postpone")));
  return delays.length > 0 && delays.every(Number.isFinite) ? Math.max(...delays) : undefined;
}

/**
 * The error and those in it, outermost first. They may form a cycle.
 * @param {unknown} error
 * @param {(error: unknown) => unknown[]} nested
 */
function walk(error, nested, limit = MAX_ERRORS) {
  const found = new Set([error]);
  for (const each of found) {
    for (const inner of nested(each)) if (inner && found.size < limit) found.add(inner);
  }
  return [...found];
}

/**
 * The errors of an `AggregateError` or a `SuppressedError`.
 * @param {unknown} error
 * @returns {unknown[]}
 */
function members(error) {
  const [errors, suppressed] = [read(error, "errors"), read(error, "suppressed")];
  return Array.isArray(errors) ? errors : suppressed ? [read(error, "error"), suppressed] : [];
}

/**
 * @param {Json} value
 * @param {string | symbol} key
 */
function read(value, key) {
  try {
    return value?.[key];
  } catch {
    return undefined;
  }
}

/** @param {unknown} error */
function print(error) {
  try {
    const isPlain = typeof error === "object" && String(error) === "[object Object]";
    return String(isPlain ? stringifyJSON(error) : error);
  } catch {
    return "The handler threw a value that cannot be printed.";
  }
}

/**
 * A stack may start with the message, and a long one must not displace the frames.
 * @param {unknown} error
 */
function stackOf(error) {
  const [stack, message] = [read(error, "stack"), read(error, "message")];
  if (typeof stack !== "string") return "";
  return typeof message === "string" ? stack.replace(message, () => message.slice(0, 300)) : stack;
}

/**
 * @param {string[]} texts Each gets an equal share of `length`.
 * @param {string} separator
 * @param {number} length
 */
function join(texts, separator, length) {
  return texts.map((text) => text.slice(0, length / texts.length)).join(separator)
    .replace(/\p{Surrogate}/gu, "\uFFFD");
}
