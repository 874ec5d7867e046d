// Human-readable formatting. A missing value is shown as a dash.

/** @typedef {number | null | undefined} Value */

/** @param {number} value */
const short = (value) => value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });

/** @param {Value} value */
export const number = (value) => (typeof value === "number" ? short(value) : "–");

/**
 * @param {number} count
 * @param {string} one
 */
export const pluralize = (count, one, many = `${one}s`) =>
  `${number(count)} ${count === 1 ? one : many}`;

/** @param {Value} count */
export function bytes(count) {
  if (typeof count !== "number") return "–";
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, count)) / 10));
  return `${short(count / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** @param {Value} seconds */
export function duration(seconds) {
  if (typeof seconds !== "number") return "–";
  if (seconds < 0.001) return `${Number((seconds * 1000).toFixed(2))} ms`;
  if (seconds < 1) return `${short(seconds * 1000)} ms`;
  if (seconds < 120) return `${short(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

/**
 * In the browser's time zone.
 * @param {string} time
 */
export const localTime = (time) =>
  new Date(time).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });

/**
 * What a muted or banned user is told, or "" if the restriction has neither an end nor a reason.
 * @param {string} [end]
 * @param {string} [reason]
 */
export const restrictionTerms = (end, reason) =>
  [end && `Until ${localTime(end)}.`, reason && `Reason: ${reason}`].filter(Boolean).join(" ");

/**
 * Quotes a string as one shell word.
 * @param {string} text
 */
export const shellQuote = (text) =>
  /^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
