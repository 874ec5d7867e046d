"""The Celery application and its tasks."""
# mypy: allow-untyped-decorators, disable-error-code="import-untyped"

import os
import random
from collections import Counter

from celery import Celery
from celery.signals import worker_ready
from django.core.cache import cache

import parley.celery

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "words.settings")
app = Celery("words")
app.config_from_object("django.conf:settings", namespace="CELERY")


@app.task
def count(line: str) -> dict[str, int]:
    return Counter(line.lower().split())


@app.task
def merge(counts: list[dict[str, int]]) -> dict[str, int]:
    return sum(map(Counter, counts), Counter[str]())


@app.task(ignore_result=True)
def choose_word(words: list[str]) -> None:
    cache.set("word", random.choice(words), timeout=None)


@worker_ready.connect
def set_schedule(**_: object) -> None:
    """The cluster starts the task, so there is no `celery beat`. Every worker may set this."""
    task = {"task": choose_word.name, "args": [["tea", "milk", "sugar"]]}
    with parley.Parley() as client:
        # While no worker runs, one job waits instead of one for each due time.
        client.schedules.set("words.celery", "choose-word", task, every=5, overlap="skip")
