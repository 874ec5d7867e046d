// The types of parley-client. All durations are in seconds.

export const version: string;

/**
 * Stored values are JSON. Give a type argument, as in `cache.get<User>(key)`, to narrow it.
 * An integer beyond `Number.MAX_SAFE_INTEGER` is a `bigint`, also as the sum of `cache.increment`.
 * A number with a fraction or an exponent is read as a double, which keeps about 16 digits.
 */
// deno-lint-ignore no-explicit-any
export type Json = any;

export interface ParleyOptions {
  /**
   * Defaults to `PARLEY_ACCESS` or the file that it names. A function is called for each request,
   * unless `reuseToken` is set, and again after a 401. If it then returns the refused token, it is
   * called with `true` so that it can clear its cache, and then asked again.
   */
  token?: string | (() => string | undefined | Promise<string | undefined>);
  /** Keeps the function's token until it is refused, or an open WebSocket must renew it. */
  reuseToken?: boolean;
  /** The time limit for one call, including retries. Default: 30. */
  timeout?: number;
  /** If false, start with the first node instead of a random one, and do not look for the leader. */
  shuffle?: boolean;
  /** If false, every call has its own request. By default, concurrent calls share one. */
  batching?: boolean;
  /** Node.js only: the certificate of your own CA, as PEM. */
  ca?: string | Uint8Array;
  /** Receives warnings and background errors, such as a job's. Default: `console.error`. */
  log?: (message: string, error: unknown) => void;
}

export interface CallOptions {
  /**
   * Cancels the call, which throws the signal's reason. A change may still be applied. Locks, jobs
   * and unfinished uploads that you never received are given back.
   */
  signal?: AbortSignal;
  /** Overrides the client's `timeout`. */
  timeout?: number;
}

/** Query parameters and headers. `ifMatch`, `if_match` and `If-Match` are equivalent. */
export interface RouteParameters {
  /** Sent as JSON, or unchanged if it is a `Uint8Array`. */
  body?: unknown;
  /** For the routes of one job, schedule or source. */
  id?: string;
  /** For the routes of one chat message. */
  sequenceNumber?: number;
  /** For the routes of one user of a private room. */
  user?: string;
  [parameter: string]: unknown;
}

export interface RouteOptions extends CallOptions, RouteParameters {
  /** "stale": a node without a leader may respond from its local state. */
  consistency?: "stale";
  /** The `Accept` header. Default: JSON. */
  accept?: string;
}

/** One operation of a batch. */
export interface Operation {
  method: string;
  path: string;
  body?: unknown;
  headers?: Record<string, string>;
}

export class Parley {
  /** @param nodes An array or a comma-separated string. Default: `PARLEY_HTTP_NODES`. */
  constructor(nodes?: string | readonly string[], options?: ParleyOptions);

  readonly version: string;
  /** The node in use, such as "http://a:8000". */
  readonly node: string;
  /** All nodes. If you assign a list that contains the current node, the client keeps using it. */
  get nodes(): readonly string[];
  set nodes(nodes: string | readonly string[]);
  readonly cache: Cache;
  readonly chat: Chat;
  readonly registers: Registers;
  readonly schedules: Schedules;
  readonly sources: Sources;

  /** Calls any route. Returns the decoded JSON, or else a `Uint8Array` (empty for a 304). */
  call<T = Json>(id: string, name?: string, options?: RouteOptions): Promise<T>;
  call<T = Json>(id: string, options: RouteOptions): Promise<T>;
  /**
   * Creates an operation for `batch` or `commit`. Nothing is sent. To store bytes, use
   * `operation("cache.set_bytes", key, { body: bytes })`.
   */
  operation(id: string, name?: string, parameters?: RouteParameters): Operation;
  /** Applies all operations or none, and returns their results. */
  batch(operations: readonly Operation[], options?: CallOptions): Promise<Json[]>;

  /** Runs `body` while holding the lock, and returns its result. */
  lock<T>(name: string, body: (lock: Lock) => T, options?: LockOptions): Promise<Awaited<T>>;
  lock<T>(name: string, options: LockOptions, body: (lock: Lock) => T): Promise<Awaited<T>>;

  /** Enqueues a JSON object and returns the job's ID. */
  send(queue: string, data: object, options?: SendOptions): Promise<string>;
  /** Like `send`, but also reports whether `dedup` or `key` has matched an earlier job. */
  submit(queue: string, data: object, options?: SendOptions): Promise<Submission>;
  /**
   * Enqueues the items in order, in as few requests as possible, and returns their IDs. It is not
   * atomic: after a failure, the error's `results` show which items were sent.
   */
  sendMany(queue: string, items: Iterable<object>, options?: SendManyOptions): Promise<string[]>;
  /**
   * Returns a job once it has ended or `wait` (default: 0) is over, or undefined if it is unknown.
   * Without `keep`, a job that is done stays for up to a minute, and only if it has a result.
   */
  job<T = Json, R = Json>(
    queue: string,
    id: string,
    options?: CallOptions & { wait?: number },
  ): Promise<JobInfo<T, R> | undefined>;
  /** Returns the unfinished job with this key, or its successor if it has one, or undefined. */
  jobByKey<T = Json>(
    queue: string,
    key: string,
    options?: CallOptions,
  ): Promise<JobInfo<T> | undefined>;
  /** Iterates over the jobs in one state, oldest first. It fetches them in pages. */
  jobs<T = Json, R = Json>(queue: string, options?: JobsOptions): AsyncIterable<JobInfo<T, R>>;
  /** Removes a job. Returns the state that it had, or undefined if it is unknown. */
  cancel(queue: string, id: string, options?: CallOptions): Promise<JobState | undefined>;
  /** Removes the unfinished job with this key, and its successor. Returns like `cancel`. */
  cancelByKey(queue: string, key: string, options?: CallOptions): Promise<JobState | undefined>;
  /** Retries a dead letter with all its attempts. Throws `Conflict` if it is not dead. */
  retry(queue: string, id: string, options?: CallOptions): Promise<void>;
  /** Stops deliveries to all workers. The queue still accepts jobs. */
  pause(queue: string, options?: CallOptions): Promise<void>;
  resume(queue: string, options?: CallOptions): Promise<void>;
  /** Allows all workers together `rate` deliveries in `per` (default: 1), or any if null. */
  setRateLimit(
    queue: string,
    rate: number | null,
    options?: CallOptions & { per?: number },
  ): Promise<void>;
  /**
   * Runs `handler` for each job, until SIGTERM, SIGINT, `signal` or `close()`. What it returns is
   * the job's result. If it throws, the job is retried, unless the error is a `PermanentError`.
   */
  work<T = Json>(
    queue: string,
    handler: (job: Job<T>) => unknown,
    options?: WorkOptions,
  ): Promise<void>;

  /** Joins or watches a room in the background. That fails with status 404 if there is none. */
  room(name: string, options: RoomOptions & { roomChanges?: false }): Room;
  room(name: string, options: RoomOptions & { roomChanges: boolean }): RoomWithChanges;
  room(name: string, options: RoomOptions): Room;
  /** Includes other clusters. With `stale`, a node without a leader may use its local state. */
  rooms(options?: UserOptions & { stale?: boolean }): Promise<RoomInfo[]>;

  /** Uploads an image and returns its ID. A string is a file path (Node.js only). */
  upload(
    image: string | Blob | ArrayBuffer | ArrayBufferView | ByteStream,
    options?: UploadOptions,
  ): Promise<string>;
  download(id: string, options?: CallOptions): Promise<Uint8Array>;
  /** The image with its name and its media type. */
  downloadFile(id: string, options?: CallOptions): Promise<DownloadedFile>;
  /** For `URL.createObjectURL`, which shows an image without a token in its URL. */
  downloadBlob(id: string, options?: CallOptions): Promise<Blob>;
  /**
   * Writes an image of any size to a path (Node.js only) or a stream. A path is only created or
   * replaced once the download is complete. A stream is closed then, or aborted after a failure.
   */
  downloadTo(
    id: string,
    target: string | WritableStream<Uint8Array>,
    options?: DownloadOptions,
  ): Promise<FileInfo>;
  /** The complete images of all owners and rooms. Needs `read image*:`. */
  allImages(options?: CallOptions): AsyncIterable<ImageInfo>;
  /** The attachments and unfinished uploads of a room, by its ID. Needs `read moderate:NAME`. */
  images(options: CallOptions & { room: string }): AsyncIterable<ImageInfo>;
  /** The images and unfinished uploads of an `owner`, such as "web/ann". */
  images(options: CallOptions & { owner: string }): AsyncIterable<ImageInfo>;
  /** Succeeds even if the image does not exist. */
  deleteImage(id: string, options?: CallOptions): Promise<void>;

  /**
   * Stops the workers as SIGTERM does. Then it stops all calls and rooms within 2 s, and releases
   * each lock whose body ends by then. In a handler, it returns at once, except in a browser.
   */
  close(): Promise<void>;
}

export interface WriteOptions extends CallOptions {
  /** Throw `Conflict` unless the value has this version; 0 means absent. */
  version?: number;
}

export interface Entry<T = Json> {
  data: T;
  version: number;
  /** The time that was left when it was read. Absent if it does not expire. */
  ttl?: number;
}

/**
 * The current state, and then one after each change. It may skip states, but always arrives at the
 * current one, and never repeats the last. It waits out any outage, and throws only errors that a
 * retry cannot cure, or the reason of its `signal`. It ends when the client is closed.
 */
export type Watch<T> = AsyncIterableIterator<T>;

/** A value is JSON or a `Uint8Array`, such as a `Buffer`. */
export interface Cache {
  get<T = Json>(key: string, options?: CallOptions): Promise<T | undefined>;
  /** Missing keys are left out. Up to 1,000 keys and 2 MiB are read at one instant. */
  getMany<T = Json>(keys: Iterable<string>, options?: CallOptions): Promise<Map<string, T>>;
  entry<T = Json>(
    key: string,
    options?: CallOptions,
  ): Promise<{ data: T; version: number; ttl?: number } | undefined>;
  /** Returns the new version. */
  set(
    key: string,
    value: unknown,
    options?: WriteOptions & {
      ttl?: number;
      /** The value is only a copy, which the cluster drops when it needs the room. */
      evictable?: boolean;
      /** A value that has a lifetime keeps it. Otherwise `ttl` applies. */
      keepTtl?: boolean;
      /** Throw `Conflict` if there is no value. */
      ifExists?: boolean;
    },
  ): Promise<number>;
  /** Writes in as few requests as possible. After an error, some values may be written. */
  setMany(
    values: Iterable<readonly [string, unknown]> | Readonly<Record<string, unknown>>,
    options?: CallOptions & { ttl?: number; evictable?: boolean },
  ): Promise<void>;
  /** Sets the lifetime of a value, or removes it if `ttl` is null. False if there is no value. */
  touch(key: string, ttl: number | null, options?: CallOptions): Promise<boolean>;
  /** False if there was no value. The result also fits where a `Promise<void>` is expected. */
  delete<Found extends boolean | void = boolean>(
    key: string,
    options?: WriteOptions,
  ): Promise<Found>;
  /** Returns how many of the keys had a value. After an error, some may be deleted. */
  deleteMany(keys: Iterable<string>, options?: CallOptions): Promise<number>;
  /** Deletes all values whose keys begin with `prefix`, atomically. It must not be empty. */
  deletePrefix(prefix: string, options?: CallOptions): Promise<void>;
  /** The keys that begin with `prefix`, in order. It fetches them in pages. */
  keys(prefix?: string, options?: CallOptions): AsyncIterable<string>;
  /**
   * Adds `by` (default: 1) and returns the sum. `ttl` applies unless the value has one. A missing
   * value counts as 0, or with `ifExists` throws `Conflict`.
   */
  increment(
    key: string,
    options?: CallOptions & { by?: number; ttl?: number; ifExists?: boolean },
  ): Promise<number>;
  /**
   * Returns the value. On a miss, returns the result of `loader`, and tries to store it unless
   * the key has changed meanwhile. Calls that overlap share one result, also a failure. An abort
   * ends only that caller's wait. If the loader fails after its own caller has aborted, the next
   * caller's loader runs.
   */
  load<T>(
    key: string,
    loader: () => T,
    options?: CallOptions & { ttl?: number; evictable?: boolean },
  ): Promise<Awaited<T>>;
  /** The entry of a key, or undefined while it is absent. */
  watch<T = Json>(key: string, options?: CallOptions): Watch<Entry<T> | undefined>;
  /**
   * All entries whose keys begin with `prefix`. Only those that have changed are fetched, so they
   * may be read at different times. Throws `Conflict` if there are more than 10,000.
   */
  watchPrefix<T = Json>(prefix: string, options?: CallOptions): Watch<Map<string, Entry<T>>>;
}

export interface Register {
  value: string;
  version: number;
}

export interface Registers {
  get(key: string, options?: CallOptions): Promise<{ value: string; version: number } | undefined>;
  /** Returns the new version. */
  set(key: string, text: string, options?: WriteOptions): Promise<number>;
  /** False if there was no such register. */
  delete(key: string, options?: WriteOptions): Promise<boolean>;
  /** The registers whose keys begin with `prefix`, in order. It fetches them in pages. */
  items(prefix?: string, options?: CallOptions): AsyncIterable<[string, Register]>;
  /** A register, or undefined while it does not exist. */
  watch(key: string, options?: CallOptions): Watch<Register | undefined>;
  /**
   * All registers whose keys begin with `prefix`, as they were at one instant. Throws `Conflict`
   * if there are more than 10,000, or 2 MiB.
   */
  watchPrefix(prefix: string, options?: CallOptions): Watch<Map<string, Register>>;
}

/** A lock or job that you hold. */
export interface Leased {
  /** True once the lease is lost. It checks the clock, so code that never awaits can use it. */
  readonly lost: boolean;
  /** Aborted when the work should stop: with `LeaseLost`, or because you cancelled it. */
  readonly signal: AbortSignal;
}

export interface Lock extends Leased {
  /** The fencing token, greater than that of every earlier holder. */
  readonly fence: number;
  /** Applies a batch only if the lock is still held; otherwise throws `LeaseLost`. */
  commit(operations: readonly Operation[], options?: CallOptions): Promise<Json[]>;
}

export interface LockOptions extends CallOptions {
  /** The lease duration. The lease is renewed while the body runs. Default: 30. */
  ttl?: number;
  /** How long to wait before throwing `Locked`. Default: forever, or 0 with `keep`. */
  wait?: number;
  shared?: boolean;
  /** After the body, hold the lock for this long, so that no other host repeats the work. */
  keep?: number;
}

export interface JobOptions {
  /** 0 to 9; the highest comes first. */
  priority?: number;
  /** After this many deliveries the job becomes a dead letter. Default: 25. */
  attempts?: number;
  /** The jobs of a group run one at a time, in the order of sending. */
  group?: string;
  /** How long the job and its result can be looked up after it is done. Default: 0. */
  keep?: number;
  /** A delivery fails after this time, although its lease is renewed. */
  timeLimit?: number;
  /** The delay after the first failure. It doubles with each one, up to an hour. Default: 1. */
  backoff?: number;
}

export interface SendOptions extends CallOptions, JobOptions {
  delay?: number;
  /** An absolute time, instead of `delay`. A string is in RFC 3339, with an offset. */
  at?: Date | string;
  /** The job is refused if the queue holds this many. Default: a million. */
  limit?: number;
  /** Messages with the same key are deduplicated for five minutes. Must not be empty. */
  dedup?: string;
  /** Names the job until it has ended. Another send with this key is a duplicate. */
  key?: string;
  /** Instead, take the place of the waiting job with this `key`, or follow the running one. */
  replace?: boolean;
  /** A W3C trace context, which the worker gets with the job. A malformed one is ignored. */
  traceparent?: string;
}

export interface Submission {
  id: string;
  /** No job was added. `id` is that of the earlier one, which may have ended or been canceled. */
  duplicate: boolean;
  /** The ID of the waiting job that `replace` has removed. */
  replaced?: string;
}

export interface SendManyOptions extends Omit<SendOptions, "dedup" | "key" | "replace"> {
  /** The time limit for each request, of up to 256 items. */
  timeout?: number;
}

/** A job that is canceled or past its time limit counts as lost. */
export interface Job<T = Json> extends Leased {
  readonly id: string;
  readonly data: T;
  /** 1 on the first delivery. */
  readonly deliveries: number;
  /** The maximum number of deliveries. */
  readonly attempts: number;
  readonly group: string | null;
  readonly key: string | null;
  /** The ID of the schedule that sent the job. */
  readonly schedule: string | null;
  /** The due time for which the schedule sent it, in ISO 8601. */
  readonly scheduledAt: string | null;
  /** The W3C trace context of the send. */
  readonly traceparent: string | null;
  /** What has happened in a room, if a source has sent the job. */
  readonly change: RoomChange | null;
  /**
   * Fetches the message of a `change` as it is now, or for a gap, all from its first one on. It
   * yields nothing for other jobs, or if the room or the message no longer exists.
   */
  messages(): AsyncIterable<Message>;
  /** Stores up to 4 KiB of JSON for lookups, or throws `LeaseLost`. */
  progress(value: unknown): Promise<void>;
  /** Applies the operations and acknowledges the job atomically, or throws `LeaseLost`. */
  commit(
    operations: readonly Operation[],
    options?: CallOptions & { result?: unknown },
  ): Promise<Json[]>;
}

export type JobState = "ready" | "delayed" | "active" | "dead" | "done";

export interface JobsOptions extends CallOptions {
  /** Default: "ready". */
  state?: JobState;
}

/** A job as the cluster saw it at the time of the lookup. */
export interface JobInfo<T = Json, R = Json> {
  id: string;
  queue: string;
  /** Only a lookup that waits can see "canceled". */
  state: JobState | "canceled";
  /** Null if the job ended during a wait and was not kept. */
  data: T | null;
  deliveries: number;
  attempts: number;
  priority: number;
  group: string | null;
  key: string | null;
  /** The `at` with which it was sent, in ISO 8601, until that time has come. */
  at: string | null;
  schedule: string | null;
  /** ISO 8601. */
  scheduledAt: string | null;
  age: number;
  startedAgo: number | null;
  finishedAgo: number | null;
  /** Until its delay, its lease or `keep` ends. */
  dueIn: number | null;
  error: string | null;
  progress: Json;
  result: R | null;
  /** The job was sent without `keep`, and its result could not be stored. */
  resultDropped: boolean;
  /** The last five failures, oldest first. */
  history: FailedDelivery[];
}

export interface FailedDelivery {
  /** 1 for the first delivery. */
  delivery: number;
  ago: number;
  outcome: "failed" | "expired" | "timed_out";
  error: string | null;
  /** The host and process ID of the worker that reported it. */
  worker?: string;
  /** Only the newest stack trace of a job is kept. */
  trace?: string;
}

export interface Schedules {
  /**
   * Creates or replaces a schedule. Unchanged timing keeps the next run, so every process may call
   * this at startup.
   */
  set(queue: string, id: string, data: object, options: ScheduleOptions): Promise<Schedule>;
  get(queue: string, id: string, options?: CallOptions): Promise<Schedule | undefined>;
  list(queue: string, options?: CallOptions): AsyncIterable<Schedule>;
  /** Succeeds even if the schedule does not exist. The jobs that it has sent stay. */
  delete(queue: string, id: string, options?: CallOptions): Promise<void>;
}

/** Either `cron` or `every` is required. */
export interface ScheduleOptions extends CallOptions, JobOptions {
  /** Five fields, such as "0 3 * * *". */
  cron?: string;
  /** For `cron`, such as "Europe/Berlin". Default: UTC. */
  timezone?: string;
  /** At least 1. */
  every?: number;
  /** Due times that pass during an outage get one job together (the default), or none. */
  missed?: "once" | "skip";
  /** The bounds of the due times, inclusive. A string is in RFC 3339, with an offset. */
  startAt?: Date | string | null;
  endAt?: Date | string | null;
  /** If omitted, a paused schedule stays paused. */
  paused?: boolean;
  /** With "skip", a due time gets no job while the previous one is unfinished. */
  overlap?: "allow" | "skip";
}

export interface Schedule {
  id: string;
  queue: string;
  data: Json;
  cron: string | null;
  timezone: string | null;
  every: number | null;
  missed: "once" | "skip";
  priority: number;
  attempts: number;
  group: string | null;
  keep: number | null;
  timeLimit: number | null;
  backoff: number | null;
  /** ISO 8601. */
  nextRun: string | null;
  lastRun: string | null;
  startAt: string | null;
  endAt: string | null;
  paused: boolean;
  overlap: "allow" | "skip";
  /** Its creator is revoked. */
  suspended: boolean;
  /** The ID of the latest job. */
  lastJob: string | null;
  runs: number;
  /** How many due times got no job of their own. */
  skipped: number;
}

export interface Sources {
  /**
   * Creates or replaces a source, which sends a job for each event of the rooms whose names start
   * with `rooms`. Replacing it loses no event, so every process may call this at startup.
   */
  set(queue: string, id: string, rooms: string, options?: SourceOptions): Promise<Source>;
  get(queue: string, id: string, options?: CallOptions): Promise<Source | undefined>;
  list(queue: string, options?: CallOptions): AsyncIterable<Source>;
  /** Succeeds even if the source does not exist. The jobs that it has sent stay. */
  delete(queue: string, id: string, options?: CallOptions): Promise<void>;
}

export type ChangeKind =
  | "message" | "edited" | "deleted" | "users" | "room_created" | "room_deleted"
  | "room_updated" | "room_closed" | "room_reopened" | "attachment" | "image"
  | "restricted" | "unrestricted";

export interface SourceOptions extends CallOptions, Omit<JobOptions, "group"> {
  /**
   * Default: all except "room_updated", "room_closed", "room_reopened", "restricted",
   * "unrestricted", and the finished uploads "attachment" and "image". With "image", `rooms` must
   * be empty.
   */
  events?: readonly ChangeKind[];
  /** While the queue holds this many jobs, events are skipped, and their rooms get a gap later. */
  limit?: number;
}

export interface Source {
  id: string;
  queue: string;
  rooms: string;
  events: ChangeKind[];
  priority: number;
  attempts: number;
  keep: number | null;
  timeLimit: number | null;
  backoff: number | null;
  limit: number;
  creator: string | null;
  /** It skips events because its creator is revoked. */
  suspended: boolean;
  /** It skips events because the cluster is full. */
  clusterFull: boolean;
  jobs: number;
  /** How many events got no job of their own. */
  skipped: number;
  /** How many rooms are owed a gap. */
  gaps: number;
}

/** The event for which a source has sent a job. A gap stands for events that got no job. */
export interface RoomChange {
  kind: ChangeKind | "gap";
  /** The ID of the source. */
  source: string;
  /** Both are empty for an "image", and for a gap that stands for such events. */
  roomId: string;
  roomName: string;
  /**
   * The author of the message, the user whose entry has changed, or who has created, changed or
   * deleted the room. Null for a gap, an "attachment" and an "image".
   */
  username: string | null;
  /** Who has made an edit, a deletion or a change of users, unless it was `username`. */
  changedBy?: string;
  /** The message; for a gap, the first one to read again; otherwise the room's last. */
  sequence: number;
  revision: number;
  /** The room was deleted by this event, or during this gap. */
  roomDeleted: boolean;
  /** For "attachment" and "image": the upload that has finished, without `uploadedAt`. */
  image?: ImageInfo;
  /**
   * For "restricted" and "unrestricted": what was imposed or has ended. If it has ended by itself,
   * `changedBy` is absent.
   */
  restriction?: Restriction;
  /** The time of that change, and the restriction's end, in RFC 3339. */
  at?: string;
  until?: string;
  reason?: string;
}

export interface WorkOptions extends CallOptions {
  /** Stops the worker as SIGTERM does: `work` returns when the running jobs have ended. */
  signal?: AbortSignal;
  /** Default: 1. */
  concurrency?: number;
  /** The lease duration. The lease is extended while the handler runs. Default: 30. */
  lease?: number;
  /** How long running jobs may continue after a stop. Default: 25. */
  grace?: number;
  /**
   * If a handler outlasts its time limit or its lease by this long, the worker stops and `work`
   * throws, so that a supervisor can restart the process. Default: 30. `Infinity` only logs it.
   */
  hangTimeout?: number;
}

/** Only a watcher may leave out `user`. */
export type RoomOptions = RoomSettings & ({ user: string } | { watch: true });

export interface RoomSettings extends UserOptions {
  /** Closes the room. */
  signal?: AbortSignal;
  /** Receive what a member receives, without appearing in the room. It never creates the room. */
  watch?: boolean;
  /** A stored `room.position`. It overrides `since`, `epoch`, `revision` and `history`. */
  position?: string | null;
  /** Start after this `sequence`. */
  since?: number;
  /** The `epoch` of the message that `since` refers to. */
  epoch?: number;
  /** Also deliver the edits and deletions after this revision. */
  revision?: number;
  /** How many earlier messages come first. Default: all. Ignored if `since` is set. */
  history?: number;
  /** Create a public room if the name is free. A room that is deleted while open stays deleted. */
  create?: boolean;
  /** Used if the room is created. */
  description?: string;
  /** `events()` also yields "room_changed" and "users_changed". */
  roomChanges?: boolean;
  /** Called after `state` or `members` has changed. */
  onChange?: (room: Room) => void;
}

export interface UserOptions extends CallOptions {
  /** Act as this user. Default: the token's user, or on open nodes a moderator. */
  user?: string;
}

export interface DataOptions extends CallOptions {
  /** Up to 4 KiB of JSON that travels with the message. In an edit, null removes it. */
  data?: unknown;
}

export interface PublishOptions extends DataOptions {
  /** Also move the sender's read position to the new message. */
  markRead?: boolean;
}

/** Without `after`, the page has the newest messages before `before`, or of the room. */
export interface HistoryOptions extends CallOptions {
  before?: number;
  after?: number;
  /** 1 to 200. Default: 50. */
  limit?: number;
}

/** "connecting" also covers reconnecting. "deleted" and "closed" are final. */
export type RoomState = "connecting" | "joined" | "deleted" | "closed";

/**
 * Iterate to receive new messages, including your own. The loop ends when the room is closed or
 * deleted, and throws `error` if it is set. Leaving the loop closes the room.
 */
export interface Room extends AsyncIterable<Message> {
  readonly name: string;
  /** Undefined until the room has been found. */
  readonly id: string | undefined;
  /**
   * Store this after handling an event, and pass it to `room` to resume after that event. It is
   * undefined until a room without a position has been joined.
   */
  readonly position: string | undefined;
  /** Known once the room has been joined. */
  readonly private: boolean;
  /** A watcher is also "joined" while it is connected. */
  readonly state: RoomState;
  readonly members: readonly string[];
  /** "muted" while the user is. A ban closes the room instead. */
  readonly restriction: Restriction | undefined;
  /** As in `RestrictionInfo`. After a change, these are undefined until they have been read. */
  readonly restrictedAt?: string;
  readonly restrictedUntil?: string;
  readonly restrictionReason?: string;
  /**
   * Why the room closed itself: the first join timed out, a node refused it permanently, or the
   * user was removed from a private room (status 403).
   */
  readonly error: Error | undefined;
  /** Waits until `state` is "joined". */
  joined(options?: CallOptions): Promise<void>;
  /** Iterate over this instead of the room to receive everything, not only new messages. */
  events(): AsyncIterableIterator<RoomEvent>;
  /** Returns the message's sequence number. Messages are sent in call order. */
  send(text: string, options?: PublishOptions): Promise<number>;
  /** What is undefined stays as it is. Only the author or a moderator may change a message. */
  edit(sequence: number, text: string | undefined, options?: DataOptions): Promise<Change>;
  deleteMessage(sequence: number, options?: CallOptions): Promise<Change>;
  history(options?: HistoryOptions): Promise<HistoryPage>;
  /** Moves the user's read position forward. Sending moves it only with `markRead`. */
  markRead(sequence: number, options?: CallOptions): Promise<ReadPosition>;
  /** Sends a transient event, such as "typing", to the others. A refusal is only logged. */
  signal(name: string, data?: unknown, options?: CallOptions): Promise<void>;
  /** Deletes the room for everyone. Only its creator may, until others have used it. */
  delete(options?: CallOptions): Promise<void>;
  close(): void;
}

/**
 * A change may concern a message that you do not have, or repeat what you have seen. Apply it if
 * its `revision` is higher than that of your copy.
 */
export type RoomEvent =
  | { kind: "message"; message: Message }
  | { kind: "edited" | "deleted"; message: Message }
  | { kind: "joined" | "left"; username: string }
  | Signal;

/** A room that was opened with `roomChanges`. */
export interface RoomWithChanges extends Omit<Room, "events"> {
  events(): AsyncIterableIterator<RoomEvent | RoomChanged | UsersChanged>;
}

/**
 * With `roomChanges`: the current values after an update, a close or a reopen. After a
 * reconnection, it comes without `changedBy` if they differ.
 */
export interface RoomChanged {
  kind: "room_changed";
  description: string | undefined;
  data: Json;
  closed: boolean;
  changedBy: string | undefined;
}

/** With `roomChanges`: a user of a private room was added or removed, or has another role. */
export interface UsersChanged {
  kind: "users_changed";
  /** Undefined if changes may have been missed, as after a reconnection. Read the list again. */
  username: string | undefined;
  /** Null if the user was removed. */
  role: Role | null | undefined;
  changedBy: string | undefined;
}

/** It is delivered at most once, and not to a client that is reconnecting or reads too slowly. */
export interface Signal {
  kind: "signal";
  /** The sender. Anybody may signal any user, so check it. */
  username: string;
  name: string;
  data: Json;
}

/** A user's read position has moved, on any connection. It is as transient as a signal. */
export interface ReadEvent extends ReadPosition {
  kind: "read";
  username: string;
  roomId: string;
}

/** Iterate to receive the signals to a user. Leaving the loop closes it. */
export interface Signals<Event = Signal> extends AsyncIterable<Event> {
  /** Events are lost while it is "connecting": without a connection, or with 1,000 unread. */
  readonly state: RoomState;
  /** Why the stream closed itself. The loop throws it. */
  readonly error: Error | undefined;
  /** Waits until signals are being received. */
  listening(options?: CallOptions): Promise<void>;
  close(): void;
}

export interface Message {
  id: string;
  username: string;
  /** "[deleted]" after a deletion. */
  content: string;
  /** Whatever the sender attached, or undefined. Validate it before you use it. */
  data: Json;
  sequence: number;
  /** 0 unless the cluster was restored from a backup. */
  epoch: number;
  /** ISO 8601. */
  timestamp: string;
  /** 0 until the message is edited or deleted. Each change raises it. */
  revision: number;
  editedAt: string | undefined;
  deleted: boolean;
  /**
   * Who has edited or deleted it, unless that was its author: a user, the issuer of a token without
   * a user, or "[moderator]". It stays until the author deletes the message, or replaces its
   * content and any data in one edit.
   */
  changedBy?: string;
  /** True if messages before this one are missing. */
  gap: boolean;
}

export interface HistoryPage {
  /** Oldest first. */
  messages: Message[];
  /** More messages are stored in the direction of the request. */
  hasMore: boolean;
  /** The oldest message that the room still keeps. */
  firstSequence: number;
  lastSequence: number;
}

/** The result of an edit or a deletion. */
export interface Change {
  revision: number;
  /** Other clusters may have received the message, and the change has not reached them. */
  remoteCopies: boolean;
}

export interface ReadPosition {
  readSequence: number;
  lastSequence: number;
  unreadCount: number;
  /** The unread messages that can still be read. It is always set along with `unreadCount`. */
  badgeCount?: number;
}

/** A subscriber or a restricted user of a public room. */
export interface Subscriber extends ReadPosition {
  username: string;
  /** True if all of the user's tokens from the caller's issuer are revoked. */
  revoked?: boolean;
  /** The restriction in force, as in `RestrictionInfo`. */
  restriction?: Restriction;
  restrictedBy?: string;
  restrictedAt?: string;
  restrictedUntil?: string;
  restrictionReason?: string;
  /** The mute that remains when this ban ends. */
  followedBy?: RestrictionInfo;
}

/** Other clusters report no position. Two of its fields also need a user. */
export interface RoomInfo extends Partial<ReadPosition> {
  id: string;
  name: string;
  description: string | undefined;
  /** The JSON that the application has stored with the room, if any. */
  data?: Json;
  creator: string;
  memberCount: number;
  private: boolean;
  /** The room is read-only. */
  closed: boolean;
  /** That of the acting user. */
  role: Role;
  /** Only in an inbox. */
  lastMessage: Message | undefined;
  /** Only in an inbox: the newest message that is not deleted, if any. */
  lastReadableMessage?: Message;
  /** True if the acting user subscribes to this public room. */
  subscribed?: boolean;
  /** That of the acting user, if any, as in `RestrictionInfo`. */
  restriction?: Restriction;
  restrictedAt?: string;
  restrictedUntil?: string;
  restrictionReason?: string;
}

/** A reader cannot send, and a poster cannot edit or delete. */
export type Role = "reader" | "poster" | "editor";

/** A muted user of a public room can only read, and a banned one cannot use it at all. */
export type Restriction = "muted" | "banned";

/** A mute or a ban, as a moderator sees it. Times are in RFC 3339. */
export interface RestrictionInfo {
  restriction: Restriction;
  restrictedBy?: string;
  restrictedAt?: string;
  /** Absent if it stays until it is lifted. */
  restrictedUntil?: string;
  restrictionReason?: string;
}

export interface InboxOptions extends CallOptions {
  /** Only rooms whose names start with this. */
  prefix?: string;
  /** Only the user's private and subscribed rooms, as in a live inbox. */
  listed?: boolean;
  /** 1 to 100. Default: 50. */
  limit?: number;
  /** The `next` of the previous page. */
  after?: string;
}

export interface Inbox {
  /** The room with the newest message comes first. */
  rooms: RoomInfo[];
  next: string | undefined;
}

export interface LiveInboxOptions extends CallOptions {
  /** Closes the inbox. */
  signal?: AbortSignal;
  /** Only rooms whose names start with this. */
  prefix?: string;
  /** Called after `rooms` or `isCurrent` has changed, and when the inbox has closed. */
  onChange?: (inbox: LiveInbox) => void;
}

/**
 * A user's private and subscribed rooms. It keeps itself current, and reloads after reconnecting.
 * Iterating yields it after each change of `rooms` or `isCurrent`; changes that a slow loop has
 * missed count as one. The loop throws `error` if it is set. Leaving the loop closes the inbox.
 */
export interface LiveInbox extends AsyncIterable<LiveInbox> {
  /**
   * The room with the newest message comes first. Each change makes a new array. `memberCount` is
   * not kept current.
   */
  readonly rooms: readonly RoomInfo[];
  /** The total of all rooms. */
  readonly unreadCount: number;
  /** The same without the messages that can no longer be read. */
  readonly badgeCount: number;
  /** False until it is loaded, and from an interruption until it is reloaded. */
  readonly isCurrent: boolean;
  /** Why it closed itself: the first connection timed out, or a node refused it permanently. */
  readonly error: Error | undefined;
  /** Waits until `isCurrent` is true. */
  ready(options?: CallOptions): Promise<void>;
  close(): void;
}

/** What is undefined stays as it is. At least one of the two is required. */
export interface UpdateRoomOptions extends UserOptions {
  /** Null or "" removes it. */
  description?: string | null;
  /** Replaces the room's data. Null removes it. */
  data?: unknown;
}

export interface CreateRoomOptions extends CallOptions {
  /** Default: the token's user. Open nodes require it. */
  creator?: string;
  description?: string;
  /** Up to 4 KiB of JSON, such as a title. Everybody who may read the room gets it. */
  data?: unknown;
  /** Only `users` and moderators can use the room. Creating it needs `write moderate:NAME`. */
  private?: boolean;
  /** The creator is not added automatically. */
  users?: readonly string[];
  /** Needs `private`. These users need not be in `users`; the others are editors. */
  roles?: Readonly<Record<string, Role>> | Map<string, Role>;
}

/** The epoch that a sequence number refers to. Default: the current one. */
export interface EpochOption {
  epoch?: number;
}

/** This cluster's rooms over HTTP, without joining them. `room` is always an ID. */
export interface Chat {
  /** Throws `Conflict` if the name is taken. */
  createRoom(name: string, options?: CreateRoomOptions): Promise<RoomInfo>;
  /** Only a moderator may change a room. It works on a closed room too. */
  updateRoom(room: string, options: UpdateRoomOptions): Promise<void>;
  findRoom(name: string, options?: UserOptions): Promise<RoomInfo | undefined>;
  /** The rooms that the user may read, with their unread counts. */
  rooms(options?: UserOptions): Promise<RoomInfo[]>;
  /** A page of the user's rooms, each with its last message and unread count. */
  inbox(user: string, options?: InboxOptions): Promise<Inbox>;
  /** Each user's total `badgeCount` over the rooms of their live inbox. */
  badgeCounts(
    users: Iterable<string>,
    options?: CallOptions & { prefix?: string },
  ): Promise<Map<string, number>>;
  /** Returns at once, and loads in the background. */
  liveInbox(user: string, options?: LiveInboxOptions): LiveInbox;
  getRoom(room: string, options?: UserOptions): Promise<RoomInfo>;
  deleteRoom(room: string, options?: UserOptions): Promise<void>;
  /** Makes a room read-only. A moderator can still delete it and its messages. */
  closeRoom(room: string, options?: CallOptions): Promise<void>;
  reopenRoom(room: string, options?: CallOptions): Promise<void>;
  /** Who is in the room now. */
  members(room: string, options?: UserOptions): Promise<string[]>;
  /** Who may use a private room. */
  users(room: string, options?: UserOptions): Promise<string[]>;
  /** The role of each user of a private room. */
  roles(room: string, options?: UserOptions): Promise<Map<string, Role>>;
  /** Without `role`, that of a listed user stays as it is, and a new user is an editor. */
  addUser(room: string, user: string, options?: CallOptions & { role?: Role }): Promise<void>;
  /** The user stops receiving at once. */
  removeUser(room: string, user: string, options?: CallOptions): Promise<void>;

  /** Adds a public room to the user's live inbox. A new subscriber's badge starts at zero. */
  subscribe(room: string, user: string, options?: CallOptions): Promise<void>;
  unsubscribe(room: string, user: string, options?: CallOptions): Promise<void>;
  /** For moderators. Pages are fetched while you iterate. */
  subscribers(room: string, options?: CallOptions): AsyncIterable<Subscriber>;
  /**
   * Lets a user only read a public room. The user can see `reason`. It is added to the user's
   * restrictions, and the strictest applies. With `duration`, it ends after that many seconds.
   */
  mute(
    room: string,
    user: string,
    options?: CallOptions & { duration?: number; reason?: string },
  ): Promise<void>;
  /** Excludes a user from a public room at once, and ends their subscription. See `mute`. */
  ban(
    room: string,
    user: string,
    options?: CallOptions & { duration?: number; reason?: string },
  ): Promise<void>;
  /** Lifts all mutes and bans of a user. */
  unrestrict(room: string, user: string, options?: CallOptions): Promise<void>;
  /** The muted and banned users. */
  restrictions(room: string, options?: CallOptions): Promise<Map<string, Restriction>>;
  /** The same with the details, for moderators. Pages are fetched while you iterate. */
  restrictedUsers(room: string, options?: CallOptions): AsyncIterable<Subscriber>;

  /**
   * Returns the message's sequence number. Repeating a user's `clientMessageId` within ten minutes
   * adds no message, and returns the number of the first.
   */
  publish(
    room: string,
    user: string,
    text: string,
    options?: PublishOptions & { clientMessageId?: string },
  ): Promise<number>;
  /** The message as it is now, or undefined if it or its room no longer exists. */
  message(room: string, sequence: number, options?: UserOptions): Promise<Message | undefined>;
  history(room: string, options?: HistoryOptions & UserOptions & EpochOption): Promise<HistoryPage>;
  /** What is undefined stays as it is. */
  edit(
    room: string,
    sequence: number,
    text: string | undefined,
    options?: DataOptions & UserOptions & EpochOption,
  ): Promise<Change>;
  deleteMessage(
    room: string,
    sequence: number,
    options?: UserOptions & EpochOption,
  ): Promise<Change>;
  markRead(
    room: string,
    user: string,
    sequence: number,
    options?: CallOptions & EpochOption,
  ): Promise<ReadPosition>;

  /** Sends a signal from `user` to a room. It is not retried once it may have arrived. */
  signal(
    room: string,
    user: string,
    name: string,
    data?: unknown,
    options?: CallOptions,
  ): Promise<void>;
  /** Sends a signal from `user` to all connections of `to`. */
  signalUser(
    to: string,
    user: string,
    name: string,
    data?: unknown,
    options?: CallOptions,
  ): Promise<void>;
  /**
   * Listens on the WebSocket of the rooms. The option `signal` closes the stream. `onChange` is
   * called after `state` has changed; when that is "joined" again, reload what the events update.
   */
  signals(
    user: string,
    options?: CallOptions & { readPositions?: false; onChange?: (signals: Signals) => void },
  ): Signals;
  signals(
    user: string,
    options: CallOptions & {
      readPositions?: boolean;
      onChange?: (signals: Signals<Signal | ReadEvent>) => void;
    },
  ): Signals<Signal | ReadEvent>;
}

/** A web stream, a Node.js stream, or an async generator. `upload` reads and closes it. */
export type ByteStream = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;

export interface UploadOptions extends CallOptions {
  /** The time limit for each piece. */
  timeout?: number;
  /** Defaults to the file name. Its extension determines the content type. */
  name?: string;
  /**
   * The ID of a room. Its readers may download the image, and it is deleted with the room. Await
   * `room.joined()` before you read `room.id`: `room: undefined` throws a `TypeError`.
   */
  room?: string;
  /** For a backend: the user who will own the image. It needs `write user:NAME`. */
  user?: string;
  /** The length of a stream in bytes. Without it, the whole stream is buffered first. */
  size?: number;
  /** Called at the start and after each piece, with the number of durable bytes. */
  progress?: (done: number, total: number) => void;
  /** In bytes, at least 32 KiB. By default it follows the speed of the link, up to 8 MiB. */
  pieceSize?: number;
}

export interface DownloadOptions extends CallOptions {
  /** The time limit for each piece. */
  timeout?: number;
  /** Called after each piece, with the number of bytes that have been written. */
  progress?: (done: number, total: number) => void;
}

/** What `downloadTo` has written. */
export interface FileInfo {
  /** The uploader chose it, but a node has removed any directories. */
  name: string | undefined;
  /** A node never reports a type that can run a script. */
  type: string;
  length: number;
}

export interface DownloadedFile {
  /** The uploader chose it, but a node has removed any directories. */
  name: string | undefined;
  /** A node never reports a type that can run a script. */
  type: string;
  content: Uint8Array;
}

export interface ImageInfo {
  id: string;
  name: string;
  length: number;
  /** False for an unfinished upload. */
  complete: boolean;
  /** The issuer and the user of the token that uploaded it, such as "web/ann". */
  owner: string | null;
  roomId: string | null;
  /** When the upload began, in RFC 3339. Null if an older node has stored it. */
  uploadedAt?: string | null;
}

/** Invalid arguments throw `TypeError`; all other failures throw this. */
export class ParleyError extends Error {
  constructor(detail: string, facts?: { status?: number; node?: string; answer?: Json });
  /** The HTTP status, or its equivalent for chat errors. Undefined if no node responded. */
  readonly status: number | undefined;
  /** The cause. `message` also includes the node. */
  readonly detail: string;
  readonly node: string | undefined;
  /** The JSON of the error response, such as `operation` and `answer` for a batch. */
  readonly answer: Json;
  /** "banned", "muted" or "revoked", if that is why the user was refused. */
  readonly reason?: string;
  /** For a muted or banned user, as in `RestrictionInfo`. */
  readonly restrictedAt?: string;
  readonly restrictedUntil?: string;
  readonly restrictionReason?: string;
  /** After `sendMany`, for each item: its ID, its error, or undefined if it was not sent. */
  readonly results: readonly (string | ParleyError | undefined)[] | undefined;
}
/** No node could serve the request in time. Nothing was changed. */
export class Unavailable extends ParleyError {}
/** The change may or may not have been applied. */
export class OutcomeUnknown extends ParleyError {}
/** A version did not match, or an operation of a batch failed. */
export class Conflict extends ParleyError {}
/** Someone else holds the lock. */
export class Locked extends ParleyError {}
/** You no longer hold the lock or job. */
export class LeaseLost extends ParleyError {}
/** The queue, the room or the cluster has reached its limit. */
export class Full extends ParleyError {}

/** Throw this in a handler if a retry cannot help. The job becomes a dead letter at once. */
export class PermanentError extends Error {}
/** Throw this in a handler to run the job again after `delay`, without using up an attempt. */
export class Postpone extends Error {
  /** @param delay Up to 3,660 days. */
  constructor(delay: number | string);
  readonly delay: number;
}
