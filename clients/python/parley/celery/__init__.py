"""A broker and a result backend for Celery, with the URL schemes `parley` and, for TLS, `parleys`.

An installed library registers them through its entry points. Importing this module does so too.

docs/building/Celery.md is the guide. These are the rarer cases:

- Without entry points, import this module from one that defines tasks, because a spawned process
  might import only those.
- The URLs also work without an application, as in `celery -b parley://a:8000 inspect ping`.
- `celery report` can parse a list of URLs only if each ends with a slash or a path.
- Each run of a schedule gets a task ID of its own. A job that is neither a message of Celery nor
  names a task becomes a dead letter.
- A task that is rejected without `requeue` is dropped. `Reject(requeue=True)` uses at most one
  attempt, however often it happens. Tasks that are fetched but never passed to Celery use none.
- A call can outlast its own `timeout`, because Celery does not apply that to connecting, to
  declaring a queue, or to the first look at the parents of a chain's result.
- The backend's errors are also instances of `BackendError`.
- In a full cluster, a task's `apply_async` with a `timeout` raises `Full` instead of waiting. A
  warm shutdown waits for a task that waits for room. A cold one requeues it if it has `acks_late`,
  without using an attempt. With another broker, results have no headroom.
- Tasks and results are limited to 1 MiB, because every node holds them in memory, and a large one
  delays all others. A longer list of subtasks is stored only when its task ends.
- If the cluster loses its data, a running sender recreates its bindings. It does not if somebody
  has since removed a binding of that exchange, because they may be missing on purpose.
- `then` callbacks run late, because nothing subscribes to a result before it is fetched.
- A chord's body may run twice, because a member's first run may have died before it sent the body.
- Celery itself turns off mingle and gossip for brokers that it does not know.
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
