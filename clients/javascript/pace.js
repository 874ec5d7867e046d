// Chooses how many bytes of an upload one request carries.

const FIRST_SIZE = 1 << 20;
const MIN_SIZE = 64 << 10;
const MAX_SIZE = 8 << 20;

/**
 * Large requests save round trips, but each one must end well within the timeout. Sizes are powers
 * of two, so that they fill the pieces of 1 MiB in which a node stores an image.
 */
export class Pace {
  #isFixed;
  #timeout;
  #limit = MAX_SIZE;

  /**
   * @param {number} timeout
   * @param {number | undefined} fixedSize
   */
  constructor(timeout, fixedSize) {
    this.size = fixedSize ?? FIRST_SIZE;
    this.#isFixed = fixedSize !== undefined;
    this.#timeout = timeout;
  }

  /**
   * @param {number} count
   * @param {number} seconds
   */
  onSuccess(count, seconds) {
    if (this.#isFixed) return;
    const rate = count / Math.max(seconds, 1e-6);
    // Between these two bounds the size stays, so that a slow disk does not shrink it.
    if (seconds > this.#timeout / 4) {
      this.size = Math.min(this.size, roundDown(rate * this.#timeout / 4));
    } else {
      const fitting = roundDown(rate * Math.min(2, this.#timeout / 8));
      this.size = Math.max(this.size, Math.min(fitting, this.#limit));
    }
  }

  /**
   * A proxy may just close the connection of a large request, so any failure counts.
   * @param {number} count
   * @param {boolean} isTooLarge
   */
  onFailure(count, isTooLarge) {
    if (this.#isFixed || count <= MIN_SIZE) return;
    const smaller = roundDown(count - 1);
    this.size = Math.min(smaller, FIRST_SIZE);
    this.#limit = isTooLarge ? this.size : Math.min(this.#limit, Math.max(smaller, FIRST_SIZE));
  }
}

/** @param {number} count */
function roundDown(count) {
  return 2 ** Math.floor(Math.log2(Math.max(count, MIN_SIZE)));
}
