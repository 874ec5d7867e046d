"""The routes of clients/openapi.yaml, and a check of the nodes' responses against that file.

`Cluster`, `Gateway` and the Python library (see shared_fixtures.py) pass responses to `record`.
It is checked after each test, so the check does not change the test's timing.
"""

import functools
import json
import re
from collections import deque
from collections.abc import Hashable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import yaml
from jsonschema import Draft202012Validator  # type: ignore[import-untyped]

DESCRIPTION = Path(__file__).resolve().parents[4] / "clients/openapi.yaml"
JSON, PROBLEM = "application/json", "application/problem+json"
Object = dict[str, Any]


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
#: Of a test with more traffic, only the end is checked.
_recorded = deque[Exchange](maxlen=5_000)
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
    if port in node_ports:
        # Do not keep images and backups in memory.
        is_json = "json" in exchange.content_type
        _recorded.append(exchange if is_json else exchange._replace(request_body=b"", body=b""))


def take_violations() -> list[str]:
    """How the responses since the last call differ from the description."""
    found: set[str] = set()
    for _ in range(len(_recorded)):
        method, target, sent, status, content_type, body = _recorded.popleft()
        route, value = _route(method, target), _decoded(body)
        found.update(_violations(route, status, content_type.partition(";")[0], value))
        if route and route.name == "bulk" and status == 200 and value and (bulk := _decoded(sent)):
            for each, response in zip(bulk.get("operations", []), value["responses"], strict=False):
                route = _route(str(each.get("method")).upper(), str(each.get("path")))
                media_type = PROBLEM if response["status"] >= 400 else JSON
                found.update(_violations(route, response["status"], media_type, response["body"]))
    return sorted(found)


def _decoded(body: bytes) -> Any:
    """None without a body, and for stored data that is nested too deeply for Python."""
    try:
        # Python also limits the digits of an integer.
        return json.loads(body or "null", parse_int=lambda digits: int(digits[:100]))
    except RecursionError:
        return None


def _route(method: str, target: str) -> Route | None:
    found = [
        each for each in routes().values() if each.method == method and each.pattern.match(target)
    ]
    # Literal segments come first, because letters sort before "{".
    return min(found, key=lambda each: each.path, default=None)


def _violations(route: Route | None, status: int, media_type: str, body: Any) -> Iterator[str]:
    if not route or (shape := (route.name, status, media_type, _shape(body))) in _valid_shapes:
        return
    response = route.operation["responses"].get(str(status))
    if response is None:
        errors = ["the status is not listed"]
    elif body is None or route.method == "HEAD":
        errors = []
    elif content := response.get("content", {}).get(media_type):
        if isinstance(body, dict):
            body = {name: value for name, value in body.items() if name != "ignored"}
        found = Draft202012Validator(content["schema"]).iter_errors(body)
        errors = [f"{each.json_path}: {each.message[-300:]}" for each in found]
    else:
        errors = [f"{media_type} is not listed"]
    if not errors:
        _valid_shapes.add(shape)
    yield from (f"{route.name} {status}: {error}" for error in errors)


def _shape(value: Any, depth: int = 6) -> Hashable:
    """Names, types, and words that could be in an enum. Each shape is validated only once."""
    if depth and isinstance(value, dict):
        return tuple((name, _shape(each, depth - 1)) for name, each in value.items())
    if depth and isinstance(value, list):
        return frozenset(_shape(each, depth - 1) for each in value)
    is_word = isinstance(value, str) and re.fullmatch(r"[A-Za-z_ -]{0,32}", value)
    return type(value).__name__, is_word and value
