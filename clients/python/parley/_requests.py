"""Builds requests from the route table, and decodes responses."""

import json
import re
import time
from dataclasses import dataclass, field
from datetime import timedelta
from decimal import Decimal
from typing import Any
from urllib.parse import quote, urlencode

from ._arguments import JSONDefault, json_body, seconds
from ._errors import BY_STATUS, ParleyError
from ._routes import ROUTES

Parameter = str | int | float | bool | timedelta | None
#: The longest wait of one request, in seconds, because proxies close silent connections.
MAX_WAIT = 240.0
#: By path, a field in every successful response of a node. A proxy's {"status": "ok"} lacks it.
_SIGNATURES = [
    (re.compile("/lock/[^?]"), "lock_name"),
    (re.compile("/queue/[^?]"), "queue"),
    (re.compile("/(cache|registers)/[^?]"), "key"),
    (re.compile("/batch"), "answers"),
    (re.compile("/images"), "next"),
]
#: The routes whose successful responses need not be JSON, apart from those of images.
_ANY_TYPE = ("/metrics", "/openapi.yaml", "/backup", "/clients/")


@dataclass(frozen=True)
class Operation:
    """One step of a batch, created by `operation()`."""

    method: str
    path: str
    headers: dict[str, str]
    body: Any


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, str] = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""
    #: If true, a lost response leaves the outcome unknown.
    is_mutation: bool = False
    #: The node may hold the request until this time.
    waits_until: float | None = None
    #: The caller handles a successful response whose JSON cannot be decoded.
    accepts_invalid_json: bool = False

    @property
    def wait(self) -> float:
        """The remaining wait time; a retry does not restart it."""
        return max(0.0, self.waits_until - time.monotonic()) if self.waits_until else 0.0

    @property
    def target(self) -> str:
        query = self.query | ({"wait": f"{self.wait:.3f}"} if self.waits_until else {})
        return f"{self.path}?{urlencode(query, quote_via=quote)}" if query else self.path


@dataclass
class Answer:
    node: str
    status: int
    #: Names are lowercase.
    headers: dict[str, str]
    body: bytes
    #: Leases are measured from this time.
    sent_at: float
    _cached: dict[str, Any] | Exception | None = None

    @property
    def media_type(self) -> str:
        return self.headers.get("content-type", "").partition(";")[0].strip().lower()

    @property
    def is_json(self) -> bool:
        return bool(self.body) and self.media_type.endswith("json")

    @property
    def problem(self) -> dict[str, Any]:
        """The problem details (RFC 9457) of an error; empty for other responses."""
        is_problem = self.media_type == "application/problem+json"
        return self._decoded if is_problem and isinstance(self._decoded, dict) else {}

    def is_from_node(self, request: Request) -> bool:
        """False for responses from proxies, load balancers and other servers."""
        is_head, is_tus = request.method == "HEAD", "tus-resumable" in self.headers
        # A response to HEAD has no body to identify it by.
        if is_head and request.path.startswith("/images") and not is_tus:
            return False
        if self.status >= 400:
            if self.media_type == "application/problem+json":
                return is_head or isinstance(self.problem.get("title"), str)
            return self.status == 416 and is_tus
        if self.status >= 300:
            return self.status == 304
        if request.path.startswith(_ANY_TYPE):
            return True
        if request.path.startswith("/images") and (is_tus or self.status == 206):
            return True
        if self.media_type != "application/json":
            return False
        if is_head or not isinstance(self._decoded, dict):
            return is_head or request.accepts_invalid_json
        return all(
            name in self._decoded for paths, name in _SIGNATURES if paths.match(request.path)
        )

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
        self.check()
        if isinstance(self._decoded, dict):
            return self._decoded
        raise ParleyError(f"The response is invalid: {self._decoded}", self.status, self.node)

    def header(self, name: str) -> str:
        """Returns a header that a successful response must have, or raises."""
        self.check()
        if name not in self.headers:
            raise ParleyError(f"The response has no {name} header.", self.status, self.node)
        return self.headers[name]

    @property
    def _decoded(self) -> dict[str, Any] | Exception:
        if self._cached is None:
            self._cached = _decode(self.body)
        return self._cached


def _decode(body: bytes) -> dict[str, Any] | Exception:
    try:
        value = json.loads(body, parse_int=_integer)
    except (ValueError, RecursionError) as error:
        return error.with_traceback(None)
    return value if isinstance(value, dict) else ValueError("it is not a JSON object")


def _integer(digits: str) -> int | Decimal:
    """`int` refuses more than 4,300 digits. One such message must not stop every worker."""
    try:
        return int(digits)
    except ValueError:
        return Decimal(digits)


def encode(value: object) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()


def build_request(
    operation_id: str, name: str | None = None, body: object = None, /, **parameters: Parameter
) -> Request:
    """Puts the name and `id` into the path, and other parameters into the query or the header."""
    if not (route := ROUTES.get(operation_id)):
        raise ValueError(f"There is no operation {operation_id!r}, only {', '.join(ROUTES)}.")
    is_read = route.method in ("GET", "HEAD") and operation_id != "queue.take"
    path = _path(operation_id, route.path, name)
    if "{id}" in path:
        id = parameters.pop("id", None)
        # A proxy would resolve "..", and so address the whole queue.
        if id in (None, "", ".", ".."):
            raise ValueError(f"{operation_id} needs an id, not {id!r}.")
        path = path.replace("{id}", quote(str(id), safe=""))
    request = Request(route.method, path, is_mutation=not is_read)
    headers = {header.lower().replace("-", "_"): header for header in route.headers}
    for key, value in parameters.items():
        if value is None:
            continue
        text = str(value).lower() if isinstance(value, bool) else str(seconds(value))
        if key in ("dedup", "idempotency_key") and not text:
            raise ValueError(f"{key} must not be empty. Leave it out, or pass None.")
        if key == "version" and "if_match" in headers:
            request.headers |= {"If-Match": f'"{text}"'} if value else {"If-None-Match": "*"}
        elif key in route.query:
            request.query[key] = text
        elif key in headers and text.isprintable():
            request.headers[headers[key]] = text.strip()
        elif key in headers:
            raise ValueError(f"{key} must not have control characters.")
        else:
            known = ", ".join([*route.query, *headers]) or "none"
            raise TypeError(f"{operation_id} has no parameter {key!r}; it has {known}.")
    if isinstance(body, bytes | bytearray | memoryview):
        request.body = bytes(body)
        is_image = operation_id.startswith("image.")
        request.headers |= {"Content-Type": "application/offset+octet-stream"} if is_image else {}
    elif body is not None:
        request.body = encode(body)
        request.headers["Content-Type"] = "application/json"
    return request


def _path(operation_id: str, template: str, name: str | None) -> str:
    if "{" not in template:
        if name is not None:
            raise ValueError(f"{operation_id} takes no name.")
        return template
    if not isinstance(name, str) or not name:
        raise ValueError(f"{operation_id} needs a name as a non-empty string, not {name!r}.")
    segment = quote(name, safe="/" if operation_id == "node.file" else "")
    return re.sub(r"\{\w+\}", segment, template, count=1)


def operation(
    operation_id: str, /, name: str | None = None, body: object = None, **parameters: Parameter
) -> Operation:
    """Creates one step for `batch` or `commit`. It takes the same arguments as `call`."""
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
    request.headers.pop("Content-Type", None)
    return Operation(
        request.method, request.target, request.headers, json.loads(request.body or "null")
    )
