"""URLs such as parleys://:token@host:8000/shop?lease=60.

The pytest fixture and the storage for `limits` need them too, even if Celery is not installed.
"""

import re
from collections.abc import Iterable
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

SCHEMES = {"parley": "http", "parleys": "https"}


class Location(NamedTuple):
    """What the URLs of one cluster say. Any of them may have the path, token and options."""

    nodes: tuple[str, ...]
    prefix: str
    token: str | None
    options: dict[str, str]


def parse_urls(urls: Iterable[str]) -> Location:
    nodes, paths, token, options = [], set(), None, dict[str, str]()
    for url in filter(None, map(str.strip, urls)):
        parts = urlsplit(url)
        # The message leaves out the URL, which may contain a token.
        if parts.scheme not in SCHEMES or (parts.username and not parts.password):
            raise ValueError(
                "A node's URL must look like parley://host:8000 or parleys://host:8000."
                " Put a token in PARLEY_ACCESS, or write parleys://:TOKEN@host:8000."
            )
        host = parts.netloc.rpartition("@")[2] or "localhost"
        nodes.append(f"{SCHEMES[parts.scheme]}://{host}{'' if parts.port else ':8000'}")
        paths.add(parts.path.strip("/"))
        token = unquote(parts.password) if parts.password else token
        options.update(parse_qsl(parts.query))
    prefixes = [f"{path}." for path in paths if path]
    if len(prefixes) > 1:
        raise ValueError(f"The URLs of one cluster have different paths: {sorted(paths)}.")
    return Location(tuple(nodes), "".join(prefixes), token, options)


def without_secrets(urls: str) -> str:
    """Removes tokens and options, which may include the password of a key."""
    return re.sub(r"(?<=://)[^;/?]*@|\?[^;]*", "", urls)


def moved(urls: Any, node_url: str) -> str | None:
    """The node's URL with the path and the options of `urls`. None if those are not Parley's."""
    urls = urls.split(";") if isinstance(urls, str) else urls or []
    parts = [urlsplit(url.strip()) for url in urls if url.strip()]
    if not parts or parts[0].scheme not in SCHEMES:
        return None
    path = max(each.path.strip("/") for each in parts)
    options = {name: text for each in parts for name, text in parse_qsl(each.query)}
    query = urlencode({name: text for name, text in options.items() if not name.startswith("ssl_")})
    return f"{node_url}/{path}{'?' if query else ''}{query}"
