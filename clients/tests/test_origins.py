"""Which responses come from a node, and which from a proxy. One table for all clients."""

import json

import pytest
from test_command import running

from driving import Start
from gateway import Gateway, Request, page, problem

pytestmark = pytest.mark.long

JSON, PROBLEM = "application/json", "application/problem+json"
TUS = {"Tus-Resumable": "1.0.0"}
#: The field that identifies a successful response of each route.
SIGNATURES = {
    "lock.get": "lock_name",
    "queue.stats": "queue",
    "cache.get": "key",
    "register.get": "key",
    "batch": "answers",
    "image.list": "next",
    "room.list": "rooms",
    "room.create": "room_id",
    "room.members": "room_id",
    "room.signal": "status",
    "user.signal": "status",
}
UNNAMED = {"batch", "image.list", "room.list", "room.create", "node.metrics"}
#: The route, the response, and whether that is a node's.
CASES = [
    *(
        (route, page(200, json.dumps({field: 1}), JSON), True)
        for route, field in SIGNATURES.items()
    ),
    *((route, page(200, '{"healthy": true}', JSON), False) for route in SIGNATURES),
    ("cache.get", page(200, '{"key": "a"}', "Application/JSON; charset=utf-8"), True),
    ("cache.get", page(200, '{"key": "a"}', "text/plain"), False),
    ("cache.get", page(200, '["key"]', JSON), False),
    ("cache.get", page(200, '{"key": ', JSON), False),
    ("cache.get", page(204), False),
    ("cache.get", page(302, Location="/login"), False),
    ("cache.get", page(304), True),
    ("cache.get", problem(404, "No such key"), True),
    ("cache.get", page(404, '{"title": "Not found"}', JSON), False),
    ("cache.get", page(404, '{"title": 404}', PROBLEM), False),
    ("node.metrics", page(200, "up 1", "text/plain"), True),
    ("image.get", page(200, "GIF89a", "image/gif", **TUS), True),
    ("image.get", page(200, "GIF89a", "image/gif"), False),
    ("image.get", page(206, "GIF", "image/gif"), True),
    ("image.get", page(416, **TUS), True),
    ("image.get", page(416), False),
    ("image.progress", page(404, "", PROBLEM, **TUS), True),
    ("image.progress", page(404, "", PROBLEM), False),
]
#: The `parley` commands that read these routes.
COMMANDS = {
    "queue.stats": "queue stats a",
    "cache.get": "cache get a",
    "image.list": "images list",
    "image.get": "images get-image a",
    "room.list": "room list",
}


def test_only_the_response_of_a_node_is_believed(start: Start, gateway: Gateway) -> None:
    def respond(request: Request) -> bytes | None:
        return None if request.path == "/health" else responses.pop(0)

    responses: list[bytes] = []
    gateway.intercept = respond
    driver = start(gateway.url)
    for route, response, is_from_node in CASES:
        body = "" if route == "image.progress" else '{"title": "Retried"}'
        responses[:] = [response, page(400, body, PROBLEM, **TUS)]
        driver.begin("call", route=route, name=None if route in UNNAMED else "a")
        result = driver.read()
        is_believed = bool(responses) and result.get("error") != "OutcomeUnknown"
        assert response not in responses and is_believed == is_from_node, (route, response, result)


def test_the_command_believes_the_same_responses(gateway: Gateway) -> None:
    responses: list[bytes] = []
    gateway.intercept = lambda _: responses.pop(0)
    wrong = []
    for route, response, is_from_node in CASES:
        if route not in COMMANDS:
            continue
        responses[:] = [response, problem(400, "Retried")]
        with running(gateway.url, *COMMANDS[route].split(), "--timeout=1m") as process:
            errors = process.communicate()[1]
        if response in responses or bool(responses) != is_from_node:
            wrong.append((route, response, errors))
    assert wrong == []
