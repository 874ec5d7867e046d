"""Keeps the path and the options of an application's URLs under the pytest fixture.

The fixture points Celery's environment variables at its node, so that an application moves there
from any broker. They override the settings of all applications alike, so each application's own
path is added here. This also works in a child process, which has only those variables.
"""

import functools
import os
from collections.abc import Callable
from typing import Any

from celery.app.utils import Settings

from .._celery_urls import moved
from .._client import Redirection

#: For each property of the settings, the keys that it reads if its variable is not set.
_KEYS = {
    "broker_url": ["broker_url", "broker_host"],
    "broker_read_url": ["broker_read_url"],
    "broker_write_url": ["broker_write_url"],
    "result_backend": ["result_backend", "CELERY_RESULT_BACKEND"],
}


def is_node_url(url: object) -> bool:
    """True for the value of the fixture's variables, to which no path has been added yet."""
    current = Redirection.current
    return current is not None and url == f"parley://{current.addresses[0].authority}"


@functools.cache
def keep_paths() -> None:
    """Outside a test, the properties are as before."""
    for name in _KEYS:
        setattr(Settings, name, property(functools.partial(_read, name, vars(Settings)[name].fget)))


def _read(name: str, original: Callable[[Any], Any], conf: Any) -> Any:
    url = original(conf)
    if not is_node_url(url) or url != os.environ.get(f"CELERY_{name.upper()}"):
        return url
    own = conf.first(*_KEYS[name])
    if not own and name in ("broker_read_url", "broker_write_url"):
        return conf.broker_url
    return moved(own, url) or f"{url}/"
