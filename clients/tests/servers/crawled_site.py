"""A Django shop for test_django_crawler.py."""
# mypy: allow-untyped-decorators, disable-error-code="import-untyped"

import os
from typing import Any

from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse
from django.urls import path
from django.views.decorators.cache import cache_page
from django_ratelimit.decorators import ratelimit

from parley import Parley

settings.configure(
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    CACHES={"default": {"BACKEND": "parley.django.ParleyCache"}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    DEBUG_PROPAGATE_EXCEPTIONS=True,
)
application = get_wsgi_application()
parley = Parley()
# With --preload, the workers inherit a client that has connected.
cache.set("loaded", True)


@cache_page(3_600)
def page(_: Any, size: int) -> Any:
    """Only a cached copy has the same content twice."""
    return HttpResponse(os.urandom(size))


@ratelimit(key="ip", rate="1000000/h")
def log_in(request: Any, user: str) -> Any:
    request.session.cycle_key()
    request.session.update({"user": user, "cart": []})
    return show(request)


def add(request: Any, item: str) -> Any:
    request.session["cart"] += [item]
    return show(request)


def order(request: Any) -> Any:
    with parley.lock("stock", wait=60):
        parley.send("orders", {"user": request.session["user"]})
    return show(request)


def show(request: Any) -> Any:
    return JsonResponse(dict(request.session.items()))


urlpatterns = [
    path("page/<int:size>", page),
    path("login/<user>", log_in),
    path("add/<item>", add),
    path("order", order),
    path("session", show),
]
