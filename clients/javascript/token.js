// A client's token: from the option, from PARLEY_ACCESS, or from the file that PARLEY_ACCESS names.

import { kindOf } from "./arguments.js";
import { AttemptError, describe, ParleyError } from "./errors.js";
import { getEnv } from "./platform.js";
import { now } from "./time.js";

/** Mounted secrets rotate, so a file is read again after this many seconds. */
const FILE_MAX_AGE = 1;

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

  /**
   * @param {import("./index.js").ParleyOptions["token"]} option
   * @param {() => Promise<import("./platform.js").Platform>} platform
   */
  constructor(option, platform) {
    const isOption = option !== undefined && option !== null;
    const setting = isOption ? "" : unquote(getEnv("PARLEY_ACCESS") ?? "");
    this.#given = option ?? setting;
    this.#origin = isOption ? "The option token" : "PARLEY_ACCESS";
    this.#platform = platform;
    if (/^[/@]/.test(setting)) this.#path = setting.replace(/^@/, "");
    /** Fetching again may return a different token. */
    this.canChange = this.#path !== undefined || typeof option === "function";
  }

  /** @returns {Promise<string | undefined>} */
  async get() {
    if (this.#path !== undefined) {
      if (!this.#reading || now() - this.#reading.at >= FILE_MAX_AGE) {
        this.#reading = { text: this.#read(this.#path), at: now() };
      }
      return this.#reading.text;
    }
    if (typeof this.#given !== "function") return clean(this.#given, this.#origin);
    let result;
    try {
      result = await this.#given();
    } catch (error) {
      // A brief outage of the token backend must not stop workers and rooms.
      throw new AttemptError(`the token function failed: ${describe(error)}`, { keepNode: true });
    }
    return clean(result ?? "", "The result of the token function");
  }

  /** Called when the token was refused. */
  invalidate() {
    this.#reading = undefined;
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
      this.invalidate();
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
