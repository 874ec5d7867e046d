"""The routes of clients/openapi.yaml, and a check of the nodes' responses against that file.

`Gateway`, `http.client` and the Python library pass responses to `record` (see recording.py). They
are checked after each test, so that the check does not change the test's timing.
"""

import fnmatch
import functools
import json
import re
from collections import deque
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml
from jsonschema import Draft202012Validator, FormatChecker  # type: ignore[import-untyped]

DESCRIPTION = Path(__file__).resolve().parents[4] / "clients/openapi.yaml"
JSON, PROBLEM = "application/json", "application/problem+json"
Object = dict[str, Any]
#: The refusals of malformed HTTP, which come before routing. Only they may be a route's `default`.
BAD_HTTP = {408, 414, 417, 426, 431, 501, 505}
#: Beyond this many responses, each new one has the oldest checked at once.
MAX_BACKLOG = 5_000
#: Stands for a body whose content is not validated.
_UNCHECKED = object()


@dataclass(frozen=True)
class Route:
    name: str
    method: str
    path: str
    #: The Operation Object, without references.
    operation: Object

    @functools.cached_property
    def pattern(self) -> re.Pattern[str]:
        return re.compile(re.sub(r"{\w+}", "[^/?]+", self.path) + r"/?(\?|$)")


class Exchange(NamedTuple):
    method: str
    target: str
    request_body: bytes
    status: int
    content_type: str
    body: bytes


#: The HTTP ports of real nodes. Responses from other servers are not checked.
node_ports: set[int] = set()
_recorded = deque[Exchange]()
_found: set[str] = set()
_valid_shapes: set[Hashable] = set()


@functools.cache
def description() -> Any:
    return yaml.load(DESCRIPTION.read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader))


@functools.cache
def routes() -> dict[str, Route]:
    return {
        each["operationId"]: Route(each["operationId"], method.upper(), path, _resolved(each))
        for path, methods in description()["paths"].items()
        for method, each in methods.items()
    }


def _resolved(part: Any) -> Any:
    """Replaces references, and forbids other properties where a schema lists some."""
    if isinstance(part, list):
        return list(map(_resolved, part))
    if not isinstance(part, dict):
        return part
    result = {name: _resolved(value) for name, value in part.items()}
    if reference := result.pop("$ref", None):
        *_, section, name = reference.split("/")
        return _resolved(description()["components"][section][name]) | result
    return result | {"additionalProperties": False} if result.get("properties") else result


def record(port: int, exchange: Exchange) -> None:
    """Any thread may call this."""
    if port not in node_ports:
        return
    if "json" not in exchange.content_type:
        # Do not keep images and backups in memory.
        exchange = exchange._replace(request_body=b"", body=exchange.body[:1])
    _recorded.append(exchange)
    if len(_recorded) > MAX_BACKLOG:
        _check_oldest()


def take_violations() -> list[str]:
    """How the responses since the last call differ from the description."""
    for _ in range(len(_recorded)):
        _check_oldest()
    return sorted(_found.pop() for _ in range(len(_found)))


def _check_oldest() -> None:
    try:
        exchange = _recorded.popleft()
    except IndexError:  # Another thread has taken it.
        return
    _found.update(violations(exchange))


def violations(exchange: Exchange) -> Iterator[str]:
    """How a response, and each one inside a bulk, differs from the description."""
    method, target, sent, status, content_type, body = exchange
    if status < 200 or not (route := _route(method, target)):
        return
    media_type = content_type.partition(";")[0] if body else ""
    value = _decoded(body) if "json" in media_type else _UNCHECKED
    yield from _violations(route, status, media_type, value)
    if route.name == "bulk" and status == 200:
        operations, responses = _list(_decoded(sent), "operations"), _list(value, "responses")
        for each, response in zip(operations, responses, strict=False):
            if route := _route(str(each.get("method")).upper(), str(each.get("path"))):
                status, value = response["status"], response["body"]
                # A bulk has a body even for HEAD, which the route's description does not cover.
                has_body = value is not None and route.method != "HEAD"
                media_type = "" if not has_body else PROBLEM if status >= 400 else JSON
                yield from _violations(route, status, media_type, value)


def _list(value: Any, name: str) -> list[Object]:
    found = value.get(name, []) if isinstance(value, dict) else []
    return [each if isinstance(each, dict) else {} for each in found]


def _decoded(body: bytes) -> Any:
    """None, which no response's schema allows, if it is not JSON."""
    try:
        # Python limits the digits of an integer, and the depth. Stored data may exceed both.
        return json.loads(body, parse_int=lambda digits: int(digits[:100]))
    except RecursionError:
        return _UNCHECKED
    except ValueError:
        return None


@functools.cache
def _routes_of(method: str) -> list[Route]:
    # Literal segments come first, because letters sort before "{".
    found = [each for each in routes().values() if each.method == method]
    return sorted(found, key=lambda each: each.path)


def _route(method: str, target: str) -> Route | None:
    return next((each for each in _routes_of(method) if each.pattern.match(target)), None)


def _violations(route: Route, status: int, media_type: str, body: Any) -> Iterator[str]:
    """`media_type` is empty if there is no body."""
    if (shape := (route.name, status, media_type, _shape(body))) in _valid_shapes:
        return
    errors = list(_errors(route, status, media_type, body))
    if not errors:
        _valid_shapes.add(shape)
    yield from (f"{route.name} {status}: {error}" for error in errors)


def _errors(route: Route, status: int, media_type: str, body: Any) -> Iterator[str]:
    listed = route.operation["responses"]
    response = listed.get(str(status), listed["default"] if status in BAD_HTTP else None)
    if response is None:
        yield "the status is not listed"
        return
    content = response.get("content", {})
    if not media_type:
        if route.method != "HEAD" and content.keys() and content.keys() <= {JSON, PROBLEM}:
            yield "the body or its type is missing"
    elif not any(fnmatch.fnmatchcase(media_type, each) for each in content):
        yield f"{media_type} is not listed"
    elif body is not _UNCHECKED and media_type in content:
        if isinstance(body, dict):
            body = {name: value for name, value in body.items() if name != "ignored"}
        validator = Draft202012Validator(content[media_type]["schema"], format_checker=_formats)
        yield from (f"{e.json_path}: {e.message[-300:]}" for e in validator.iter_errors(body))


def _fits_int64(value: object) -> bool:
    return not isinstance(value, int) or -(2**63) <= value < 2**63


def _is_time(value: object) -> bool:
    pattern = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)"
    return not isinstance(value, str) or bool(re.fullmatch(pattern, value))


#: A generated client cannot decode a response that breaks these.
_formats = FormatChecker([])
_formats.checks("int64")(_fits_int64)
_formats.checks("date-time")(_is_time)


def _shape(value: Any, depth: int = 6) -> Hashable:
    """Names, types, and words that could be in an enum. Each shape is validated only once."""
    if depth and isinstance(value, dict):
        return tuple((name, _shape(each, depth - 1)) for name, each in value.items())
    if depth and isinstance(value, list):
        return frozenset(_shape(each, depth - 1) for each in value)
    is_word = isinstance(value, str) and re.fullmatch(r"[A-Za-z_ -]{0,32}", value)
    return type(value).__name__, is_word and value, _fits_int64(value)
