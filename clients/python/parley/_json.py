"""JSON as nodes write and read it."""

import json
from decimal import Decimal
from typing import Any

_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def encode(value: object) -> bytes:
    return _encoder.encode(value).encode()


def decode(data: str | bytes) -> Any:
    text = data if isinstance(data, str) else data.decode()
    try:
        return json.loads(text)
    except ValueError:
        # Not at once, because with the hook a list of integers takes 2.5 times the instructions.
        return json.loads(text, parse_int=_integer)


def _integer(digits: str) -> int | Decimal:
    """`int` refuses more than 4,300 digits. One such message must not stop every worker."""
    try:
        return int(digits)
    except ValueError:
        return Decimal(digits)
