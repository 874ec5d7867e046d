"""Turns the OpenAPI description into the body of docs/reference/Routes.md."""

import json
import sys
from collections.abc import Iterator
from typing import Any

from reference_markdown import table

Object = dict[str, Any]

INTRODUCTION = """\
Every node serves this description at `/openapi.yaml`. The headings are the operation IDs that the
libraries' `call` and `operation` take. In a name in a path, write a slash as `%2F`.
[Some rules](HTTP.md) and [errors](#errors) apply to all routes.
"""
#: The extensions of an operation.
NOTES = {
    "x-shareable": "The libraries may send it in a [bulk](#bulk).",
    "x-ignores-body": "Any body is ignored.",
    "x-body-is-data": "The body is stored, so it cannot contain parameters.",
}
#: The extensions that name other fields.
RELATIONS = {
    "x-requires": "Requires",
    "x-excludes": "Cannot be combined with",
    "x-ignored-without": "Ignored without",
}


def literal(value: object) -> str:
    return f"`{value if value and isinstance(value, str) else json.dumps(value)}`"


def either(words: list[str]) -> str:
    return " or ".join(filter(None, [", ".join(words[:-1]), words[-1]]))


def referenced(schema: Object) -> str:
    return str(schema["$ref"].rpartition("/")[2])


def bounds(schema: Object) -> Iterator[str]:
    for low, high, unit in [
        (schema.get("minimum"), schema.get("maximum"), ""),
        (schema.get("minLength") or None, schema.get("maxLength"), schema.get("x-unit", "bytes")),
        (schema.get("minItems") or None, schema.get("maxItems"), "items"),
        (None, schema.get("maxProperties"), "members"),
        (None, schema.get("x-max-bytes"), "bytes"),
    ]:
        if low is not None and high is not None:
            yield f"{low:,} to {high:,} {unit}".strip()
        elif high is not None:
            yield f"up to {high:,} {unit}".strip()
        elif low is not None:
            yield "not empty" if unit and low == 1 else f"at least {low:,} {unit}".strip()


def kind(schema: Object) -> str:
    if "$ref" in schema:
        return f"[{referenced(schema)}](#{referenced(schema).lower()}-object)"
    if "anyOf" in schema:
        names = list(map(kind, schema["anyOf"]))
    elif "enum" in schema:
        names = list(map(literal, schema["enum"]))
    else:
        types = schema.get("type", "any")
        names = [types] if isinstance(types, str) else list(types)
    if "array" in names and schema.get("items"):
        item = kind(schema["items"])
        is_compound = ", " in item or " or " in item
        names[names.index("array")] += f" of ({item})" if is_compound else f" of {item}"
    if "object" in names and isinstance(values := schema.get("additionalProperties"), dict):
        names[names.index("object")] += f" of ({kind(values)})"
    if "string" in names and "format" in schema:
        names[names.index("string")] += f" ({schema['format']})"
    return ", ".join([either(names), *bounds(schema)])


def meaning(name: str, schema: Object) -> str:
    if not schema.get("description", "").strip():
        sys.exit(f"openapi.yaml: {name} has no description")
    sentences = [schema["description"]]
    if schema.get("x-converts") and "in" not in schema:
        sentences.append("Other JSON values are converted to text.")
    for extension, words in RELATIONS.items():
        if others := schema.get(extension):
            sentences.append(f"{words} {either(list(map(literal, others)))}.")
    return " ".join(sentences)


def properties(schema: Object, prefix: str = "") -> Iterator[tuple[str, bool, Object]]:
    """Each name, whether it is required, and its schema. Includes unnamed nested objects."""
    for name, field in schema.get("properties", {}).items():
        yield prefix + name, name in schema.get("required", []), field
        yield from properties(field, f"{prefix}{name}.")
        yield from properties(field.get("items", {}), f"{prefix}{name}[].")
    for each in schema.get("anyOf", []):
        yield from properties(each, prefix)


def fields(owner: str, schema: Object) -> list[list[str]]:
    return [
        [
            f"`{name}`",
            kind(field) + ("" if is_required else "; optional"),
            meaning(f"{name} of {owner}", field),
        ]
        for name, is_required, field in properties(schema)
    ]


def request(call: Object) -> list[str]:
    def row(location: str, name: str, is_required: bool, schema: Object) -> list[str]:
        location += ", required" if is_required and location != "path" else ""
        text = meaning(f"{name} of {call['operationId']}", schema)
        return [f"`{name}`", location, kind(schema), text]

    rows = [
        row(each["in"], each["name"], each["required"], each["schema"] | each)
        for each in call.get("parameters", [])
    ]
    examples = []
    if media_type := call.get("x-optional-body"):
        examples.append(f"Optional body: {literal(media_type)}\n")
    for media_type, body in call.get("requestBody", {}).get("content", {}).items():
        rows += [row("body", *each) for each in properties(body["schema"])]
        if shown := body.get("example", media_type):
            examples.append(f"Body: {literal(shown)}\n")
    return [*examples, table(["Parameter", "In", "Type", "Meaning"], rows)]


def responses(call: Object) -> list[str]:
    owner, statuses, rows = call["operationId"], "", []
    for status, response in call["responses"].items():
        if "$ref" in response:
            continue
        parts = []
        for media_type, body in response.get("content", {}).items():
            schema = body["schema"]
            if media_type == "application/json":
                parts += [kind(each) for each in schema.get("anyOf", [schema]) if "$ref" in each]
            rows += fields(owner, schema)
        parts = [either(parts)] if parts else []
        for name, header in response.get("headers", {}).items():
            parts.append(f"`{name}`")
            rows.append([f"`{name}`", "header", meaning(f"{name} of {owner}", header)])
        statuses += f"- {status}: {meaning(f'{status} of {owner}', response)}"
        statuses += f" ({', '.join(parts)})\n" if parts else "\n"
    distinct = [row for index, row in enumerate(rows) if row not in rows[:index]]
    return [statuses, table(["Response field", "Type", "Meaning"], distinct)]


def objects(api: Object) -> Iterator[str]:
    for name, schema in sorted(api["components"]["schemas"].items()):
        # The suffix keeps the anchor apart from those of routes and sections.
        yield f"### {name} object\n"
        if "description" in schema:
            yield schema["description"] + "\n"
        yield table(["Field", "Type", "Meaning"], fields(name, schema))


def errors(api: Object) -> list[str]:
    shared = {
        status: meaning(status, api["components"]["responses"][referenced(response)])
        for methods in api["paths"].values()
        for call in methods.values()
        for status, response in call["responses"].items()
        if "$ref" in response and status != "default"
    }
    codes: dict[int, list[str]] = {}
    for code, status in sorted(api["x-error-statuses"].items()):
        codes.setdefault(status, []).append(literal(code))
    return [
        "An error is a [Problem](#problem-object) of type `application/problem+json`.\n",
        table(["Status", "Meaning"], sorted(map(list, shared.items()))),
        table(
            ["Status", "Error codes"],
            [[str(each), ", ".join(codes[each])] for each in sorted(codes)],
        ),
    ]


def routes(api: Object) -> str:
    sections: dict[str, list[str]] = {tag["name"]: [] for tag in api["tags"]}
    for path, methods in api["paths"].items():
        for method, call in methods.items():
            name = call["operationId"]
            notes = "".join(f" {note}" for key, note in NOTES.items() if call.get(key))
            heading = f"### {name}\n\n`{method.upper()} {path}`: {call['summary']}.{notes}\n"
            [title] = call["tags"]
            sections[title] += [heading, *request(call), *responses(call)]
    sections["Objects"] = list(objects(api))
    sections["Errors"] = errors(api)
    parts = [INTRODUCTION, ", ".join(f"[{title}](#{title.lower()})" for title in sections) + "\n"]
    for title, blocks in sections.items():
        parts += [f"## {title}\n", *filter(None, blocks)]
    return "\n".join(parts)
