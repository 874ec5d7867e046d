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
#: A node keeps 2 KiB.
_MAX_ERROR_LENGTH = 2048


def result_fields(result: object, default: JSONDefault | None) -> dict[str, Any]:
    if result is None:
        return {}
    try:
        text = encode(json_value(result, default))
        if len(text) <= _MAX_RESULT_BYTES:
            return {"result": json.loads(text)}
        warn_once("The result of a job is dropped, because it is larger than 64 KiB.")
    except Exception:
        kind = type(result).__name__
        warn_once(f"The result of a job is dropped, because this {kind} is not JSON.")
    return {}


def error_fields(error: BaseException) -> dict[str, Any]:
    try:
        message = str(error)
    except Exception:
        message = ""
    text = f"{type(error).__name__}: {message}" if message else type(error).__name__
    # A file name may have lone surrogates, which UTF-8 cannot encode.
    fields = {"error": text[:_MAX_ERROR_LENGTH].encode(errors="replace").decode()}
    return {**fields, "final": True} if isinstance(error, PermanentError) else fields
