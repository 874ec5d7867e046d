"""A job that kombu holds, and which ways of requeuing it use up an attempt."""

from dataclasses import dataclass

from .._deliveries import Delivery, Settlement
from .._errors import Postpone
from ._messages import Message


class Rejection(Postpone):
    """The application has seen the message, so its next delivery is marked as `redelivered`."""


class Crash(Postpone):
    """The task may have ended the process that ran it, so it uses up an attempt."""

    def __init__(self, cause: str) -> None:
        super().__init__(0)
        self.cause = cause


def settlement_of(delivery: Delivery, requeue: Postpone | None) -> Settlement:
    """Without `requeue`, it acknowledges the job."""
    if not requeue:
        return delivery.acknowledgement({})
    if isinstance(requeue, Crash):
        return Settlement(delivery, "queue.nack", {"error": requeue.cause}, delay=0)
    # One used attempt is enough for that mark, however often the message is rejected.
    if isinstance(requeue, Rejection) and delivery.count == 1 and delivery.attempts != 1:
        return Settlement(delivery, "queue.nack", {}, delay=requeue.delay)
    return delivery.refund(requeue.delay)


@dataclass(slots=True, eq=False)
class Held:
    """The job behind one of kombu's messages. A worker's hooks find it in `message.held`."""

    delivery: Delivery
    message: Message
    has_started: bool = False
    #: Why the process that ran the task has ended.
    crash: str = ""

    def settle(self, requeue: Postpone | None) -> None:
        """Acknowledges or requeues the job. Thread-safe, and an interrupt does not cancel it."""
        cluster = self.delivery.cluster
        # In a forked child, `start` raises an error, while `clean_up` would do nothing.
        start = cluster.start if cluster.is_inherited else cluster.clean_up
        start(settlement_of(self.delivery, requeue).complete).wait()
