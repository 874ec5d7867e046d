"""Builds requests from the route table, and decodes responses."""

import base64
import functools
import json
import re
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any
from urllib.parse import quote

from ._arguments import BYTES, JSONDefault, json_body, seconds, suggestion
from ._errors import BY_STATUS, ParleyError
from ._headroom import JobContext, current_job
from ._json import decode, encode
from ._routes import CLUSTER_VERSION, ROUTES

Parameter = str | int | float | bool | timedelta | datetime | None
#: The longest wait of one request, in seconds, because proxies close silent connections.
MAX_WAIT = 240.0
JSON, PROBLEM = "application/json", "application/problem+json"
OCTET_STREAM = "application/octet-stream"
#: By route, a field in every successful response of a node. A proxy's {"status": "ok"} lacks it.
_SIGNATURES = [
    ("[A-Z]+ /lock/", "lock_name"),
    ("[A-Z]+ /queue/", "queue"),
    ("[A-Z]+ /(cache|registers)/", "key"),
    ("(GET|POST) /cache$", "values"),
    ("DELETE /cache$", "prefix"),
    ("GET /registers$", "registers"),
    ("POST /batch", "answers"),
    ("[A-Z]+ /images", "next"),
    ("POST .*/signals", "status"),
    ("GET /(rooms|users/.*/inbox)$", "rooms"),
    ("GET /users/.*/badge$", "badge_count"),
    ("[A-Z]+ /rooms", "room_id"),
]
#: How a key ends while the client has no position.
NO_POSITION = "/0"
#: A larger body would delay the other calls of its bulk.
MAX_SHARED_BYTES = 64 << 10
#: The routes whose successful responses need not be JSON, apart from those of images.
_ANY_TYPE = ("/metrics", "/openapi.yaml", "/backup", "/clients/")
#: The operations that may go to the leader. Not renewals, and not the other changes to rooms and
#: tokens: the client's own node checks signals and tokens against its copy, which must have them.
_FOR_LEADER = re.compile(
    r"(?!lock\.renew|queue\.extend)(lock|queue|cache|register)\..*|batch|room\.publish"
)
_PLAIN = re.compile(r"[A-Za-z0-9_.~:-]*")


@dataclass(frozen=True)
class Operation:
    """One step of a batch, created by `operation()`."""

    method: str
    path: str
    headers: dict[str, str]
    body: Any


@dataclass(slots=True)
class Slot:
    """See `Slots`."""

    name: str
    #: The latest one that was used.
    number: int = 0


@dataclass(slots=True)
class Request:
    method: str
    path: str
    query: dict[str, str] = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes | memoryview = b""
    content_type: str = ""
    #: A field that a node's successful response has, if any.
    signature: str = ""
    #: How it is retried, as in the route table.
    retry: str = "never"
    #: If true, a lost response leaves the outcome unknown.
    is_mutation: bool = False
    #: It may be sent in a bulk.
    is_shareable: bool = False
    #: Its caller has stopped waiting, so it is left out of a bulk that has not been sent yet.
    is_canceled: bool = False
    operation_count: int = 1
    #: The node may hold the request until this time.
    waits_until: float | None = None
    #: The caller handles a successful response whose JSON cannot be decoded.
    accepts_invalid_json: bool = False
    #: The job whose handler makes the request.
    job: JobContext | None = field(default_factory=current_job.get)
    #: `SLOT/NUMBER/POSITION`, or empty while it has none. See `Slots`.
    key: str = ""
    slot: Slot | None = None
    #: The slot was taken for this call alone, and is free again when that ends.
    owns_slot: bool = False
    #: True for a response that the caller handles, although it would otherwise be retried.
    is_expected: Callable[["Answer"], bool] | None = None
    #: Collects its exchanges, which then stay open when they are abandoned. See `Attempts`.
    exchanges: deque[Any] | None = None
    #: The media type to ask for, unless it is part of a bulk.
    accept: str = ""
    #: Its route is one that may go to the leader.
    is_for_leader: bool = False
    #: Its latest attempt went to the leader instead of the current node.
    is_at_leader: bool = False

    @property
    def suits_leader(self) -> bool:
        """True for a quick change that can be repeated at another node without any loss."""
        # Not with the caller's own key, under which the cluster does not remember a refusal.
        return self.retry == "key" and not self.waits_until and self.is_for_leader

    @property
    def wait(self) -> float:
        """The remaining wait time; a retry does not restart it."""
        return max(0.0, self.waits_until - time.monotonic()) if self.waits_until else 0.0

    @property
    def target(self) -> str:
        # With two parameters, `urlencode` takes 29,000 instructions, and `quote` alone 16,000.
        target, separator = self.path, "?"
        for name, value in self.query.items():
            target, separator = f"{target}{separator}{name}={_escaped(value)}", "&"
        if self.key.endswith(NO_POSITION):
            # Only a position proves that the cluster is new enough. See `_retries._as_outdated`.
            target, separator = f"{target}{separator}cluster_version={CLUSTER_VERSION}", "&"
        return f"{target}{separator}wait={self.wait:.3f}" if self.waits_until else target

    @property
    def position(self) -> int:
        return int(self.key.rpartition("/")[2] or 0)

    @property
    def calls(self) -> Sequence["Request"]:
        """The requests that it carries, each of which may have a key."""
        return (self,)

    def content(self) -> bytes | memoryview:
        """The body. It is called just before the request is written."""
        return self.body

    def as_operation(self) -> tuple[str, bytes | memoryview]:
        """Its method and body in a bulk or batch, where `cache.set` stands in for `set_bytes`."""
        if self.content_type != OCTET_STREAM:
            return self.method, self.body
        return "POST", b'{"data":"%b","encoding":"base64"}' % base64.b64encode(self.body)


@dataclass(slots=True)
class Answer:
    node: str
    status: int
    #: Names are lowercase.
    headers: dict[str, str]
    media_type: str
    #: Empty for an operation of a bulk, which comes decoded.
    body: bytes
    #: Leases are measured from this time.
    sent_at: float
    _cached: dict[str, Any] | Exception | None = None
    #: `is_from_node` was found to be true.
    is_genuine: bool = False

    @property
    def is_json(self) -> bool:
        return (bool(self.body) or isinstance(self._cached, dict)) and self.media_type.endswith(
            "json"
        )

    @property
    def problem(self) -> dict[str, Any]:
        """The problem details (RFC 9457) of an error; empty for other responses."""
        is_problem = self.media_type == PROBLEM
        return self._decoded if is_problem and isinstance(self._decoded, dict) else {}

    @property
    def is_definite(self) -> bool:
        """A refusal that the cluster has recorded, so that no earlier attempt can follow it."""
        return self.problem.get("definite") is True

    @property
    def version(self) -> int | None:
        """That in the entity tag, which a proxy that compresses marks as weak."""
        digits = self.headers.get("etag", "").removeprefix("W/").strip('"')
        return int(digits) if digits.isdecimal() and len(digits) <= 20 else None

    def is_from_node(self, request: Request) -> bool:
        """False for responses from proxies, load balancers and other servers."""
        has_object = self.media_type == JSON or self.media_type == request.accept == OCTET_STREAM
        if self.status == 200 and has_object and self.body and request.signature:
            decoded = self._decoded
            if type(decoded) is dict and request.signature in decoded:
                return True
        if self.status == 200 and self.media_type == OCTET_STREAM and request.path[:7] == "/cache/":
            return not request.is_mutation and self.version is not None
        is_head, is_tus = request.method == "HEAD", "tus-resumable" in self.headers
        # A response to HEAD has no body to identify it by.
        if is_head and request.path.startswith("/images") and not is_tus:
            return False
        if self.status >= 400:
            if self.media_type == PROBLEM:
                return is_head or isinstance(self.problem.get("title"), str)
            return self.status == 416 and is_tus
        if self.status >= 300:
            return self.status == 304
        if request.path.startswith(_ANY_TYPE):
            return True
        if request.path.startswith("/images") and (is_tus or self.status == 206):
            return True
        if self.media_type != JSON:
            return False
        if is_head or not isinstance(decoded := self._decoded, dict):
            return is_head or request.accepts_invalid_json
        return not request.signature or request.signature in decoded

    def is_error(self, *statuses: int) -> bool:
        """True if this is a node's error response with one of these statuses."""
        return self.status in statuses and bool(self.problem)

    def error(self) -> ParleyError:
        problem = self.problem
        detail = problem.get("detail") or "The request was refused."
        kind = BY_STATUS.get(self.status, ParleyError)
        if cause := problem.get("answer"):
            detail = f"An operation of the batch failed, so none was applied: {cause.get('detail')}"
            kind = BY_STATUS.get(cause.get("status"), kind)
        return kind(detail, self.status, self.node, problem)

    def check(self) -> None:
        if self.status >= 300 and self.status != 304:
            raise self.error()

    def json(self) -> dict[str, Any]:
        """Returns the JSON object of a successful response, or raises."""
        if self.status == 200 and type(self._cached) is dict:
            return self._cached
        self.check()
        if isinstance(decoded := self._decoded, dict):
            return decoded
        raise ParleyError(f"The response is invalid: {decoded}", self.status, self.node)

    @property
    def appended_at(self) -> int:
        """Where the JSON ends in the body. In a response of bytes, it is only the first line."""
        return self.body.find(b"\n") + 1 if self.media_type == OCTET_STREAM else len(self.body)

    def header(self, name: str) -> str:
        """Returns a header that a successful response must have, or raises."""
        self.check()
        if name not in self.headers:
            raise ParleyError(f"The response has no {name} header.", self.status, self.node)
        return self.headers[name]

    @property
    def _decoded(self) -> dict[str, Any] | Exception:
        if self._cached is None:
            try:
                value = decode(self.body[: self.appended_at])
                self._cached = (
                    value if type(value) is dict else ValueError("it is not a JSON object")
                )
            except (ValueError, RecursionError) as error:
                self._cached = error.with_traceback(None)
        return self._cached


@dataclass(slots=True)
class _Template:
    """What `build_request` needs to know about a route."""

    method: str
    #: Literal parts, alternating with the names of parameters.
    path: list[str]
    query: list[str]
    #: By the name of the parameter.
    headers: dict[str, str]
    signature: str
    retry: str
    is_mutation: bool
    is_shareable: bool
    is_for_leader: bool


@functools.cache
def _template(operation_id: str) -> _Template:
    if not (route := ROUTES.get(operation_id)):
        hint = suggestion(operation_id, ROUTES) or f" There are: {', '.join(ROUTES)}."
        raise ValueError(f"There is no operation {operation_id!r}.{hint}")
    line = f"{route.method} {route.path}"
    return _Template(
        route.method,
        re.split(r"\{(\w+)\}", route.path),
        route.query,
        {header.lower().replace("-", "_"): header for header in route.headers},
        next((name for routes, name in _SIGNATURES if re.match(routes, line)), ""),
        route.retry,
        route.retry != "repeat",
        # Only `batch` knows whether its operations take a lock or a job.
        route.is_shareable and operation_id != "batch",
        bool(_FOR_LEADER.fullmatch(operation_id)),
    )


def build_request(
    operation_id: str, name: str | None = None, body: object = None, /, **parameters: Parameter
) -> Request:
    """Puts the name into the path, and each parameter into the path, the query or the header."""
    return request_from(operation_id, name, body, parameters)


def request_from(
    operation_id: str, name: str | None, body: object, parameters: Mapping[str, Parameter]
) -> Request:
    """`build_request` without the cost of keywords."""
    route = _template(operation_id)
    if len(route.path) == 3 and type(name) is str:
        path = _named_path(operation_id, name)
    else:
        path = _path(operation_id, route.path, name, parameters := dict(parameters))
    request = Request(
        route.method, path, {}, {}, b"", "", route.signature, route.retry, route.is_mutation
    )
    request.is_for_leader = route.is_for_leader
    for key in parameters:
        if (value := parameters[key]) is not None:
            _add_parameter(request, operation_id, route, key, value)
    if type(body) is not dict and isinstance(body, BYTES):
        # These bytes need not be JSON, so only those of a value can be part of a bulk.
        request.body = bytes(body)
        if operation_id == "cache.set_bytes":
            request.content_type = OCTET_STREAM
            request.is_shareable = len(request.body) <= MAX_SHARED_BYTES
        elif operation_id.startswith("image."):
            request.content_type = "application/offset+octet-stream"
        return request
    if body is not None:
        request.body, request.content_type = encode(body), JSON
    # In a bulk, a stale read would need a leader.
    if route.is_shareable and "consistency" not in request.query:
        request.is_shareable = len(request.body) <= MAX_SHARED_BYTES
    return request


def _parameter_text(value: Parameter) -> str:
    if isinstance(value, datetime):
        return value.isoformat()
    return str(value).lower() if isinstance(value, bool) else str(seconds(value))


def _add_parameter(
    request: Request, operation_id: str, route: _Template, key: str, value: Parameter
) -> None:
    text = value if type(value) is str else _parameter_text(value)
    if not text and key in ("dedup", "idempotency_key"):
        raise ValueError(f"{key} must not be empty. Leave it out, or pass None.")
    if key == "version" and "if_match" in route.headers:
        if not text.isprintable():
            raise ValueError(f"version must be a number, not {text!r}.")
        _add_header(request, *(("If-Match", f'"{text}"') if value else ("If-None-Match", "*")))
    elif key in route.query:
        request.query[key] = text
    elif key in route.headers and text.isprintable():
        _add_header(request, route.headers[key], text.strip())
        if key == "idempotency_key":
            # The caller's key takes the place of ours.
            request.retry = "repeat"
    elif key in route.headers:
        raise ValueError(f"{key} must not have control characters.")
    else:
        version = ["version"] if "if_match" in route.headers else []
        known = [*route.query, *route.headers, *version]
        hint = suggestion(key, known) or f" It has: {', '.join(known) or 'none'}."
        raise TypeError(f"{operation_id} has no parameter {key!r}.{hint}")


def _add_header(request: Request, name: str, text: str) -> None:
    if request.headers.setdefault(name, text) != text:
        raise ValueError(f"{name} has two values.")


@functools.lru_cache(maxsize=256)
def _named_path(operation_id: str, name: str) -> str:
    return _path(operation_id, _template(operation_id).path, name, {})


def _path(
    operation_id: str, parts: list[str], name: str | None, parameters: dict[str, Parameter]
) -> str:
    """Fills in the name, and removes the other path parameters from `parameters`."""
    if len(parts) == 1:
        if name is not None:
            raise ValueError(f"{operation_id} takes no name.")
        return parts[0]
    if not isinstance(name, str) or not name:
        raise ValueError(f"{operation_id} needs a name as a non-empty string, not {name!r}.")
    path = parts[0] + (quote(name) if operation_id == "node.file" else _escaped(name)) + parts[2]
    if len(parts) == 3:
        return path
    for index in range(3, len(parts), 2):
        key, value = parts[index], parameters.pop(parts[index], None)
        # A proxy would resolve "..", and so address the whole queue or room.
        if value in (None, "", ".", ".."):
            article = "an" if key == "id" else "a"
            raise ValueError(f"{operation_id} needs {article} {key}, not {value!r}.")
        path += _escaped(str(value)) + parts[index + 1]
    return path


def _escaped(text: str) -> str:
    """`quote` is slow, and most numbers and keys have nothing to escape but colons."""
    return text.replace(":", "%3A") if _PLAIN.fullmatch(text) else quote(text, safe="")


def operation(
    operation_id: str, /, name: str | None = None, body: object = None, **parameters: Parameter
) -> Operation:
    """Creates one step for `batch` or `commit`. It takes the same arguments as `call`.

    To store bytes, use `operation("cache.set_bytes", key, data)`.
    """
    return operation_with(None, operation_id, name, body, **parameters)


def operation_with(
    default: JSONDefault | None,
    operation_id: str,
    /,
    name: str | None = None,
    body: object = None,
    **parameters: Parameter,
) -> Operation:
    """`operation` for a client that has a JSON hook."""
    request = build_request(operation_id, name, json_body(body, default), **parameters)
    method, content = request.as_operation()
    return Operation(method, request.target, request.headers, json.loads(bytes(content) or "null"))
