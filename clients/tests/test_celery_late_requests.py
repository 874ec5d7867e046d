"""kombu's attempts to publish a message count as one call."""

import contextlib
import json
from collections.abc import Iterator

import pytest
from kombu import Producer
from kombu.exceptions import OperationalError
from test_celery_canceling import connect
from test_late_requests import queue

from cluster import Cluster
from gateway import Gateway, page, problem
from parley import Parley

pytestmark = pytest.mark.long


@contextlib.contextmanager
def producer(gateway: Gateway, name: str) -> Iterator[Producer]:
    with connect(gateway.url, name) as connection:
        yield Producer(connection.channel())


def test_kombus_retry_rules_out_the_attempt_before_it(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    """That does not depend on how long the queue remembers `dedup`."""

    def use_a_free_slot(*_: object) -> None:
        stack.enter_context(stack.enter_context(Parley(cluster.nodes)).lock(name))

    responses = [page(502), problem(403, "Forbidden")]
    gateway.intercept = lambda it: responses.pop(0) if responses and it.key else None
    with contextlib.ExitStack() as stack, producer(gateway, name) as it:
        policy = {"max_retries": 1, "errback": use_a_free_slot}
        it.publish({}, routing_key="jobs", retry=True, retry_policy=policy)
    late, _, retried = gateway.seen(f"{name}.jobs")
    assert late.key and retried.key and retried.key[:2] == (late.key.slot, late.key.number + 1)
    assert (gateway.deliver(late), queue(cluster, f"{name}.jobs")["sent_total"]) == (504, 1)


def test_kombus_retry_keeps_the_doubt(gateway: Gateway, name: str) -> None:
    responses = [page(502), problem(403, "Forbidden"), problem(403, "Forbidden")]
    gateway.intercept = lambda it: responses.pop(0) if responses and it.key else None
    with producer(gateway, name) as it, pytest.raises(OperationalError, match="may have been sent"):
        it.publish({}, routing_key="jobs", retry=True, retry_policy={"max_retries": 1})


def test_a_published_message_can_be_serialized_and_published_again(
    cluster: Cluster, gateway: Gateway, name: str
) -> None:
    with producer(gateway, name) as it:
        message = it.channel.prepare_message("{}")
        before = json.dumps(message)
        for _ in range(2):
            it.channel.basic_publish(message, "", "jobs")
            assert json.dumps(message) == before
    assert queue(cluster, f"{name}.jobs")["sent_total"] == 2
