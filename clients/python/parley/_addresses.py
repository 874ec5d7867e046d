"""Parses node addresses."""

import ipaddress
import os
import re
from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import quote, urlsplit

_LOCAL_NODES = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003"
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
    def authority(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __str__(self) -> str:
        return f"{'https' if self.is_encrypted else 'http'}://{self.authority}{self.prefix}"


def parse_addresses(nodes: str | Iterable[str] | None) -> list[Address]:
    """Parses addresses separated by commas, semicolons or whitespace."""
    if nodes is None:
        nodes = os.environ.get("PARLEY_HTTP_NODES", "").strip() or _LOCAL_NODES
    words = re.findall(r"[^\s,;]+", nodes if isinstance(nodes, str) else ",".join(nodes))
    if not words:
        raise ValueError("Specify at least one node, such as 127.0.0.1:8001.")
    return list(dict.fromkeys(map(_parse, words)))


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
