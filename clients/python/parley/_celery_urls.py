"""The part of Celery's URLs that the pytest fixture needs, even if Celery is not installed."""

from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

SCHEMES = {"parley": "http", "parleys": "https"}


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
