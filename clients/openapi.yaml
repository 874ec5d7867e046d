openapi: 3.1.0
info:
  title: Parley
  version: "1"
  description: Chat, locks, queues, cache, registers and images. Any node answers any request.
# An open node needs no token.
security: [{bearer: []}, {}]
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
paths:
  /registers/{key}:
    get:
      operationId: register.get
      x-shareable: true
      summary: "Read a register"
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "the client's ETag: 304 if it is still current"
          schema: {type: string}
      responses:
        "200": {description: "its value", headers: {ETag: {schema: {type: string}}, Age: {schema: {type: integer, format: int64, minimum: 0}}}, content: {application/json: {schema: {type: object, required: [key, value, version], properties: {key: {type: string}, value: {type: string}, version: {type: integer, format: int64}}}, example: {"key": "color", "value": "red", "version": 1}}}}
        "304": {description: "the value still matches If-None-Match"}
        "404": {description: "it was never written", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: register.set
      x-shareable: true
      summary: "Replace a register"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [value], properties: {value: {type: string}}}, example: {"value": "a text"}}}}
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: If-Match
          in: header
          required: false
          description: "only if the value has this version, in quotes"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "*: only if there is no value"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is written", headers: {ETag: {schema: {type: string}}}, content: {application/json: {schema: {type: object, required: [key, version], properties: {key: {type: string}, version: {type: integer, format: int64}}}, example: {"key": "color", "version": 2}}}}
        "412": {description: "the condition is not met", headers: {ETag: {schema: {type: string}}}, content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /lock/{name}:
    post:
      operationId: lock.acquire
      summary: "Acquire a lock"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: lock_type
          in: query
          required: false
          description: "exclusive or shared; exclusive if missing"
          schema: {type: string, enum: [exclusive, shared]}
        - name: ttl
          in: query
          required: false
          description: "the lock ends after so many seconds; 60 if missing"
          schema: {type: number, minimum: 0}
        - name: wait
          in: query
          required: false
          description: "how many seconds to wait for it; 0 if missing"
          schema: {type: number, minimum: 0}
        - name: timeout
          in: query
          required: false
          description: "the same as wait"
          schema: {type: number, minimum: 0}
        - name: owner
          in: query
          required: false
          description: "who takes it"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "you have the lock", content: {application/json: {schema: {type: object, required: [status, lock_name, lock_type, owner, token, fence, expires_in, leader], properties: {status: {type: string}, lock_name: {type: string}, lock_type: {type: string}, owner: {type: [string, "null"]}, token: {description: "renews and releases the lock", type: string}, fence: {description: "higher than that of every earlier grant", type: integer, format: int64}, expires_in: {description: "seconds until the lease ends", type: number}, leader: {type: [string, "null"]}}}, example: {"status": "lock acquired", "lock_name": "report", "lock_type": "exclusive", "owner": "ann", "token": "17", "fence": 17, "expires_in": 59.9, "leader": "node2"}}}}
        "409": {description: "a deadlock, or the lease ended before the answer: ask again", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "423": {description: "others have it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    put:
      operationId: lock.renew
      summary: "Renew a lock"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: token
          in: query
          required: false
          description: "the token returned when the lock was acquired"
          schema: {type: string}
        - name: ttl
          in: query
          required: false
          description: "seconds from now on; 60 if missing"
          schema: {type: number, minimum: 0}
        - name: Lock-Token
          in: header
          required: false
          description: "the same as token"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the lock is renewed", content: {application/json: {schema: {type: object, required: [status, lock_name, lock_type, owner, token, fence, expires_in, leader], properties: {status: {type: string}, lock_name: {type: string}, lock_type: {type: string}, owner: {type: [string, "null"]}, token: {description: "renews and releases the lock", type: string}, fence: {description: "higher than that of every earlier grant", type: integer, format: int64}, expires_in: {description: "seconds until the lease ends", type: number}, leader: {type: [string, "null"]}}}, example: {"status": "lock acquired", "lock_name": "report", "lock_type": "exclusive", "owner": "ann", "token": "17", "fence": 17, "expires_in": 59.9, "leader": "node2"}}}}
        "404": {description: "nobody has the lock", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is not held with this token any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: lock.release
      x-shareable: true
      summary: "Release a lock"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: token
          in: query
          required: false
          description: "the token returned when the lock was acquired"
          schema: {type: string}
        - name: Lock-Token
          in: header
          required: false
          description: "the same as token"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is given back", content: {application/json: {schema: {type: object, required: [status, lock_name, released_by, granted_to], properties: {status: {type: string}, lock_name: {type: string}, released_by: {type: [string, "null"]}, granted_to: {type: array, items: {type: string}}}}, example: {"status": "lock released", "lock_name": "report", "released_by": "ann", "granted_to": []}}}}
        "404": {description: "nobody has the lock", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is not held with this token any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: lock.get
      x-shareable: true
      summary: "Who holds a lock"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: index
          in: query
          required: false
          description: "respond when the index differs from this one"
          schema: {type: integer, format: int64, minimum: 0}
        - name: wait
          in: query
          required: false
          description: "or after so many seconds; 60 if missing"
          schema: {type: number, minimum: 0}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /locks:
    get:
      operationId: lock.list
      summary: "All locks that are held"
      parameters:
        - name: after
          in: query
          required: false
          description: "begin with this name"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}:
    post:
      operationId: queue.send
      x-shareable: true
      summary: "Send a message, any JSON object"
      requestBody: {required: true, content: {application/json: {schema: {type: object}, example: {"data": "hello"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: delay
          in: query
          required: false
          description: "nobody can receive it for so many seconds; 0 if missing"
          schema: {type: number, minimum: 0, maximum: 316224000}
        - name: at
          in: query
          required: false
          description: "instead of delay: a time (RFC 3339), up to ten years ahead"
          schema: {type: string}
        - name: priority
          in: query
          required: false
          description: "0 to 9; the highest are delivered first; 0 if missing"
          schema: {type: integer, minimum: 0, maximum: 9}
        - name: dedup
          in: query
          required: false
          description: "a second message with the same text here is not put in for 5 minutes"
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: attempts
          in: query
          required: false
          description: "after so many deliveries it is a dead letter; 5 if missing"
          schema: {type: integer, minimum: 1}
        - name: limit
          in: query
          required: false
          description: "refuse it if the queue has so many messages; 1000000 if missing"
          schema: {type: integer, minimum: 1}
        - name: keep
          in: query
          required: false
          description: "once acknowledged, it stays for so many seconds; 0 if missing"
          schema: {type: number, minimum: 0, maximum: 2592000}
        - name: time_limit
          in: query
          required: false
          description: "a delivery fails after so many seconds, even if it is extended"
          schema: {type: number, minimum: 0}
        - name: backoff
          in: query
          required: false
          description: "seconds to wait after the first failure, doubled after each further one"
          schema: {type: number, minimum: 0}
        - name: group
          in: query
          required: false
          description: "the messages of a group are delivered one at a time, in order"
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: key
          in: query
          required: false
          description: "names the job until it is done, dead or canceled; another send is a duplicate"
          schema: {type: string, minLength: 1, maxLength: 255}
        - name: replace
          in: query
          required: false
          description: "true: replaces the waiting job with this key, or follows the running one in its group"
          schema: {type: boolean}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the message is in the queue", content: {application/json: {schema: {type: object, required: [status, id, queue, node], properties: {status: {type: string}, id: {type: string}, queue: {type: string}, node: {type: [string, "null"]}, duplicate: {type: boolean}, replaced: {description: "the ID of the waiting job that this one has replaced", type: string}}}, example: {"status": "message produced", "id": "8", "queue": "jobs", "node": "node2"}}}}
        "429": {description: "the queue is full", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.take
      summary: "Receive a message"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: wait
          in: query
          required: false
          description: "how many seconds to wait for a message; 0 if missing"
          schema: {type: number, minimum: 0}
        - name: visibility
          in: query
          required: false
          description: "nobody else gets it for so many seconds; 30 if missing"
          schema: {type: number, minimum: 0}
        - name: max
          in: query
          required: false
          description: "receive up to so many at once, 1 to 100"
          schema: {type: integer, minimum: 1, maximum: 100}
        - name: ack
          in: query
          required: false
          description: "auto: the message is gone at once, also if the answer gets lost"
          schema: {type: string}
        - name: provisional
          in: query
          required: false
          description: "true: a message that arrives during the wait is refunded unless extended in a second"
          schema: {type: boolean}
      responses:
        "200": {description: "the message, or several", content: {application/json: {schema: {type: object, required: [status, queue, node], properties: {status: {type: string}, message: {}, id: {type: string}, receipt: {description: "identifies one delivery", type: string}, ack_token: {type: string}, deliveries: {description: "the attempts used so far", type: integer, format: int64}, queue: {type: string}, node: {type: [string, "null"]}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, schedule: {description: "the schedule that created the job", type: [string, "null"]}, scheduled_at: {description: "its due time", type: [string, "null"]}, provisional: {description: "confirm the delivery with extend within one second", type: boolean}, key: {description: "names the job until it is done, dead or canceled", type: string}, messages: {type: array, items: {type: object, required: [message, id, deliveries], properties: {message: {}, id: {type: string}, receipt: {type: string}, ack_token: {type: string}, deliveries: {type: integer, format: int64}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, schedule: {type: [string, "null"]}, scheduled_at: {type: [string, "null"]}, provisional: {type: boolean}, key: {type: string}}}}}}, example: {"status": "message consumed", "message": {"data": "hello"}, "id": "8", "receipt": "8-9", "ack_token": "8-9-jobs", "deliveries": 1, "queue": "jobs", "node": "node2"}}}}
        "404": {description: "the queue is empty", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    head:
      operationId: queue.probe
      summary: "Check that the queue is available, without receiving a message"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
      responses:
        "200": {description: "the queue is available"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.purge
      summary: "Purge all messages"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/receive:
    post:
      operationId: queue.receive
      summary: "Receive a message"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: wait
          in: query
          required: false
          description: "how many seconds to wait for a message; 0 if missing"
          schema: {type: number, minimum: 0}
        - name: visibility
          in: query
          required: false
          description: "nobody else gets it for so many seconds; 30 if missing"
          schema: {type: number, minimum: 0}
        - name: max
          in: query
          required: false
          description: "receive up to so many at once, 1 to 100"
          schema: {type: integer, minimum: 1, maximum: 100}
        - name: ack
          in: query
          required: false
          description: "auto: the message is gone at once, also if the answer gets lost"
          schema: {type: string}
        - name: provisional
          in: query
          required: false
          description: "true: a message that arrives during the wait is refunded unless extended in a second"
          schema: {type: boolean}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the message, or several", content: {application/json: {schema: {type: object, required: [status, queue, node], properties: {status: {type: string}, message: {}, id: {type: string}, receipt: {description: "identifies one delivery", type: string}, ack_token: {type: string}, deliveries: {description: "the attempts used so far", type: integer, format: int64}, queue: {type: string}, node: {type: [string, "null"]}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, schedule: {description: "the schedule that created the job", type: [string, "null"]}, scheduled_at: {description: "its due time", type: [string, "null"]}, provisional: {description: "confirm the delivery with extend within one second", type: boolean}, key: {description: "names the job until it is done, dead or canceled", type: string}, messages: {type: array, items: {type: object, required: [message, id, deliveries], properties: {message: {}, id: {type: string}, receipt: {type: string}, ack_token: {type: string}, deliveries: {type: integer, format: int64}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, schedule: {type: [string, "null"]}, scheduled_at: {type: [string, "null"]}, provisional: {type: boolean}, key: {type: string}}}}}}, example: {"status": "message consumed", "message": {"data": "hello"}, "id": "8", "receipt": "8-9", "ack_token": "8-9-jobs", "deliveries": 1, "queue": "jobs", "node": "node2"}}}}
        "404": {description: "the queue is empty", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/ack:
    post:
      operationId: queue.ack
      x-shareable: true
      summary: "The work on a message is done"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "identifies one delivery", type: string}, result: {description: "dropped if it exceeds 64 KiB or is nested too deeply; the ack still succeeds"}, result_dropped: {description: "the result was not stored", type: boolean}}}, example: {"receipt": "8-9", "result": {"width": 640}, "result_dropped": false}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object, required: [status, queue], properties: {status: {type: string}, queue: {type: string}}}, example: {"status": "message acknowledged", "queue": "jobs"}}}}
        "409": {description: "the message is not yours any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/nack:
    post:
      operationId: queue.nack
      x-shareable: true
      summary: "Return a message to the queue"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "identifies one delivery", type: string}, error: {description: "the last error, cut to 2 KiB", type: [string, "null"]}, final: {description: "true makes the job a dead letter at once", type: boolean}, trace: {description: "the stack trace; above 8 KiB, its middle is cut", type: string}, worker: {description: "the worker's host and process, cut to 255 bytes", type: string}}}, example: {"receipt": "8-9", "error": "no such file", "final": false, "trace": "resize.py, line 12", "worker": "web-3:4711"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: delay
          in: query
          required: false
          description: "nobody can receive it for so many seconds; its backoff if missing"
          schema: {type: number, minimum: 0, maximum: 316224000}
        - name: refund
          in: query
          required: false
          description: "true: this delivery does not count as an attempt"
          schema: {type: boolean}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object, required: [status, queue], properties: {status: {type: string}, queue: {type: string}}}, example: {"status": "message acknowledged", "queue": "jobs"}}}}
        "409": {description: "the message is not yours any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/extend:
    post:
      operationId: queue.extend
      summary: "Extend the lease of a message"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [receipt], properties: {receipt: {description: "identifies one delivery", type: string}, progress: {description: "up to 4 KiB; more gets 413"}}}, example: {"receipt": "8-9", "progress": {"done": 3}}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: visibility
          in: query
          required: false
          description: "seconds from now on; 30 if missing"
          schema: {type: number, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object, required: [status, queue], properties: {status: {type: string}, queue: {type: string}}}, example: {"status": "message acknowledged", "queue": "jobs"}}}}
        "409": {description: "the message is not yours any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/stats:
    get:
      operationId: queue.stats
      x-shareable: true
      summary: "How much is in a queue"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/dead:
    get:
      operationId: queue.dead
      summary: "Messages that were delivered too often"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "begin with this message"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.purgeDead
      summary: "Purge dead letters, 1000 at a time"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/dead/requeue:
    post:
      operationId: queue.requeue
      summary: "Retry dead letters, 1000 at a time"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/ack/{ack_token}:
    post:
      operationId: queue.ackToken
      summary: "The work on a message is done"
      parameters:
        - name: ack_token
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object, required: [status, queue], properties: {status: {type: string}, queue: {type: string}}}, example: {"status": "message acknowledged", "queue": "jobs"}}}}
        "409": {description: "the message is not yours any more", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queues:
    get:
      operationId: queue.list
      summary: "All queues"
      parameters:
        - name: after
          in: query
          required: false
          description: "begin with this name"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages:
    get:
      operationId: queue.jobs
      summary: "List the jobs in one state"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: state
          in: query
          required: false
          description: "ready, delayed, active, dead or done; ready if missing"
          schema: {type: string, enum: [ready, delayed, active, dead, done]}
        - name: after
          in: query
          required: false
          description: "only jobs with a greater ID; pass the next of the previous page"
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "at most so many, 1 to 100; 50 if missing"
          schema: {type: integer, minimum: 1}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "one page, in order of ID", content: {application/json: {schema: {type: object, required: [queue, messages, next], properties: {queue: {type: string}, messages: {type: array, items: {type: object}}, next: {}}}, example: {"queue": "jobs", "messages": [{"id": "8", "queue": "jobs", "state": "delayed", "message": {"file": "cat.png"}, "deliveries": 1, "attempts": 5, "priority": 0, "group": null, "schedule": null, "scheduled_at": null, "age": 12.5, "started_ago": 3.1, "finished_ago": null, "due_in": 26.9, "error": "no such file", "progress": null, "result": null, "history": [{"delivery": 1, "ago": 3.1, "outcome": "failed", "error": "no such file"}]}], "next": null}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages/{id}:
    get:
      operationId: queue.job
      x-shareable: true
      summary: "Look up a job"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: wait
          in: query
          required: false
          description: "how many seconds to wait for the job to end; 0 if missing"
          schema: {type: number, minimum: 0}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "the job", content: {application/json: {schema: {type: object, required: [id, queue, state, message, deliveries, attempts, priority, group, schedule, scheduled_at, age, started_ago, finished_ago, due_in, error, progress, result, history], properties: {id: {type: string}, queue: {type: string}, state: {description: "ready, delayed, active, dead or done; canceled after a wait", type: string}, message: {}, deliveries: {description: "the attempts used so far", type: integer, format: int64}, attempts: {type: integer, format: int64}, priority: {type: integer, format: int64}, group: {type: [string, "null"]}, schedule: {description: "the schedule that created the job", type: [string, "null"]}, scheduled_at: {description: "its due time", type: [string, "null"]}, age: {description: "seconds since the job was sent", type: number}, started_ago: {description: "seconds since its last delivery", type: [number, "null"]}, finished_ago: {description: "seconds since it became done or dead", type: [number, "null"]}, due_in: {description: "seconds until its delay, lease or keep ends", type: [number, "null"]}, error: {description: "the last error, cut to 2 KiB", type: [string, "null"]}, progress: {description: "up to 4 KiB; more gets 413"}, result: {description: "dropped if it exceeds 64 KiB or is nested too deeply; the ack still succeeds"}, history: {description: "the last five failed deliveries; outcome is failed, expired (the lease) or timed_out", type: array, items: {type: object}}, result_dropped: {description: "the result was not stored", type: boolean}, key: {description: "names the job until it is done, dead or canceled", type: string}, at: {description: "the time until which the job is delayed", type: string}}}, example: {"id": "8", "queue": "jobs", "state": "delayed", "message": {"file": "cat.png"}, "deliveries": 1, "attempts": 5, "priority": 0, "group": null, "schedule": null, "scheduled_at": null, "age": 12.5, "started_ago": 3.1, "finished_ago": null, "due_in": 26.9, "error": "no such file", "progress": null, "result": null, "history": [{"delivery": 1, "ago": 3.1, "outcome": "failed", "error": "no such file"}]}}}}
        "404": {description: "there is no such job, or it is gone", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "429": {description: "too many requests wait for this job", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.cancel
      x-shareable: true
      summary: "Cancel a job"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the job is gone; state is the one it had", content: {application/json: {schema: {type: object, required: [status, id, state, queue], properties: {status: {type: string}, id: {type: string}, state: {description: "ready, delayed, active, dead or done; canceled after a wait", type: string}, queue: {type: string}}}, example: {"status": "message canceled", "id": "8", "state": "ready", "queue": "jobs"}}}}
        "404": {description: "there is no such job, or it is gone", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/messages/{id}/retry:
    post:
      operationId: queue.retry
      x-shareable: true
      summary: "Retry a dead letter"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the job has all its attempts again", content: {application/json: {schema: {type: object, required: [status, id, queue], properties: {status: {type: string}, id: {type: string}, queue: {type: string}}}, example: {"status": "message sent again", "id": "8", "queue": "jobs"}}}}
        "404": {description: "there is no such job, or it is gone", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the job is not a dead letter", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/keys/{key}:
    get:
      operationId: queue.jobByKey
      x-shareable: true
      summary: "Look up the unfinished job with a key, or its successor if it has one"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "the job", content: {application/json: {schema: {type: object, required: [id, queue, state, message, deliveries, attempts, priority, group, schedule, scheduled_at, age, started_ago, finished_ago, due_in, error, progress, result, history], properties: {id: {type: string}, queue: {type: string}, state: {description: "ready, delayed, active, dead or done; canceled after a wait", type: string}, message: {}, deliveries: {description: "the attempts used so far", type: integer, format: int64}, attempts: {type: integer, format: int64}, priority: {type: integer, format: int64}, group: {type: [string, "null"]}, schedule: {description: "the schedule that created the job", type: [string, "null"]}, scheduled_at: {description: "its due time", type: [string, "null"]}, age: {description: "seconds since the job was sent", type: number}, started_ago: {description: "seconds since its last delivery", type: [number, "null"]}, finished_ago: {description: "seconds since it became done or dead", type: [number, "null"]}, due_in: {description: "seconds until its delay, lease or keep ends", type: [number, "null"]}, error: {description: "the last error, cut to 2 KiB", type: [string, "null"]}, progress: {description: "up to 4 KiB; more gets 413"}, result: {description: "dropped if it exceeds 64 KiB or is nested too deeply; the ack still succeeds"}, history: {description: "the last five failed deliveries; outcome is failed, expired (the lease) or timed_out", type: array, items: {type: object}}, result_dropped: {description: "the result was not stored", type: boolean}, key: {description: "names the job until it is done, dead or canceled", type: string}, at: {description: "the time until which the job is delayed", type: string}}}, example: {"id": "8", "queue": "jobs", "state": "delayed", "message": {"file": "cat.png"}, "deliveries": 1, "attempts": 5, "priority": 0, "group": null, "schedule": null, "scheduled_at": null, "age": 12.5, "started_ago": 3.1, "finished_ago": null, "due_in": 26.9, "error": "no such file", "progress": null, "result": null, "history": [{"delivery": 1, "ago": 3.1, "outcome": "failed", "error": "no such file"}]}}}}
        "404": {description: "no unfinished job has this key", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.cancelByKey
      x-shareable: true
      summary: "Cancel the unfinished job with a key, and its successor"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the job is gone; state is the one it had", content: {application/json: {schema: {type: object, required: [status, key, state, queue], properties: {status: {type: string}, key: {description: "names the job until it is done, dead or canceled", type: string}, state: {description: "ready, delayed, active, dead or done; canceled after a wait", type: string}, queue: {type: string}}}, example: {"status": "message canceled", "key": "ticket/7", "state": "delayed", "queue": "jobs"}}}}
        "404": {description: "no unfinished job has this key", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/schedules/{id}:
    put:
      operationId: queue.schedule
      summary: "Create or replace a schedule, with either cron or every"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [data], properties: {data: {description: "the message of each job; up to 64 KiB"}, cron: {description: "minute, hour, day of month, month and day of week", type: [string, "null"]}, timezone: {description: "for cron: a name in the nodes' TZDIR or /usr/share/zoneinfo, or a POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3; UTC if missing", type: [string, "null"]}, every: {description: "instead of cron: seconds, at least 1. Due times are its multiples since 1970, so 3600 means on the hour", type: [number, "null"]}, missed: {description: "once or skip: what happens to due times during downtime; once if missing", type: string}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, start_at: {description: "the earliest due time: RFC 3339, with Z or an offset", type: [string, "null"]}, end_at: {description: "the latest due time, in the same format", type: [string, "null"]}, paused: {type: boolean}, overlap: {description: "skip: no job while the previous one is unfinished; allow if missing", type: string}}}, example: {"data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, "keep": 3600, "time_limit": null, "backoff": null, "start_at": null, "end_at": null, "paused": false, "overlap": "allow"}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: start_at
          in: query
          required: false
          description: "no due time is before this time (RFC 3339)"
          schema: {type: string}
        - name: end_at
          in: query
          required: false
          description: "no due time is after this time (RFC 3339)"
          schema: {type: string}
        - name: paused
          in: query
          required: false
          description: "true: it sends no jobs; unchanged if missing"
          schema: {type: boolean}
        - name: overlap
          in: query
          required: false
          description: "skip: no job while the previous one is unfinished; allow if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the schedule", content: {application/json: {schema: {type: object, required: [id, queue, data, cron, timezone, every, missed, priority, attempts, group, keep, time_limit, backoff, start_at, end_at, overlap, paused, suspended, creator, next_run, last_run, last_job, runs, skipped], properties: {id: {type: string}, queue: {type: string}, data: {description: "the message of each job; up to 64 KiB"}, cron: {description: "minute, hour, day of month, month and day of week", type: [string, "null"]}, timezone: {description: "for cron: a name in the nodes' TZDIR or /usr/share/zoneinfo, or a POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3; UTC if missing", type: [string, "null"]}, every: {description: "instead of cron: seconds, at least 1. Due times are its multiples since 1970, so 3600 means on the hour", type: [number, "null"]}, missed: {description: "once or skip: what happens to due times during downtime; once if missing", type: string}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, start_at: {description: "the earliest due time: RFC 3339, with Z or an offset", type: [string, "null"]}, end_at: {description: "the latest due time, in the same format", type: [string, "null"]}, overlap: {description: "skip: no job while the previous one is unfinished; allow if missing", type: string}, paused: {type: boolean}, suspended: {description: "true while the creator is revoked", type: boolean}, creator: {description: "the caller who last defined it", type: [string, "null"]}, next_run: {description: "null while the schedule is paused or suspended, and after its end", type: [string, "null"]}, last_run: {type: [string, "null"]}, last_job: {type: [string, "null"]}, runs: {description: "due times that got a job", type: integer, format: int64}, skipped: {description: "due times or events without a job; not the due times during a pause or suspension", type: integer, format: int64}}}, example: {"id": "nightly", "queue": "jobs", "data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, "keep": 3600, "time_limit": null, "backoff": null, "start_at": null, "end_at": null, "overlap": "allow", "paused": false, "suspended": false, "creator": null, "next_run": "2027-01-02T02:00:00.000+00:00", "last_run": null, "last_job": null, "runs": 0, "skipped": 0}}}}
        "429": {description: "there are too many schedules, or they run too often", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.getSchedule
      summary: "Look up a schedule"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "the schedule", content: {application/json: {schema: {type: object, required: [id, queue, data, cron, timezone, every, missed, priority, attempts, group, keep, time_limit, backoff, start_at, end_at, overlap, paused, suspended, creator, next_run, last_run, last_job, runs, skipped], properties: {id: {type: string}, queue: {type: string}, data: {description: "the message of each job; up to 64 KiB"}, cron: {description: "minute, hour, day of month, month and day of week", type: [string, "null"]}, timezone: {description: "for cron: a name in the nodes' TZDIR or /usr/share/zoneinfo, or a POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3; UTC if missing", type: [string, "null"]}, every: {description: "instead of cron: seconds, at least 1. Due times are its multiples since 1970, so 3600 means on the hour", type: [number, "null"]}, missed: {description: "once or skip: what happens to due times during downtime; once if missing", type: string}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, group: {type: [string, "null"]}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, start_at: {description: "the earliest due time: RFC 3339, with Z or an offset", type: [string, "null"]}, end_at: {description: "the latest due time, in the same format", type: [string, "null"]}, overlap: {description: "skip: no job while the previous one is unfinished; allow if missing", type: string}, paused: {type: boolean}, suspended: {description: "true while the creator is revoked", type: boolean}, creator: {description: "the caller who last defined it", type: [string, "null"]}, next_run: {description: "null while the schedule is paused or suspended, and after its end", type: [string, "null"]}, last_run: {type: [string, "null"]}, last_job: {type: [string, "null"]}, runs: {description: "due times that got a job", type: integer, format: int64}, skipped: {description: "due times or events without a job; not the due times during a pause or suspension", type: integer, format: int64}}}, example: {"id": "nightly", "queue": "jobs", "data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, "keep": 3600, "time_limit": null, "backoff": null, "start_at": null, "end_at": null, "overlap": "allow", "paused": false, "suspended": false, "creator": null, "next_run": "2027-01-02T02:00:00.000+00:00", "last_run": null, "last_job": null, "runs": 0, "skipped": 0}}}}
        "404": {description: "there is no such schedule", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.unschedule
      summary: "Delete a schedule; its jobs stay"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the schedule is gone", content: {application/json: {schema: {type: object, required: [status, id, queue], properties: {status: {type: string}, id: {type: string}, queue: {type: string}}}, example: {"status": "schedule deleted", "id": "nightly", "queue": "jobs"}}}}
        "404": {description: "there is no such schedule", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/schedules:
    get:
      operationId: queue.schedules
      summary: "List the schedules of a queue"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "only schedules with a later ID; pass the next of the previous page"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "one page, in order of ID", content: {application/json: {schema: {type: object, required: [queue, schedules, next], properties: {queue: {type: string}, schedules: {type: array, items: {type: object}}, next: {}}}, example: {"queue": "jobs", "schedules": [{"id": "nightly", "queue": "jobs", "data": {"report": "sales"}, "cron": "0 3 * * *", "timezone": "Europe/Berlin", "every": null, "missed": "once", "priority": 0, "attempts": 5, "group": null, "keep": 3600, "time_limit": null, "backoff": null, "start_at": null, "end_at": null, "overlap": "allow", "paused": false, "suspended": false, "creator": null, "next_run": "2027-01-02T02:00:00.000+00:00", "last_run": null, "last_job": null, "runs": 0, "skipped": 0}], "next": null}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/settings:
    put:
      operationId: queue.configure
      summary: "Pause a queue or limit its rate; missing fields stay as they are"
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {paused: {type: boolean}, rate: {description: "deliveries per period, to all workers together; null for no limit", type: [integer, "null"]}, per: {description: "the period in seconds. A delivery may wait 1/64 of it longer than necessary", type: number}}}, example: {"paused": false, "rate": 10, "per": 1}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the settings", content: {application/json: {schema: {type: object, required: [queue, paused, rate, per], properties: {queue: {type: string}, paused: {type: boolean}, rate: {description: "deliveries per period, to all workers together; null for no limit", type: [integer, "null"]}, per: {description: "the period in seconds. A delivery may wait 1/64 of it longer than necessary", type: number}}}, example: {"queue": "jobs", "paused": false, "rate": 10, "per": 1}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.settings
      summary: "The settings of a queue"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "the settings", content: {application/json: {schema: {type: object, required: [queue, paused, rate, per], properties: {queue: {type: string}, paused: {type: boolean}, rate: {description: "deliveries per period, to all workers together; null for no limit", type: [integer, "null"]}, per: {description: "the period in seconds. A delivery may wait 1/64 of it longer than necessary", type: number}}}, example: {"queue": "jobs", "paused": false, "rate": 10, "per": 1}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/sources/{id}:
    put:
      operationId: queue.source
      summary: "Create or replace a source, which sends a job for each event of some rooms"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [rooms], properties: {rooms: {description: "the prefix of the rooms' names; empty for all rooms", type: string}, events: {description: "some of message, edited, deleted, users, room_created and room_deleted; all if missing. A job has kind, source, room_id, room_name, username, sequence_number and revision. A gap has skipped and room_deleted too; its sequence_number is the first message to read again, and its revision the one before the gap", type: array, items: {type: string}}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, limit: {description: "events are skipped while the queue has so many messages, counting dead letters", type: integer, format: int64}}}, example: {"rooms": "ticket/", "events": ["message", "edited", "deleted"], "priority": 0, "attempts": 5, "keep": 0, "time_limit": null, "backoff": null, "limit": 1000000}}}}
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the source", content: {application/json: {schema: {type: object, required: [id, queue, rooms, events, priority, attempts, keep, time_limit, backoff, limit, creator, suspended, cluster_full, jobs, skipped, gaps], properties: {id: {type: string}, queue: {type: string}, rooms: {description: "the prefix of the rooms' names; empty for all rooms", type: string}, events: {description: "some of message, edited, deleted, users, room_created and room_deleted; all if missing. A job has kind, source, room_id, room_name, username, sequence_number and revision. A gap has skipped and room_deleted too; its sequence_number is the first message to read again, and its revision the one before the gap", type: array, items: {type: string}}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, limit: {description: "events are skipped while the queue has so many messages, counting dead letters", type: integer, format: int64}, creator: {description: "the caller who last defined it", type: [string, "null"]}, suspended: {description: "true while the creator is revoked", type: boolean}, cluster_full: {description: "events are skipped, because the cluster's data is close to STATE_LIMIT", type: boolean}, jobs: {type: integer, format: int64}, skipped: {description: "due times or events without a job; not the due times during a pause or suspension", type: integer, format: int64}, gaps: {description: "the rooms that are owed a gap job. Until there are none, further events are skipped", type: integer, format: int64}}}, example: {"id": "search", "queue": "jobs", "rooms": "ticket/", "events": ["message", "edited", "deleted"], "priority": 0, "attempts": 5, "keep": 0, "time_limit": null, "backoff": null, "limit": 1000000, "creator": null, "suspended": false, "cluster_full": false, "jobs": 12, "skipped": 0, "gaps": 0}}}}
        "429": {description: "too many sources match one room, or exist", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: queue.getSource
      summary: "Look up a source"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "the source", content: {application/json: {schema: {type: object, required: [id, queue, rooms, events, priority, attempts, keep, time_limit, backoff, limit, creator, suspended, cluster_full, jobs, skipped, gaps], properties: {id: {type: string}, queue: {type: string}, rooms: {description: "the prefix of the rooms' names; empty for all rooms", type: string}, events: {description: "some of message, edited, deleted, users, room_created and room_deleted; all if missing. A job has kind, source, room_id, room_name, username, sequence_number and revision. A gap has skipped and room_deleted too; its sequence_number is the first message to read again, and its revision the one before the gap", type: array, items: {type: string}}, priority: {type: integer, format: int64}, attempts: {type: integer, format: int64}, keep: {type: [number, "null"]}, time_limit: {type: [number, "null"]}, backoff: {type: [number, "null"]}, limit: {description: "events are skipped while the queue has so many messages, counting dead letters", type: integer, format: int64}, creator: {description: "the caller who last defined it", type: [string, "null"]}, suspended: {description: "true while the creator is revoked", type: boolean}, cluster_full: {description: "events are skipped, because the cluster's data is close to STATE_LIMIT", type: boolean}, jobs: {type: integer, format: int64}, skipped: {description: "due times or events without a job; not the due times during a pause or suspension", type: integer, format: int64}, gaps: {description: "the rooms that are owed a gap job. Until there are none, further events are skipped", type: integer, format: int64}}}, example: {"id": "search", "queue": "jobs", "rooms": "ticket/", "events": ["message", "edited", "deleted"], "priority": 0, "attempts": 5, "keep": 0, "time_limit": null, "backoff": null, "limit": 1000000, "creator": null, "suspended": false, "cluster_full": false, "jobs": 12, "skipped": 0, "gaps": 0}}}}
        "404": {description: "there is no such source", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: queue.deleteSource
      summary: "Delete a source; its jobs stay"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the source is gone", content: {application/json: {schema: {type: object, required: [status, id, queue], properties: {status: {type: string}, id: {type: string}, queue: {type: string}}}, example: {"status": "source deleted", "id": "search", "queue": "jobs"}}}}
        "404": {description: "there is no such source", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /queue/{name}/sources:
    get:
      operationId: queue.sources
      summary: "List the sources of a queue"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "only sources with a later ID; pass the next of the previous page"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "one page, in order of ID", content: {application/json: {schema: {type: object, required: [queue, sources, next], properties: {queue: {type: string}, sources: {type: array, items: {type: object}}, next: {}}}, example: {"queue": "jobs", "sources": [{"id": "search", "queue": "jobs", "rooms": "ticket/", "events": ["message", "edited", "deleted"], "priority": 0, "attempts": 5, "keep": 0, "time_limit": null, "backoff": null, "limit": 1000000, "creator": null, "suspended": false, "cluster_full": false, "jobs": 12, "skipped": 0, "gaps": 0}], "next": null}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/{key}:
    get:
      operationId: cache.get
      x-shareable: true
      summary: "Read a value"
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "the client's ETag: 304 if it is still current"
          schema: {type: string}
      responses:
        "200": {description: "the value", headers: {ETag: {schema: {type: string}}, Age: {schema: {type: integer, format: int64, minimum: 0}}}, content: {application/json: {schema: {type: object, required: [key, data, source, version], properties: {key: {type: string}, data: {}, source: {type: string}, version: {type: integer, format: int64}}}, example: {"key": "page", "data": null, "source": "cache (LRU)", "version": 17}}}}
        "304": {description: "the value still matches If-None-Match"}
        "404": {description: "there is no value", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    post:
      operationId: cache.set
      x-shareable: true
      summary: "Write a value"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [data], properties: {data: {}}}, example: {"data": "any JSON value"}}}}
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: ttl
          in: query
          required: false
          description: "the value ends after so many seconds; never if missing"
          schema: {type: number, minimum: 0}
        - name: If-Match
          in: header
          required: false
          description: "only if the value has this version, in quotes"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "*: only if there is no value"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is written", headers: {ETag: {schema: {type: string}}}, content: {application/json: {schema: {type: object, required: [status, key, new_data, version], properties: {status: {type: string}, key: {type: string}, new_data: {}, version: {type: integer, format: int64}}}, example: {"status": "data updated", "key": "page", "new_data": null, "version": 17}}}}
        "412": {description: "the condition is not met", headers: {ETag: {schema: {type: string}}}, content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: cache.delete
      x-shareable: true
      summary: "Delete a value"
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: If-Match
          in: header
          required: false
          description: "only if the value has this version, in quotes"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "*: only if there is no value"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "there is no value now", content: {application/json: {schema: {type: object, required: [status, key], properties: {status: {type: string}, key: {type: string}}}, example: {"status": "data deleted", "key": "page"}}}}
        "404": {description: "there was none", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "412": {description: "the condition is not met", headers: {ETag: {schema: {type: string}}}, content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/invalidate/{key}:
    post:
      operationId: cache.invalidate
      summary: "For clients of older systems: no copy is ever out of date here, so nothing is dropped"
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache/{key}/increment:
    post:
      operationId: cache.increment
      x-shareable: true
      summary: "Add to an integer; a missing value counts as 0"
      parameters:
        - name: key
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: by
          in: query
          required: false
          description: "the amount, which may be negative; 1 if missing"
          schema: {type: integer, format: int64}
        - name: ttl
          in: query
          required: false
          description: "if this creates the value, it ends after so many seconds; never if missing"
          schema: {type: number, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the new value", headers: {ETag: {schema: {type: string}}}, content: {application/json: {schema: {type: object, required: [key, data, version], properties: {key: {type: string}, data: {}, version: {type: integer, format: int64}, ttl: {type: number}}}, example: {"key": "visits", "data": 3, "version": 17}}}}
        "409": {description: "the value is not an integer, or the sum would overflow", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cache:
    get:
      operationId: cache.list
      summary: "All keys, without their values"
      parameters:
        - name: after
          in: query
          required: false
          description: "begin with this key"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /batch:
    post:
      operationId: batch
      x-shareable: true
      summary: "Do several operations or none"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [operations], properties: {operations: {type: array, items: {type: object, required: [method, path], properties: {method: {type: string}, path: {type: string}, body: {type: object}}}}}}, example: {"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]}}}}
      parameters:
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "all is done", content: {application/json: {schema: {type: object, required: [status, answers], properties: {status: {type: string}, answers: {type: array, items: {type: object}}}}, example: {"status": "all done", "answers": [{}]}}}}
        "409": {description: "nothing was done: an operation failed", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "422": {description: "the Idempotency-Key came with another request", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /bulk:
    post:
      operationId: bulk
      summary: "Do several independent operations"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [operations], properties: {operations: {type: array, items: {type: object, required: [method, path], properties: {method: {type: string}, path: {type: string}, body: {type: object}}}}}}, example: {"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]}}}}
      responses:
        "200": {description: "the response to each operation, in order", content: {application/json: {schema: {type: object, required: [responses], properties: {responses: {type: array, items: {type: object}}}}, example: {"responses": [{"status": 200, "body": {}}]}}}}
        "429": {description: "the rate limit is exceeded; nothing was done", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "501": {description: "not all members support bulks yet; nothing was done", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /images:
    post:
      operationId: image.begin
      summary: "Begin a tus 1.0 upload; the first bytes may come with it"
      requestBody: {required: false, content: {application/offset+octet-stream: {schema: {type: string, format: binary}}}}
      parameters:
        - name: Upload-Length
          in: header
          required: true
          description: "how many bytes the image has"
          schema: {type: integer, format: int64, minimum: 0}
        - name: Upload-Metadata
          in: header
          required: false
          description: "filename and parley-room, with values in Base64. parley-room is the ID of a room whose readers may download the image, and with which it is deleted"
          schema: {type: string}
        - name: Upload-Checksum
          in: header
          required: false
          description: "of the bytes in the body: sha256 and the checksum in Base64"
          schema: {type: string}
      responses:
        "201": {description: "the upload is begun", headers: {Location: {schema: {type: string}}, Upload-Offset: {schema: {type: integer, format: int64, minimum: 0}}, Upload-Expires: {schema: {type: string}}}}
        "404": {description: "this cluster has no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "413": {description: "the image is too large", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "415": {description: "the body has another type", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: image.list
      summary: "All complete images, or all unfinished uploads"
      parameters:
        - name: after
          in: query
          required: false
          description: "begin with this id; only a next of null ends the list"
          schema: {type: string}
        - name: unfinished
          in: query
          required: false
          description: "true for unfinished uploads"
          schema: {type: boolean}
        - name: owner
          in: query
          required: false
          description: "only those of this caller, such as web/ann, including its unfinished uploads"
          schema: {type: string}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /images/{id}:
    head:
      operationId: image.progress
      summary: "How far an upload has come"
      parameters:
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
      responses:
        "200": {description: "the upload's progress", headers: {Upload-Offset: {schema: {type: integer, format: int64, minimum: 0}}, Upload-Length: {schema: {type: integer, format: int64, minimum: 0}}, Upload-Metadata: {schema: {type: string}}, Upload-Expires: {schema: {type: string}}}}
        "404": {description: "there is no such upload or image"}
        "423": {description: "the state is temporarily unknown; try again"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: image.delete
      summary: "Delete an image, or end its upload"
      parameters:
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "204": {description: "it is gone"}
        "404": {description: "there is none", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: image.get
      summary: "The bytes of an image"
      parameters:
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Range
          in: header
          required: false
          description: "only these bytes"
          schema: {type: string}
        - name: If-None-Match
          in: header
          required: false
          description: "the cached ETag"
          schema: {type: string}
      responses:
        "200": {description: "all", headers: {ETag: {schema: {type: string}}, Content-Disposition: {schema: {type: string}}}, content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        "206": {description: "a part", headers: {ETag: {schema: {type: string}}, Content-Range: {schema: {type: string}}, Content-Disposition: {schema: {type: string}}}, content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        "304": {description: "the value still matches If-None-Match"}
        "404": {description: "there is no complete image", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "416": {description: "the image has no such bytes"}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: image.append
      summary: "The next bytes of an upload"
      requestBody: {required: true, content: {application/offset+octet-stream: {schema: {type: string, format: binary}}}}
      parameters:
        - name: id
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Upload-Offset
          in: header
          required: true
          description: "the offset of these bytes"
          schema: {type: integer, format: int64, minimum: 0}
        - name: Upload-Checksum
          in: header
          required: false
          description: "sha256 and the checksum in Base64"
          schema: {type: string}
      responses:
        "204": {description: "the bytes are stored", headers: {Upload-Offset: {schema: {type: integer, format: int64, minimum: 0}}, Upload-Expires: {schema: {type: string}}}}
        "404": {description: "there is no such upload", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the upload is at another offset", headers: {Upload-Offset: {schema: {type: integer, format: int64, minimum: 0}}}, content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "415": {description: "the body has another type, or is compressed", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "460": {description: "the checksum does not match; nothing is stored", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members:
    get:
      operationId: member.list
      summary: "All known nodes and their desired membership"
      parameters:
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members/{node}:
    put:
      operationId: member.add
      summary: "Add a node that asks to join, perhaps in the place of another"
      requestBody: {required: false, content: {application/json: {schema: {type: object, properties: {replaces: {type: string}}}, example: {"replaces": "node3"}}}}
      parameters:
        - name: node
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {application/json: {schema: {type: object, required: [status], properties: {status: {type: string}}}, example: {"status": "accepted"}}}}
        "404": {description: "the node is unknown", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: member.remove
      summary: "Remove a member for good"
      parameters:
        - name: node
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {application/json: {schema: {type: object, required: [status], properties: {status: {type: string}}}, example: {"status": "accepted"}}}}
        "404": {description: "the node is unknown", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /members/{node}/lead:
    post:
      operationId: member.lead
      summary: "Transfer leadership to a member"
      parameters:
        - name: node
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "202": {description: "it will be done; GET /cluster shows how far it is", content: {application/json: {schema: {type: object, required: [status], properties: {status: {type: string}}}, example: {"status": "accepted"}}}}
        "404": {description: "the node is unknown", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it cannot be done now", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /access/revoked:
    get:
      operationId: access.list
      summary: "List the revoked callers"
      parameters:
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "all of them", content: {application/json: {schema: {type: object, required: [revoked], properties: {revoked: {type: array, items: {type: object, required: [name], properties: {name: {type: string}, issued_before: {type: string, format: date-time}}}}}}, example: {"revoked": [{"name": "web/ann"}]}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /access/revoked/{name}:
    post:
      operationId: access.revoke
      summary: "Revoke the tokens of a user, as web/ann, or of a whole issuer, as web"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: issued_before
          in: query
          required: false
          description: "now, or seconds since 1970: only tokens whose iat is not later, or missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: access.allow
      summary: "Lift a revocation"
      parameters:
        - name: name
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "404": {description: "they were not revoked", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms:
    post:
      operationId: room.create
      summary: "Create a room"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [room_name], properties: {room_name: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, creator_id: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, description: {description: "up to 4,096 bytes, or null", type: string}, private: {type: boolean}, users: {description: "the users of a private room; up to 1,000 per request", type: array, items: {type: string}}}}, example: {"room_name": "tea", "creator_id": "ann", "description": "", "private": true, "users": ["ann"]}}}}
      parameters:
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "201": {description: "the new room", headers: {Location: {schema: {type: string}}}, content: {application/json: {schema: {type: object, required: [room_id, room_name, description, creator_id, member_count, admin_node, private, last_sequence_number, revision], properties: {room_id: {type: string}, room_name: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, description: {description: "up to 4,096 bytes, or null"}, creator_id: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, member_count: {type: integer, format: int64}, admin_node: {type: string}, private: {type: boolean}, last_sequence_number: {type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}, read_sequence_number: {type: integer, format: int64}, unread_count: {type: integer, format: int64}, closed: {description: "present only while the room is closed", type: boolean}, role: {description: "reader, poster or editor. A room has that of the acting user, unless it is editor", type: string}}}, example: {"room_id": "", "room_name": "tea", "description": null, "creator_id": "ann", "member_count": 0, "admin_node": "node1", "private": false, "last_sequence_number": 0, "revision": 0}}}}
        "409": {description: "the name is taken; room_id names the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "429": {description: "ROOM_LIMIT is reached", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: room.list
      summary: "The rooms that the acting user may read"
      parameters:
        - name: name
          in: query
          required: false
          description: "only the room with this name"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "the next of the previous page"
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 1,000"
          schema: {type: integer, minimum: 1}
      responses:
        "200": {description: "a page of rooms", content: {application/json: {schema: {type: object, required: [rooms, next], properties: {rooms: {type: array, items: {type: object}}, next: {description: "pass it as after until it is null"}}}, example: {"rooms": [{}], "next": null}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}:
    get:
      operationId: room.get
      summary: "Describe a room"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
      responses:
        "200": {description: "the room", content: {application/json: {schema: {type: object, required: [room_id, room_name, description, creator_id, member_count, admin_node, private, last_sequence_number, revision], properties: {room_id: {type: string}, room_name: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, description: {description: "up to 4,096 bytes, or null"}, creator_id: {description: "1 to 255 bytes, without control characters or surrounding whitespace", type: string}, member_count: {type: integer, format: int64}, admin_node: {type: string}, private: {type: boolean}, last_sequence_number: {type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}, read_sequence_number: {type: integer, format: int64}, unread_count: {type: integer, format: int64}, closed: {description: "present only while the room is closed", type: boolean}, role: {description: "reader, poster or editor. A room has that of the acting user, unless it is editor", type: string}}}, example: {"room_id": "", "room_name": "tea", "description": null, "creator_id": "ann", "member_count": 0, "admin_node": "node1", "private": false, "last_sequence_number": 0, "revision": 0}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.delete
      summary: "Delete a room with its history"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is gone", content: {application/json: {schema: {type: object, required: [room_id, status], properties: {room_id: {type: string}, status: {type: string}}}, example: {"room_id": "", "status": "room deleted"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "it is closed or being deleted, or another cluster hosts it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/close:
    post:
      operationId: room.close
      summary: "Make a room read-only; a moderator can still delete it and its messages"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is closed", content: {application/json: {schema: {type: object, required: [room_id, status], properties: {room_id: {type: string}, status: {type: string}}}, example: {"room_id": "", "status": "room closed"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/reopen:
    post:
      operationId: room.reopen
      summary: "Reopen a closed room"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is open", content: {application/json: {schema: {type: object, required: [room_id, status], properties: {room_id: {type: string}, status: {type: string}}}, example: {"room_id": "", "status": "room reopened"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/messages:
    post:
      operationId: room.publish
      x-shareable: true
      summary: "Send a message without joining"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [content], properties: {username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, content: {description: "1 to 5,000 characters, not all whitespace", type: string}, data: {description: "any JSON value of up to 24 levels and 4 KiB, not counting whitespace"}, client_message_id: {description: "1 to 255 bytes; a repetition within ten minutes adds no message", type: string}, mark_read: {description: "true moves the sender's read position to this message", type: boolean}}}, example: {"username": "ann", "content": "hello", "data": {}, "client_message_id": "a1", "mark_read": false}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "201": {description: "it is in the history", content: {application/json: {schema: {type: object, required: [room_id, message_id, sequence_number, timestamp], properties: {room_id: {type: string}, message_id: {type: string}, sequence_number: {description: "counts a room's messages from 1, without gaps", type: integer, format: int64}, timestamp: {type: string}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}, client_message_id: {description: "1 to 255 bytes; a repetition within ten minutes adds no message", type: string}}}, example: {"room_id": "", "message_id": "", "sequence_number": 1, "timestamp": ""}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "422": {description: "the client_message_id belongs to another message", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    get:
      operationId: room.history
      summary: "A page of messages, oldest first"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: before
          in: query
          required: false
          description: "only messages below this sequence number"
          schema: {type: integer, format: int64, minimum: 0}
        - name: after
          in: query
          required: false
          description: "the oldest messages above this sequence number; else the newest"
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 200; 50 if missing"
          schema: {type: integer, minimum: 1}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "200": {description: "the page", content: {application/json: {schema: {type: object, required: [room_id, messages, has_more, history_from, last_sequence_number, revision], properties: {room_id: {type: string}, messages: {description: "up to about 1 MB", type: array, items: {type: object}}, has_more: {type: boolean}, history_from: {type: integer, format: int64}, last_sequence_number: {type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}}}, example: {"room_id": "", "messages": [{}], "has_more": false, "history_from": 1, "last_sequence_number": 1, "revision": 0}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/messages/{sequence_number}:
    get:
      operationId: room.message
      x-shareable: true
      summary: "One message as it is now, also if it is deleted"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: sequence_number
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "200": {description: "the message", content: {application/json: {schema: {type: object, required: [message_id, room_id, username, content, sequence_number, timestamp], properties: {message_id: {type: string}, room_id: {type: string}, username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, content: {description: "1 to 5,000 characters, not all whitespace", type: string}, sequence_number: {description: "counts a room's messages from 1, without gaps", type: integer, format: int64}, timestamp: {type: string}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}, data: {description: "any JSON value of up to 24 levels and 4 KiB, not counting whitespace"}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, edited_at: {type: string}, deleted: {type: boolean}}}, example: {"message_id": "", "room_id": "", "username": "ann", "content": "hello", "sequence_number": 1, "timestamp": ""}}}}
        "404": {description: "there is no such room or message", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    patch:
      operationId: room.edit
      x-shareable: true
      summary: "Edit a message; a missing field stays, and data: null removes the data"
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, content: {description: "1 to 5,000 characters, not all whitespace", type: string}, data: {description: "any JSON value of up to 24 levels and 4 KiB, not counting whitespace"}}}, example: {"username": "ann", "content": "hello", "data": {}}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: sequence_number
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is edited", content: {application/json: {schema: {type: object, required: [room_id, message_id, sequence_number, revision, edited_at, remote_copies], properties: {room_id: {type: string}, message_id: {type: string}, sequence_number: {description: "counts a room's messages from 1, without gaps", type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, edited_at: {type: string}, remote_copies: {description: "another cluster may have the old text", type: boolean}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}}}, example: {"room_id": "", "message_id": "", "sequence_number": 1, "revision": 1, "edited_at": "", "remote_copies": false}}}}
        "404": {description: "there is no such room or message", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.deleteMessage
      x-shareable: true
      summary: "Erase the content and data of a message"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: sequence_number
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "it is deleted", content: {application/json: {schema: {type: object, required: [room_id, message_id, sequence_number, revision, remote_copies], properties: {room_id: {type: string}, message_id: {type: string}, sequence_number: {description: "counts a room's messages from 1, without gaps", type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, remote_copies: {description: "another cluster may have the old text", type: boolean}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}}}, example: {"room_id": "", "message_id": "", "sequence_number": 1, "revision": 1, "remote_copies": false}}}}
        "404": {description: "there is no such room or message", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/changes:
    get:
      operationId: room.changes
      summary: "A page of edited and deleted messages, by the revision of their last change"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: revision
          in: query
          required: false
          description: "only changes after this one; while has_more, pass the last message's"
          schema: {type: integer, format: int64, minimum: 0}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 100; 50 if missing"
          schema: {type: integer, minimum: 1}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "200": {description: "the page", content: {application/json: {schema: {type: object, required: [room_id, messages, has_more, history_from, last_sequence_number, revision], properties: {room_id: {type: string}, messages: {description: "up to about 1 MB", type: array, items: {type: object}}, has_more: {type: boolean}, history_from: {type: integer, format: int64}, last_sequence_number: {type: integer, format: int64}, revision: {description: "counts the room's edits and deletions", type: integer, format: int64}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}}}, example: {"room_id": "", "messages": [{}], "has_more": false, "history_from": 1, "last_sequence_number": 1, "revision": 0}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/read:
    put:
      operationId: room.markRead
      x-shareable: true
      summary: "Move a user's read position forward"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [sequence_number], properties: {username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, sequence_number: {description: "counts a room's messages from 1, without gaps", type: integer, format: int64}}}, example: {"username": "ann", "sequence_number": 1}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: epoch
          in: query
          required: false
          description: "the epoch of the numbers; the current one if missing"
          schema: {type: integer, format: int64, minimum: 0}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the position", content: {application/json: {schema: {type: object, required: [room_id, username, read_sequence_number, last_sequence_number, unread_count], properties: {room_id: {type: string}, username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, read_sequence_number: {type: integer, format: int64}, last_sequence_number: {type: integer, format: int64}, unread_count: {type: integer, format: int64}, epoch: {description: "present only after a restore, which may reuse sequence numbers", type: integer, format: int64}}}, example: {"room_id": "", "username": "ann", "read_sequence_number": 1, "last_sequence_number": 1, "unread_count": 0}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/members:
    get:
      operationId: room.members
      summary: "The users who have joined a room"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "the next of the previous page"
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 1,000"
          schema: {type: integer, minimum: 1}
      responses:
        "200": {description: "a page of names", content: {application/json: {schema: {type: object, required: [room_id, members, member_count, next], properties: {room_id: {type: string}, members: {type: array, items: {type: string}}, member_count: {type: integer, format: int64}, next: {description: "pass it as after until it is null"}}}, example: {"room_id": "", "members": ["ann"], "member_count": 1, "next": null}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "another cluster hosts the room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/users:
    get:
      operationId: room.users
      summary: "The users of a private room"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "the next of the previous page"
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 1,000"
          schema: {type: integer, minimum: 1}
      responses:
        "200": {description: "a page of names", content: {application/json: {schema: {type: object, required: [room_id, users, next], properties: {room_id: {type: string}, users: {description: "the users of a private room; up to 1,000 per request", type: array, items: {type: string}}, next: {description: "pass it as after until it is null"}, roles: {description: "for each of these users who is no editor; missing if there is none", type: object}}}, example: {"room_id": "", "users": ["ann"], "next": null}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/users/{user}:
    put:
      operationId: room.addUser
      x-shareable: true
      summary: "Add a user to a private room, or change their role"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: user
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: role
          in: query
          required: false
          description: "reader, poster (no edits or deletions) or editor; if missing, unchanged, or editor for a new user"
          schema: {type: string, enum: [reader, poster, editor]}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the user is on the list", content: {application/json: {schema: {type: object, required: [room_id, user, status], properties: {room_id: {type: string}, user: {type: string}, status: {type: string}, role: {description: "reader, poster or editor. A room has that of the acting user, unless it is editor", type: string}}}, example: {"room_id": "", "user": "ann", "status": "user added"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
    delete:
      operationId: room.removeUser
      x-shareable: true
      summary: "Remove a user from a private room, and end the delivery to that user"
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: user
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: username
          in: query
          required: false
          description: "the acting user; the token's sub if missing"
          schema: {type: string}
        - name: Idempotency-Key
          in: header
          required: false
          description: "any text: a repetition is not done again"
          schema: {type: string}
      responses:
        "200": {description: "the user is not on the list", content: {application/json: {schema: {type: object, required: [room_id, user, status], properties: {room_id: {type: string}, user: {type: string}, status: {type: string}}}, example: {"room_id": "", "user": "ann", "status": "user removed"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is not private", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /rooms/{room}/signals:
    post:
      operationId: room.signal
      summary: "Send a transient event to a room"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [name], properties: {username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, name: {type: string}, data: {description: "any JSON value of up to 24 levels and 4 KiB, not counting whitespace"}}}, example: {"username": "ann", "name": "typing", "data": {}}}}}
      parameters:
        - name: room
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
      responses:
        "202": {description: "it is delivered at most once", content: {application/json: {schema: {type: object, required: [status], properties: {status: {type: string}}}, example: {"status": "signal sent"}}}}
        "404": {description: "there is no such room", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "409": {description: "the room is closed, or another cluster hosts it", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /users/{user}/signals:
    post:
      operationId: user.signal
      summary: "Send a transient event to all connections of a user"
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [name], properties: {username: {description: "the acting user; 1 to 255 bytes, without control characters or surrounding whitespace", type: string}, name: {type: string}, data: {description: "any JSON value of up to 24 levels and 4 KiB, not counting whitespace"}}}, example: {"username": "ann", "name": "typing", "data": {}}}}}
      parameters:
        - name: user
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
      responses:
        "202": {description: "it is delivered at most once", content: {application/json: {schema: {type: object, required: [status], properties: {status: {type: string}}}, example: {"status": "signal sent"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /users/{user}/inbox:
    get:
      operationId: user.inbox
      summary: "The rooms that a user may read, by latest message, each with last_message and unread_count"
      parameters:
        - name: user
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
        - name: prefix
          in: query
          required: false
          description: "only rooms whose names begin with this"
          schema: {type: string}
        - name: after
          in: query
          required: false
          description: "the next of the previous page"
          schema: {type: string}
        - name: limit
          in: query
          required: false
          description: "at most this many, up to 100; 50 if missing"
          schema: {type: integer, minimum: 1}
        - name: consistency
          in: query
          required: false
          description: "stale: allow a read of this node's copy; Age gives its age"
          schema: {type: string}
      responses:
        "200": {description: "a page of rooms; those without messages are last", content: {application/json: {schema: {type: object, required: [rooms, next], properties: {rooms: {type: array, items: {type: object}}, next: {description: "pass it as after until it is null"}}}, example: {"rooms": [{}], "next": null}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /backup:
    get:
      operationId: node.backup
      summary: "The state, for parley restore"
      responses:
        "200": {description: "all of it", content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /:
    get:
      operationId: node.greeting
      summary: "A greeting; for browsers, the console"
      security: []
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /health:
    get:
      operationId: node.health
      summary: "Whether the node is alive"
      security: []
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /ready:
    get:
      operationId: node.ready
      summary: "Whether the node is ready to serve"
      security: []
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cluster:
    get:
      operationId: cluster.get
      summary: "The node's view of the cluster"
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cluster/create:
    post:
      operationId: cluster.create
      summary: "Bootstrap a new cluster with only this node"
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "409": {description: "there is a cluster", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /cluster/transfer:
    post:
      operationId: cluster.transfer
      summary: "For older scripts: POST /members/{node}/lead does this at any node"
      responses:
        "202": {description: "another member will lead", content: {application/json: {schema: {type: object}}}}
        "409": {description: "this node does not lead", content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /metrics:
    get:
      operationId: node.metrics
      summary: "Metrics"
      responses:
        "200": {description: "done", content: {application/json: {schema: {type: object}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /openapi.yaml:
    get:
      operationId: node.openapi
      summary: "This description"
      security: []
      responses:
        "200": {description: "it", content: {application/yaml: {schema: {type: string}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
  /clients/{file}:
    get:
      operationId: node.file
      summary: "A file of the console or of the JavaScript library, such as javascript/index.js"
      security: []
      parameters:
        - name: file
          in: path
          required: true
          description: "1 to 255 bytes; a slash is written %2F"
          schema: {type: string}
      responses:
        "200": {description: "it", content: {text/javascript: {schema: {type: string}}}}
        "400": {$ref: "#/components/responses/Invalid"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/Unknown"}
        "507": {$ref: "#/components/responses/Full"}
        default: {$ref: "#/components/responses/Refused"}
components:
  responses:
    Invalid:
      description: "the request is invalid: detail says why"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unauthenticated:
      description: "the token is missing, invalid, expired or revoked"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Forbidden:
      description: "the token does not allow it; nothing was done"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unavailable:
      description: "nothing was done; ask again, here or at another node"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Unknown:
      description: "it may or may not have been done"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Full:
      description: "STATE_LIMIT is reached; nothing was done"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
    Refused:
      description: "why it was not done"
      content: {application/problem+json: {schema: {$ref: "#/components/schemas/Problem"}}}
  securitySchemes:
    bearer: {type: http, scheme: bearer, bearerFormat: JWT, description: Required with ACCESS=closed}
  schemas:
    Problem:
      type: object
      description: RFC 9457; may have additional fields
      required: [type, title, status, detail]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        error_code: {type: string}
        owners: {type: array, description: "the holders of the lock"}
        cycle: {type: array, description: "the owners in a deadlock"}
        operation: {type: integer, description: "the index, from 0, of the operation that failed a batch"}
        answer: {description: "the error of that operation"}
        room_id: {type: string, description: "the room that has this name, if you may see it"}
