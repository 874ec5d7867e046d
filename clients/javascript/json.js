// JSON that keeps integers exact. One that a number would round is a `BigInt`.

/**
 * Begins a string that stands in for a number, because `JSON` cannot read or write the digits of
 * one before Node.js 21. No data contains it, since it is random and never leaves this file.
 */
const MARK = `~${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}~`;
const MARKED = new RegExp(`"${MARK}([^"]*)"`, "g");
/** The least integer that a number may round, 2^53, has 16 digits. */
const MANY_DIGITS = /\d{16}/;
/** A string, or a number. The group has the integer part if nothing follows it. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d+)(?![\d.eE])|[-\d][-+\d.eE]*/g;

/**
 * Like `JSON.parse`, but an integer beyond `Number.MAX_SAFE_INTEGER` becomes a `BigInt`.
 * @param {string} text
 * @returns {import("./index.js").Json}
 */
export function parseJSON(text) {
  // This always runs first, since `TOKEN` is right only for valid JSON.
  const rounded = JSON.parse(text);
  if (!MANY_DIGITS.test(text)) return rounded;
  const marked = text.replace(TOKEN, (token, integer) => {
    return integer && !Number.isSafeInteger(Number(integer)) ? `"${MARK}${integer}"` : token;
  });
  if (marked.length === text.length) return rounded;
  return JSON.parse(marked, (_, value) => {
    const isMarked = typeof value === "string" && value.startsWith(MARK);
    return isMarked ? BigInt(value.slice(MARK.length)) : value;
  });
}

/**
 * Like `JSON.stringify`, but writes a `BigInt` as an integer. A number of that size gets an
 * exponent, so that it is read back as a number, and nobody takes its rounded digits for exact.
 * @param {unknown} root
 * @param {object} options
 * @param {(key: string, value: unknown, holder: import("./index.js").Json) => void} [options.check]
 *   Sees each value, and may throw.
 * @param {number} [options.indent]
 */
export function stringifyJSON(root, { check, indent } = {}) {
  let hasMarks = false;
  const text = JSON.stringify(root, function (key, value) {
    check?.(key, value, this);
    const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
    if (!isRounded && typeof value !== "bigint") return value;
    hasMarks = true;
    return MARK + (isRounded ? value.toExponential() : value);
  }, indent);
  return hasMarks ? text.replace(MARKED, "$1") : text;
}
