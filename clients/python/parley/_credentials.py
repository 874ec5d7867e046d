"""Reads tokens and CA certificates.

Both files must be UTF-8, and may have a byte order mark and CRLF. Certificates must be plain PEM,
neither indented nor damaged. Text around them is ignored.
"""

import inspect
import os
import re
import ssl
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from ._errors import ParleyError


def clean_token(token: object, source: str) -> str:
    """Strips whitespace, quotes and `Bearer` from a token. Errors never contain the token."""
    if inspect.iscoroutine(token):
        token.close()
    if not isinstance(token, str):
        raise TypeError(
            f"A token must be a string, but {source} is of type {type(token).__name__}."
        )
    text = _unquoted(token.removeprefix("\ufeff"))
    text = _unquoted(re.sub(r"(?i)^(authorization:\s*)?(bearer\s+)?", "", text))
    if invalid := re.search(r"[^ -~]", text):
        what = "a line break" if invalid[0] in "\r\n" else f"the character U+{ord(invalid[0]):04X}"
        raise ValueError(f"A token must be printable ASCII, but {source} has {what}.")
    return text


def _unquoted(text: str) -> str:
    text = text.strip()
    return text[1:-1].strip() if len(text) > 1 and text[0] == text[-1] in "\"'" else text


def is_clock_error(refusal: ParleyError) -> bool:
    """True if a node calls a token expired or not yet valid, and this machine's clock disagrees."""
    times = refusal.answer
    try:
        if "token_expired_at" in times:
            return datetime.now(UTC) < datetime.fromisoformat(times["token_expired_at"])
        return datetime.now(UTC) >= datetime.fromisoformat(times["token_valid_from"])
    except (KeyError, TypeError, ValueError):
        return False


class TokenFile:
    """The file named by PARLEY_ACCESS. Mounted secrets rotate, so each call rereads it."""

    def __init__(self, path: str) -> None:
        self._path = Path(path).absolute()
        self._source = f"the file {path} of PARLEY_ACCESS"
        self._last = ""

    def __call__(self) -> str:
        try:
            self._last = self._read()
        except ValueError as error:
            # A file that is being replaced may briefly be missing or empty.
            if not self._last:
                raise ParleyError(str(error)) from None
        return self._last

    def _read(self) -> str:
        try:
            token = clean_token(self._path.read_text("utf-8"), self._source)
        except OSError as error:
            raise ValueError(f"Cannot read {self._source}: {error.strerror}.") from None
        except UnicodeDecodeError:
            raise ValueError(f"Cannot read {self._source}: save it as UTF-8.") from None
        if not token or " " in token:
            reason = "has more than one word" if token else "is empty"
            raise ValueError(f"A token is needed, but {self._source} {reason}.")
        return token


def token_source(option: str | Callable[[], str] | None) -> str | Callable[[], str]:
    """The token, or the function that supplies it."""
    if option is not None:
        return option if callable(option) else clean_token(option, "the token option")
    variable = os.environ.get("PARLEY_ACCESS", "").strip()
    if variable.startswith(("/", "@")):
        return TokenFile(variable.removeprefix("@"))
    return clean_token(variable, "PARLEY_ACCESS")


def tls_context(authority: str | os.PathLike[str] | None) -> ssl.SSLContext:
    """Trusts the certificates in this file, or the system's if no file is given."""
    try:
        return ssl.create_default_context(cafile=authority or None)
    except ssl.SSLError as error:
        raise ValueError(
            f"The CA file {authority} has no certificate, or a damaged one ({error})."
            " Save it as PEM, in UTF-8."
        ) from None
    except OSError as error:
        raise ValueError(f"Cannot read the CA file {authority}: {error.strerror}.") from None
