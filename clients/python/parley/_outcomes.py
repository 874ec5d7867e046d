"""Converts what a handler returned or raised into the fields of an ack or a nack.

These functions run on the caller's thread, because they call the caller's code. Whatever that code
does, the job must still be settled.
"""

import json
from typing import Any

from ._arguments import JSONDefault, json_value, warn_once
from ._errors import PermanentError
from ._requests import encode

_MAX_RESULT_BYTES = 64 << 10
#: Far more than a node accepts, and far less than what overflows the stack in a later encoding.
_MAX_RESULT_DEPTH = 128
#: A node keeps 2 KiB.
_MAX_ERROR_LENGTH = 2048


def result_fields(result: object, default: JSONDefault | None) -> dict[str, Any]:
    if result is None:
        return {}
    try:
        # The hook may turn a small value into a large one.
        if _may_fit(result) and _may_fit(value := json_value(result, default)):
            text = encode(value)
            if len(text) <= _MAX_RESULT_BYTES:
                return {"result": json.loads(text)}
        warn_once("The result of a job is dropped, because it is larger than 64 KiB, or too deep.")
    except Exception:
        kind = type(result).__name__
        warn_once(f"The result of a job is dropped, because this {kind} is not JSON.")
    return {}


def _may_fit(value: object) -> bool:
    """Takes bounded time. Encoding a huge value would hold the GIL, and so delay all renewals."""
    budget, pending = _MAX_RESULT_BYTES, [(value, 0)]
    while pending:
        item, depth = pending.pop()
        if isinstance(item, str | dict | list | tuple):
            budget -= len(item)
            if budget < 0 or depth > _MAX_RESULT_DEPTH:
                return False
            if not isinstance(item, str):
                children = item.values() if isinstance(item, dict) else item
                pending += [(child, depth + 1) for child in children]
    return True


def error_fields(error: BaseException) -> dict[str, Any]:
    try:
        message = str(error)
    except Exception:
        message = ""
    text = f"{type(error).__name__}: {message}" if message else type(error).__name__
    # A file name may have lone surrogates, which UTF-8 cannot encode.
    fields = {"error": text[:_MAX_ERROR_LENGTH].encode(errors="replace").decode()}
    return {**fields, "final": True} if isinstance(error, PermanentError) else fields
