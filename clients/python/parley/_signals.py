"""Tells workers of SIGTERM, without taking the signal from the program."""

import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType


class _Handler:
    def __init__(self) -> None:
        self.previous = signal.getsignal(signal.SIGTERM)
        self.listeners: list[Callable[[], None]] = []

    def __call__(self, number: int, frame: FrameType | None) -> None:
        for listener in self.listeners:
            listener()
        if callable(self.previous):
            self.previous(number, frame)


@contextlib.contextmanager
def on_sigterm(listener: Callable[[], None]) -> Iterator[None]:
    """Calls `listener` on SIGTERM. Python allows that only in the main thread."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    # Workers on one event loop share a handler, because they may end in any order.
    current = signal.getsignal(signal.SIGTERM)
    handler = current if isinstance(current, _Handler) else _Handler()
    handler.listeners.append(listener)
    signal.signal(signal.SIGTERM, handler)
    try:
        yield
    finally:
        handler.listeners.remove(listener)
        previous = handler.previous or signal.SIG_DFL
        if not handler.listeners and signal.getsignal(signal.SIGTERM) is handler:
            signal.signal(signal.SIGTERM, previous)
