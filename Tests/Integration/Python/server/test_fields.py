"""Each route accepts what openapi.yaml allows, and refuses what it cannot read.

All cases are derived from that file. A request counts as accepted if it passes validation, even if
the room or job that it names does not exist.
"""

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Literal, NamedTuple

import pytest
from calls import Call, Connection, Field, Response, body_of, fields_of, sample, types_of
from openapi import JSON, Object, Route, routes

from cluster import Cluster

pytestmark = pytest.mark.long

FORM = "application/x-www-form-urlencoded"
#: The headers that may also be members of the body.
MOVABLE_HEADERS = ["If-Match", "If-None-Match", "Lock-Token", "Idempotency-Key"]
#: A request with one of these may be held by the node.
WAITS = ["wait", "timeout", "index"]


class Case(NamedTuple):
    label: str
    call: Call
    #: "read" allows both of the others: the field must only not be ignored.
    expected: Literal["accepted", "refused", "read"]
    #: The field that a refusal must name.
    name: str = ""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Not shared, because the requests transfer leadership and start schedules."""
    with Cluster(tmp_path_factory.mktemp("fields")) as cluster:
        yield cluster


@pytest.mark.parametrize("route", routes().values(), ids=list(routes()))
def test_a_route_reads_its_fields_as_documented(nodes: Cluster, route: Route) -> None:
    failures = []
    with contextlib.closing(Connection(nodes.port(1))) as node:
        containers = [
            each
            for each in ["batch", "bulk"]
            if send(node, minimal(route), each).status not in (400, 415)
        ]
        assert "bulk" in containers or not route.operation.get("x-shareable")
        for container in ["", *containers]:
            for case in cases(route, container):
                if failure := run(node, case, container):
                    failures.append(f"{route.name} {container or 'alone'}: {case.label}: {failure}")
    if failures:
        pytest.fail("\n".join(failures), pytrace=False)


def run(node: Connection, case: Case, container: str) -> str | None:
    """What is wrong with the response, if anything."""
    names = {folded(name) for _, name, _ in case.call.values}
    may_wait = case.expected != "refused" and not names.isdisjoint(WAITS)
    try:
        # A refusal comes at once. A slow node can only hide a failure here, never cause one.
        response = send(node, case.call, container, 0.05 if may_wait and not container else 30)
    except TimeoutError:
        return None if may_wait and not container else "no response"
    status, detail = response.status, response.body.get("detail", "")
    # A malformed ID in a path may be reported as one that does not exist.
    is_in_path = case.expected == "refused" and case.name in dict(case.call.at("path"))
    if status == 404 and is_in_path:
        return None
    if status not in (400, 413, 415):
        if case.expected == "refused" or status == 500:
            return f"not refused: {status} {detail}"
        ignored = [folded(each.rpartition(".")[2]) for each in response.body.get("ignored", [])]
        return "ignored" if folded(case.name) in ignored else None
    if changes_members(case.call.route) and "is unknown" in detail and case.expected != "refused":
        return None
    if container and "can wait" in detail and not names.isdisjoint(WAITS):
        return None
    if case.expected == "accepted":
        return f"refused: {status} {detail}"
    is_named = folded(case.name) in folded(detail) or case.call.route.method == "HEAD"
    return None if is_named else f"the refusal does not name the field: {detail}"


def send(node: Connection, call: Call, container: str, timeout: float = 30) -> Response:
    response = node.call(call.inside(container) if container else call, timeout)
    if container == "bulk" and response.status == 200:
        [inner] = response.body["responses"]
        return Response(inner["status"], inner["body"] or {})
    if container == "batch" and response.status == 409:
        return Response(response.body["answer"]["status"], response.body | response.body["answer"])
    return response


def folded(name: str) -> str:
    return re.sub("[-_]", "", name).lower()


# Cases


def cases(route: Route, container: str) -> Iterator[Case]:
    yield Case("the minimal request", minimal(route), "accepted")
    has_json = body_of(route)[0] == JSON
    if has_json:
        yield from body_cases(route, container)
    reads_body = has_json and not {"x-ignores-body", "x-body-is-data"} & route.operation.keys()
    if route.operation["x-retry"] != "repeat":
        for location in ["query", "body"] if reads_body else ["query"]:
            call = minimal(route).adding(location, "colour", "red")
            yield Case(f"an unknown name in the {location}", call, "refused", "colour")
    for field in fields_of(route).values():
        # A batch has one key for all of its operations.
        if (container, field.name) == ("batch", "Idempotency-Key"):
            continue
        yield from field_cases(route, field)
        if reads_body and (field.location == "query" or field.name in MOVABLE_HEADERS):
            yield from field_cases(route, field._replace(location="body"))


def body_cases(route: Route, container: str) -> Iterator[Case]:
    fields = [each for each in fields_of(route).values() if each.location in ("body", "query")]
    members = body_of(route)[1].get("example") or {
        each.name: sample(each.schema) for each in fields[:1]
    }
    text = json.dumps(members or {"username": "eve"})
    bodies = {"an array": f"[{text}]".encode(), "JSON in a string": json.dumps(text).encode()}
    if not container:
        bodies |= {
            "a trailing comma": f"{text[:-1]},}}".encode(),
            "truncated JSON": text[:-1].encode(),
            "two objects": f"{{}}{text}".encode(),
            "single quotes": text.replace('"', "'").encode(),
            "UTF-16": text.encode("utf-16"),
            "UTF-16 without a byte order mark": text.encode("utf-16-le"),
        }
        if ': "' in text and members:
            bodies["Latin-1"] = text.replace(': "', ': "é', 1).encode("latin-1")
    is_ignored = route.operation.get("x-ignores-body")
    for media_type in [JSON] if container else [JSON, FORM]:
        # `curl -d` sends JSON with the type of a form.
        call = replace(minimal(route), content_type=media_type)
        yield Case(f"a valid body as {media_type}", call, "accepted")
        for label, body in bodies.items():
            expected: Any = "accepted" if is_ignored else "refused"
            yield Case(f"{label} as {media_type}", replace(call, content=body), expected)


def field_cases(route: Route, field: Field) -> Iterator[Case]:
    name, location, schema, _ = field
    fields = fields_of(route)
    declared = fields[name].location

    def case(expected: Any, *values: tuple[str, str, Any], omit: Any = ()) -> Case:
        call = prepared(route, field).without(*omit)
        label = " and ".join(f"{each[0]} {each[1]}={each[2]!r:.40}" for each in values)
        label += f" without {', '.join(omit)}" if omit else ""
        return Case(label, replace(call, values=call.values + values), expected, name)

    example = body_of(route)[1].get("example", {})
    usual = example[name] if declared == "body" and name in example else sample(schema)
    valid, invalid = valid_values(field, usual), invalid_values(field, usual)
    yield from (case("refused", (location, name, each)) for each in invalid)
    if location == "path" and changes_members(route):
        return
    yield from (case("accepted", (location, name, each)) for each in valid)
    if location == "path":
        return

    first = (location, name, usual)
    if field.is_required:
        yield case("refused", omit=[name])
    if required := schema.get("x-requires"):
        yield case("refused", first, omit=required)
    for each in map(fields.__getitem__, schema.get("x-excludes", [])):
        # Two names for one field may be combined if they agree.
        if (value := sample(each.schema)) == usual and not isinstance(value, bool):
            value = different(usual)
        yield case("refused", first, (each.location, each.name, value))

    others = [each for each in valid if type(each) is type(usual) and each not in (usual, "")][:1]
    # The lines of a list are joined (RFC 9110, 5.3).
    others = [] if schema.get("x-list") else others or [different(usual)]
    for other in others:
        yield from (
            case("refused", first, (at, name, other)) for at in sorted({location, declared})
        )
    for spelling in spellings(field):
        yield case("read", (location, spelling, usual))
        # If the spelling were dropped silently, these would succeed.
        yield from (case("refused", (location, spelling, each)) for each in invalid[:1])
        yield from (case("refused", first, (location, spelling, each)) for each in others)


def changes_members(route: Route) -> bool:
    return "{node}" in route.path


def minimal(route: Route) -> Call:
    call = Call.minimal(route)
    # The cluster has no such node, so its members stay the same.
    return call.without("node").adding("path", "node", "node9") if changes_members(route) else call


def prepared(route: Route, field: Field) -> Call:
    """A request that lacks `field`, and to which it can be added."""
    fields = fields_of(route)

    def prepare(call: Call, field: Field) -> Call:
        rivals = [
            each.name for each in fields.values() if field.name in each.schema.get("x-excludes", [])
        ]
        call = call.without(field.name, *rivals, *field.schema.get("x-excludes", []))
        for relation in ["x-requires", "x-ignored-without"]:
            needed = field.schema.get(relation)
            if needed and not any(name in needed for _, name, _ in call.values):
                other = fields[needed[0]]
                call = prepare(call, other).adding(other.location, other.name, sample(other.schema))
        return call

    call = prepare(minimal(route), field)
    if field.name == "encoding":
        return call.without("data").adding("body", "data", "AP8=")
    return call


# Values


def valid_values(field: Field, usual: Any) -> list[Any]:
    schema, is_json = field.schema, field.location == "body"
    values = [usual, *schema.get("examples", []), *schema.get("enum", [])]
    values += [schema[each] for each in ["x-default", "minimum", "maximum"] if each in schema]
    # A string with examples has a syntax of its own, which a filler would not have.
    if "examples" not in schema:
        values += [sample(schema)] if isinstance(usual, str) else []
        values += [
            filler(schema, schema[each]) for each in ["minLength", "maxLength"] if schema.get(each)
        ]
    values += [usual[:1] * schema[each] for each in ["minItems", "maxItems"] if each in schema]
    values += [[each] for each in schema.get("items", {}).get("enum", [])]
    if "x-max-bytes" in schema:
        values.append(json_filler(schema, schema["x-max-bytes"]))
    if "maxProperties" in schema:
        values.append(object_filler(schema, schema["maxProperties"]))
    if is_json and isinstance(usual, int | float):
        values.append(json.dumps(usual))
    if is_json and schema.get("x-converts"):
        values += [7, {"a": [1]}]
    return list({repr(each): each for each in values if is_json or each is not None}.values())


def invalid_values(field: Field, usual: Any) -> list[Any]:
    schema, types = field.schema, types_of(field.schema)
    values: list[Any] = []
    if "enum" in schema or (types and "string" not in types):
        values.append("neither")
    if "number" in types:
        values += ["nan", "inf"]
    elif "integer" in types:
        values.append(1.5)
    if field.location == "body" and types and not schema.get("x-converts"):
        values += [
            value for kind, value in [("array", [usual]), ("object", {"a": 1})] if kind not in types
        ]
    step = 1 if "integer" in types else 0.001
    for bound, past in [("minimum", -step), ("maximum", step)]:
        if bound in schema:
            values.append(round(schema[bound] + past, 3))
    # An empty segment would select another route.
    if schema.get("minLength") and field.location != "path":
        values.append(filler(schema, schema["minLength"] - 1))
    if "maxLength" in schema:
        values.append(filler(schema, schema["maxLength"] + 1))
    for bound, past in [("minItems", -1), ("maxItems", 1)]:
        if schema.get(bound):
            values.append(usual[:1] * (schema[bound] + past))
    if "x-max-bytes" in schema:
        values.append(json_filler(schema, schema["x-max-bytes"] + 1))
    if isinstance(member := schema.get("additionalProperties"), dict):
        found = invalid_values(field._replace(schema=member), sample(member))
        values += [{"ann": each} for each in found]
    if "maxProperties" in schema:
        values.append(object_filler(schema, schema["maxProperties"] + 1))
    if item := schema.get("items"):
        values += [[each] for each in invalid_values(field._replace(schema=item), usual[0])]
    return values


def different(value: Any) -> Any:
    """Another value, with the same syntax if that is simple."""
    if isinstance(value, bool):
        return not value
    if isinstance(value, int | float):
        return value + 1
    if isinstance(value, str):
        changed = re.sub(r"\d(?=\D*$)", lambda digit: "2" if digit[0] == "1" else "1", value)
        return changed if changed != value else f"{value}1"
    return [value]


def filler(schema: Object, length: int) -> str:
    """Has characters of two bytes, so that a limit in the wrong unit is noticed."""
    if schema.get("x-unit") == "characters":
        return "é" * length
    return "é" * (length // 2) + "a" * (length % 2)


def json_filler(schema: Object, size: int) -> Any:
    if "object" in types_of(schema):
        return {"a": "a" * (size - len('{"a":""}'))}
    return "a" * (size - len('""'))


def object_filler(schema: Object, count: int) -> Object:
    return {f"name{index}": sample(schema["additionalProperties"]) for index in range(count)}


def spellings(field: Field) -> list[str]:
    words = re.split("[-_]", field.name.lower())
    camel = words[0] + "".join(map(str.title, words[1:]))
    found = {camel, "_".join(words).upper(), "-".join(words).title()}
    return sorted(found - {field.name})
