"""examples/django-celery, and the schedules that start Celery tasks."""

from collections.abc import Iterator
from pathlib import Path
from urllib.error import HTTPError

import pytest

from celery_tasks import make_app, run_worker
from cluster import ROOT, Cluster, until
from django_sites import Visitor, running, serving
from parley import Parley

pytestmark = pytest.mark.long

EXAMPLE = ROOT / "examples/django-celery"


@pytest.fixture
def site(cluster: Cluster) -> Iterator[str]:
    application = "django.core.wsgi:get_wsgi_application()"
    with (
        running(cluster, EXAMPLE, "celery", "--quiet", "-A", "words", "worker", "-c", "1"),
        serving(
            cluster, EXAMPLE, "-e", "DJANGO_SETTINGS_MODULE=words.settings", application
        ) as url,
    ):
        yield url
    cluster.request("DELETE", "/queue/words.celery/schedules/choose-word")


def test_the_example_has_sessions_pages_a_rate_limit_and_a_schedule(site: str) -> None:
    ann, ben = Visitor(site), Visitor(site)
    assert ann.json("/count", b"to be or\nnot to be") == {"to": 2, "be": 2, "or": 1, "not": 1}
    assert (ann.json("/total"), ben.json("/total")) == ({"total": 6}, {"total": 0})
    assert ann.json("/about") == ben.json("/about") != ben.json("/about?other")
    assert until(lambda: ann.json("/word")["word"], "the scheduled task") in "tea milk sugar"

    statuses = []
    # One window may end meanwhile.
    for _ in range(21):
        with pytest.raises(HTTPError) as refusal:
            ann.read("/count", b"")
        statuses.append(refusal.value.code)
        refusal.value.close()
    assert statuses[:9] == [400] * 9 and 429 in statuses


def test_a_schedule_starts_a_task(own_cluster: Cluster, tmp_path: Path) -> None:
    url, queue = f"{own_cluster.url(1).replace('http', 'parley')}/shop", "shop.celery"
    (log := tmp_path / "log").touch()
    schedules: dict[str, dict[str, object]] = {
        "note": {"task": "note", "args": [str(log)], "kwargs": {"word": "tea"}},
        "retry": {"task": "second_try"},
        "misspelled": {"task": "echo", "arg": [1]},
    }
    with Parley(own_cluster.nodes) as parley, make_app(url) as app, run_worker(url, "-P", "solo"):
        for id, data in schedules.items():
            parley.schedules.set(queue, id, data, every=1)

        def has_retried_two_runs() -> bool:
            ids = [key[-36:] for key in parley.cache.keys("shop.celery-task-meta-")]
            return [app.AsyncResult(id).result for id in ids].count(1) >= 2

        until(lambda: log.read_text().startswith("tea\ntea\n"), "two runs with arguments")
        until(has_retried_two_runs, "two results of retries")
        dead = until(lambda: list(parley.jobs(queue, "dead")), "a dead letter")
        assert all(job.data == schedules["misspelled"] for job in dead)
