// Validates arguments, so that nothing is silently ignored or altered.

import { stringifyJSON } from "./json.js";

/** @typedef {(message: string, error: unknown) => void} Log */

const CALL = ["signal", "timeout"];
const AS_USER = [...CALL, "user"];
const JOB = ["priority", "attempts", "group", "keep", "timeLimit", "backoff"];
const SEND_MANY = [...CALL, ...JOB, "delay", "at", "limit", "traceparent"];
const SEND = [...SEND_MANY, "dedup", "key", "replace", "idempotencyKey"];

/** The options of each method. */
const OPTIONS = {
  "new Parley": ["token", "reuseToken", "timeout", "shuffle", "batching", "ca", "log"],
  "cache.get": CALL,
  "cache.getMany": CALL,
  "cache.entry": CALL,
  "cache.set": [...CALL, "ttl", "version", "evictable", "keepTtl", "ifExists"],
  "cache.setMany": [...CALL, "ttl", "evictable"],
  "cache.touch": CALL,
  "cache.delete": [...CALL, "version"],
  "cache.deleteMany": CALL,
  "cache.deletePrefix": CALL,
  "cache.keys": CALL,
  "cache.increment": [...CALL, "by", "ttl", "ifExists"],
  "cache.load": [...CALL, "ttl", "evictable"],
  "cache.watch": CALL,
  "cache.watchPrefix": CALL,
  "registers.get": CALL,
  "registers.set": [...CALL, "version"],
  "registers.delete": [...CALL, "version"],
  "registers.items": CALL,
  "registers.watch": CALL,
  "registers.watchPrefix": CALL,
  "batch": CALL,
  "commit": CALL,
  "lock": [...CALL, "ttl", "wait", "shared", "keep"],
  "send": SEND,
  "submit": SEND,
  "sendMany": SEND_MANY,
  "work": [...CALL, "concurrency", "lease", "grace", "hangTimeout"],
  "job.commit": [...CALL, "result"],
  "job": [...CALL, "wait"],
  "jobs": [...CALL, "state"],
  "cancel": CALL,
  "jobByKey": CALL,
  "cancelByKey": CALL,
  "retry": CALL,
  "pause": CALL,
  "resume": CALL,
  "setRateLimit": [...CALL, "per"],
  "schedules.set": [
    ...CALL, ...JOB, "cron", "timezone", "every", "missed", "startAt", "endAt", "paused", "overlap",
  ],
  "schedules.get": CALL,
  "schedules.list": CALL,
  "schedules.delete": CALL,
  "sources.set": [
    ...CALL, "events", "priority", "attempts", "keep", "timeLimit", "backoff", "limit",
  ],
  "sources.get": CALL,
  "sources.list": CALL,
  "sources.delete": CALL,
  "room": [
    ...CALL, "user", "watch", "since", "epoch", "history", "create", "description", "onChange",
    "position", "revision", "roomChanges",
  ],
  "room.joined": CALL,
  "room.send": [...CALL, "data", "markRead"],
  "room.edit": [...CALL, "data"],
  "room.deleteMessage": CALL,
  "room.history": [...CALL, "before", "after", "limit"],
  "room.markRead": CALL,
  "room.signal": CALL,
  "room.delete": CALL,
  "rooms": [...CALL, "user", "stale"],
  "chat.createRoom": [...CALL, "creator", "description", "data", "private", "users", "roles"],
  "chat.updateRoom": [...AS_USER, "description", "data"],
  "chat.findRoom": AS_USER,
  "chat.rooms": AS_USER,
  "chat.inbox": [...CALL, "prefix", "listed", "limit", "after"],
  "chat.badgeCounts": [...CALL, "prefix"],
  "chat.liveInbox": [...CALL, "prefix", "onChange"],
  "inbox.ready": CALL,
  "chat.getRoom": AS_USER,
  "chat.deleteRoom": AS_USER,
  "chat.closeRoom": CALL,
  "chat.reopenRoom": CALL,
  "chat.members": AS_USER,
  "chat.users": AS_USER,
  "chat.roles": AS_USER,
  "chat.addUser": [...CALL, "role"],
  "chat.removeUser": CALL,
  "chat.subscribe": CALL,
  "chat.unsubscribe": CALL,
  "chat.subscribers": CALL,
  "chat.mute": [...CALL, "duration", "reason"],
  "chat.ban": [...CALL, "duration", "reason"],
  "chat.unrestrict": CALL,
  "chat.restrictions": CALL,
  "chat.restrictedUsers": CALL,
  "chat.publish": [...CALL, "data", "markRead", "clientMessageId"],
  "chat.message": AS_USER,
  "chat.history": [...AS_USER, "before", "after", "limit", "epoch"],
  "chat.edit": [...AS_USER, "data", "epoch"],
  "chat.deleteMessage": [...AS_USER, "epoch"],
  "chat.markRead": [...CALL, "epoch"],
  "chat.signal": CALL,
  "chat.signalUser": CALL,
  "chat.signals": [...CALL, "readPositions", "onChange"],
  "signals.listening": CALL,
  "upload": [...CALL, "name", "room", "user", "size", "progress", "pieceSize"],
  "download": CALL,
  "downloadTo": [...CALL, "progress"],
  "allImages": CALL,
  "images": [...CALL, "owner", "room"],
  "deleteImage": CALL,
};

const FLAGS = [
  "shuffle", "batching", "shared", "create", "watch", "private", "stale", "paused", "markRead",
  "readPositions", "roomChanges", "listed", "reuseToken", "evictable", "keepTtl", "ifExists",
];
/** These may be functions. `data` and `result` are checked when they are encoded. */
const ANY_VALUE = ["token", "log", "onChange", "progress", "data", "result"];
/** With nothing stored yet, `parseInt` gives NaN for these, and a room starts at the beginning. */
const POSITIONS = ["since", "epoch", "revision", "history"];

/** @type {WeakMap<Log, Set<string>>} */
const warned = new WeakMap();

/**
 * Logs a harmless mistake once.
 * @param {Log} log
 * @param {string} message
 */
export function warnOnce(log, message) {
  const seen = warned.get(log) ?? new Set();
  if (seen.has(message) || seen.size >= 100) return;
  warned.set(log, seen.add(message));
  log(`Parley: ${message}`, new TypeError(message));
}

/**
 * Returns the options under their documented names. Throws if one is unknown.
 * @template {object} T
 * @param {keyof typeof OPTIONS} method
 * @param {T | undefined} options
 * @returns {Partial<T>}
 */
export function checkOptions(method, options) {
  const known = OPTIONS[method];
  /** @type {Record<string, unknown>} */
  const checked = {};
  for (const [given, value] of Object.entries(readOptions(method, options, known))) {
    // `username` is the name of `user` in the HTTP API.
    const name = spelling(normalize(given) === "username" ? "user" : given, known);
    if (value === undefined) continue;
    if (!name) throw unknownOption(method, given, known);
    if (name in checked && checked[name] !== value) throw new TypeError(`${name} has two values.`);
    if (!(method === "room" && POSITIONS.includes(name))) checkValue(name, value);
    checked[name] = value;
  }
  return /** @type {Partial<T>} */ (checked);
}

/**
 * Returns a plain copy. Unlike `{...options}`, it has the options that are inherited, such as the
 * getters of a class.
 * @template {object} T
 * @param {string} method
 * @param {T | undefined} options
 * @param {string[]} [known] For the error.
 * @returns {Partial<T>}
 */
export function readOptions(method, options, known) {
  if (options === undefined || options === null) return {};
  if (!isRecord(options)) {
    const message = `The options of ${method} must be an object, not ${kindOf(options)}.`;
    throw new TypeError(known ? `${message} ${listOf(known)}` : message);
  }
  const copy = { ...options };
  let parent = options;
  while ((parent = Object.getPrototypeOf(parent)) && parent !== Object.prototype) {
    for (const name of Object.getOwnPropertyNames(parent)) {
      // An object from another realm inherits this one from another `Object.prototype`.
      if (name === "__proto__") continue;
      const value = Reflect.get(options, name);
      // A method of the class is an option only if that option takes a function.
      if (typeof value !== "function" || ANY_VALUE.includes(name)) Reflect.set(copy, name, value);
    }
  }
  return copy;
}

/**
 * The error suggests the nearest known name, unless more than half of it differs.
 * @param {string} method
 * @param {string} name
 * @param {string[]} known
 */
export function unknownOption(method, name, known) {
  const distances = known.map((each) => editDistance(normalize(name), normalize(each)));
  const least = Math.min(...distances);
  const nearest = known[distances.indexOf(least)];
  const isNear = nearest !== undefined && 2 * least <= Math.max(name.length, nearest.length);
  const suggestion = isNear ? ` Did you mean "${nearest}"?` : "";
  return new TypeError(`${method} has no option "${name}".${suggestion} ${listOf(known)}`);
}

/** @param {string[]} known */
function listOf(known) {
  return known.length > 0 ? `Its options are: ${known.join(", ")}.` : "It has none.";
}

/**
 * The Levenshtein distance.
 * @param {string} a
 * @param {string} b
 */
function editDistance(a, b) {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) {
      next.push(Math.min(row[j] + Number(a[i] !== b[j]), row[j + 1] + 1, next[j] + 1));
    }
    row = next;
  }
  return row[b.length];
}

/**
 * The known name that differs from this one only in case and separators, if any.
 * @param {string} name
 * @param {string[]} known
 */
export function spelling(name, known) {
  if (known.includes(name)) return name;
  const plain = normalize(name);
  return known.find((each) => normalize(each) === plain);
}

/** @param {string} name */
function normalize(name) {
  return name.replace(/[-_. ]/g, "").toLowerCase();
}

/**
 * @param {string} name
 * @param {unknown} value
 */
function checkValue(name, value) {
  if (FLAGS.includes(name) && typeof value === "string") {
    throw new TypeError(`${name} must be true or false, not the string "${value}".`);
  }
  // A flag would take these for true or false, and JSON would leave them out.
  const isLost = Number.isNaN(value) || typeof value === "function" || value instanceof Promise;
  if (isLost && !ANY_VALUE.includes(name)) {
    throw new TypeError(`${name} must not be ${kindOf(value)}.`);
  }
  if (name === "signal" && value !== null && !("aborted" in Object(value))) {
    throw new TypeError(`signal must be an AbortSignal, not ${kindOf(value)}.`);
  }
}

/**
 * The body of a generator function would run later, without holding the lock or the job.
 * @param {string} method
 * @param {unknown} value
 */
export function checkFunction(method, value) {
  if (typeof value !== "function") throw new TypeError(`${method} needs a function to run.`);
  if (tagOf(value).endsWith("GeneratorFunction")) {
    throw new TypeError(`${method} cannot run a generator function. Use an async function.`);
  }
}

/**
 * @param {string} what
 * @param {string} text
 */
export function checkUnicode(what, text) {
  if (!/\p{Surrogate}/u.test(text)) return text;
  throw new TypeError(`${what} has half a character (a lone surrogate), such as a cut emoji.`);
}

/**
 * Like `stringifyJSON`, but throws for values that it would drop or replace. It still honors
 * `toJSON`, and omits `undefined` properties.
 * @param {unknown} root
 * @param {(value: unknown, holder: object) => void} [visit] Sees each value, and may throw.
 */
export function toJSON(root, visit) {
  return stringifyJSON(root, {
    check(key, value, holder) {
      visit?.(value, holder);
      checkUnicode("A key", key);
      if (typeof value === "string") return checkUnicode(`The value of "${key}"`, value);
      const isInvalidDate = value === null && tagOf(holder[key]) === "Date";
      if (isInvalidDate || !isRepresentable(value, Array.isArray(holder))) {
        const what = isInvalidDate ? "an invalid Date" : kindOf(value);
        throw new TypeError(`JSON cannot represent ${what}${key && ` (at "${key}")`}.`);
      }
    },
  });
}

/**
 * @param {unknown} value
 * @param {boolean} isElement
 */
function isRepresentable(value, isElement) {
  if (value === undefined) return !isElement;
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value === "boolean" || typeof value === "bigint") return true;
  return value === null || Array.isArray(value) || isRecord(value);
}

/**
 * True for an object whose properties are its content, unlike a `Map`, a `Promise` or an array.
 * @param {unknown} value
 */
function isRecord(value) {
  if (typeof value !== "object" || value === null) return false;
  const tag = tagOf(value);
  if (tag === "Object") return true;
  const isBuiltIn = ["Array", "Error", "Promise", "AbortSignal"].includes(tag);
  return !isBuiltIn && !ArrayBuffer.isView(value) && Object.keys(value).length > 0;
}

/**
 * Returns a tag such as "Map". Unlike `instanceof`, this works across realms.
 * @param {unknown} value
 */
function tagOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** @param {unknown} value */
export function kindOf(value) {
  if (value === undefined || value === null || typeof value === "number") return String(value);
  return `a value of type ${tagOf(value)}`;
}
