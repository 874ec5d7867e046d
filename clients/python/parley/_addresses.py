"""Parses node addresses."""

import contextlib
import ipaddress
import os
import re
from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import quote, urlsplit

_LOCAL_NODES = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003"
_LOOPBACK = re.compile(r"localhost|::1?|127\.[\d.]+|0\.0\.0\.0")
_WORD = re.compile(r"[^\s,;]+")
_IS_ENCRYPTED = {"http": False, "ws": False, "https": True, "wss": True}


class Address(NamedTuple):
    host: str
    port: int
    is_encrypted: bool
    #: The path under which a proxy serves the node, such as "/parley", without a trailing slash.
    prefix: str

    @property
    def is_numeric(self) -> bool:
        try:
            ipaddress.ip_address(self.host)
        except ValueError:
            return False
        return True

    @property
    def is_exposed(self) -> bool:
        """True if others on the network can read the requests."""
        return not self.is_encrypted and not _LOOPBACK.fullmatch(self.host)

    @property
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __str__(self) -> str:
        return f"{'https' if self.is_encrypted else 'http'}://{self.authority}{self.prefix}"


def parse_addresses(nodes: str | Iterable[str] | None) -> list[Address]:
    """Parses addresses separated by commas, semicolons or whitespace."""
    if nodes is None:
        nodes = os.environ.get("PARLEY_HTTP_NODES", "").strip() or _LOCAL_NODES
    words = _WORD.findall(nodes if isinstance(nodes, str) else ",".join(nodes))
    if not words:
        raise ValueError("Specify at least one node, such as 127.0.0.1:8001.")
    return list(dict.fromkeys(map(_with_scheme, words)))


def _with_scheme(word: str) -> Address:
    """An address without a scheme uses TLS if the environment says that its node does."""
    address = _parse(word)
    if "://" in word:
        return address
    uses_tls = address.is_exposed and os.environ.get("TLS_REQUIRED", "").strip() == "1"
    for other in _WORD.findall(os.environ.get("PARLEY_HTTP_NODES", "")):
        with contextlib.suppress(ValueError):
            listed = _parse(other)
            uses_tls |= listed.is_encrypted and listed.authority == address.authority
    return address._replace(is_encrypted=uses_tls)


def _parse(word: str) -> Address:
    invalid = ValueError(f"{word!r} is not an address such as host:8000 or https://[::1]:8000.")
    try:
        url = urlsplit(word if "://" in word else f"http://{word}")
        host, port = (url.hostname or "").encode("idna").decode(), url.port
    except ValueError:
        raise invalid from None
    has_extra_parts = url.query or url.fragment or "@" in url.netloc
    if url.scheme not in _IS_ENCRYPTED or not host or port == 0 or has_extra_parts:
        raise invalid
    is_encrypted = _IS_ENCRYPTED[url.scheme]
    default_port = 8000 if "://" not in word else 443 if is_encrypted else 80
    prefix = quote(url.path.rstrip("/"), safe="/%:@!$&'()*+=")
    return Address(host, port or default_port, is_encrypted, prefix)
