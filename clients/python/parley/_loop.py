"""The event loop that does all network work, in a thread of its own.

Leases are renewed here, so they last while the caller's thread or event loop is blocked.
"""

import asyncio
import contextlib
import os
import selectors
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


class _DaemonThreads(ThreadPoolExecutor):
    """A thread for each call, so that a name lookup that hangs cannot delay the program's end.

    The usual pool also refuses all work once the main thread has ended.
    """

    def submit(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        future = Future[T]()

        def run() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function(*args, **kwargs))
                except BaseException as error:
                    future.set_exception(error)

        threading.Thread(target=run, name="parley-call", daemon=True).start()
        return future


class _Background:
    def __init__(self) -> None:
        # Not epoll: a forked child would share its list of sockets with the parent.
        self.selector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
        self.loop = asyncio.SelectorEventLoop(self.selector)
        self.loop.set_default_executor(_DaemonThreads())
        threading.Thread(target=self.loop.run_forever, name="parley", daemon=True).start()

    def disown(self) -> None:
        """Lets go of the parent's sockets, so that nodes notice when the parent closes them."""
        self.loop.set_exception_handler(lambda *_: None)
        # The numbers stay in use, because the parent's objects may still close them.
        nothing = os.open(os.devnull, os.O_RDWR)
        for key in list(self.selector.get_map().values()):
            with contextlib.suppress(OSError):
                os.dup2(nothing, key.fd, inheritable=False)
        os.close(nothing)


_starting = threading.Lock()
_running: _Background | None = None
#: Loops of parents. If they were collected, their tasks would run their `finally` blocks here.
_inherited: list[_Background] = []


def background_loop() -> asyncio.AbstractEventLoop:
    """The loop of this process. The first call starts it."""
    global _running
    with _starting:
        _running = _running or _Background()
        return _running.loop


def _after_fork() -> None:
    global _running, _starting
    if _running:
        _running.disown()
        _inherited.append(_running)
    _running, _starting = None, threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
