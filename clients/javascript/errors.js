// The public error types, and the internal `AttemptError`.

export class ParleyError extends Error {
  name = "ParleyError";
  /** @type {(string | ParleyError | undefined)[] | undefined} Set by `sendMany`. */
  results;

  /**
   * @param {string} detail
   * @param {{status?: number, node?: string, answer?: import("./index.js").Json}} details
   */
  constructor(detail, { status, node, answer } = {}) {
    super(node ? `${detail} (at ${node})` : detail);
    this.detail = detail;
    this.status = status;
    this.node = node;
    this.answer = answer;
    const problem = answer?.answer ?? answer;
    this.reason = problem?.cause;
    if (problem?.restricted_at) {
      this.restrictedAt = problem.restricted_at;
      this.restrictedUntil = problem.restricted_until;
      this.restrictionReason = problem.restriction_reason;
    }
  }
}

// The names are spelled out because minifiers rename classes.
export class Unavailable extends ParleyError {
  name = "Unavailable";
}
export class OutcomeUnknown extends ParleyError {
  name = "OutcomeUnknown";
}
export class Conflict extends ParleyError {
  name = "Conflict";
}
export class Locked extends ParleyError {
  name = "Locked";
}
export class LeaseLost extends ParleyError {
  name = "LeaseLost";
}
export class Full extends ParleyError {
  name = "Full";
}

/** A handler throws this if a retry cannot help. */
export class PermanentError extends Error {
  name = "PermanentError";

  get [Symbol.for("parley.permanent")]() {
    return true;
  }
}

const MAX_DELAY = 3_660 * 86_400;

/** A handler throws this to run its job again later, without using up an attempt. */
export class Postpone extends Error {
  name = "Postpone";

  /** @param {number | string} delay */
  constructor(delay) {
    super(`The job is postponed by ${delay} s.`);
    // `Number` alone would turn a missing header into 0.
    this.delay = Math.round(Number(String(delay).trim() || NaN) * 1e3) / 1e3;
    if (!(this.delay >= 0 && this.delay <= MAX_DELAY)) {
      throw new TypeError(`A job can be postponed by 0 seconds to 3,660 days, not by ${delay}.`);
    }
  }

  get [Symbol.for("parley.postpone")]() {
    return this.delay;
  }
}

export const OUTDATED_NODE = "The node is older than this library. Update the nodes first.";

/** One attempt failed, and a retry may succeed. */
export class AttemptError extends Error {
  /**
   * @param {string} cause
   * @param {object} details
   * @param {number} [details.status]
   * @param {boolean} [details.refused] The request is known not to have been applied.
   * @param {boolean} [details.keepNode] Failing over to another node would not help.
   * @param {boolean} [details.isForeign] The response came from a proxy or another server.
   * @param {number} [details.retryAfter]
   */
  constructor(
    cause,
    { status, refused = false, keepNode = false, isForeign, retryAfter = 0 } = {},
  ) {
    super(cause);
    this.status = status;
    this.refused = refused;
    this.keepNode = keepNode;
    this.isForeign = isForeign;
    this.retryAfter = retryAfter;
  }
}

/** @type {Record<number, typeof ParleyError>} */
const kinds = { 409: Conflict, 412: Conflict, 423: Locked, 429: Full, 507: Full };

/**
 * Returns the error for a response that is not retryable.
 * @param {{status: number, node: string, json?: import("./index.js").Json}} answer
 */
export function refusal({ status, node, json }) {
  // For a batch, `answer` holds the error of the operation that failed.
  const inner = json?.answer;
  const detail = inner
    ? `Operation ${json.operation} failed, so none was applied: ${inner.detail}`
    : json?.detail ?? `The node refused the request with status ${status}.`;
  const Kind = kinds[inner?.status] ?? kinds[status] ?? ParleyError;
  return new Kind(detail, { status, node, answer: json });
}

/** @param {unknown} error */
export function describe(error) {
  // If a host has several addresses, Node.js puts the causes in `errors` and sets no message.
  if (error instanceof AggregateError) error = error.errors[0];
  return error instanceof Error ? error.message.trim() : String(error);
}
