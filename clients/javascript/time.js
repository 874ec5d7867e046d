// Clocks, timers and cancellation. All durations are in seconds.

export function now() {
  return performance.now() / 1000;
}

/**
 * @param {number} seconds
 * @param {() => void} action
 * @returns {() => void} cancels it
 */
export function after(seconds, action) {
  // Beyond 2^31 ms (24 days), a timer would fire immediately.
  const timer = setTimeout(action, Math.min(Math.max(0, seconds * 1000), 2 ** 31 - 1));
  return () => clearTimeout(timer);
}

/** @param {number} failures The number of earlier backoffs. */
export function backoff(failures) {
  return Math.min(2, 0.1 * 2 ** failures * (1 + Math.random()));
}

/**
 * @param {string} name
 * @param {number} value
 */
export function checkSeconds(name, value) {
  if (typeof value === "number" && value >= 0) return value;
  throw new TypeError(`${name} must be a number of seconds, not ${value}.`);
}

/** @type {WeakMap<AbortSignal, Set<() => void>>} */
const actionsOf = new WeakMap();

/**
 * Runs `action` when `signal` is aborted, or immediately if it already is. All actions share one
 * listener per signal, because Node.js warns about more than ten.
 * @param {AbortSignal | undefined} signal
 * @param {() => void} action
 * @returns {() => void} cancels it
 */
export function onAbort(signal, action) {
  if (signal?.aborted) action();
  if (!signal || signal.aborted) return () => {};
  const actions = actionsOf.get(signal) ?? new Set();
  if (!actionsOf.has(signal)) {
    actionsOf.set(signal, actions);
    signal.addEventListener("abort", () => actions.forEach((each) => each()), { once: true });
  }
  actions.add(action);
  return () => void actions.delete(action);
}

/**
 * An abort signal that follows its parents. Always abort it when done, to free its timers. Unlike
 * one from `AbortSignal.any`, it runs cleanups, and then detaches from parents that outlive it.
 */
export class Scope {
  #controller = new AbortController();
  signal = this.#controller.signal;
  /** @type {(() => void)[]} */
  #cleanups = [];

  /** @param {(AbortSignal | undefined)[]} parents */
  constructor(...parents) {
    for (const parent of parents) this.defer(onAbort(parent, () => this.abort(parent?.reason)));
  }

  /** @param {() => void} cleanup */
  defer(cleanup) {
    if (this.signal.aborted) cleanup();
    else this.#cleanups.push(cleanup);
  }

  /** @param {unknown} [reason] The default avoids capturing the stack trace of a new error. */
  abort(reason = "ended") {
    this.#controller.abort(reason);
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }
}

/**
 * Waits for `promise`, but throws the reason of `signal` if that comes first.
 * @template T
 * @param {T | Promise<T>} promise
 * @param {AbortSignal | undefined} signal
 * @returns {Promise<T>}
 */
export function race(promise, signal) {
  return new Promise((resolve, reject) => {
    const cancel = onAbort(signal, () => reject(signal?.reason));
    Promise.resolve(promise).then(resolve, reject).finally(cancel);
  });
}

/**
 * Returns early if one of the signals is aborted.
 * @param {number} seconds
 * @param {(AbortSignal | undefined)[]} signals
 * @returns {Promise<void>}
 */
export function sleep(seconds, ...signals) {
  const scope = new Scope(...signals);
  scope.defer(after(seconds, () => scope.abort()));
  return new Promise((resolve) => scope.defer(resolve));
}

/** Lets tasks wait for a condition. Call `notify` when it may have changed. */
export class Condition {
  /** @type {Set<() => void>} */
  #waiters = new Set();

  notify() {
    for (const wake of this.#waiters) wake();
  }

  /**
   * Returns early if `signal` is aborted.
   * @param {() => unknown} isMet
   * @param {AbortSignal} [signal]
   */
  async until(isMet, signal) {
    while (!isMet() && !signal?.aborted) {
      const scope = new Scope(signal);
      const wake = () => scope.abort();
      this.#waiters.add(wake);
      await new Promise((resolve) => scope.defer(() => resolve(this.#waiters.delete(wake))));
    }
  }
}

/** A counting semaphore. Waiters are served in FIFO order. */
export class Semaphore {
  #free;
  /** @type {Set<Scope>} */
  #waiting = new Set();

  /** @param {number} permits */
  constructor(permits) {
    this.#free = permits;
  }

  /**
   * True if the caller got a permit and must `release` it. False on timeout or abort.
   * @param {number} seconds
   * @param {(AbortSignal | undefined)[]} signals
   */
  async acquire(seconds, ...signals) {
    if (this.#free > 0) {
      this.#free -= 1;
      return true;
    }
    const scope = new Scope(...signals);
    scope.defer(after(seconds, () => scope.abort()));
    this.#waiting.add(scope);
    await new Promise((resolve) => scope.defer(() => resolve(this.#waiting.delete(scope))));
    return scope.signal.reason === this;
  }

  release() {
    const [next] = this.#waiting;
    if (next) next.abort(this);
    else this.#free += 1;
  }
}
