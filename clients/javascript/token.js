// A client's token: from the option, from PARLEY_ACCESS, or from the file that PARLEY_ACCESS names.

import { kindOf } from "./arguments.js";
import { AttemptError, describe, ParleyError } from "./errors.js";
import { getEnv } from "./platform.js";
import { now, Scope, sleep } from "./time.js";

/** Mounted secrets rotate, so a file is read again after this many seconds. */
const FILE_MAX_AGE = 1;
/** A call of the token function is shared for this many seconds. After that, it may have hung. */
const SHARING_TIME = 5;

export class Token {
  #given;
  #origin;
  #platform;
  /** @type {string | undefined} */
  #path;
  /** @type {{text: Promise<string | undefined>, at: number} | undefined} */
  #reading;
  /** @type {string | undefined} */
  #lastGood;
  #isReused;
  /** The function's last token, while it is reused. */
  #kept = "";
  /** @type {{text: Promise<string>, at: number} | undefined} */
  #fetching;
  /** @type {{token: string, told?: Promise<void>} | undefined} The last refusal. */
  #refusal;

  /**
   * @param {import("./index.js").ParleyOptions["token"]} option
   * @param {() => Promise<import("./platform.js").Platform>} platform
   * @param {boolean} [isReused]
   */
  constructor(option, platform, isReused) {
    const isOption = option !== undefined && option !== null;
    const setting = isOption ? "" : unquote(getEnv("PARLEY_ACCESS") ?? "");
    this.#given = option ?? setting;
    this.#origin = isOption ? "The option token" : "PARLEY_ACCESS";
    this.#platform = platform;
    this.#isReused = isReused;
    if (/^[/@]/.test(setting)) this.#path = setting.replace(/^@/, "");
    /** Fetching again may return a different token. */
    this.canChange = this.#path !== undefined || typeof option === "function";
  }

  /**
   * @param {string} [expiring] A token to replace. Other calls can go on using it meanwhile.
   * @returns {Promise<string | undefined>}
   */
  async get(expiring) {
    if (this.#path !== undefined) {
      if (!this.#reading || now() - this.#reading.at >= FILE_MAX_AGE) {
        this.#reading = { text: this.#read(this.#path), at: now() };
      }
      return this.#reading.text;
    }
    if (typeof this.#given !== "function") return clean(this.#given, this.#origin);
    if (!this.#isReused) return await this.#fetch();
    if (this.#kept && this.#kept !== expiring) return this.#kept;
    if (!this.#fetching || now() - this.#fetching.at >= SHARING_TIME) {
      const text = this.#fetch().then((token) => this.#kept = token);
      this.#fetching = { text: text.finally(() => this.#fetching = undefined), at: now() };
    }
    return this.#fetching.text;
  }

  /** @param {string | undefined} token A late refusal must not discard its successor. */
  onRefused(token) {
    this.#reading = undefined;
    if (token === this.#kept) this.#kept = "";
    if (token && token !== this.#refusal?.token) this.#refusal = { token };
  }

  async #fetch() {
    const refusal = this.#refusal;
    const token = await this.#call();
    if (token !== refusal?.token) return token;
    await (refusal.told ??= this.#tell());
    if (this.#refusal === refusal) this.#refusal = undefined;
    return await this.#call();
  }

  /**
   * Tells a function that has returned a refused token to clear its cache. The outcome is ignored,
   * because its parameter may mean something else, as in `(user = "ann") => ...`.
   */
  async #tell() {
    const done = new Scope();
    this.#call(true).catch(() => {}).then(() => done.abort());
    await sleep(SHARING_TIME, done.signal);
  }

  /** @param {boolean[]} values */
  async #call(...values) {
    let result;
    try {
      result = await /** @type {Function} */ (this.#given)(...values);
    } catch (error) {
      // A brief outage of the token backend must not stop workers and rooms.
      throw new AttemptError(`the token function failed: ${describe(error)}`, { keepNode: true });
    }
    return clean(result ?? "", "The result of the token function");
  }

  /** @param {string} path */
  async #read(path) {
    const origin = `The file ${path} of PARLEY_ACCESS`;
    try {
      const text = await (await this.#platform()).readText(path).catch((error) => {
        throw new ParleyError(`${origin} cannot be read: ${describe(error)}`);
      });
      const token = clean(text.replace(/\s+/g, " "), origin);
      if (!token) throw new ParleyError(`${origin} is empty.`);
      if (token.includes(" ")) {
        throw new ParleyError(`${origin} must contain only the token, but has whitespace.`);
      }
      return this.#lastGood = token;
    } catch (error) {
      // The file may be in the middle of being replaced.
      if (this.#lastGood) return this.#lastGood;
      this.#reading = undefined;
      throw error;
    }
  }
}

/**
 * Strips whitespace, quotes and `Bearer` from a token. Errors never contain the token.
 * @param {unknown} text
 * @param {string} origin
 */
function clean(text, origin) {
  if (typeof text !== "string") {
    throw new TypeError(`${origin} must be a string, not ${kindOf(text)}.`);
  }
  const token = unquote(unquote(text).replace(/^(authorization:\s*)?(bearer\s+)?/i, ""));
  if (/^[ -~]*$/.test(token)) return token;
  throw new ParleyError(
    `${origin} has a line break or another character that is not printable ASCII.`,
  );
}

/** @param {string} text `trim` also removes a byte order mark. */
function unquote(text) {
  return text.trim().replace(/^(["'])(.*)\1$/s, "$2").trim();
}
