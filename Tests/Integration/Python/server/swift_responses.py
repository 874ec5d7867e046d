"""Checks what ResponseLog.swift has written. scripts/test runs it after the integration tests."""

import base64
import os
from pathlib import Path

from openapi import Exchange, violations


def test_the_responses_to_the_swift_tests_match_the_description() -> None:
    found: set[str] = set()
    lines = Path(os.environ["RESPONSE_LOG"]).read_text().splitlines()
    assert lines
    for line in lines:
        status, *parts = line.split(",")
        request, kind, body = map(base64.b64decode, parts)
        head, _, sent = request.partition(b"\r\n\r\n")
        method, _, rest = head.decode(errors="replace").partition(" ")
        target = rest.partition(" ")[0]
        found.update(violations(Exchange(method, target, sent, int(status), kind.decode(), body)))
    assert not found, "\n".join(["Responses differ from openapi.yaml:", *sorted(found)])
