"""Makes one call of the attempts with which kombu publishes a message.

After an outage, kombu's retry policy publishes the message again. If an earlier attempt has added
the job, `dedup` finds that. If it is still on its way, the next number in its slot rules it out.
"""

import contextlib
from collections.abc import Iterator

from .._calls import new_key
from .._errors import OutcomeUnknown, ParleyError
from .._requests import Request, Slot
from .._slots import Slots


class Publication:
    def __init__(self, slots: Slots) -> None:
        self.dedup = new_key()
        self._slots = slots
        #: By the path of the queue.
        self._reserved: dict[str, Slot] = {}
        self._is_in_doubt = False

    def add(self, request: Request) -> Request:
        if request.path not in self._reserved:
            self._reserved[request.path] = self._slots.take()
        request.slot = self._reserved[request.path]
        return request

    @contextlib.contextmanager
    def attempt(self) -> Iterator[None]:
        try:
            yield
        except OutcomeUnknown:
            self._is_in_doubt = True
            raise
        except ParleyError as error:
            if self._is_in_doubt and not error.answer.get("definite"):
                detail = f"The message may have been sent. {error.detail}"
                raise OutcomeUnknown(detail, error.status, error.node) from None
            raise
        while self._reserved:
            self._slots.put_back(self._reserved.popitem()[1])
