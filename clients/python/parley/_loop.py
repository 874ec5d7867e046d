"""The event loop that does the network I/O, on a dedicated thread.

Leases are renewed here, so they survive while the caller's thread or event loop is blocked.
"""

import asyncio
import contextlib
import contextvars
import functools
import os
import select
import selectors
import socket
import sys
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from ._arguments import log
from ._threads import run_detached, start_thread, unpatched

P = ParamSpec("P")
T = TypeVar("T")

# Not epoll: a forked child would share its interest list with the parent.
if TYPE_CHECKING:
    _BaseSelector = selectors.SelectSelector
else:
    _BaseSelector = getattr(selectors, "PollSelector", selectors.SelectSelector)


class Selector(_BaseSelector):
    def __init__(self) -> None:
        super().__init__()
        if hasattr(select, "poll"):
            # gevent's `poll` works only on the thread that created it.
            self._selector = unpatched("select", "poll")()
        #: The socket behind each descriptor. A child may have reused the number for another file.
        self.files: dict[int, os.stat_result] = {}

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = super().register(fileobj, events, data)
        with contextlib.suppress(OSError):
            self.files[key.fd] = os.fstat(key.fd)
        return key

    def watch(self, descriptor: int, events: int, on_ready: Callable[[int], None]) -> None:
        """Like `add_reader`, in 16,000 instructions instead of 61,000. `unregister` ends it.

        The socket must be from `new_socket`. `on_ready` gets the events, and must not raise.
        """
        super().register(descriptor, events, on_ready)

    def change(self, descriptor: int, events: int) -> None:
        self.watch(descriptor, events, self.unregister(descriptor).data)

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        for_loop = []
        for key, events in super().select(timeout):
            if callable(key.data):
                key.data(events)
            else:
                for_loop.append((key, events))
        return for_loop


class Tick:
    """One timer that ends any number of short waits."""

    SECONDS = 0.05

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        #: A wait that ends earlier removes its future.
        self.futures: set[asyncio.Future[None]] = set()
        self._loop = loop
        self._is_due = False

    def future(self) -> asyncio.Future[None]:
        """It is completed within `SECONDS`."""
        self.futures.add(future := self._loop.create_future())
        if not self._is_due:
            self._is_due = True
            self._loop.call_later(self.SECONDS, self._complete, context=contextvars.Context())
        return future

    def _complete(self) -> None:
        self._is_due = False
        for future in self.futures:
            if not future.done():
                future.set_result(None)


class _DaemonThreads(ThreadPoolExecutor):
    """One daemon thread per call, so that a hung name lookup cannot delay the program's exit.

    The default pool also refuses all work once the main thread has ended.
    """

    def submit(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        return run_detached(functools.partial(function, *args, **kwargs))


class _Background:
    def __init__(self) -> None:
        self.selector = Selector()
        self.loop = asyncio.SelectorEventLoop(self.selector)
        self.loop.set_default_executor(_DaemonThreads())
        #: Those of HTTP connections, which the selector watches only during a request.
        self.sockets = weakref.WeakSet[socket.socket]()

    def disown(self) -> None:
        """Closes the inherited sockets, so that nodes notice when the parent closes them."""
        self.loop.set_exception_handler(lambda *_: None)
        # Keep the descriptor numbers in use, because inherited objects may still close them.
        dev_null = os.open(os.devnull, os.O_RDWR)
        # `samestat` is not enough: on macOS, it is true for any two TCP sockets.
        own = {*self.selector.get_map(), *(each.fileno() for each in self.sockets)}
        for descriptor, file in self.selector.files.items():
            with contextlib.suppress(OSError):
                if descriptor in own and os.path.samestat(os.fstat(descriptor), file):
                    os.dup2(dev_null, descriptor, inheritable=False)
        os.close(dev_null)


#: Keyed by process ID, because servers such as uWSGI fork without running Python's hooks. There is
#: no lock, because a child could inherit it in the locked state.
_running: dict[int, _Background] = {}
#: Loops of parent processes. If collected, their tasks would run their `finally` blocks here.
_inherited: list[_Background] = []


def background_loop() -> asyncio.AbstractEventLoop:
    """Returns the loop of this process. The first call starts it."""
    if background := _running.get(process := os.getpid()):
        return background.loop
    _disown_inherited()
    new = _Background()
    if _running.setdefault(process, new) is new:
        _warn_of_unsafe_fork()
        start_thread(new.loop.run_forever, "parley")
    else:
        new.loop.close()
    return _running[process].loop


def _warn_of_unsafe_fork() -> None:
    """By default uWSGI forks without Python's hooks. If another thread holds or awaits the GIL at
    that moment, the new worker waits for that thread forever (unbit/uwsgi#2387).
    """
    uwsgi = sys.modules.get("uwsgi")
    options = getattr(uwsgi, "opt", None)
    if uwsgi is None or options is None or "py-call-uwsgi-fork-hooks" in options:
        return
    if uwsgi.worker_id() == 0 and uwsgi.mule_id() == 0:
        log.warning(
            "Parley is used before uWSGI forks its workers, so one of them may hang. "
            "Start uWSGI with --py-call-uwsgi-fork-hooks or --lazy-apps."
        )


def new_socket(family: int) -> socket.socket:
    """A TCP socket that a forked child closes. Called on the background loop."""
    new: socket.socket = unpatched("socket", "socket")(family)
    background = _running[os.getpid()]
    background.sockets.add(new)
    with contextlib.suppress(OSError):
        background.selector.files[new.fileno()] = os.fstat(new.fileno())
    return new


def new_poller(opened: socket.socket) -> "select.poll | None":
    """With which any one thread can wait for input. Windows has none."""
    if not hasattr(select, "poll"):
        return None
    poller: select.poll = unpatched("select", "poll")()
    poller.register(opened, select.POLLIN)
    return poller


def background_selector() -> Selector:
    """Called on the background loop."""
    return _running[os.getpid()].selector


def _disown_inherited() -> None:
    for process in list(_running):
        if process != os.getpid() and (background := _running.pop(process, None)):
            _inherited.append(background)
            background.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_inherited)
