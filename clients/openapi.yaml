openapi: 3.1.0
info:
  title: Parley
  version: "1"
  description: >-
    Chat, locks, queues, cache, registers and images. Any node answers any request.
    The length of a string counts its bytes in UTF-8, unless it has `x-unit`.
    A change with an unknown field is refused.
    Any JSON response may have `ignored`, which lists the request's fields that had no effect.
    `x-default` is the value of an absent field. It is not a `default`, which generated clients
    would send, even beside another name or place for the same field.
    `x-retry` says how a request is retried after a lost response: `repeat` it, use the same `key`,
    make a new `attempt`, or `never` retry it.
    `x-cluster-version` is the newest cluster version that this node supports.
    A node that has forwarded a change names the leader in the response header `Parley-Leader`.
# An open node needs no token.
security: [{bearer: []}, {}]
x-cluster-version: 29
x-error-statuses:
  ADMIN_NODE_UNAVAILABLE: 503
  ALREADY_ACKNOWLEDGED: 409
  DELETION_FAILED: 409
  INVALID_CONTENT: 400
  INVALID_REQUEST: 400
  INVALID_STATE: 409
  MAJORITY_AT_RISK: 409
  MESSAGE_NOT_FOUND: 404
  NAME_TAKEN: 409
  NOT_MEMBER: 409
  OUTCOME_UNKNOWN: 504
  OVERLOADED: 503
  RATE_LIMITED: 429
  ROOM_FULL: 429
  ROOM_LIMIT: 429
  ROOM_NOT_FOUND: 404
  SESSION_EXPIRED: 409
  STATE_FULL: 507
  UNAUTHENTICATED: 401
  UNAUTHORIZED: 403
  UNAVAILABLE: 503
tags:
  - {name: Rooms, description: "Chat rooms, their messages and their users."}
  - {name: Queues, description: "Jobs, schedules and sources."}
  - {name: Locks, description: "Locks with leases and fences."}
  - {name: Cache, description: "Values and counters that may expire."}
  - {name: Registers, description: "Strings with versions."}
  - {name: Batches, description: "Several operations in one request."}
  - {name: Images, description: "Resumable uploads, and downloads."}
  - {name: Cluster, description: "Members, health, backups, repairs and revoked tokens."}
paths:
  /registers/{key}:
    get:
      operationId: register.get
      summary: "Read a register"
      tags: [Registers]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: index
          in: query
          required: false
          description: "Waits until the version differs from this one. 0 means absent."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["consistency"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for that. Default: `60`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 60, x-ignored-without: ["index"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
        - name: If-None-Match
          in: header
          required: false
          description: "The ETags of the copies that you have. If one is current, the status is 304."
          schema: {type: string, examples: ["\"3\""], x-list: true}
        - name: If-Match
          in: header
          required: false
          description: "A list of ETags. Unless one is current, the status is 412."
          schema: {type: string, examples: ["\"3\""], x-list: true}
      responses:
        "200": {description: "its value", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}, Age: {description: "For a stale read: how many seconds old the copy may be.", schema: {type: integer, format: int64}}}, content: {"application/json": {schema: {type: object, required: [key, value, version], properties: {key: {description: "The name of the register.", type: string}, value: {description: "The value.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}}}
        "304": {description: "`If-None-Match` has the current ETag", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}}
        "404": {description: "it does not exist", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: register.set
      summary: "Replace a register"
      tags: [Registers]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [value], properties: {value: {description: "The value. With its key, it has at most 65536 bytes.", type: string}}}, example: {"value": "blue"}}}}
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: If-Match
          in: header
          required: false
          description: "Changes the value only if it has this ETag, which is its version in quotes."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "Succeeds only if there is no value."
          schema: {type: string, enum: ["*"], x-excludes: ["If-Match"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is written", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/json": {schema: {type: object, required: [key, version], properties: {key: {description: "The name of the register.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: register.delete
      summary: "Delete a register"
      tags: [Registers]
      x-retry: key
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: If-Match
          in: header
          required: false
          description: "Changes the value only if it has this ETag, which is its version in quotes."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "Succeeds only if there is no value."
          schema: {type: string, enum: ["*"], x-excludes: ["If-Match"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is deleted", content: {"application/json": {schema: {type: object, required: [key], properties: {key: {description: "The name of the register.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there was none", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /registers:
    get:
      operationId: register.list
      summary: "List the registers, with their values"
      tags: [Registers]
      x-retry: repeat
      parameters:
        - name: prefix
          in: query
          required: false
          description: "Lists only the keys that begin with this, up to 10,000 per page instead of 100, unless the read is stale."
          schema: {type: string, minLength: 0, maxLength: 255}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, minLength: 0, maxLength: 255}
        - name: index
          in: query
          required: false
          description: "Waits until the list's `index` differs from this one."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["consistency"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for that. Default: `60`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 60, x-ignored-without: ["index"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [registers, next], properties: {registers: {description: "The registers, in order.", type: array, items: {type: object, required: [key, value, version], properties: {key: {description: "The name of the register.", type: string}, value: {description: "The value.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}, index: {description: "If this is the only page: send it back to wait for a change.", type: integer, format: int64}}, additionalProperties: true}}}}
        "409": {description: "the prefix has too many keys to be watched", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /lock/{name}:
    post:
      operationId: lock.acquire
      summary: "Acquire a lock"
      tags: [Locks]
      x-retry: attempt
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: lock_type
          in: query
          required: false
          description: "Several owners can hold a shared lock together. Default: `exclusive`."
          schema: {type: string, enum: ["exclusive","shared"], x-default: "exclusive"}
        - name: ttl
          in: query
          required: false
          description: "The lease: seconds from now until the lock expires. Default: `60`."
          schema: {type: number, format: double, minimum: 0.100, maximum: 86400, x-default: 60}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for the lock. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 0}
        - name: timeout
          in: query
          required: false
          description: "Another name for `wait`. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 0, x-excludes: ["wait"]}
        - name: owner
          in: query
          required: false
          description: "Who takes the lock. Deadlocks are found only among named owners."
          schema: {type: string, x-converts: true, minLength: 0, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "you have the lock", content: {"application/json": {schema: {type: object, required: [status, lock_name, lock_type, owner, token, fence, expires_in, leader], properties: {status: {description: "The outcome.", type: string, enum: ["lock acquired"]}, lock_name: {description: "The name of the lock.", type: string}, lock_type: {description: "Several owners can hold a shared lock together.", type: string, enum: ["exclusive","shared"]}, owner: {description: "Who holds the lock.", type: [string, "null"]}, token: {description: "Renews and releases the lock.", type: string}, fence: {description: "Higher than that of every earlier grant.", type: integer, format: int64}, expires_in: {description: "Seconds until the lease ends.", type: number, format: double}, leader: {description: "The leader of the cluster.", type: [string, "null"]}}, additionalProperties: true}}}}
        "409": {description: "a deadlock, or the lease ended before the answer: ask again", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "423": {description: "others have it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: lock.renew
      summary: "Renew a lock"
      tags: [Locks]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: token
          in: query
          required: true
          description: "The token that came when the lock was acquired."
          schema: {type: string, examples: ["17"]}
        - name: ttl
          in: query
          required: false
          description: "Seconds from now until the lock expires. By default, the last `ttl` of this holder."
          schema: {type: number, format: double, minimum: 0.100, maximum: 86400}
        - name: shorten
          in: query
          required: false
          description: "With `false`, a lease that already ends later stays as it is. Default: `true`."
          schema: {type: boolean, x-default: true}
        - name: Lock-Token
          in: header
          required: false
          description: "Another place for `token`."
          schema: {type: string, examples: ["17"], x-excludes: ["token"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the lock is renewed", content: {"application/json": {schema: {type: object, required: [status, lock_name, lock_type, owner, token, fence, expires_in, leader], properties: {status: {description: "The outcome.", type: string, enum: ["lock renewed"]}, lock_name: {description: "The name of the lock.", type: string}, lock_type: {description: "Several owners can hold a shared lock together.", type: string, enum: ["exclusive","shared"]}, owner: {description: "Who holds the lock.", type: [string, "null"]}, token: {description: "Renews and releases the lock.", type: string}, fence: {description: "Higher than that of every earlier grant.", type: integer, format: int64}, expires_in: {description: "Seconds until the lease ends.", type: number, format: double}, leader: {description: "The leader of the cluster.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "nobody has the lock", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is not held with this token any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: lock.release
      summary: "Release a lock"
      tags: [Locks]
      x-retry: key
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: token
          in: query
          required: false
          description: "The token that came when the lock was acquired."
          schema: {type: string, examples: ["17"]}
        - name: Lock-Token
          in: header
          required: false
          description: "Another place for `token`."
          schema: {type: string, examples: ["17"], x-excludes: ["token"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is released", content: {"application/json": {schema: {type: object, required: [status, lock_name, released_by, granted_to], properties: {status: {description: "The outcome.", type: string, enum: ["lock released"]}, lock_name: {description: "The name of the lock.", type: string}, released_by: {description: "Who held the lock.", type: [string, "null"]}, granted_to: {description: "The waiting owners who now have it.", type: array, items: {type: string}}}, additionalProperties: true}}}}
        "404": {description: "nobody has the lock", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is not held with this token any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: lock.get
      summary: "Who holds a lock"
      tags: [Locks]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: index
          in: query
          required: false
          description: "Waits until the lock's `index` differs from this one."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["consistency"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for that change. Default: `60`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 60, x-ignored-without: ["index"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "its state", content: {"application/json": {schema: {type: object, required: [lock_name, status, type, owners, owner_count, waiters, waiter_count, fence, expires_in, index], properties: {lock_name: {description: "The name of the lock.", type: string}, status: {description: "Whether anybody holds it.", type: string, enum: ["held","available"]}, type: {description: "`exclusive` or `shared`, while it is held.", type: [string, "null"]}, owners: {description: "The first holders of the lock.", type: array, items: {type: string}}, owner_count: {description: "The number of the lock's holders.", type: integer, format: int64}, waiters: {description: "The first owners who wait for the lock, in order.", type: array, items: {type: string}}, waiter_count: {description: "The number of requests that wait for the lock.", type: integer, format: int64}, fence: {description: "The fence of the last of `owners`.", type: [integer, "null"], format: int64}, expires_in: {description: "Seconds until the last of their leases ends.", type: [number, "null"], format: double}, index: {description: "Pass it as `index` to wait for a change.", type: integer, format: int64}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /locks:
    get:
      operationId: lock.list
      summary: "List the locks that are held"
      tags: [Locks]
      x-retry: repeat
      parameters:
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [locks, wait_for_graph, next, leader], properties: {locks: {description: "The locks, by name.", type: array, items: {type: object, required: [lock_name, status, type, owners, owner_count, waiters, waiter_count, fence, expires_in], properties: {lock_name: {description: "The name of the lock.", type: string}, status: {description: "Whether anybody holds it.", type: string, enum: ["held","available"]}, type: {description: "`exclusive` or `shared`, while it is held.", type: [string, "null"]}, owners: {description: "The first holders of the lock.", type: array, items: {type: string}}, owner_count: {description: "The number of the lock's holders.", type: integer, format: int64}, waiters: {description: "The first owners who wait for the lock, in order.", type: array, items: {type: string}}, waiter_count: {description: "The number of requests that wait for the lock.", type: integer, format: int64}, fence: {description: "The fence of the last of `owners`.", type: [integer, "null"], format: int64}, expires_in: {description: "Seconds until the last of their leases ends.", type: [number, "null"], format: double}}, additionalProperties: true}}, wait_for_graph: {description: "The named owners who wait for these locks.", type: array, items: {type: object, required: [owner, lock_name, waits_for], properties: {owner: {description: "Who waits.", type: string}, lock_name: {description: "The name of the lock.", type: string}, waits_for: {description: "Who holds that lock.", type: array, items: {type: string}}}, additionalProperties: true}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}, leader: {description: "The leader of the cluster.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}:
    post:
      operationId: queue.send
      summary: "Send a job, which is any JSON object"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      x-body-is-data: true
      requestBody: {required: true, content: {application/json: {schema: {type: object}, example: {"data": "hello"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: delay
          in: query
          required: false
          description: "Seconds before the job becomes available. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 316224000, x-default: 0}
        - name: at
          in: query
          required: false
          description: "The time at which the job becomes available, up to ten years ahead."
          schema: {type: string, format: date-time, examples: ["2027-01-31T09:00:00Z"], x-excludes: ["delay"]}
        - name: priority
          in: query
          required: false
          description: "Jobs with a higher priority are delivered first. Default: `0`."
          schema: {type: integer, format: int64, minimum: 0, maximum: 9, x-default: 0}
        - name: attempts
          in: query
          required: false
          description: "The number of failed deliveries after which a job becomes a dead letter. Default: `25`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 25}
        - name: keep
          in: query
          required: false
          description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 2592000, x-default: 0}
        - name: time_limit
          in: query
          required: false
          description: "Seconds after which a delivery fails, even if its lease is extended."
          schema: {type: number, format: double, minimum: 0.100, maximum: 604800}
        - name: backoff
          in: query
          required: false
          description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause."
          schema: {type: number, format: double, minimum: 0, maximum: 604800}
        - name: group
          in: query
          required: false
          description: "The jobs of a group are delivered one at a time, in order."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
        - name: limit
          in: query
          required: false
          description: "No job is added while the queue has this many, counting dead letters. Default: `1000000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100000000, x-default: 1000000}
        - name: dedup
          in: query
          required: false
          description: "Another send with the same value adds nothing for five minutes."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
        - name: key
          in: query
          required: false
          description: "Names the job until it is done, dead or canceled. Another send with it adds nothing."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
        - name: replace
          in: query
          required: false
          description: "Replaces the waiting job with this key. If that job is running, the new one runs after it. Default: `false`."
          schema: {type: boolean, x-default: false, x-requires: ["key"]}
        - name: traceparent
          in: header
          required: false
          description: "The W3C trace context that workers get with the jobs of this request. A malformed one is ignored."
          schema: {type: string, x-converts: true, examples: ["00-5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-1a2b3c4d5e6f7081-01"], x-list: true}
        - name: tracestate
          in: header
          required: false
          description: "Accompanies `traceparent`. Entries beyond 512 bytes are dropped."
          schema: {type: string, x-converts: true, examples: ["shop=1"], x-list: true}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the job is in the queue", content: {"application/json": {schema: {type: object, required: [status, id, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message produced"]}, id: {description: "The ID of the job.", type: string}, duplicate: {description: "Nothing was added, because of `dedup` or `key`. `id` is the earlier job.", type: boolean}, replaced: {description: "The ID of the waiting job that this one has replaced.", type: string}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "429": {description: "the queue is full", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.take
      summary: "Receive a job"
      tags: [Queues]
      x-retry: attempt
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for a job. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 0}
        - name: visibility
          in: query
          required: false
          description: "The lease: seconds from now during which no other worker gets the job. Default: `30`."
          schema: {type: number, format: double, minimum: 0.100, maximum: 604800, x-default: 30}
        - name: max
          in: query
          required: false
          description: "The most jobs to receive. Above 1, the response has them in `messages`. Default: `1`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100, x-default: 1}
        - name: ack
          in: query
          required: false
          description: "Acknowledges the job at once, so it is lost if the response is."
          schema: {type: string, enum: ["auto"]}
        - name: provisional
          in: query
          required: false
          description: "A job that arrives during the wait returns to the queue, without using an attempt, unless it is extended within a second. Default: `false`."
          schema: {type: boolean, x-default: false, x-excludes: ["ack"]}
      responses:
        "200": {description: "the job, or several", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message consumed","messages consumed"]}, message: {description: "The data of the job, as it was sent."}, id: {description: "The ID of the job.", type: string}, receipt: {description: "Identifies this delivery. Absent with `ack=auto`, and for a dead letter.", type: string}, ack_token: {description: "The receipt for `queue.ackToken`.", type: string}, deliveries: {description: "The attempts used so far.", type: integer, format: int64}, provisional: {description: "Confirm the delivery with `queue.extend` within one second.", type: boolean}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: string, x-converts: true, minLength: 1, maxLength: 255}, key: {description: "Names the job until it is done, dead or canceled. Another send with it adds nothing.", type: string, x-converts: true, minLength: 1, maxLength: 255}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute.", type: number, format: double, minimum: 0, maximum: 2592000}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: number, format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: number, format: double, minimum: 0, maximum: 604800}, schedule: {description: "The schedule that created the job.", type: string}, scheduled_at: {description: "The time at which that schedule was due.", type: string, format: date-time}, traceparent: {description: "The W3C trace context of the send.", type: string}, tracestate: {description: "Accompanies `traceparent`.", type: string}, messages: {description: "The jobs, if `max` is above 1.", type: array, items: {$ref: "#/components/schemas/Delivery"}}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "the queue is empty", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    head:
      operationId: queue.probe
      summary: "Check that the queue is available, without receiving a job"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the queue is available"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.purge
      summary: "Purge all jobs"
      tags: [Queues]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is done", content: {"application/json": {schema: {type: object, required: [status, count, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["queue purged"]}, count: {description: "The number of jobs.", type: integer, format: int64}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/receive:
    post:
      operationId: queue.receive
      summary: "Receive a job"
      tags: [Queues]
      x-retry: attempt
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for a job. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 0}
        - name: visibility
          in: query
          required: false
          description: "The lease: seconds from now during which no other worker gets the job. Default: `30`."
          schema: {type: number, format: double, minimum: 0.100, maximum: 604800, x-default: 30}
        - name: max
          in: query
          required: false
          description: "The most jobs to receive. Above 1, the response has them in `messages`. Default: `1`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100, x-default: 1}
        - name: ack
          in: query
          required: false
          description: "Acknowledges the job at once, so it is lost if the response is."
          schema: {type: string, enum: ["auto"]}
        - name: provisional
          in: query
          required: false
          description: "A job that arrives during the wait returns to the queue, without using an attempt, unless it is extended within a second. Default: `false`."
          schema: {type: boolean, x-default: false, x-excludes: ["ack"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the job, or several", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message consumed","messages consumed"]}, message: {description: "The data of the job, as it was sent."}, id: {description: "The ID of the job.", type: string}, receipt: {description: "Identifies this delivery. Absent with `ack=auto`, and for a dead letter.", type: string}, ack_token: {description: "The receipt for `queue.ackToken`.", type: string}, deliveries: {description: "The attempts used so far.", type: integer, format: int64}, provisional: {description: "Confirm the delivery with `queue.extend` within one second.", type: boolean}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: string, x-converts: true, minLength: 1, maxLength: 255}, key: {description: "Names the job until it is done, dead or canceled. Another send with it adds nothing.", type: string, x-converts: true, minLength: 1, maxLength: 255}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute.", type: number, format: double, minimum: 0, maximum: 2592000}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: number, format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: number, format: double, minimum: 0, maximum: 604800}, schedule: {description: "The schedule that created the job.", type: string}, scheduled_at: {description: "The time at which that schedule was due.", type: string, format: date-time}, traceparent: {description: "The W3C trace context of the send.", type: string}, tracestate: {description: "Accompanies `traceparent`.", type: string}, messages: {description: "The jobs, if `max` is above 1.", type: array, items: {$ref: "#/components/schemas/Delivery"}}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "the queue is empty", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/stats:
    get:
      operationId: queue.stats
      summary: "How much is in a queue"
      tags: [Queues]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the statistics", content: {"application/json": {schema: {$ref: "#/components/schemas/Queue"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/dead:
    get:
      operationId: queue.dead
      summary: "List the dead letters"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, examples: ["8"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [queue, messages, next], properties: {queue: {description: "The name of the queue.", type: string}, messages: {description: "The dead letters.", type: array, items: {$ref: "#/components/schemas/Delivery"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.purgeDead
      summary: "Purge dead letters, 1000 at a time"
      tags: [Queues]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is done", content: {"application/json": {schema: {type: object, required: [status, count, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["dead letters purged"]}, count: {description: "The number of jobs.", type: integer, format: int64}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/dead/requeue:
    post:
      operationId: queue.requeue
      summary: "Retry dead letters, 1000 at a time"
      tags: [Queues]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is done", content: {"application/json": {schema: {type: object, required: [status, count, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["messages sent again"]}, count: {description: "The number of jobs.", type: integer, format: int64}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queues:
    get:
      operationId: queue.list
      summary: "List the queues"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [queues, next], properties: {queues: {description: "The queues, by name.", type: array, items: {$ref: "#/components/schemas/Queue"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/ack:
    post:
      operationId: queue.ack
      summary: "Acknowledge that a job is done"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "Identifies one delivery of a job.", type: string, examples: ["8-9"]}, result: {description: "The job's result, of up to 1 MiB. If the job has `keep` and the cluster has no room, the status is 507 and the job stays leased."}, result_dropped: {description: "The worker had a result, but could not send it. A job with `keep` becomes a dead letter. Default: `false`.", type: boolean, x-default: false}}}, example: {"receipt": "8-9", "result": {"width": 640}}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message acknowledged"]}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "409": {description: "the job is not yours any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "422": {description: "the result of a job with `keep` can never be stored, so the job is a dead letter; or the Idempotency-Key came with another request", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/acks:
    post:
      operationId: queue.ackMany
      summary: "Acknowledge several jobs, each by itself"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipts], properties: {receipts: {description: "The deliveries whose jobs are done, and have no result.", type: array, minItems: 1, maxItems: 100, items: {type: string, examples: ["8-9"]}}}}, example: {"receipts": ["8-9", "10-11"]}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "each receipt has an outcome", content: {"application/json": {schema: {type: object, required: [status, outcomes, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["receipts processed"]}, outcomes: {description: "One for each receipt, in order. `stale` means that the job is not yours any more. It does not stop a batch.", type: array, items: {type: string, enum: ["acknowledged","stale"]}}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/nack:
    post:
      operationId: queue.nack
      summary: "Return a job to the queue"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "Identifies one delivery of a job.", type: string, examples: ["8-9"]}, error: {description: "Why the job failed, cut to 2048 bytes.", type: string, x-converts: true}, final: {description: "Makes the job a dead letter at once. Default: `false`.", type: boolean, x-default: false, x-excludes: ["refund"]}, trace: {description: "The stack trace. Above 8 KiB, its middle is cut out.", type: string, x-converts: true}, worker: {description: "The worker's host and process, cut to 255 bytes.", type: string, x-converts: true}}}, example: {"receipt": "8-9", "error": "no such file"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: delay
          in: query
          required: false
          description: "Seconds before the job becomes available again, instead of its own pause."
          schema: {type: number, format: double, minimum: 0, maximum: 316224000}
        - name: refund
          in: query
          required: false
          description: "This delivery does not count as an attempt. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message given back"]}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "409": {description: "the job is not yours any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/extend:
    post:
      operationId: queue.extend
      summary: "Extend the lease of a job"
      tags: [Queues]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "Identifies one delivery of a job.", type: string, examples: ["8-9"]}, progress: {description: "How far the job has come, for those who look it up.", x-max-bytes: 4096}, blocked: {description: "The worker waits for room. `time_limit` does not shorten this lease, and counts again from now. Default: `false`.", type: boolean, x-default: false, x-excludes: ["progress"]}}}, example: {"receipt": "8-9", "progress": {"done": 3}}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: visibility
          in: query
          required: false
          description: "The lease: seconds from now during which no other worker gets the job. By default, the last duration of this delivery."
          schema: {type: number, format: double, minimum: 0.100, maximum: 604800}
        - name: shorten
          in: query
          required: false
          description: "With `false`, a lease that already ends later stays as it is. Default: `true`."
          schema: {type: boolean, x-default: true}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message kept"]}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "409": {description: "the job is not yours any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/ack/{ack_token}:
    post:
      operationId: queue.ackToken
      summary: "Acknowledge a job, as clients of older systems do"
      tags: [Queues]
      x-retry: key
      x-ignores-body: true
      parameters:
        - name: ack_token
          in: path
          required: true
          description: "The `ack_token` of a delivery."
          schema: {type: string, examples: ["8-9-jobs"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status, queue, node], properties: {status: {description: "The outcome.", type: string, enum: ["message acknowledged"]}, queue: {description: "The name of the queue.", type: string}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}}}}
        "409": {description: "the job is not yours any more", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages:
    get:
      operationId: queue.jobs
      summary: "List the jobs in one state"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: state
          in: query
          required: false
          description: "The state of the jobs to list. Default: `ready`."
          schema: {type: string, enum: ["ready","delayed","active","dead","done"], x-default: "ready"}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, examples: ["8"]}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `50`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100, x-default: 50}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [queue, messages, next], properties: {queue: {description: "The name of the queue.", type: string}, messages: {description: "The jobs, by ID.", type: array, items: {$ref: "#/components/schemas/Job"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages/{id}:
    get:
      operationId: queue.job
      summary: "Look up a job"
      tags: [Queues]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "The ID of the job."
          schema: {type: string, examples: ["8"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for the job to end. Default: `0`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 0}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the job", content: {"application/json": {schema: {$ref: "#/components/schemas/Job"}}}}
        "404": {description: "there is no such job, or it is gone", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "429": {description: "too many requests wait for this job", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.cancel
      summary: "Cancel a job"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "The ID of the job."
          schema: {type: string, examples: ["8"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the job is gone", content: {"application/json": {schema: {type: object, required: [status, id, state, queue], properties: {status: {description: "The outcome.", type: string, enum: ["message canceled"]}, id: {description: "The ID of the job.", type: string}, state: {description: "The state that the job had.", type: string, enum: ["ready","delayed","active","dead","done","canceled"]}, queue: {description: "The name of the queue.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such job, or it is gone", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages/{id}/retry:
    post:
      operationId: queue.retry
      summary: "Retry a dead letter"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "The ID of the job."
          schema: {type: string, examples: ["8"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the job has all its attempts again", content: {"application/json": {schema: {type: object, required: [status, id, queue], properties: {status: {description: "The outcome.", type: string, enum: ["message sent again"]}, id: {description: "The ID of the job.", type: string}, queue: {description: "The name of the queue.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such job, or it is gone", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the job is not a dead letter", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/keys/{key}:
    get:
      operationId: queue.jobByKey
      summary: "Look up the unfinished job with a key, or its successor if it has one"
      tags: [Queues]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the job", content: {"application/json": {schema: {$ref: "#/components/schemas/Job"}}}}
        "404": {description: "no unfinished job has this key", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.cancelByKey
      summary: "Cancel the unfinished job with a key, and its successor"
      tags: [Queues]
      x-retry: key
      x-shareable: true
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the job is gone", content: {"application/json": {schema: {type: object, required: [status, key, state, queue], properties: {status: {description: "The outcome.", type: string, enum: ["message canceled"]}, key: {description: "The key of the job.", type: string}, state: {description: "The state that the job had.", type: string, enum: ["ready","delayed","active","dead","done","canceled"]}, queue: {description: "The name of the queue.", type: string}}, additionalProperties: true}}}}
        "404": {description: "no unfinished job has this key", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/schedules/{id}:
    put:
      operationId: queue.schedule
      summary: "Create or replace a schedule, with either cron or every"
      tags: [Queues]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [data], properties: {data: {description: "The data of each job.", type: object, x-max-bytes: 65536}, cron: {description: "The due times: minute, hour, day of month, month and day of week.", type: string, examples: ["0 3 * * *"]}, timezone: {description: "A name in the nodes' `TZDIR` or `/usr/share/zoneinfo`, or a POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3`. Default: `UTC`.", type: string, examples: ["Europe/Berlin"], x-default: "UTC", x-requires: ["cron"]}, every: {description: "Seconds between due times. They are its multiples since 1970, so 3600 means on the hour.", type: number, format: double, minimum: 1, maximum: 31622400, x-excludes: ["cron"]}, missed: {description: "Whether the due times during downtime get one job, or none. Default: `once`.", type: string, enum: ["once","skip"], x-default: "once"}, priority: {description: "Jobs with a higher priority are delivered first. Default: `0`.", type: integer, format: int64, minimum: 0, maximum: 9, x-default: 0}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter. Default: `25`.", type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 25}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute. Default: `0`.", type: number, format: double, minimum: 0, maximum: 2592000, x-default: 0}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: number, format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: number, format: double, minimum: 0, maximum: 604800}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: string, x-converts: true, minLength: 1, maxLength: 255}, start_at: {description: "The earliest due time.", type: string, format: date-time, examples: ["2027-01-31T09:00:00Z"]}, end_at: {description: "The latest due time.", type: string, format: date-time, examples: ["2027-01-31T09:00:00Z"]}, paused: {description: "The schedule sends no jobs. A request without this field leaves it unchanged.", type: boolean}, overlap: {description: "With `skip`, no job is sent while the previous one is unfinished. Default: `allow`.", type: string, enum: ["allow","skip"], x-default: "allow"}}}, example: {"data": {"report": "sales"}, "cron": "0 3 * * *"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: start_at
          in: query
          required: false
          description: "The earliest due time."
          schema: {type: string, format: date-time, examples: ["2027-01-31T09:00:00Z"]}
        - name: end_at
          in: query
          required: false
          description: "The latest due time."
          schema: {type: string, format: date-time, examples: ["2027-01-31T09:00:00Z"]}
        - name: paused
          in: query
          required: false
          description: "The schedule sends no jobs. A request without this field leaves it unchanged."
          schema: {type: boolean}
        - name: overlap
          in: query
          required: false
          description: "With `skip`, no job is sent while the previous one is unfinished. Default: `allow`."
          schema: {type: string, enum: ["allow","skip"], x-default: "allow"}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the schedule", content: {"application/json": {schema: {$ref: "#/components/schemas/Schedule"}}}}
        "429": {description: "there are too many schedules, or they run too often", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.getSchedule
      summary: "Look up a schedule"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the schedule", content: {"application/json": {schema: {$ref: "#/components/schemas/Schedule"}}}}
        "404": {description: "there is no such schedule", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.unschedule
      summary: "Delete a schedule; its jobs stay"
      tags: [Queues]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the schedule is gone", content: {"application/json": {schema: {type: object, required: [status, id, queue], properties: {status: {description: "The outcome.", type: string, enum: ["schedule deleted"]}, id: {description: "The ID of the schedule.", type: string}, queue: {description: "The name of the queue.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such schedule", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/schedules:
    get:
      operationId: queue.schedules
      summary: "List the schedules of a queue"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [queue, schedules, next], properties: {queue: {description: "The name of the queue.", type: string}, schedules: {description: "The schedules, by ID.", type: array, items: {$ref: "#/components/schemas/Schedule"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/settings:
    put:
      operationId: queue.configure
      summary: "Pause a queue or limit its rate; missing fields stay as they are"
      tags: [Queues]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {paused: {description: "No jobs are delivered. They can still be sent.", type: boolean}, rate: {description: "The most deliveries in one period, to all workers together. Null means no limit.", type: [integer, "null"], format: int64, minimum: 1, maximum: 1000000}, per: {description: "The period of `rate` in seconds. A delivery may wait 1/64 of it longer than necessary.", type: number, format: double, minimum: 0.001, maximum: 604800}}}, example: {"rate": 100, "per": 60}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the settings", content: {"application/json": {schema: {type: object, required: [queue, paused, rate, per], properties: {queue: {description: "The name of the queue.", type: string}, paused: {description: "No jobs are delivered. They can still be sent.", type: boolean}, rate: {description: "The most deliveries in one period, to all workers together. Null means no limit.", type: [integer, "null"], format: int64, minimum: 1, maximum: 1000000}, per: {description: "The period of `rate` in seconds. A delivery may wait 1/64 of it longer than necessary.", type: number, format: double, minimum: 0.001, maximum: 604800}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.settings
      summary: "The settings of a queue"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the settings", content: {"application/json": {schema: {type: object, required: [queue, paused, rate, per], properties: {queue: {description: "The name of the queue.", type: string}, paused: {description: "No jobs are delivered. They can still be sent.", type: boolean}, rate: {description: "The most deliveries in one period, to all workers together. Null means no limit.", type: [integer, "null"], format: int64, minimum: 1, maximum: 1000000}, per: {description: "The period of `rate` in seconds. A delivery may wait 1/64 of it longer than necessary.", type: number, format: double, minimum: 0.001, maximum: 604800}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/sources/{id}:
    put:
      operationId: queue.source
      summary: "Create or replace a source, which sends a job for each event of some rooms, or for each finished upload"
      tags: [Queues]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [rooms], properties: {rooms: {description: "The beginning of the rooms' names; empty for all rooms. It is not a pattern, and cannot end in `*`.", type: string, minLength: 0, maxLength: 255}, events: {description: "The events that get a job. A job has `kind`, `source`, `room_id`, `room_name`, `username`, `sequence_number` and `revision`, and `changed_by` if another user made the change. A job for skipped events, a gap, also has `skipped` and `room_deleted`; its `sequence_number` is the first message to read again, and its `revision` the one before the gap. The jobs of finished uploads, `attachment` and `image`, also have `image_id`, `name`, `length` and `owner`. `image` is for those without a room, and needs empty `rooms` and the permission `read image*:`. Default: `[\"message\",\"edited\",\"deleted\",\"users\",\"room_created\",\"room_deleted\"]`.", type: array, minItems: 1, maxItems: 1024, x-default: ["message","edited","deleted","users","room_created","room_deleted"], items: {type: string, enum: ["message","edited","deleted","users","room_created","room_deleted","room_updated","room_closed","room_reopened","attachment","image","restricted","unrestricted"]}}, priority: {description: "Jobs with a higher priority are delivered first. Default: `0`.", type: integer, format: int64, minimum: 0, maximum: 9, x-default: 0}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter. Default: `25`.", type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 25}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute. Default: `0`.", type: number, format: double, minimum: 0, maximum: 2592000, x-default: 0}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: number, format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: number, format: double, minimum: 0, maximum: 604800}, limit: {description: "No job is added while the queue has this many, counting dead letters. Default: `1000000`.", type: integer, format: int64, minimum: 1, maximum: 100000000, x-default: 1000000}}}, example: {"rooms": "", "events": ["message", "edited", "deleted"]}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the source", content: {"application/json": {schema: {$ref: "#/components/schemas/Source"}}}}
        "429": {description: "too many sources match one room, or exist", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.getSource
      summary: "Look up a source"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "the source", content: {"application/json": {schema: {$ref: "#/components/schemas/Source"}}}}
        "404": {description: "there is no such source", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.deleteSource
      summary: "Delete a source; its jobs stay"
      tags: [Queues]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the source is gone", content: {"application/json": {schema: {type: object, required: [status, id, queue], properties: {status: {description: "The outcome.", type: string, enum: ["source deleted"]}, id: {description: "The ID of the source.", type: string}, queue: {description: "The name of the queue.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such source", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/sources:
    get:
      operationId: queue.sources
      summary: "List the sources of a queue"
      tags: [Queues]
      x-retry: repeat
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [queue, sources, next], properties: {queue: {description: "The name of the queue.", type: string}, sources: {description: "The sources, by ID.", type: array, items: {$ref: "#/components/schemas/Source"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/{key}:
    get:
      operationId: cache.get
      summary: "Read a value"
      tags: [Cache]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: load
          in: query
          required: false
          description: "You will compute a missing value, so a 404 has the `miss_version` with which to store it. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: index
          in: query
          required: false
          description: "Waits until the version differs from this one. 0 means absent."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["consistency"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for that. Default: `60`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 60, x-ignored-without: ["index"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
        - name: If-None-Match
          in: header
          required: false
          description: "The ETags of the copies that you have. If one is current, the status is 304."
          schema: {type: string, examples: ["\"3\""], x-list: true}
        - name: If-Match
          in: header
          required: false
          description: "A list of ETags. Unless one is current, the status is 412."
          schema: {type: string, examples: ["\"3\""], x-list: true}
      responses:
        "200": {description: "the value. Bytes come as they are, unless `Accept` names JSON", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}, Age: {description: "For a stale read: how many seconds old the copy may be.", schema: {type: integer, format: int64}}, Parley-TTL: {description: "For bytes: seconds until the value expires, if it does.", schema: {type: number, format: double}}}, content: {"application/json": {schema: {type: object, required: [key, data, version, source, cache_state], properties: {key: {description: "The key of the value.", type: string}, data: {description: "The value."}, version: {description: "Increases with every write of the value.", type: integer, format: int64}, ttl: {description: "Seconds until the value expires, if it does.", type: number, format: double}, encoding: {description: "Present if the value is bytes. With `appended`, `data` is their length.", type: string, enum: ["base64","appended"]}, evictable: {description: "True if the value is only a copy.", type: boolean}, source: {description: "`cache (LRU)` if the node answered without asking another one.", type: string}, cache_state: {description: "Always `S`, for clients of older systems.", type: string}}, additionalProperties: true}}, "application/octet-stream": {schema: {type: string, format: binary}}}}
        "304": {description: "`If-None-Match` has the current ETag", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}}
        "404": {description: "there is no value", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    post:
      operationId: cache.set
      summary: "Write a value"
      tags: [Cache]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [data], properties: {data: {description: "The value."}, encoding: {description: "Stores the bytes that `data` encodes, as in a batch or bulk.", type: string, enum: ["base64"]}}}, example: {"data": "any JSON value"}}}}
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: ttl
          in: query
          required: false
          description: "Seconds until the value expires. Without it, the value stays."
          schema: {type: number, format: double, minimum: 0.100, maximum: 316224000}
        - name: keep_ttl
          in: query
          required: false
          description: "A value that has a lifetime keeps it. Otherwise `ttl` applies. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: evictable
          in: query
          required: false
          description: "The value is only a copy, which the cluster drops when it needs the room. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: if_exists
          in: query
          required: false
          description: "Succeeds only if there is a value. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: miss_version
          in: query
          required: false
          description: "From a read with `load`. If the key may have changed since that read, the status is 412."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["If-Match"]}
        - name: If-Match
          in: header
          required: false
          description: "Changes the value only if it has this ETag, which is its version in quotes."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "Succeeds only if there is no value."
          schema: {type: string, enum: ["*"], x-excludes: ["If-Match"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is written", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/json": {schema: {type: object, required: [status, key, cache_state, version], properties: {status: {description: "The outcome.", type: string, enum: ["data updated"]}, key: {description: "The key of the value.", type: string}, new_data: {description: "The value, unless it is bytes."}, cache_state: {description: "Always `M`, for clients of older systems.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: cache.set_bytes
      summary: "Write a value of bytes"
      tags: [Cache]
      x-retry: key
      requestBody: {required: true, content: {application/octet-stream: {schema: {type: string, format: binary}}}}
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: ttl
          in: query
          required: false
          description: "Seconds until the value expires. Without it, the value stays."
          schema: {type: number, format: double, minimum: 0.100, maximum: 316224000}
        - name: keep_ttl
          in: query
          required: false
          description: "A value that has a lifetime keeps it. Otherwise `ttl` applies. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: evictable
          in: query
          required: false
          description: "The value is only a copy, which the cluster drops when it needs the room. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: if_exists
          in: query
          required: false
          description: "Succeeds only if there is a value. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: miss_version
          in: query
          required: false
          description: "From a read with `load`. If the key may have changed since that read, the status is 412."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["If-Match"]}
        - name: If-Match
          in: header
          required: false
          description: "Changes the value only if it has this ETag, which is its version in quotes."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "Succeeds only if there is no value."
          schema: {type: string, enum: ["*"], x-excludes: ["If-Match"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is written", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/json": {schema: {type: object, required: [status, key, cache_state, version], properties: {status: {description: "The outcome.", type: string, enum: ["data updated"]}, key: {description: "The key of the value.", type: string}, new_data: {description: "The value, unless it is bytes."}, cache_state: {description: "Always `M`, for clients of older systems.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: cache.touch
      summary: "Change the lifetime of a value"
      tags: [Cache]
      x-retry: key
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: ttl
          in: query
          required: false
          description: "Seconds until the value expires. Without it, the value stays."
          schema: {type: number, format: double, minimum: 0.100, maximum: 316224000}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is changed", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/json": {schema: {type: object, required: [key, version], properties: {key: {description: "The key of the value.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}}, additionalProperties: true}}}}
        "404": {description: "there is no value", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: cache.delete
      summary: "Delete a value"
      tags: [Cache]
      x-retry: key
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: If-Match
          in: header
          required: false
          description: "Changes the value only if it has this ETag, which is its version in quotes."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "Succeeds only if there is no value."
          schema: {type: string, enum: ["*"], x-excludes: ["If-Match"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "there is no value now", content: {"application/json": {schema: {type: object, required: [status, key], properties: {status: {description: "The outcome.", type: string, enum: ["data deleted"]}, key: {description: "The key of the value.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there was none", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/invalidate/{key}:
    post:
      operationId: cache.invalidate
      summary: "For clients of older systems: no copy is ever out of date here, so nothing is dropped"
      tags: [Cache]
      x-retry: key
      x-ignores-body: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the copy is current", content: {"application/json": {schema: {type: object, required: [status, key], properties: {status: {description: "The outcome.", type: string, enum: ["cache invalidated"]}, key: {description: "The key of the value.", type: string}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/{key}/increment:
    post:
      operationId: cache.increment
      summary: "Add to an integer; a missing value counts as 0"
      tags: [Cache]
      x-retry: key
      x-shareable: true
      parameters:
        - name: key
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: by
          in: query
          required: false
          description: "The amount, which may be negative. Default: `1`."
          schema: {type: integer, format: int64, x-default: 1}
        - name: ttl
          in: query
          required: false
          description: "Seconds until the value expires, unless it already has a lifetime."
          schema: {type: number, format: double, minimum: 0.100, maximum: 316224000}
        - name: if_exists
          in: query
          required: false
          description: "Succeeds only if there is a value. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the new value", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/json": {schema: {type: object, required: [key, data, version], properties: {key: {description: "The key of the value.", type: string}, data: {description: "The sum.", type: integer, format: int64}, version: {description: "Increases with every write of the value.", type: integer, format: int64}, ttl: {description: "Seconds until the value expires, if it does.", type: number, format: double}}, additionalProperties: true}}}}
        "409": {description: "the value is not an integer, or the sum would overflow", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "there is no value, despite `if_exists`", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache:
    post:
      operationId: cache.get_many
      summary: "Read many values at one instant"
      tags: [Cache]
      x-retry: repeat
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [keys], properties: {keys: {description: "The keys to read.", type: array, minItems: 1, maxItems: 1000, items: {type: string, minLength: 1, maxLength: 255}}}}, example: {"keys": ["a", "b"]}}}}
      responses:
        "200": {description: "the values. If `Accept` names only bytes: this object, a newline, and then all values of bytes", content: {"application/json": {schema: {type: object, required: [values, unread], properties: {values: {description: "The values that exist, in the order of the request.", type: array, items: {$ref: "#/components/schemas/CachedValue"}}, unread: {description: "The keys that did not fit in this response. Ask for them again.", type: array, items: {type: string}}}, additionalProperties: true}}, "application/octet-stream": {schema: {type: string, format: binary}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: cache.list
      summary: "List the keys, without their values"
      tags: [Cache]
      x-retry: repeat
      parameters:
        - name: prefix
          in: query
          required: false
          description: "Lists only the keys that begin with this, up to 10,000 per page instead of 100, unless the read is stale."
          schema: {type: string, minLength: 0, maxLength: 255}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, minLength: 0, maxLength: 255}
        - name: index
          in: query
          required: false
          description: "Waits until the list's `index` differs from this one."
          schema: {type: integer, format: int64, minimum: 0, x-excludes: ["consistency"]}
        - name: wait
          in: query
          required: false
          description: "Seconds to wait for that. Default: `60`."
          schema: {type: number, format: double, minimum: 0, maximum: 3600, x-default: 60, x-ignored-without: ["index"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [values, next], properties: {values: {description: "The keys, in order.", type: array, items: {type: object, required: [key, version, bytes, expires_in], properties: {key: {description: "The key of the value.", type: string}, version: {description: "Increases with every write of the value.", type: integer, format: int64}, bytes: {description: "The size of the value.", type: integer, format: int64}, expires_in: {description: "Seconds until the value expires, if it does.", type: [number, "null"], format: double}}, additionalProperties: true}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}, index: {description: "If this is the only page: send it back to wait for a change.", type: integer, format: int64}}, additionalProperties: true}}}}
        "409": {description: "the prefix has too many keys to be watched", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: cache.delete_prefix
      summary: "Delete all values with a prefix, at once"
      tags: [Cache]
      x-retry: key
      parameters:
        - name: prefix
          in: query
          required: true
          description: "The beginning of the keys. It must not be empty."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "they are deleted", content: {"application/json": {schema: {type: object, required: [status, prefix], properties: {status: {description: "The outcome.", type: string, enum: ["data deleted"]}, prefix: {description: "The prefix that no value has now.", type: string}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /batch:
    post:
      operationId: batch
      summary: "Do several operations or none"
      tags: [Batches]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [operations], properties: {operations: {description: "The operations, in order. Each may also have its route's parameters as members, such as `if_match`.", type: array, minItems: 1, maxItems: 64, items: {$ref: "#/components/schemas/Operation"}}}}, example: {"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]}}}}
      parameters:
        - name: traceparent
          in: header
          required: false
          description: "The W3C trace context that workers get with the jobs of this request. A malformed one is ignored."
          schema: {type: string, x-converts: true, examples: ["00-5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-1a2b3c4d5e6f7081-01"], x-list: true}
        - name: tracestate
          in: header
          required: false
          description: "Accompanies `traceparent`. Entries beyond 512 bytes are dropped."
          schema: {type: string, x-converts: true, examples: ["shop=1"], x-list: true}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "all is done", content: {"application/json": {schema: {type: object, required: [status, answers], properties: {status: {description: "The outcome.", type: string, enum: ["all done"]}, answers: {description: "The body of each operation's response.", type: array, items: {}}}, additionalProperties: true}}}}
        "409": {description: "nothing was done: an operation failed", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /bulk:
    post:
      operationId: bulk
      summary: "Do several independent operations"
      tags: [Batches]
      x-retry: never
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [operations], properties: {operations: {description: "The operations, in order. Each may also have its route's parameters as members, such as `if_match`.", type: array, minItems: 1, maxItems: 256, items: {$ref: "#/components/schemas/Operation"}}}}, example: {"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]}}}}
      parameters:
        - name: traceparent
          in: header
          required: false
          description: "The W3C trace context that workers get with the jobs of this request. A malformed one is ignored."
          schema: {type: string, x-converts: true, examples: ["00-5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-1a2b3c4d5e6f7081-01"], x-list: true}
        - name: tracestate
          in: header
          required: false
          description: "Accompanies `traceparent`. Entries beyond 512 bytes are dropped."
          schema: {type: string, x-converts: true, examples: ["shop=1"], x-list: true}
      responses:
        "200": {description: "each operation is answered", content: {"application/json": {schema: {type: object, required: [responses], properties: {responses: {description: "The responses, in order.", type: array, items: {type: object, required: [status, body], properties: {status: {description: "The status that a separate request would get.", type: integer, format: int64}, headers: {description: "`retry-after`, if the response has it.", type: object, additionalProperties: {type: string}}, body: {description: "The body of the response, or null."}}, additionalProperties: true}}}, additionalProperties: true}}}}
        "501": {description: "not all members support bulks yet; nothing was done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /images:
    post:
      operationId: image.begin
      summary: "Begin a tus 1.0 upload; the first bytes may come with it"
      tags: [Images]
      x-retry: key
      x-optional-body: application/offset+octet-stream
      parameters:
        - name: Upload-Length
          in: header
          required: true
          description: "The size of the image in bytes."
          schema: {type: integer, format: int64, minimum: 0, maximum: 68719476736}
        - name: Upload-Metadata
          in: header
          required: false
          description: "`filename`, `parley-room` and `parley-user`, with values in Base64. `parley-room` is the ID of a room whose readers may download the image, and with which it is deleted. `parley-user` is the user for whom a backend uploads, and who owns the image."
          schema: {type: string, examples: ["filename Y2F0LnBuZw=="], x-list: true}
        - name: Upload-Checksum
          in: header
          required: false
          description: "The algorithm, and the checksum of this request's body in Base64."
          schema: {type: string, examples: ["sha1 2jmj7l5rSw0yVb/vlWAYkK/YBwk="]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "201": {description: "the upload is begun", headers: {Location: {description: "The path of the image.", schema: {type: string}}, Parley-Owner: {description: "`user`, with `parley-user`.", schema: {type: string}}, Upload-Offset: {description: "The number of bytes that are stored.", schema: {type: integer, format: int64}}, Upload-Expires: {description: "When the upload is deleted unless it continues.", schema: {type: string}}}}
        "404": {description: "this cluster has no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "`Tus-Resumable` names another version", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "413": {description: "the image is too large, or larger than the token's `max_upload_size`", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "460": {description: "the checksum does not match; nothing is stored", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: image.list
      summary: "List the complete images, or the unfinished uploads"
      tags: [Images]
      x-retry: repeat
      parameters:
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: unfinished
          in: query
          required: false
          description: "Lists the unfinished uploads instead. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: owner
          in: query
          required: false
          description: "Lists only the images of this caller, such as `web/ann`, including its unfinished uploads."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: room
          in: query
          required: false
          description: "Lists only the attachments of the room with this ID, including unfinished uploads. Its moderators may do that, but not with a stale read."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"], x-excludes: ["owner"]}
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "one page, which may be empty although more follow", content: {"application/json": {schema: {type: object, required: [next], properties: {images: {description: "The images.", type: array, items: {type: object, required: [id, name, length, complete, owner, room_id, uploaded_at], properties: {id: {description: "The ID of the image.", type: string}, name: {description: "The name of the file.", type: string}, length: {description: "The size of the image in bytes.", type: integer, format: int64, minimum: 0, maximum: 68719476736}, complete: {description: "All its bytes are stored.", type: boolean}, owner: {description: "The caller who uploaded it, or the user for whom it did.", type: [string, "null"]}, room_id: {description: "The room to which it is attached.", type: [string, "null"]}, uploaded_at: {description: "When the upload began.", type: string, format: date-time}}, additionalProperties: true}}, uploads: {description: "With `unfinished`: the uploads.", type: array, items: {type: object, required: [id, name, length, offset, nodes, owner, room_id, uploaded_at], properties: {id: {description: "The ID of the image.", type: string}, name: {description: "The name of the file.", type: string}, length: {description: "The size of the image in bytes.", type: integer, format: int64, minimum: 0, maximum: 68719476736}, offset: {description: "The number of bytes that are stored.", type: integer, format: int64}, nodes: {description: "The nodes that have them.", type: array, items: {type: string}}, owner: {description: "The caller who uploaded it, or the user for whom it did.", type: [string, "null"]}, room_id: {description: "The room to which it is attached.", type: [string, "null"]}, uploaded_at: {description: "When the upload began.", type: string, format: date-time}}, additionalProperties: true}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /images/{id}:
    head:
      operationId: image.progress
      summary: "How far an upload has come"
      tags: [Images]
      x-retry: repeat
      parameters:
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: If-None-Match
          in: header
          required: false
          description: "The ETags of the copies that you have. If one is current, the status is 304."
          schema: {type: string, examples: ["\"3\""], x-list: true}
        - name: If-Match
          in: header
          required: false
          description: "A list of ETags. Unless one is current, the status is 412."
          schema: {type: string, examples: ["\"3\""], x-list: true}
      responses:
        "200": {description: "the upload's progress", headers: {Upload-Offset: {description: "The number of bytes that are stored.", schema: {type: integer, format: int64}}, Upload-Expires: {description: "When the upload is deleted unless it continues.", schema: {type: string}}, Upload-Length: {description: "The size of the image in bytes.", schema: {type: integer, format: int64, minimum: 0, maximum: 68719476736}}, Upload-Metadata: {description: "`filename`, `parley-room` and `parley-user`, with values in Base64. `parley-room` is the ID of a room whose readers may download the image, and with which it is deleted. `parley-user` is the user for whom a backend uploads, and who owns the image.", schema: {type: string, examples: ["filename Y2F0LnBuZw=="]}}}}
        "304": {description: "`If-None-Match` has the current ETag", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}}
        "404": {description: "there is no such upload or image"}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}}
        "423": {description: "the state is temporarily unknown; try again"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: image.delete
      summary: "Delete an image, or end its upload"
      tags: [Images]
      x-retry: key
      parameters:
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "204": {description: "it is gone"}
        "404": {description: "there is none", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "`Tus-Resumable` names another version", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: image.get
      summary: "Download an image"
      tags: [Images]
      x-retry: repeat
      x-ignores-body: true
      parameters:
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string}
        - name: Range
          in: header
          required: false
          description: "One range of bytes. If there are several, the whole image is sent."
          schema: {type: string, examples: ["bytes=0-99"], x-list: true}
        - name: If-Range
          in: header
          required: false
          description: "The ETag of the part that you have. Unless it is current, `Range` is ignored."
          schema: {type: string, examples: ["\"3\""]}
        - name: If-None-Match
          in: header
          required: false
          description: "The ETags of the copies that you have. If one is current, the status is 304."
          schema: {type: string, examples: ["\"3\""], x-list: true}
        - name: If-Match
          in: header
          required: false
          description: "A list of ETags. Unless one is current, the status is 412."
          schema: {type: string, examples: ["\"3\""], x-list: true}
      responses:
        "200": {description: "the image, with the media type of its name's extension", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}, Content-Disposition: {description: "The name of the file.", schema: {type: string}}}, content: {"application/octet-stream": {schema: {type: string, format: binary}}, "*/*": {schema: {type: string, format: binary}}}}
        "206": {description: "a part", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}, Content-Disposition: {description: "The name of the file.", schema: {type: string}}, Content-Range: {description: "The position of the part.", schema: {type: string}}}, content: {"application/octet-stream": {schema: {type: string, format: binary}}, "*/*": {schema: {type: string, format: binary}}}}
        "304": {description: "`If-None-Match` has the current ETag", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}}
        "404": {description: "there is no complete image", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {description: "Identifies the current version.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "416": {description: "the image has no such bytes"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: image.append
      summary: "Send the next bytes of an upload"
      tags: [Images]
      x-retry: never
      requestBody: {required: true, content: {application/offset+octet-stream: {schema: {type: string, format: binary}}}}
      parameters:
        - name: id
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string}
        - name: Upload-Offset
          in: header
          required: true
          description: "The position of these bytes. `image.progress` returns the current one."
          schema: {type: integer, format: int64, minimum: 0}
        - name: Upload-Checksum
          in: header
          required: false
          description: "The algorithm, and the checksum of this request's body in Base64."
          schema: {type: string, examples: ["sha1 2jmj7l5rSw0yVb/vlWAYkK/YBwk="]}
      responses:
        "204": {description: "the bytes are stored", headers: {Upload-Offset: {description: "The number of bytes that are stored.", schema: {type: integer, format: int64}}, Upload-Expires: {description: "When the upload is deleted unless it continues.", schema: {type: string}}}}
        "404": {description: "there is no such upload", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the upload is at another offset", headers: {Upload-Offset: {description: "The number of bytes that are stored.", schema: {type: integer, format: int64}}, Upload-Expires: {description: "When the upload is deleted unless it continues.", schema: {type: string}}}, content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "`Tus-Resumable` names another version", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "460": {description: "the checksum does not match; nothing is stored", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members:
    get:
      operationId: member.list
      summary: "List the known nodes and their desired membership"
      tags: [Cluster]
      x-retry: repeat
      parameters:
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "all of them", content: {"application/json": {schema: {type: object, required: [members], properties: {members: {description: "The members, and the nodes that ask to join.", type: array, items: {type: object, required: [name, address, wanted], properties: {name: {description: "The name of the node.", type: string}, address: {description: "Where the other nodes reach it.", type: [string, "null"]}, wanted: {description: "`member` or `gone`, if an operator has decided.", type: [string, "null"]}}, additionalProperties: true}}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members/{node}:
    put:
      operationId: member.add
      summary: "Add a node that asks to join, perhaps in the place of another"
      tags: [Cluster]
      x-retry: key
      requestBody: {required: false, content: {application/json: {schema: {type: object, properties: {replaces: {description: "The member that leaves once the new one has caught up.", type: string, examples: ["node3.2"]}}}}}}
      parameters:
        - name: node
          in: path
          required: true
          description: "The name of the node."
          schema: {type: string, examples: ["node3.2"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "400": {description: "the request is invalid, or the node to remove or replace is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "404": {description: "the node to add or to make leader is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now, or data may be lost with the member", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: member.remove
      summary: "Remove a member for good, once no data depends on it"
      tags: [Cluster]
      x-retry: key
      parameters:
        - name: node
          in: path
          required: true
          description: "The name of the node."
          schema: {type: string, examples: ["node3.2"]}
        - name: accept_loss
          in: query
          required: false
          description: "Remove it without waiting for the others to verify their copies, and even if it may have the only good copy of some data. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "400": {description: "the request is invalid, or the node to remove or replace is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "404": {description: "the node to add or to make leader is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now, or data may be lost with the member", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members/{node}/lead:
    post:
      operationId: member.lead
      summary: "Transfer leadership to a member"
      tags: [Cluster]
      x-retry: key
      parameters:
        - name: node
          in: path
          required: true
          description: "The name of the node."
          schema: {type: string, examples: ["node3.2"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "400": {description: "the request is invalid, or the node to remove or replace is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "404": {description: "the node to add or to make leader is unknown", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now, or data may be lost with the member", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /access/revoked:
    get:
      operationId: access.list
      summary: "List the revoked callers"
      tags: [Cluster]
      x-retry: repeat
      parameters:
        - name: consistency
          in: query
          required: false
          description: "`stale` reads this node's own copy, even in a partition. `Age` says how old it may be. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable","stale"], x-default: "linearizable"}
      responses:
        "200": {description: "all of them", content: {"application/json": {schema: {type: object, required: [revoked], properties: {revoked: {description: "The revocations.", type: array, items: {type: object, required: [name], properties: {name: {description: "An issuer, or an issuer and a user.", type: string}, issued_before: {description: "Tokens that were issued later are valid.", type: string, format: date-time}}, additionalProperties: true}}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /access/revoked/{name}:
    post:
      operationId: access.revoke
      summary: "Revoke the tokens of a user, as web/ann, or of a whole issuer, as web"
      tags: [Cluster]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "An issuer, or an issuer and a user. Write the slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: issued_before
          in: query
          required: false
          description: "`now`, or seconds since 1970. Tokens whose `iat` is later stay valid."
          schema: {type: string, examples: ["now"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["done"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: access.allow
      summary: "Lift a revocation"
      tags: [Cluster]
      x-retry: key
      parameters:
        - name: name
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["done"]}}, additionalProperties: true}}}}
        "404": {description: "they were not revoked", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms:
    post:
      operationId: room.create
      summary: "Create a room"
      tags: [Rooms]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [room_name], properties: {room_name: {description: "The name of the room, which is unique.", type: string, minLength: 1, maxLength: 255}, creator_id: {description: "The user who creates the room. It is required unless the token names one.", type: string, minLength: 1, maxLength: 255}, description: {description: "What the room is for. Default: `\"\"`.", type: string, minLength: 0, maxLength: 4096, x-default: ""}, private: {description: "Only the room's users and moderators may use it. Default: `false`.", type: boolean, x-default: false}, users: {description: "The users of a private room. More can be added later. Default: `[]`.", type: array, minItems: 0, maxItems: 1000, examples: [["ben"]], x-default: [], x-requires: ["private"], items: {type: string, minLength: 1, maxLength: 255}}, roles: {description: "The roles of users who are not editors. A name that is not in `users` is added to them. Default: `{}`.", type: object, additionalProperties: {type: string, enum: ["reader","poster","editor"]}, maxProperties: 1000, examples: [{"ben": "reader"}], x-default: {}, x-requires: ["private"]}, data: {description: "Any JSON value of up to 24 levels, for the application.", x-max-bytes: 4096}}}, example: {"room_name": "tea", "creator_id": "ann"}}}}
      parameters:
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "201": {description: "the new room", headers: {Location: {description: "The path of the room.", schema: {type: string}}}, content: {"application/json": {schema: {$ref: "#/components/schemas/Room"}}}}
        "409": {description: "the name is taken; room_id names the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "429": {description: "ROOM_LIMIT is reached", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: room.list
      summary: "List the rooms that the acting user may read"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: name
          in: query
          required: false
          description: "Lists only the room with this name."
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, examples: ["0.00000000-0000-0000-0000-000000000000.00000000-0000-0000-0000-000000000000"]}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `1000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 1000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [rooms, next], properties: {rooms: {description: "One page of rooms.", type: array, items: {$ref: "#/components/schemas/Room"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}:
    get:
      operationId: room.get
      summary: "Describe a room"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the room", content: {"application/json": {schema: {$ref: "#/components/schemas/Room"}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: room.update
      summary: "Change the description of a room, its data, or both"
      tags: [Rooms]
      x-retry: key
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {username: {description: "The user on whose behalf you act. Without it, the token's user acts.", type: string, minLength: 1, maxLength: 255}, description: {description: "The new description. Null removes it.", type: [string, "null"], minLength: 0, maxLength: 4096}, data: {description: "The new data. Null removes the data.", x-max-bytes: 4096}}}, example: {"data": {"title": "A blue kettle"}}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is updated", content: {"application/json": {schema: {type: object, required: [room_id, status], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["room updated"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.delete
      summary: "Delete a room with its history"
      tags: [Rooms]
      x-retry: key
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is gone", content: {"application/json": {schema: {type: object, required: [room_id, status], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["room deleted"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is closed or being deleted, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/close:
    post:
      operationId: room.close
      summary: "Make a room read-only; a moderator can still delete it and its messages"
      tags: [Rooms]
      x-retry: key
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is closed", content: {"application/json": {schema: {type: object, required: [room_id, status], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["room closed"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/reopen:
    post:
      operationId: room.reopen
      summary: "Reopen a closed room"
      tags: [Rooms]
      x-retry: key
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is open", content: {"application/json": {schema: {type: object, required: [room_id, status], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["room reopened"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/messages:
    post:
      operationId: room.publish
      summary: "Send a message without joining"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [content], properties: {username: {description: "The user on whose behalf you act. It is required unless the token names one.", type: string, minLength: 1, maxLength: 255}, content: {description: "The text, which must not be all white space.", type: string, minLength: 1, maxLength: 5000, x-unit: "characters"}, data: {description: "Any JSON value of up to 24 levels, for the application.", x-max-bytes: 4096}, client_message_id: {description: "A repetition with the same ID within ten minutes adds no message.", type: string, minLength: 1, maxLength: 255}, mark_read: {description: "Moves the sender's read position to this message. Default: `false`.", type: boolean, x-default: false}}}, example: {"username": "ann", "content": "hello"}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "201": {description: "it is in the history", content: {"application/json": {schema: {type: object, required: [room_id, message_id, sequence_number, timestamp], properties: {room_id: {description: "The ID of the room.", type: string}, message_id: {description: "The ID of the message.", type: string}, sequence_number: {description: "Counts a room's messages from 1, without gaps.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, timestamp: {description: "When the message was sent.", type: string, format: date-time}, client_message_id: {description: "The one that you sent.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "422": {description: "the client_message_id belongs to another message", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: room.history
      summary: "A page of messages, oldest first"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: before
          in: query
          required: false
          description: "Lists only messages below this sequence number."
          schema: {type: integer, format: int64, minimum: 0}
        - name: after
          in: query
          required: false
          description: "Lists the oldest messages above this sequence number, instead of the newest."
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `50`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 200, x-default: 50}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0, x-ignored-without: ["before","after"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, messages, has_more, history_from, last_sequence_number, revision], properties: {room_id: {description: "The ID of the room.", type: string}, messages: {description: "The messages, up to about 1 MB.", type: array, items: {$ref: "#/components/schemas/Message"}}, has_more: {description: "Further messages match.", type: boolean}, history_from: {description: "The number of the oldest message that the room still has.", type: integer, format: int64}, last_sequence_number: {description: "The number of the room's latest message, or 0.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, revision: {description: "Counts the room's edits and deletions.", type: integer, format: int64}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/messages/{sequence_number}:
    get:
      operationId: room.message
      summary: "One message as it is now, also if it is deleted"
      tags: [Rooms]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: sequence_number
          in: path
          required: true
          description: "The number of a message in its room."
          schema: {type: integer, format: int64, minimum: 0}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "200": {description: "the message", content: {"application/json": {schema: {$ref: "#/components/schemas/Message"}}}}
        "404": {description: "there is no such room or message", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: room.edit
      summary: "Change the content of a message, its data, or both"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {username: {description: "The user on whose behalf you act. Without it, the token's user acts.", type: string, minLength: 1, maxLength: 255}, content: {description: "The new text.", type: string, minLength: 1, maxLength: 5000, x-unit: "characters"}, data: {description: "The new data. Null removes the data.", x-max-bytes: 4096}}}, example: {"username": "ann", "content": "hello"}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: sequence_number
          in: path
          required: true
          description: "The number of a message in its room."
          schema: {type: integer, format: int64, minimum: 0}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is edited", content: {"application/json": {schema: {type: object, required: [room_id, message_id, sequence_number, revision, remote_copies], properties: {room_id: {description: "The ID of the room.", type: string}, message_id: {description: "The ID of the message.", type: string}, sequence_number: {description: "Counts a room's messages from 1, without gaps.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, revision: {description: "Counts the room's edits and deletions.", type: integer, format: int64}, edited_at: {description: "When the message was last edited.", type: string, format: date-time}, remote_copies: {description: "Another cluster may still have the old text.", type: boolean}}, additionalProperties: true}}}}
        "404": {description: "there is no such room or message", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.deleteMessage
      summary: "Erase the content and data of a message"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: sequence_number
          in: path
          required: true
          description: "The number of a message in its room."
          schema: {type: integer, format: int64, minimum: 0}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is deleted", content: {"application/json": {schema: {type: object, required: [room_id, message_id, sequence_number, revision, remote_copies], properties: {room_id: {description: "The ID of the room.", type: string}, message_id: {description: "The ID of the message.", type: string}, sequence_number: {description: "Counts a room's messages from 1, without gaps.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, revision: {description: "Counts the room's edits and deletions.", type: integer, format: int64}, edited_at: {description: "When the message was last edited.", type: string, format: date-time}, remote_copies: {description: "Another cluster may still have the old text.", type: boolean}}, additionalProperties: true}}}}
        "404": {description: "there is no such room or message", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/changes:
    get:
      operationId: room.changes
      summary: "A page of edited and deleted messages, by the revision of their last change"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: revision
          in: query
          required: false
          description: "Lists the changes after this revision. While `has_more` is true, pass that of the last message. Default: `0`."
          schema: {type: integer, format: int64, minimum: 0, x-default: 0}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `50`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100, x-default: 50}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, messages, has_more, history_from, last_sequence_number, revision], properties: {room_id: {description: "The ID of the room.", type: string}, messages: {description: "The messages, up to about 1 MB.", type: array, items: {$ref: "#/components/schemas/Message"}}, has_more: {description: "Further messages match.", type: boolean}, history_from: {description: "The number of the oldest message that the room still has.", type: integer, format: int64}, last_sequence_number: {description: "The number of the room's latest message, or 0.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, revision: {description: "Counts the room's edits and deletions.", type: integer, format: int64}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/read:
    put:
      operationId: room.markRead
      summary: "Move a user's read position forward"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sequence_number], properties: {username: {description: "The user on whose behalf you act. It is required unless the token names one.", type: string, minLength: 1, maxLength: 255}, sequence_number: {description: "The number of a message in its room.", type: integer, format: int64, minimum: 0}}}, example: {"username": "ann", "sequence_number": 1}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: epoch
          in: query
          required: false
          description: "The `epoch` that came with the numbers. Without it, they belong to the current one."
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the position", content: {"application/json": {schema: {type: object, required: [room_id, username, last_sequence_number, read_sequence_number, unread_count, badge_count], properties: {room_id: {description: "The ID of the room.", type: string}, username: {description: "The name of the user.", type: string}, last_sequence_number: {description: "The number of the room's latest message, or 0.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, read_sequence_number: {description: "The last message that the user has read.", type: integer, format: int64}, unread_count: {description: "The number of messages after that one.", type: integer, format: int64}, badge_count: {description: "How many of those are still in the history and not deleted.", type: integer, format: int64}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/members:
    get:
      operationId: room.members
      summary: "List the users who have joined a room"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `1000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 1000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, members, member_count, next], properties: {room_id: {description: "The ID of the room.", type: string}, members: {description: "Their names.", type: array, items: {type: string}}, revoked: {description: "Those of them whose tokens from your token's issuer are all revoked, if any.", type: array, items: {type: string}}, member_count: {description: "Their number, on all pages.", type: integer, format: int64}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/users:
    get:
      operationId: room.users
      summary: "List the users of a private room"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `1000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 1000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, users, next], properties: {room_id: {description: "The ID of the room.", type: string}, users: {description: "Their names.", type: array, items: {type: string}}, roles: {description: "The role of each of them who is not an editor.", type: object, additionalProperties: {type: string, enum: ["reader","poster","editor"]}}, revoked: {description: "Those of them whose tokens from your token's issuer are all revoked, if any.", type: array, items: {type: string}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/users/{user}:
    put:
      operationId: room.addUser
      summary: "Add a user to a private room, or change their role"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "The name of the user."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: role
          in: query
          required: false
          description: "A reader cannot post, a poster cannot edit or delete, and an editor can change their own messages. Without it, a new user is an editor, and another keeps their role."
          schema: {type: string, enum: ["reader","poster","editor"]}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the user is on the list", content: {"application/json": {schema: {type: object, required: [room_id, status, user], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["user added"]}, user: {description: "The name of the user.", type: string}, role: {description: "The role that you sent.", type: string, enum: ["reader","poster","editor"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.removeUser
      summary: "Remove a user from a private room, and end the delivery to that user"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the user is not on the list", content: {"application/json": {schema: {type: object, required: [room_id, status, user], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["user removed"]}, user: {description: "The name of the user.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/signals:
    post:
      operationId: room.signal
      summary: "Send a transient event to a room"
      tags: [Rooms]
      x-retry: never
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [name], properties: {username: {description: "The user on whose behalf you act. It is required unless the token names one.", type: string, minLength: 1, maxLength: 255}, name: {description: "The kind of event, such as `typing`.", type: string, minLength: 1, maxLength: 64}, data: {description: "Any JSON value of up to 24 levels, for the application.", x-max-bytes: 4096}}}, example: {"username": "ann", "name": "typing"}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
      responses:
        "202": {description: "it is delivered at most once", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["signal sent"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /users/{user}/signals:
    post:
      operationId: user.signal
      summary: "Send a transient event to all connections of a user"
      tags: [Rooms]
      x-retry: never
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [name], properties: {username: {description: "The user on whose behalf you act. It is required unless the token names one.", type: string, minLength: 1, maxLength: 255}, name: {description: "The kind of event, such as `typing`.", type: string, minLength: 1, maxLength: 64}, data: {description: "Any JSON value of up to 24 levels, for the application.", x-max-bytes: 4096}}}, example: {"username": "ann", "name": "typing"}}}}
      parameters:
        - name: user
          in: path
          required: true
          description: "The name of the user."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "202": {description: "it is delivered at most once", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["signal sent"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /users/{user}/inbox:
    get:
      operationId: user.inbox
      summary: "List the rooms that a user may read, by latest message, each with its last message and its badge"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: user
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: prefix
          in: query
          required: false
          description: "Includes only rooms whose names begin with this. It has no wildcards. Default: `\"\"`."
          schema: {type: string, minLength: 0, maxLength: 255, x-default: ""}
        - name: listed
          in: query
          required: false
          description: "Lists only the private rooms that have the user on their list, and the user's subscriptions, as a live inbox does. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string, examples: ["5.7.3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `50`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 100, x-default: 50}
        - name: consistency
          in: query
          required: false
          description: "An inbox is never stale. Default: `linearizable`."
          schema: {type: string, enum: ["linearizable"], x-default: "linearizable"}
      responses:
        "200": {description: "one page; rooms without messages are last", content: {"application/json": {schema: {type: object, required: [rooms, next], properties: {rooms: {description: "One page of rooms.", type: array, items: {$ref: "#/components/schemas/Room"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /users/{user}/badge:
    get:
      operationId: user.badge
      summary: "Count a user's unread messages in all private and subscribed rooms"
      tags: [Rooms]
      x-retry: repeat
      x-shareable: true
      parameters:
        - name: user
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: prefix
          in: query
          required: false
          description: "Includes only rooms whose names begin with this. It has no wildcards. Default: `\"\"`."
          schema: {type: string, minLength: 0, maxLength: 255, x-default: ""}
      responses:
        "200": {description: "the totals", content: {"application/json": {schema: {type: object, required: [username, badge_count, unread_count], properties: {username: {description: "The name of the user.", type: string}, badge_count: {description: "The sum of the rooms' `badge_count`.", type: integer, format: int64}, unread_count: {description: "The sum of their `unread_count`.", type: integer, format: int64}, revoked: {description: "Present if the user's tokens from your token's issuer are all revoked.", type: boolean}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/subscribers/{user}:
    put:
      operationId: room.subscribe
      summary: "Add a public room to a user's live inbox, with a badge that starts at zero"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "The name of the user."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the user is subscribed", content: {"application/json": {schema: {type: object, required: [room_id, status, user], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["user subscribed"]}, user: {description: "The name of the user.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is private, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "429": {description: "The user's inbox already has 5,000 rooms", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.unsubscribe
      summary: "Remove a user's subscription and read position from a public room"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "both are gone", content: {"application/json": {schema: {type: object, required: [room_id, status, user], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["user unsubscribed"]}, user: {description: "The name of the user.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is private, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/subscribers:
    get:
      operationId: room.subscribers
      summary: "List the subscribers of a public room, or the users of a private one, with their badges"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: readers
          in: query
          required: false
          description: "Lists all users who have a read position instead, whether or not they are subscribed. Default: `false`."
          schema: {type: boolean, x-default: false}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `1000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 1000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, subscribers, subscriber_count, next], properties: {room_id: {description: "The ID of the room.", type: string}, subscribers: {description: "Ordered by name.", type: array, items: {$ref: "#/components/schemas/RoomUser"}}, subscriber_count: {description: "Their number, on all pages.", type: integer, format: int64}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/restrictions/{user}:
    put:
      operationId: room.restrict
      summary: "Add a mute or ban for a user in a public room; the strictest applies"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      requestBody: {required: false, content: {application/json: {schema: {type: object, properties: {reason: {description: "Why it is imposed. The user can see this. Default: `\"\"`.", type: string, minLength: 0, maxLength: 500, x-default: ""}}}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "The name of the user."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: restriction
          in: query
          required: true
          description: "A muted user can only read. A banned user cannot use the room at all."
          schema: {type: string, enum: ["muted","banned"]}
        - name: duration
          in: query
          required: false
          description: "Seconds until it ends by itself. Without it, it stays until it is lifted."
          schema: {type: number, format: double, minimum: 0.001, maximum: 316224000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "the user is restricted", content: {"application/json": {schema: {type: object, required: [room_id, status, user, restriction], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["user restricted"]}, user: {description: "The name of the user.", type: string}, restriction: {description: "The user's restriction.", type: string, enum: ["muted","banned"]}, restricted_by: {description: "The moderator who imposed it.", type: string}, restricted_at: {description: "When the mute or ban was imposed.", type: string, format: date-time}, restricted_until: {description: "When it ends by itself.", type: string, format: date-time}, restriction_reason: {description: "The moderator's reason.", type: string}, followed_by: {description: "The mute that remains when this ban ends.", $ref: "#/components/schemas/Restriction"}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is private, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.unrestrict
      summary: "Lift all mutes and bans of a user"
      tags: [Rooms]
      x-retry: key
      x-shareable: true
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: user
          in: path
          required: true
          description: "A name. Write a slash as `%2F`."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: Idempotency-Key
          in: header
          required: false
          description: "A repetition with the same key gets the first response again."
          schema: {type: string, x-converts: true, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "it is lifted", content: {"application/json": {schema: {type: object, required: [room_id, status, user], properties: {room_id: {description: "The ID of the room.", type: string}, status: {description: "The outcome.", type: string, enum: ["restriction lifted"]}, user: {description: "The name of the user.", type: string}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is private, or another cluster hosts it", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/restrictions:
    get:
      operationId: room.restrictions
      summary: "List the muted and banned users of a room"
      tags: [Rooms]
      x-retry: repeat
      parameters:
        - name: room
          in: path
          required: true
          description: "The ID of the room."
          schema: {type: string, examples: ["3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"]}
        - name: after
          in: query
          required: false
          description: "The `next` of the previous page."
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "The maximum size of the page. Default: `1000`."
          schema: {type: integer, format: int64, minimum: 1, maximum: 1000, x-default: 1000}
        - name: username
          in: query
          required: false
          description: "The user on whose behalf you act. Without it, the token's user acts."
          schema: {type: string, minLength: 1, maxLength: 255}
      responses:
        "200": {description: "one page", content: {"application/json": {schema: {type: object, required: [room_id, restrictions, next], properties: {room_id: {description: "The ID of the room.", type: string}, restrictions: {description: "Ordered by name.", type: array, items: {$ref: "#/components/schemas/RoomUser"}}, next: {description: "The `after` of the next page, or null on the last one.", type: [string, "null"]}}, additionalProperties: true}}}}
        "404": {description: "there is no such room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /backup:
    get:
      operationId: node.backup
      summary: "The state, for parley restore"
      tags: [Cluster]
      x-retry: repeat
      x-ignores-body: true
      responses:
        "200": {description: "all of it", content: {"application/octet-stream": {schema: {type: string, format: binary}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /backup/confirm:
    post:
      operationId: backup.confirm
      summary: "Record in this node's metrics that a complete backup was stored"
      tags: [Cluster]
      x-retry: never
      responses:
        "200": {description: "it is recorded", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["confirmed"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /:
    get:
      operationId: node.greeting
      summary: "A greeting; for browsers, the console"
      tags: [Cluster]
      x-retry: repeat
      security: []
      x-ignores-body: true
      responses:
        "200": {description: "the greeting", content: {"application/json": {schema: {type: object, required: [message, port, websocket], properties: {message: {description: "A greeting with the node's name.", type: string}, port: {description: "Its HTTP port.", type: integer, format: int64}, websocket: {description: "Its WebSocket port, or 0.", type: integer, format: int64}, peers: {description: "The other nodes, unless the cluster requires tokens.", type: array, items: {type: string}}, user_prefixes: {description: "The identity providers whose users have a prefix in chat. Only for moderators.", type: array, items: {type: object, required: [issuer, prefix], properties: {issuer: {description: "The name of a provider.", type: string}, prefix: {description: "What precedes its users' names.", type: string}}, additionalProperties: true}}}, additionalProperties: true}}, "text/html": {schema: {type: string}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /health:
    get:
      operationId: node.health
      summary: "Whether the node is alive"
      tags: [Cluster]
      x-retry: repeat
      security: []
      x-ignores-body: true
      responses:
        "200": {description: "it is alive", content: {"application/json": {schema: {type: object, required: [status, node], properties: {status: {description: "The outcome.", type: string, enum: ["ok"]}, node: {description: "The name of this node.", type: string}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /ready:
    get:
      operationId: node.ready
      summary: "Whether the node is ready to serve"
      tags: [Cluster]
      x-retry: repeat
      security: []
      x-ignores-body: true
      responses:
        "200": {description: "it is ready", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["ready"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cluster:
    get:
      operationId: cluster.get
      summary: "The node's view of the cluster"
      tags: [Cluster]
      x-retry: repeat
      x-ignores-body: true
      responses:
        "200": {description: "the view", content: {"application/json": {schema: {type: object, required: [node, role, term, leader, members, urls, learners, retiring, newcomers, leavers, change_waits, missing_images, connected, commit_index, applied_index, durable_index, snapshot_index, blocks_sent, cluster_version, newest_version, time, has_tzdata, time_zones, cluster_id, state_digest, ready, access, loopback_only, findings], properties: {node: {description: "The name of this node.", type: string}, role: {description: "Its role in Raft, such as `leader` or `follower`.", type: string}, term: {description: "Its current term.", type: integer, format: int64}, leader: {description: "The leader, if it knows one.", type: [string, "null"]}, coordinator: {description: "The node that coordinates uploads.", type: string}, members: {description: "The members that vote.", type: array, items: {type: string}}, urls: {description: "The addresses at which browsers reach the nodes.", type: array, items: {type: string}}, learners: {description: "The members that do not vote: those that catch up, and `retiring`.", type: array, items: {type: string}}, retiring: {description: "The removed members that stay while data may depend on them.", type: array, items: {type: string}}, newcomers: {description: "The connected nodes that ask to join.", type: array, items: {type: string}}, leavers: {description: "The members that are being removed.", type: array, items: {type: string}}, change_waits: {description: "What a change of membership waits for.", type: [string, "null"]}, missing_images: {description: "The nodes that lack copies of images.", type: array, items: {type: object, required: [node, count], properties: {node: {description: "The name of a node.", type: string}, count: {description: "The number of images that it lacks.", type: integer, format: int64}}, additionalProperties: true}}, connected: {description: "The nodes to which this one has a link.", type: array, items: {type: string}}, duplicates: {description: "The peers that run twice, such as a virtual machine and its clone.", type: array, items: {type: object, required: [node, linked, refused], properties: {node: {description: "The name of a node.", type: string}, linked: {description: "The host to which this node has a link.", type: string}, refused: {description: "Another host that connects under that name.", type: string}}, additionalProperties: true}}, commit_index: {description: "The last log entry that it knows to be committed.", type: integer, format: int64}, applied_index: {description: "The last entry that it has applied.", type: integer, format: int64}, durable_index: {description: "The last entry on its disk.", type: integer, format: int64}, snapshot_index: {description: "The last entry in its snapshot, or 0.", type: integer, format: int64}, blocks_sent: {description: "The blocks of history and jobs that it has sent to other nodes.", type: integer, format: int64}, cluster_version: {description: "The version whose features the cluster uses.", type: integer, format: int64}, newest_version: {description: "The newest cluster version that this program supports.", type: integer, format: int64}, time: {description: "Its clock, in milliseconds since 1970.", type: integer, format: int64}, has_tzdata: {description: "It has a time zone database.", type: boolean}, time_zones: {description: "The time zones that schedules use.", type: array, items: {type: object, required: [name, rules], properties: {name: {description: "The name of a zone.", type: string}, rules: {description: "A fingerprint of this node's rules for it.", type: [string, "null"]}}, additionalProperties: true}}, cluster_id: {description: "The ID of the cluster, once it is founded.", type: [string, "null"]}, state_digest: {description: "Equal on all nodes that have the same `applied_index`.", type: string}, ready: {description: "It is ready to serve.", type: boolean}, access: {description: "Its mode: `open`, `watch` or `closed`.", type: string}, loopback_only: {description: "It refuses other addresses, because `ACCESS` is not set.", type: boolean}, findings: {description: "What is wrong, the most severe first.", type: array, items: {type: object, required: [name, subject, severity, active, facts, remedy], properties: {name: {description: "Its kind, such as `cluster_full`.", type: string}, subject: {description: "The node, pool, limit or source that it is about; may be empty.", type: string}, severity: {description: "`critical` if users are affected, `warning` or `notice`.", type: string}, active: {description: "False if it is gone for the moment, but keeps returning.", type: boolean}, facts: {description: "What the node has found.", type: string}, remedy: {description: "What to do about it.", type: string}, command: {description: "The command with which `remedy` ends.", type: string}}, additionalProperties: true}}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cluster/create:
    post:
      operationId: cluster.create
      summary: "Bootstrap a new cluster with only this node"
      tags: [Cluster]
      x-retry: never
      responses:
        "200": {description: "it is created", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["created"]}}, additionalProperties: true}}}}
        "409": {description: "there is a cluster, or a restore waits for its founders", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /blocks:
    get:
      operationId: block.list
      summary: "The damaged blocks of history and jobs, and images, on this node"
      tags: [Cluster]
      x-retry: repeat
      x-ignores-body: true
      responses:
        "200": {description: "what the node has found so far", content: {"application/json": {schema: {type: object, required: [node, boot, votes, incomplete, damaged_files, stored, verified, damaged, unrecoverable, stalled_entry, blocks, stored_images, verified_images, missing_images, damaged_images, unavailable_images, unrecoverable_images, pending_pieces, images, image_directory, shares_images_with], properties: {node: {description: "The name of this node.", type: string}, boot: {description: "How often it has started. A restart ends a verification.", type: integer, format: int64}, votes: {description: "False for a learner, which neither fetches nor verifies images.", type: boolean}, incomplete: {description: "True while it lacks blocks of its snapshot.", type: boolean}, damaged_files: {description: "Its damaged log segments, snapshot, index or identity file.", type: array, items: {type: string}}, stored: {description: "The number of blocks in its packs.", type: integer, format: int64}, verified: {description: "How many of them a verification in progress has read.", type: [integer, "null"], format: int64}, damaged: {description: "How many it knows to be damaged, until their repair is durable.", type: integer, format: int64}, unrecoverable: {description: "How many of those are damaged on all members.", type: integer, format: int64}, stalled_entry: {description: "The log entry that waits for a damaged block.", type: [integer, "null"], format: int64}, blocks: {description: "Up to 100 damaged blocks, the unrecoverable ones first.", type: array, items: {type: object, required: [name, contents, possible_holders], properties: {name: {description: "The name of the block on this node.", type: string}, contents: {description: "What it holds, in words.", type: string}, room_id: {description: "The room whose messages it holds.", type: string}, first: {description: "The sequence number of the first message.", type: integer, format: int64}, last: {description: "That of the last message.", type: integer, format: int64}, queue: {description: "The queue whose bodies or results it holds.", type: string}, jobs: {description: "The IDs of those jobs.", type: array, items: {type: string}}, possible_holders: {description: "The members that may have a copy; empty if the block is unrecoverable.", type: array, items: {type: string}}}, additionalProperties: true}}, stored_images: {description: "The number of images and unfinished uploads.", type: integer, format: int64}, verified_images: {description: "How many of them a verification in progress has read.", type: [integer, "null"], format: int64}, missing_images: {description: "How many it lacked at its last verification, and still does.", type: integer, format: int64}, damaged_images: {description: "How many of their files it knows to be damaged or gone.", type: integer, format: int64}, unavailable_images: {description: "How many of those no connected member has supplied.", type: integer, format: int64}, unrecoverable_images: {description: "How many of those no member has.", type: integer, format: int64}, pending_pieces: {description: "About how many pieces of the other images it is repairing.", type: integer, format: int64}, images: {description: "Up to 100 unavailable images, the unrecoverable ones first.", type: array, items: {type: object, required: [id, contents, possible_holders], properties: {id: {description: "The ID of the image.", type: string}, contents: {description: "The image, in words.", type: string}, name: {description: "Its file name, if you may list all images.", type: string}, owner: {description: "Its owner, if you may list all images.", type: string}, room_id: {description: "Its room, if you may list all images.", type: string}, possible_holders: {description: "The members that may have a copy; empty if the image is unrecoverable.", type: array, items: {type: string}}}, additionalProperties: true}}, image_directory: {description: "`own`, `unknown` so far, or why the node refuses it: `missing`, `unmarked`, `foreign` or `unusable`.", type: string}, shares_images_with: {description: "The nodes that use the same image directory.", type: array, items: {type: string}}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /blocks/verify:
    post:
      operationId: block.verify
      summary: "Verify all stored data of this node now"
      tags: [Cluster]
      x-retry: never
      responses:
        "202": {description: "it will be done; GET /blocks shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /blocks/give-up:
    post:
      operationId: block.give_up
      summary: "Give up unrecoverable blocks on all members, and lose their contents"
      tags: [Cluster]
      x-retry: never
      parameters:
        - name: block
          in: query
          required: true
          description: "Their names in this node's `GET /blocks`, separated by commas. A block that is not listed there stays as it is."
          schema: {type: string, examples: ["9f3c52d1e07a44b8-65210"]}
      responses:
        "202": {description: "it will be done; GET /blocks shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "409": {description: "a member may still have a copy, or it cannot be done now", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /blocks/give-up-image:
    post:
      operationId: block.give_up_image
      summary: "Give up unrecoverable images, which deletes them on all members"
      tags: [Cluster]
      x-retry: never
      parameters:
        - name: image
          in: query
          required: true
          description: "Their IDs in this node's `GET /blocks`, separated by commas. An image that is not listed there stays as it is."
          schema: {type: string, examples: ["3f2a1b4c5d6e7f8a3f2a1b4c5d6e7f8a"]}
      responses:
        "202": {description: "it will be done; GET /blocks shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "409": {description: "a member may still have a copy, or it cannot be done now", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /blocks/adopt-directory:
    post:
      operationId: block.adopt_directory
      summary: "Let this node use the image directory that it refuses, for example on a new disk"
      tags: [Cluster]
      x-retry: never
      responses:
        "202": {description: "it will be done; GET /blocks shows how far it is", content: {"application/json": {schema: {type: object, required: [status], properties: {status: {description: "The outcome.", type: string, enum: ["accepted"]}}, additionalProperties: true}}}}
        "409": {description: "the directory belongs to another cluster", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /metrics:
    get:
      operationId: node.metrics
      summary: "Metrics"
      tags: [Cluster]
      x-retry: repeat
      x-ignores-body: true
      responses:
        "200": {description: "one member for each metric; with `Accept: text/plain`, the Prometheus format", content: {"application/json": {schema: {type: object}}, "text/plain": {schema: {type: string}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /openapi.yaml:
    get:
      operationId: node.openapi
      summary: "This description"
      tags: [Cluster]
      x-retry: repeat
      security: []
      x-ignores-body: true
      responses:
        "200": {description: "the description", content: {"application/yaml": {schema: {type: string}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /clients/{file}:
    get:
      operationId: node.file
      summary: "A file of the console or of the JavaScript library"
      tags: [Cluster]
      x-retry: repeat
      security: []
      x-ignores-body: true
      parameters:
        - name: file
          in: path
          required: true
          description: "Its folder and name."
          schema: {type: string, examples: ["javascript/index.js"]}
      responses:
        "200": {description: "the file", content: {"text/javascript": {schema: {type: string}}, "*/*": {schema: {type: string}}}}
        "404": {description: "there is no such file", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "415": {$ref: "#/components/responses/Unsupported"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "428": {$ref: "#/components/responses/NoPosition"}
        "429": {$ref: "#/components/responses/Limited"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
components:
  parameters:
    ClusterVersion:
      name: cluster_version
      in: query
      required: false
      description: >-
        The lowest cluster version that may execute this request. A cluster at a lower one answers 503.
        All routes accept it, except those about the node itself, `image.get` and `image.append`.
      schema: {type: integer, format: int64, minimum: 0}
  responses:
    Invalid: {description: "the request is invalid: detail says why", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Unauthenticated: {description: "the token is missing, invalid, expired or revoked", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Forbidden: {description: "the token or the origin does not allow it; nothing was done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    TooLarge: {description: "the body or one of its fields is too large", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Unsupported: {description: "the body is compressed, or has another type", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    KeyReused: {description: "the Idempotency-Key came with another request", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    NoPosition: {description: "the call needs this position; nothing was done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Limited: {description: "a rate or another limit is exceeded; nothing was done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Unavailable: {description: "nothing was done; ask again, here or at another node", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Unknown: {description: "it may or may not have been done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Full: {description: "the state, the disks or a quota is full; nothing was done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
    Refused: {description: "why it was not done", content: {"application/problem+json": {schema: {$ref: "#/components/schemas/Problem"}}}}
  securitySchemes:
    bearer: {type: http, scheme: bearer, bearerFormat: JWT, description: Required with ACCESS=closed}
  schemas:
    CachedValue: {type: object, required: [key, data, version], properties: {key: {description: "The key of the value.", type: string}, data: {description: "The value."}, version: {description: "Increases with every write of the value.", type: integer, format: int64}, ttl: {description: "Seconds until the value expires, if it does.", type: number, format: double}, encoding: {description: "Present if the value is bytes. With `appended`, `data` is their length.", type: string, enum: ["base64","appended"]}, evictable: {description: "True if the value is only a copy.", type: boolean}}, additionalProperties: true}
    Delivery: {type: object, required: [message, id, deliveries], properties: {message: {description: "The data of the job, as it was sent."}, id: {description: "The ID of the job.", type: string}, receipt: {description: "Identifies this delivery. Absent with `ack=auto`, and for a dead letter.", type: string}, ack_token: {description: "The receipt for `queue.ackToken`.", type: string}, deliveries: {description: "The attempts used so far.", type: integer, format: int64}, provisional: {description: "Confirm the delivery with `queue.extend` within one second.", type: boolean}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: string, x-converts: true, minLength: 1, maxLength: 255}, key: {description: "Names the job until it is done, dead or canceled. Another send with it adds nothing.", type: string, x-converts: true, minLength: 1, maxLength: 255}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute.", type: number, format: double, minimum: 0, maximum: 2592000}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: number, format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: number, format: double, minimum: 0, maximum: 604800}, schedule: {description: "The schedule that created the job.", type: string}, scheduled_at: {description: "The time at which that schedule was due.", type: string, format: date-time}, traceparent: {description: "The W3C trace context of the send.", type: string}, tracestate: {description: "Accompanies `traceparent`.", type: string}}, additionalProperties: true}
    Job: {type: object, required: [id, queue, state, message, deliveries, attempts, priority, group, schedule, scheduled_at, age, started_ago, finished_ago, due_in, error, progress, result, history], properties: {id: {description: "The ID of the job.", type: string}, queue: {description: "The name of the queue.", type: string}, state: {description: "Only a lookup that waits can see `canceled`.", type: string, enum: ["ready","delayed","active","dead","done","canceled"]}, message: {description: "The data of the job, as it was sent."}, deliveries: {description: "The attempts used so far.", type: integer, format: int64}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, priority: {description: "Jobs with a higher priority are delivered first.", type: integer, format: int64, minimum: 0, maximum: 9}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: [string, "null"], x-converts: true, minLength: 1, maxLength: 255}, key: {description: "Names the job until it is done, dead or canceled. Another send with it adds nothing.", type: string, x-converts: true, minLength: 1, maxLength: 255}, at: {description: "The time until which the job is delayed.", type: string, format: date-time}, schedule: {description: "The schedule that created the job.", type: [string, "null"]}, scheduled_at: {description: "The time at which that schedule was due.", type: [string, "null"], format: date-time}, age: {description: "Seconds since the job was sent.", type: number, format: double}, started_ago: {description: "Seconds since its last delivery.", type: [number, "null"], format: double}, finished_ago: {description: "Seconds since it became done or dead.", type: [number, "null"], format: double}, due_in: {description: "Seconds until its delay, its lease or its `keep` ends, or until it is forgotten.", type: [number, "null"], format: double}, error: {description: "The last error that a worker reported.", type: [string, "null"]}, progress: {description: "The last progress that a worker reported."}, result: {description: "The result that the worker reported."}, result_dropped: {description: "The job has no `keep` and its result could not be stored, or the result was in a lost block.", type: boolean}, history: {description: "The last 5 failed deliveries.", type: array, items: {type: object, required: [delivery, ago, outcome, error], properties: {delivery: {description: "The number of the delivery, from 1.", type: integer, format: int64}, ago: {description: "Seconds since it failed.", type: number, format: double}, outcome: {description: "The worker reported a failure, its lease expired, or `time_limit` was reached.", type: string, enum: ["failed","expired","timed_out"]}, error: {description: "The error that the worker reported.", type: [string, "null"]}, worker: {description: "The worker's host and process.", type: string}, trace: {description: "The stack trace of the error.", type: string}}, additionalProperties: true}}}, additionalProperties: true}
    Message: {type: object, required: [message_id, room_id, username, content, sequence_number, timestamp], properties: {message_id: {description: "The ID of the message.", type: string}, room_id: {description: "The ID of the room.", type: string}, username: {description: "The sender.", type: string}, content: {description: "The text; `[deleted]` once it is deleted, or `[lost]`.", type: string}, sequence_number: {description: "Counts a room's messages from 1, without gaps.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, timestamp: {description: "When the message was sent.", type: string, format: date-time}, data: {description: "The application's data."}, revision: {description: "The room's revision at the message's last change.", type: integer, format: int64}, edited_at: {description: "When the message was last edited.", type: string, format: date-time}, changed_by: {description: "Who edited or deleted it, if that was not its sender.", type: string}, deleted: {description: "Present if the message is deleted.", type: boolean}, lost: {description: "Present, with `deleted`, if it was lost to disk damage.", type: boolean}}, additionalProperties: true}
    Operation: {type: object, required: [method, path], properties: {method: {description: "The method, such as `POST`.", type: string}, path: {description: "The path, with its query.", type: string}, body: {description: "The body of the request.", type: object}, headers: {description: "Its header fields.", type: object}, query: {description: "Parameters, besides those in the path.", type: object}, idempotency_key: {description: "In a bulk: the operation's `Idempotency-Key`.", type: string}}}
    Problem: {type: object, required: [type, title, status, detail], properties: {type: {description: "Always `about:blank`.", type: string}, title: {description: "A summary that is the same for every occurrence.", type: string}, status: {description: "The status of the response.", type: integer, format: int64}, detail: {description: "What is wrong with this request, and what to do.", type: string}, error_code: {description: "The error code, as over WebSocket.", type: string}, limit: {description: "The name of the limit that refused the request, such as `caller_rate`.", type: string}, no_room: {description: "With `limit`: true if freeing memory or disk space in the cluster lifts it.", type: boolean}, cause: {description: "Why the user is refused: `banned`, `muted` or `revoked`.", type: string}, unknown_route: {description: "With 404: true if the path has no route, whatever it names.", type: boolean}, position: {description: "With 428: the position for the next calls.", type: integer, format: int64}, newest_version: {description: "With 400: the newest cluster version that this node supports.", type: integer, format: int64}, restricted_at: {description: "When the mute or ban was imposed.", type: string, format: date-time}, restricted_until: {description: "When it ends by itself.", type: string, format: date-time}, restriction_reason: {description: "The moderator's reason.", type: string}, node_time: {description: "If a token is refused for its times: the node's clock.", type: string, format: date-time}, token_expired_at: {description: "The token's `exp`, if it has passed.", type: string, format: date-time}, token_valid_from: {description: "The token's `nbf`, if it is ahead.", type: string, format: date-time}, operation: {description: "The index, from 0, of the operation that failed a batch.", type: integer, format: int64}, answer: {description: "The error of that operation."}, room_id: {description: "The room that already has the name, if you may see it.", type: string}, cycle: {description: "The owners in a deadlock.", type: array, items: {type: string}}, owners: {description: "The first holders of the lock.", type: array, items: {type: string}}, owner_count: {description: "The number of the lock's holders.", type: integer, format: int64}, waiters: {description: "The first owners who wait for the lock, in order.", type: array, items: {type: string}}, waiter_count: {description: "The number of requests that wait for the lock.", type: integer, format: int64}, fence: {description: "The fence of the last of `owners`.", type: [integer, "null"], format: int64}, expires_in: {description: "Seconds until the last of their leases ends.", type: [number, "null"], format: double}, miss_version: {description: "For a read with `load`: send it with the computed value.", type: integer, format: int64}, definite: {description: "The log has refused the call, so no attempt of it takes effect.", type: boolean}}, additionalProperties: true}
    Queue: {type: object, required: [queue, depth, in_flight, delayed, dead_letters, waiting_consumers, oldest_age, bytes, oldest_ready_age, done, paused, rate, per, schedules, sources, sent_total, completed_total, failed_total, node], properties: {queue: {description: "The name of the queue.", type: string}, depth: {description: "The jobs that wait for a worker, or for earlier jobs of their group.", type: integer, format: int64}, in_flight: {description: "The jobs that workers have now.", type: integer, format: int64}, delayed: {description: "The jobs that wait for a delay or a backoff to end.", type: integer, format: int64}, dead_letters: {description: "The jobs that have failed for good.", type: integer, format: int64}, waiting_consumers: {description: "The requests that wait for a job.", type: integer, format: int64}, oldest_age: {description: "Seconds since the oldest job was sent.", type: number, format: double}, bytes: {description: "The nominal size: the data plus a fixed amount for each job. It is not the memory use.", type: integer, format: int64}, oldest_ready_age: {description: "Seconds for which the oldest ready job has waited.", type: number, format: double}, done: {description: "The acknowledged jobs that are still kept.", type: integer, format: int64}, paused: {description: "No jobs are delivered. They can still be sent.", type: boolean}, rate: {description: "The most deliveries in one period, to all workers together. Null means no limit.", type: [integer, "null"], format: int64, minimum: 1, maximum: 1000000}, per: {description: "The period of `rate` in seconds. A delivery may wait 1/64 of it longer than necessary.", type: number, format: double, minimum: 0.001, maximum: 604800}, schedules: {description: "The number of schedules.", type: integer, format: int64}, sources: {description: "The number of sources.", type: integer, format: int64}, sent_total: {description: "Counts the jobs that were sent.", type: integer, format: int64}, completed_total: {description: "Counts the jobs that were acknowledged.", type: integer, format: int64}, failed_total: {description: "Counts the deliveries that failed.", type: integer, format: int64}, node: {description: "The node that copies the queue to Redis, if one is configured.", type: [string, "null"]}}, additionalProperties: true}
    Restriction: {type: object, required: [restriction], properties: {restriction: {description: "The user's restriction.", type: string, enum: ["muted","banned"]}, restricted_by: {description: "The moderator who imposed it.", type: string}, restricted_at: {description: "When the mute or ban was imposed.", type: string, format: date-time}, restricted_until: {description: "When it ends by itself.", type: string, format: date-time}, restriction_reason: {description: "The moderator's reason.", type: string}}, additionalProperties: true}
    Room: {type: object, required: [room_id, room_name, description, creator_id, member_count, admin_node, private, last_sequence_number, revision], properties: {room_id: {description: "The ID of the room.", type: string}, room_name: {description: "The name of the room.", type: string}, description: {description: "What the room is for.", type: [string, "null"]}, creator_id: {description: "The user who created it.", type: [string, "null"]}, member_count: {description: "The number of users who have joined it and are online.", type: integer, format: int64}, admin_node: {description: "The node at which it was created.", type: string}, private: {description: "Only the room's users and moderators may use it.", type: boolean}, last_sequence_number: {description: "The number of the room's latest message, or 0.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, revision: {description: "Counts the room's edits and deletions.", type: integer, format: int64}, read_sequence_number: {description: "The last message that the user has read.", type: integer, format: int64}, unread_count: {description: "The number of messages after that one.", type: integer, format: int64}, badge_count: {description: "How many of those are still in the history and not deleted.", type: integer, format: int64}, closed: {description: "Present while the room is closed.", type: boolean}, role: {description: "The role of the acting user, unless it is `editor`.", type: string, enum: ["reader","poster","editor"]}, subscribed: {description: "Present if the acting user is a subscriber.", type: boolean}, restriction: {description: "Present if the acting user is restricted.", type: string, enum: ["muted","banned"]}, restricted_at: {description: "When the mute or ban was imposed.", type: string, format: date-time}, restricted_until: {description: "When it ends by itself.", type: string, format: date-time}, restriction_reason: {description: "The moderator's reason.", type: string}, data: {description: "The application's data."}, sort_key: {description: "In an inbox: the rooms are in descending order of this ASCII string.", type: string}, last_message: {description: "In an inbox: the latest message.", anyOf: [{$ref: "#/components/schemas/Message"}, {type: "null"}]}, last_readable_message: {description: "The latest message that is not deleted, if that is not `last_message`.", anyOf: [{$ref: "#/components/schemas/Message"}, {type: "null"}]}}, additionalProperties: true}
    RoomUser: {type: object, required: [username, last_sequence_number, read_sequence_number, unread_count, badge_count], properties: {username: {description: "The name of the user.", type: string}, last_sequence_number: {description: "The number of the room's latest message, or 0.", type: integer, format: int64}, epoch: {description: "Present after a restore, which may reuse sequence numbers.", type: integer, format: int64}, read_sequence_number: {description: "The last message that the user has read.", type: integer, format: int64}, unread_count: {description: "The number of messages after that one.", type: integer, format: int64}, badge_count: {description: "How many of those are still in the history and not deleted.", type: integer, format: int64}, revoked: {description: "Present if the user's tokens from your token's issuer are all revoked.", type: boolean}, restriction: {description: "The user's restriction.", type: string, enum: ["muted","banned"]}, restricted_by: {description: "The moderator who imposed it.", type: string}, restricted_at: {description: "When the mute or ban was imposed.", type: string, format: date-time}, restricted_until: {description: "When it ends by itself.", type: string, format: date-time}, restriction_reason: {description: "The moderator's reason.", type: string}, followed_by: {description: "The mute that remains when this ban ends.", $ref: "#/components/schemas/Restriction"}}, additionalProperties: true}
    Schedule: {type: object, required: [id, queue, data, cron, timezone, every, missed, priority, group, keep, time_limit, backoff, start_at, end_at, overlap, attempts, paused, suspended, creator, next_run, last_run, last_job, runs, skipped], properties: {id: {description: "The ID of the schedule.", type: string}, queue: {description: "The name of the queue.", type: string}, data: {description: "The data of each job.", type: object, x-max-bytes: 65536}, cron: {description: "The due times: minute, hour, day of month, month and day of week.", type: [string, "null"], examples: ["0 3 * * *"]}, timezone: {description: "A name in the nodes' `TZDIR` or `/usr/share/zoneinfo`, or a POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3`.", type: [string, "null"], examples: ["Europe/Berlin"]}, every: {description: "Seconds between due times. They are its multiples since 1970, so 3600 means on the hour.", type: [number, "null"], format: double, minimum: 1, maximum: 31622400}, missed: {description: "Whether the due times during downtime get one job, or none.", type: string, enum: ["once","skip"]}, priority: {description: "Jobs with a higher priority are delivered first.", type: integer, format: int64, minimum: 0, maximum: 9}, group: {description: "The jobs of a group are delivered one at a time, in order.", type: [string, "null"], x-converts: true, minLength: 1, maxLength: 255}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute.", type: number, format: double, minimum: 0, maximum: 2592000}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: [number, "null"], format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: [number, "null"], format: double, minimum: 0, maximum: 604800}, start_at: {description: "The earliest due time.", type: [string, "null"], format: date-time, examples: ["2027-01-31T09:00:00Z"]}, end_at: {description: "The latest due time.", type: [string, "null"], format: date-time, examples: ["2027-01-31T09:00:00Z"]}, overlap: {description: "With `skip`, no job is sent while the previous one is unfinished.", type: string, enum: ["allow","skip"]}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, paused: {description: "The schedule sends no jobs. A request without this field leaves it unchanged.", type: boolean}, suspended: {description: "It sends no jobs, because its creator is revoked.", type: boolean}, creator: {description: "The caller who last defined it.", type: [string, "null"]}, next_run: {description: "The next due time. Null while it is paused or suspended, and after its end.", type: [string, "null"], format: date-time}, last_run: {description: "The due time of its last job.", type: [string, "null"], format: date-time}, last_job: {description: "The ID of that job.", type: [string, "null"]}, runs: {description: "The due times that got a job.", type: integer, format: int64}, skipped: {description: "The due times that got none, apart from those during a pause or suspension.", type: integer, format: int64}}, additionalProperties: true}
    Source: {type: object, required: [id, queue, rooms, events, priority, keep, time_limit, backoff, limit, attempts, creator, suspended, cluster_full, jobs, skipped, gaps], properties: {id: {description: "The ID of the source.", type: string}, queue: {description: "The name of the queue.", type: string}, rooms: {description: "The beginning of the rooms' names.", type: string}, events: {description: "The events that get a job.", type: array, minItems: 1, maxItems: 1024, items: {type: string, enum: ["message","edited","deleted","users","room_created","room_deleted","room_updated","room_closed","room_reopened","attachment","image","restricted","unrestricted"]}}, priority: {description: "Jobs with a higher priority are delivered first.", type: integer, format: int64, minimum: 0, maximum: 9}, keep: {description: "Seconds for which a job and its result stay after the acknowledgment. With 0, only a result stays, for up to a minute.", type: number, format: double, minimum: 0, maximum: 2592000}, time_limit: {description: "Seconds after which a delivery fails, even if its lease is extended.", type: [number, "null"], format: double, minimum: 0.100, maximum: 604800}, backoff: {description: "Seconds to wait after the first failure, doubled after each further one up to an hour. By default that is 0.5 to 1. With 0, there is no pause.", type: [number, "null"], format: double, minimum: 0, maximum: 604800}, limit: {description: "No job is added while the queue has this many, counting dead letters.", type: integer, format: int64, minimum: 1, maximum: 100000000}, attempts: {description: "The number of failed deliveries after which a job becomes a dead letter.", type: integer, format: int64, minimum: 1, maximum: 1000}, creator: {description: "The caller who last defined it.", type: [string, "null"]}, suspended: {description: "It sends no jobs, because its creator is revoked.", type: boolean}, cluster_full: {description: "Events are skipped, because the cluster's data is close to `STATE_LIMIT`.", type: boolean}, jobs: {description: "The jobs that it has sent.", type: integer, format: int64}, skipped: {description: "The events that got no job.", type: integer, format: int64}, gaps: {description: "The rooms that are owed a gap job. Until there are none, further events are skipped.", type: integer, format: int64}}, additionalProperties: true}
