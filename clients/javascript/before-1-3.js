// For nodes before 1.3, whose errors lack some fields. What they send no longer changes, so neither
// does this file.

/** The limits for which newer nodes set `no_room`. */
const ROOM_LIMITS = [
  "job_memory", "job_disk", "state", "state_share", "disk", "disk_headroom", "pending_growth",
  "compaction",
];

/** @param {string | undefined} limit */
export function isRoomLimit(limit) {
  return ROOM_LIMITS.includes(limit ?? "");
}

/**
 * The fields that newer nodes add when they refuse a token for its times.
 * @param {unknown} detail
 */
export function tokenTimesIn(detail) {
  const pattern = /^the token (?:expired at (\S+)|is valid from (\S+)); here it is /;
  const found = pattern.exec(String(detail));
  return { token_expired_at: found?.[1], token_valid_from: found?.[2] };
}
