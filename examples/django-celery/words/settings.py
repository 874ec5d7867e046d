import os
import re
from urllib.parse import urlsplit

ALLOWED_HOSTS = ["localhost", "127.0.0.1"]
ROOT_URLCONF = "words.urls"
SECRET_KEY = "an example has no secrets"

# The cache finds the nodes in PARLEY_HTTP_NODES. Sessions, pages and rate limits all use it.
CACHES = {"default": {"BACKEND": "parley.django.ParleyCache", "KEY_PREFIX": "words"}}
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django_ratelimit.middleware.RatelimitMiddleware",
]
RATELIMIT_VIEW = "words.urls.too_many_requests"


def _celery_url(node: str) -> str:
    url = urlsplit(node if "://" in node else f"//{node}")
    scheme = "parleys" if url.scheme == "https" else "parley"
    # Without a port, both of these schemes mean 8000.
    port = "" if url.port else {"http": ":80", "https": ":443"}.get(url.scheme, "")
    return f"{scheme}://{url.netloc}{port}/words"


# The nodes of `make up`, unless PARLEY_HTTP_NODES names others.
_nodes = os.environ.get("PARLEY_HTTP_NODES") or "localhost:8001,localhost:8002,localhost:8003"
CELERY_BROKER_URL = CELERY_RESULT_BACKEND = ";".join(
    map(_celery_url, re.findall(r"[^\s,;]+", _nodes))
)
# If a worker dies, another one runs its tasks again.
CELERY_TASK_ACKS_LATE = True
CELERY_RESULT_EXPIRES = 3600
