"""Converts what a handler returned or raised into the fields of an ack or a nack.

These functions run on the caller's thread, because they call the caller's code. Whatever that code
does, the job must still be settled.

A `PermanentError` also counts as part of an exception group, but not as the cause of another error.
"""

import json
import os
import socket
import traceback
from typing import Any

from ._arguments import JSONDefault, json_value, warn_once
from ._errors import PermanentError, Postpone
from ._json import encode

_MAX_RESULT_BYTES = 1 << 20
#: Far more than a node accepts, and far less than what overflows the stack in a later encoding.
_MAX_RESULT_DEPTH = 128
#: A node keeps 2 KiB.
_MAX_ERROR_LENGTH = 2048
_MAX_TRACE_LENGTH = 8192
#: How many of the exceptions that are nested in one another are named in `error`.
_MAX_NAMED_ERRORS = 8

DROPPED_RESULT = {"result_dropped": True}


def result_fields(result: object, default: JSONDefault | None, is_kept: bool) -> dict[str, Any]:
    """Raises `PermanentError` if a job that was sent with `keep` would lose its result."""
    if result is None:
        return {}
    reason, cause = "is larger than 1 MiB, or too deep", None
    try:
        # The hook may turn a small value into a large one.
        if _may_fit(result) and _may_fit(value := json_value(result, default)):
            text = encode(value)
            if len(text) <= _MAX_RESULT_BYTES:
                return {"result": json.loads(text)}
    except Exception as error:
        reason, cause = "is not JSON", error
    if is_kept:
        raise PermanentError(f"The result {reason}.") from cause
    warn_once(f"The result of a job is dropped, because this {type(result).__name__} {reason}.")
    return DROPPED_RESULT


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
    errors = _with_causes(error)
    text = "; caused by ".join(
        describe_error(each)[: _MAX_ERROR_LENGTH // len(errors)] for each in errors
    )
    texts = {
        "error": text,
        "trace": _trace(error),
        "worker": f"{socket.gethostname()}:{os.getpid()}",
    }
    # A file name may have lone surrogates, which UTF-8 cannot encode.
    fields = {name: text.encode(errors="replace").decode() for name, text in texts.items()}
    is_final = any(isinstance(each, PermanentError) for each in _ungrouped(error))
    return {**fields, "final": True} if is_final else fields


def postponement(error: BaseException) -> float | None:
    """The longest delay that was asked for, unless something has also failed."""
    errors = _ungrouped(error)
    delays = [each.delay for each in errors if isinstance(each, Postpone)]
    return max(delays) if len(delays) == len(errors) else None


def _ungrouped(error: BaseException) -> list[BaseException]:
    errors = [error]
    for each in errors:
        if isinstance(each, BaseExceptionGroup):
            errors.extend(each.exceptions)
    return [each for each in errors if not isinstance(each, BaseExceptionGroup)]


def _with_causes(error: BaseException) -> list[BaseException]:
    """The exceptions that a traceback would show, outermost first. They may form a cycle."""
    found: dict[int, BaseException] = {}
    pending: list[BaseException | None] = [error]
    while pending and len(found) < _MAX_NAMED_ERRORS:
        if (each := pending.pop()) is not None and id(each) not in found:
            found[id(each)] = each
            pending.append(each.__cause__ if each.__suppress_context__ else each.__context__)
            if isinstance(each, BaseExceptionGroup):
                pending += reversed(each.exceptions)
    return list(found.values())


def describe_error(error: BaseException) -> str:
    try:
        message = str(error)
    except BaseException:
        message = ""
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


def _trace(error: BaseException) -> str:
    try:
        parts = traceback.format_exception(error)
    except BaseException:
        parts = traceback.format_tb(error.__traceback__)
    # A long message must not displace the frames.
    return _shorten("".join(_shorten(part, 600) for part in parts), _MAX_TRACE_LENGTH).rstrip()


def _shorten(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length // 2]} ... {text[-length // 2 :]}"
