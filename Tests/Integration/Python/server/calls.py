"""Builds valid requests from the OpenAPI description alone, and sends them without a library."""

import http.client
import itertools
import json
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, Self
from urllib.parse import quote, urlencode

import openapi
from openapi import JSON, Object, Route

from cluster import until

_numbers = itertools.count()


class Field(NamedTuple):
    name: str
    #: path, query, header or body.
    location: str
    schema: Object
    is_required: bool = False


def body_of(route: Route) -> tuple[str, Object]:
    """The media type of the request's body, and its description."""
    other: Object = {route.operation.get("x-optional-body", JSON): {"schema": {}}}
    content = route.operation.get("requestBody", {}).get("content", other)
    [(media_type, body)] = content.items()
    return media_type, body


def fields_of(route: Route) -> dict[str, Field]:
    schema = body_of(route)[1]["schema"]
    members = [
        Field(name, "body", each, name in schema.get("required", []))
        for name, each in schema.get("properties", {}).items()
    ]
    parameters = [
        Field(each["name"], each["in"], each["schema"], each["required"])
        for each in route.operation.get("parameters", [])
    ]
    return {each.name: each for each in members + parameters}


def types_of(schema: Object) -> list[str]:
    """Empty if any value is allowed."""
    types = schema.get("type") or [
        name for each in schema.get("anyOf", []) for name in types_of(each)
    ]
    return [types] if isinstance(types, str) else types


def sample(schema: Object) -> Any:
    """A valid value, if possible not the default. Strings are unique, so locks are free."""
    types = types_of(schema)
    values = schema.get("examples") or schema.get("enum")
    if values:
        pass
    elif "boolean" in types:
        values = [True, False]
    elif "integer" in types or "number" in types:
        values = [max(schema.get("minimum", 1), 1) + step for step in (0, 1)]
    elif "array" in types:
        values = [[sample(schema.get("items", {}))]]
    else:
        values = [{} if "object" in types else f"name{next(_numbers)}"]
    return next((each for each in values if each != schema.get("x-default")), values[0])


def text_of(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value)


@dataclass(frozen=True)
class Call:
    route: Route
    #: Locations, names and values. A name may be repeated.
    values: tuple[tuple[str, str, Any], ...] = ()
    #: Replaces the JSON body.
    content: bytes | None = None
    content_type: str = ""

    @classmethod
    def minimal(cls, route: Route) -> Self:
        example = body_of(route)[1].get("example", {})
        required = [
            (each.location, name, sample(each.schema))
            for name, each in fields_of(route).items()
            if each.is_required and each.location != "body"
        ]
        return cls(route, (*required, *(("body", name, each) for name, each in example.items())))

    def adding(self, location: str, name: str, value: object) -> Self:
        return replace(self, values=(*self.values, (location, name, value)))

    def without(self, *names: str) -> Self:
        return replace(self, values=tuple(each for each in self.values if each[1] not in names))

    def at(self, location: str) -> list[tuple[str, Any]]:
        return [(name, value) for each, name, value in self.values if each == location]

    @property
    def target(self) -> str:
        names = {name: quote(text_of(value), safe="") for name, value in self.at("path")}
        query = urlencode([(name, text_of(value)) for name, value in self.at("query")])
        return self.route.path.format(**names) + (query and f"?{query}")

    @property
    def body(self) -> bytes:
        if self.content is not None:
            return self.content
        has_body = self.at("body") or "example" in body_of(self.route)[1]
        return _object(self.at("body")) if has_body else b""

    def inside(self, container: str) -> "Call":
        """A batch or bulk with this as its only operation."""
        operation = _object([("method", self.route.method), ("path", self.target)])[:-1]
        if headers := self.at("header"):
            operation += b',"headers":' + _object(headers)
        if body := self.body:
            operation += b',"body":' + body
        return Call(openapi.routes()[container], content=b'{"operations":[%b}]}' % operation)


def _object(members: list[tuple[str, Any]]) -> bytes:
    parts = (json.dumps({name: value}, ensure_ascii=False)[1:-1] for name, value in members)
    return b"{%b}" % ",".join(parts).encode()


@dataclass
class Response:
    status: int
    #: Empty unless the body is JSON.
    body: Object
    headers: dict[str, str] = field(default_factory=dict)


class Connection(http.client.HTTPConnection):
    """A keep-alive connection to a node."""

    def __init__(self, port: int) -> None:
        super().__init__("127.0.0.1", port)

    def call(self, call: Call, timeout: float = 60) -> Response:
        """Retries after a 503."""

        def attempt() -> Response | None:
            try:
                response = self._exchange(call, timeout)
            except OSError:
                self.close()
                raise
            return None if response.status == 503 else response

        return until(attempt, f"{call.route.name} to be served")

    def _exchange(self, call: Call, timeout: float) -> Response:
        method, target, sent = call.route.method, call.target, call.body
        self.putrequest(method, target)
        for name, value in call.at("header"):
            self.putheader(name, text_of(value).encode())
        self.putheader("Content-Type", call.content_type or body_of(call.route)[0])
        self.putheader("Content-Length", str(len(sent)))
        self.endheaders(sent)
        self.sock.settimeout(timeout)
        response = self.getresponse()
        status, body, kind = (
            response.status,
            response.read(),
            response.getheader("Content-Type", ""),
        )
        decoded = json.loads(body) if body and "json" in kind else {}
        return Response(status, decoded, dict(response.headers))
