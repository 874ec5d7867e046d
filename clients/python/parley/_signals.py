"""Forwards SIGTERM and SIGINT to workers, without hiding them from the program or its children."""

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from types import FrameType

Listener = Callable[[int], None]
_SIGNALS = (signal.SIGTERM, signal.SIGINT)


class _Handler:
    def __init__(self, number: int) -> None:
        self.listeners: list[Listener] = []
        self._number = number
        self._previous = signal.getsignal(number)
        self._process = os.getpid()

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self._process != os.getpid():
            # A child that was forked without Python's hooks.
            self.uninstall()
            signal.raise_signal(number)
            return
        for listener in self.listeners:
            listener(number)
        if callable(self._previous) and not _raises_keyboard_interrupt(self._previous):
            self._previous(number, frame)

    def uninstall(self) -> None:
        number, previous = self._number, self._previous
        if signal.getsignal(number) is self:
            signal.signal(number, previous)


def _raises_keyboard_interrupt(handler: object) -> bool:
    """True for the SIGINT handlers of Python itself and of `asyncio.run`."""
    owner = getattr(getattr(handler, "func", None), "__self__", None)
    return handler is signal.default_int_handler or isinstance(owner, asyncio.Runner)


@contextlib.contextmanager
def on_stop_signals(listener: Listener) -> Iterator[None]:
    """Calls `listener` on SIGTERM and SIGINT. Python allows that only in the main thread."""
    with contextlib.ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            for number in _SIGNALS:
                stack.enter_context(_on_signal(number, listener))
        yield


@contextlib.contextmanager
def _on_signal(number: int, listener: Listener) -> Iterator[None]:
    current = signal.getsignal(number)
    # None means a handler installed by a C host, which we could neither call nor restore.
    if current is None or (number == signal.SIGINT and current is signal.SIG_IGN):
        yield
        return
    # Workers on one event loop share a handler, because they may end in any order.
    handler = current if isinstance(current, _Handler) else _Handler(number)
    handler.listeners.append(listener)
    signal.signal(number, handler)
    try:
        yield
    finally:
        handler.listeners.remove(listener)
        if not handler.listeners:
            handler.uninstall()


# A child must not inherit our handlers: `multiprocessing` stops its processes with SIGTERM. The
# signals are blocked during the fork, because Python drops those that reach a child too early.

_forking = threading.local()


def _before_fork() -> None:
    ours = {number for number in _SIGNALS if isinstance(signal.getsignal(number), _Handler)}
    _forking.blocked = ours - signal.pthread_sigmask(signal.SIG_BLOCK, ours)


def _after_fork() -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, getattr(_forking, "blocked", ()))


def _after_fork_in_child() -> None:
    for number in _SIGNALS:
        if isinstance(handler := signal.getsignal(number), _Handler):
            handler.uninstall()
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(
        before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork_in_child
    )
