// Validates arguments, so that nothing is silently ignored or altered.

/** @typedef {(message: string, error: unknown) => void} Log */

const CALL = ["signal", "timeout"];
const AS_USER = [...CALL, "user"];

/** The options of each method. */
const OPTIONS = {
  "new Parley": ["token", "reuseToken", "timeout", "shuffle", "batching", "ca", "log"],
  "cache.get": CALL,
  "cache.getMany": CALL,
  "cache.entry": CALL,
  "cache.set": [...CALL, "ttl", "version"],
  "cache.delete": [...CALL, "version"],
  "cache.increment": [...CALL, "by", "ttl"],
  "cache.load": [...CALL, "ttl"],
  "registers.get": CALL,
  "registers.set": [...CALL, "version"],
  "batch": CALL,
  "commit": CALL,
  "lock": [...CALL, "ttl", "wait", "shared", "keep"],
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
    ...CALL, "cron", "timezone", "every", "missed", "startAt", "endAt", "paused", "overlap",
    "priority", "attempts", "group", "keep", "timeLimit", "backoff",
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

/** No option can make these methods harmful, so they only warn. */
const READS = [
  "cache.get", "cache.getMany", "cache.entry", "registers.get", "room.joined", "rooms", "download",
];

/**
 * These refuse every unknown option. Without its `tz`, a schedule would run at the wrong time, and
 * without its `username`, a chat request would have a moderator's power. `allImages` would ignore
 * a filter.
 */
const STRICT =
  /^((schedules|sources)\.set|cache\.increment|setRateLimit|room\.edit|chat\..*|allImages)$/;

/**
 * An option name with one of these words may change a call's meaning. Nodes have a similar list.
 */
const SIGNIFICANT = new Set([
  // Conditions
  ..."if unless only when condition expect expected cas nx xx fence idempotency dryrun".split(" "),
  ..."version revision etag overwrite exclusive mode".split(" "),
  // Times, also as Redis clients name them
  ..."ttl exp expire expires expiry expiration expireat expiresat lifetime lease delay".split(" "),
  ..."until deadline timeout wait after before duration age visibility seconds secs".split(" "),
  ..."millis ms minutes hours days ex px exat pxat keepttl".split(" "),
  // Deliveries
  ..."ack attempts retries retry dedup priority limit max".split(" "),
  // Who may download an upload
  "roomid",
  // Where the client connects, and as whom
  ..."host port url urls nodes prefix namespace token auth password tls ssl cert".split(" "),
]);

/**
 * The names under which the API knows a restriction, normalized. They are refused in the methods
 * that they could be meant to restrict, also inside an option such as `headers` or `metadata`.
 * @type {[names: RegExp, methods: RegExp][]}
 */
const RESTRICTIONS = [
  [/^(ifmatch|ifnonematch|idempotencykey|locktoken)$/, /./],
  [/^(room|roomid|roomname|parleyroom|uploadmetadata|private)$/, /^upload$/],
  [/^readonly$/, /^(new Parley|room)$/],
];

/** The properties of a lock or a job, which callers pass as options for the sake of `signal`. */
const LEASE_PROPERTIES = [
  "fence", "lost", "commit", "id", "data", "deliveries", "attempts", "group", "key", "schedule",
  "scheduledAt", "change", "messages", "progress",
];

/** Prefixes of names that only describe the caller, such as `clientVersion`. */
const CALLER_PREFIXES = [
  "api", "app", "application", "browser", "client", "library", "schema", "sdk",
];
const FLAGS = [
  "shuffle", "batching", "shared", "create", "watch", "private", "stale", "paused", "markRead",
  "readPositions", "roomChanges", "listed", "reuseToken",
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
 * Throws if an unknown option could change the meaning of the call, and warns about the others.
 * @template {object} T
 * @param {keyof typeof OPTIONS} method
 * @param {T | undefined} options
 * @param {Log} log
 * @returns {Partial<T>}
 */
export function checkOptions(method, options, log) {
  const known = OPTIONS[method];
  const hint = `Its options are: ${known.join(", ")}.`;
  const isRead = READS.includes(method);
  // `rooms("ann")` must not list the rooms of everybody.
  const isUser = known.includes("user") && typeof options === "string";
  if (isRead && options !== undefined && !isRecord(options) && !isUser) {
    warnOnce(log, `${method} ignores options that are not an object. ${hint}`);
    return {};
  }
  /** @type {Record<string, unknown>} */
  const checked = readOptions(method, options, known, hint);
  if (method !== "new Parley" && typeof checked.commit === "function") {
    warnOnce(log, `${method} takes only the signal of a lock or job. Use commit for the rest.`);
    for (const name of LEASE_PROPERTIES) delete checked[name];
  }
  for (const [name, value] of Object.entries(checked)) {
    if (value === undefined) continue;
    if (known.includes(name)) {
      if (!(method === "room" && POSITIONS.includes(name))) checkValue(name, value);
      continue;
    }
    const mayMatter = isSignificant(name, known) || isRestriction(method, name, value, checked);
    if (STRICT.test(method) || (!isRead && mayMatter)) {
      throw new TypeError(`${method} has no option "${name}". ${hint}`);
    }
    // Without its `username`, a list or a watch would have a moderator's power.
    const meant = spelling(normalize(name) === "username" ? "user" : name, known);
    if (meant && checked[meant] === undefined) checkValue(meant, checked[meant] = value);
    else warnOnce(log, `${method} ignores the option "${name}". ${hint}`);
  }
  return /** @type {Partial<T>} */ (checked);
}

/**
 * Returns a plain copy. Unlike `{...options}`, it has the known options that are inherited, such as
 * the getters of a class.
 * @template {object} T
 * @param {string} method
 * @param {T | undefined} options
 * @param {string[]} known
 * @returns {Partial<T>}
 */
export function readOptions(method, options, known, hint = "") {
  if (options === undefined || options === null) return {};
  if (!isRecord(options)) {
    const message = `The options of ${method} must be an object, not ${kindOf(options)}. ${hint}`;
    throw new TypeError(message.trim());
  }
  const copy = { ...options };
  let parent = options;
  while ((parent = Object.getPrototypeOf(parent)) && parent !== Object.prototype) {
    for (const name of Object.getOwnPropertyNames(parent)) {
      if (!spelling(name, known)) continue;
      const value = Reflect.get(options, name);
      // A method of the class is an option only if that option takes a function.
      if (typeof value !== "function" || ANY_VALUE.includes(name)) Reflect.set(copy, name, value);
    }
  }
  return copy;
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

/**
 * The first option that is set and has one of these names, in any spelling.
 * @param {object} options
 * @param {string[]} names
 */
export function findOption(options, names) {
  return Object.entries(options).find(([name, value]) => {
    return isSet(value) && spelling(name, names);
  })?.[0];
}

/** @param {unknown} value */
function isSet(value) {
  return value !== undefined && value !== null && value !== false;
}

/** @param {string} name */
function normalize(name) {
  return name.replace(/[-_. ]/g, "").toLowerCase();
}

/**
 * @param {string} method
 * @param {string} name An unknown option.
 * @param {unknown} value
 * @param {Record<string, unknown>} options
 */
function isRestriction(method, name, value, options) {
  // The upload is an attachment anyway.
  if (!isSet(value) || (method === "upload" && options.room)) return false;
  const isMap = ["Headers", "Map"].includes(tagOf(value));
  const entries = isMap ? [...Object(value)] : isRecord(value) ? Object.entries(Object(value)) : [];
  const inner = entries.filter((entry) => entry[1] !== false).map((entry) => entry[0]);
  const given = [name, ...inner].map((each) => normalize(String(each)));
  return RESTRICTIONS.some(([names, methods]) => {
    return methods.test(method) && given.some((each) => names.test(each));
  });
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
 * @param {string} name
 * @param {string[]} known
 */
function isSignificant(name, known) {
  const words = name.replace(/([a-z\d])([A-Z])/g, "$1 $2").toLowerCase().split(/[-_. ]+/);
  const plain = words.join("");
  if (known.some((option) => isMisspelling(plain, option.toLowerCase()))) return true;
  if (words.length > 1 && CALLER_PREFIXES.includes(words[0])) return false;
  return [plain, ...words].some((word) => SIGNIFICANT.has(word));
}

/**
 * True if the two differ by at most one letter, or by one swap of adjacent letters.
 * @param {string} a
 * @param {string} b
 */
function isMisspelling(a, b) {
  let same = 0;
  while (same < a.length && a[same] === b[same]) same++;
  const [x, y] = [a.slice(same), b.slice(same)];
  return x.slice(1) === y.slice(1) || x.slice(1) === y || x === y.slice(1) ||
    x === y.charAt(1) + y.charAt(0) + y.slice(2);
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
 * Like `JSON.stringify`, but throws for values that it would drop or replace. It still honors
 * `toJSON`, and omits `undefined` properties.
 * @param {unknown} root
 * @param {(value: unknown, holder: object) => void} [visit] Sees each value, and may throw.
 */
export function toJSON(root, visit) {
  return JSON.stringify(root, function (key, value) {
    visit?.(value, this);
    checkUnicode("A key", key);
    if (typeof value === "string") return checkUnicode(`The value of "${key}"`, value);
    const isInvalidDate = value === null && tagOf(this[key]) === "Date";
    if (isInvalidDate || !isRepresentable(value, Array.isArray(this))) {
      const what = isInvalidDate ? "an invalid Date" : kindOf(value);
      throw new TypeError(`JSON cannot represent ${what}${key && ` (at "${key}")`}.`);
    }
    return value;
  });
}

/**
 * @param {unknown} value
 * @param {boolean} isElement
 */
function isRepresentable(value, isElement) {
  if (value === undefined) return !isElement;
  if (typeof value === "number") return Number.isFinite(value);
  return value === null || typeof value === "boolean" || Array.isArray(value) || isRecord(value);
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
