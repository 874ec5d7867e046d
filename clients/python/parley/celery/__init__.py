"""A broker and a result backend for Celery, with the URL schemes `parley` and, for TLS, `parleys`.

An installed library registers them through its entry points. Importing this module does so too.
"""

import importlib
from typing import Any

from celery.app.backends import BACKEND_ALIASES
from kombu.transport import TRANSPORT_ALIASES

from .._celery_urls import SCHEMES
from .._client import Redirection
from ._testing import keep_paths

TRANSPORT_ALIASES.update(dict.fromkeys(SCHEMES, f"{__name__}:Transport"))
BACKEND_ALIASES.update(dict.fromkeys(SCHEMES, f"{__name__}:Backend"))
if Redirection.current:
    keep_paths()


def __getattr__(name: str) -> Any:
    """A program loads only the half that it uses."""
    if module := {"Transport": "._broker", "Backend": "._backend"}.get(name):
        return getattr(importlib.import_module(module, __name__), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
