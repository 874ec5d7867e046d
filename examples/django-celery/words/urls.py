"""The site's views."""
# mypy: allow-untyped-decorators, disable-error-code="import-untyped"

from datetime import UTC, datetime
from typing import Any

from celery import chord
from django.core.cache import cache
from django.http import JsonResponse
from django.urls import path
from django.views.decorators.cache import cache_page
from django_ratelimit.decorators import ratelimit

from .celery import count, merge

MAX_LINES = 100


@ratelimit(key="ip", rate="10/m")
def count_words(request: Any) -> Any:
    """Counts the words of each line in a task of its own, and responds with the sums."""
    lines = request.body.decode(errors="replace").splitlines()
    if not 0 < len(lines) <= MAX_LINES:
        return JsonResponse({"error": f"Send 1 to {MAX_LINES} lines."}, status=400)
    counts = chord([count.s(line) for line in lines])(merge.s()).get(timeout=60)
    request.session["total"] = request.session.get("total", 0) + sum(counts.values())
    return JsonResponse(counts)


def total(request: Any) -> Any:
    """How many words this visitor has sent. A session is never evicted."""
    return JsonResponse({"total": request.session.get("total", 0)})


@cache_page(60)
def about(request: Any) -> Any:
    """Each query string gets a cached copy, which is evicted if other data needs the room."""
    return JsonResponse({"rendered_at": datetime.now(UTC).isoformat()})


def word(request: Any) -> Any:
    """The latest result of the scheduled task."""
    return JsonResponse({"word": cache.get("word")})


def too_many_requests(request: Any, error: Exception) -> Any:
    return JsonResponse({"error": "Try again in a minute."}, status=429)


urlpatterns = [
    path("count", count_words),
    path("total", total),
    path("about", about),
    path("word", word),
]
