"""JSON as nodes write and read it.

For a small value, `json.dumps` and `json.loads` spend more time on their setup than on the value.
"""

import json
import json.scanner
from decimal import Decimal
from typing import Any

#: What `JSONDecoder.raw_decode` calls. It raises `StopIteration` if there is no value.
_scan = json.scanner.make_scanner(json.JSONDecoder())  # type: ignore[arg-type]
_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))
#: The containers that are being encoded, by which a cycle is detected.
_markers: dict[int, object] = {}


def _reusable_encoder() -> Any:
    """What `_encoder` builds anew for each value. It is undocumented, so it may be missing."""
    try:
        make, string = vars(json.encoder)["c_make_encoder"], json.encoder.encode_basestring
        return make(_markers, _encoder.default, string, None, ":", ",", False, False, False)
    except (KeyError, TypeError):
        return None


_encode_parts = _reusable_encoder()


def encode(value: object) -> bytes:
    if _encode_parts:
        try:
            return "".join(_encode_parts(value, 0)).encode()
        except (TypeError, ValueError, KeyError, RecursionError):
            # Another thread's markers may be the cause. If not, the error recurs below.
            _markers.clear()
    return _encoder.encode(value).encode()


def decode(text: str | bytes) -> Any:
    try:
        plain = text if isinstance(text, str) else text.decode()
        value, end = _scan(plain, 0)
        if end == len(plain):
            return value
    except (ValueError, StopIteration):
        pass
    # It may have white space around it, or a huge integer.
    return json.loads(text, parse_int=_integer)


def _integer(digits: str) -> int | Decimal:
    """`int` refuses more than 4,300 digits. One such message must not stop every worker."""
    try:
        return int(digits)
    except ValueError:
        return Decimal(digits)
