"""One HTTP connection, on a non-blocking socket.

Unlike a transport of asyncio, it is not tied to an event loop. So a caller's thread can write a
request, and leave the response to the background loop. Only one thread uses it at a time.
It can also be half-closed, which ends a wait at the node while a late grant can still be read.
"""

import asyncio
import contextlib
import select
import socket
import ssl
import time
from collections.abc import Callable, Generator
from selectors import EVENT_READ, EVENT_WRITE
from typing import Self

from ._loop import background_selector, new_poller
from ._responses import InvalidResponse, Response, parse_response, parse_whole

#: Below the size for which malloc maps new pages.
_READ_BYTES = 120 << 10
#: Enough to empty a socket's buffer. An endless response must be left to the loop and its timeout.
_MAX_LATE_READS = 64


class _TLS:
    """Works on buffers, because gevent's TLS sockets belong to one thread."""

    def __init__(self, context: ssl.SSLContext, host: str) -> None:
        self._incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._session = context.wrap_bio(self._incoming, self.outgoing, server_hostname=host)

    def shake_hands(self, data: bytes) -> bool:
        """Returns True once the handshake is complete."""
        self._incoming.write(data)
        try:
            self._session.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    def encrypt(self, data: bytes) -> bytes:
        rest = memoryview(data)
        while rest:
            rest = rest[self._session.write(rest) :]
        return self.outgoing.read()

    def decrypt(self, data: bytes, into: bytearray) -> bool:
        """Returns False once the server has ended the session."""
        self._incoming.write(data)
        try:
            while plain := self._session.read(_READ_BYTES):
                into += plain
        except ssl.SSLWantReadError:
            return True
        except ssl.SSLZeroReturnError:
            pass
        return False


class Connection:
    def __init__(self, opened: socket.socket) -> None:
        self._socket = opened
        self._selector = background_selector()
        self._poller = new_poller(opened)
        self._is_head = False
        #: For a response that takes several reads.
        self._parser: Generator[None, None, Response] | None = None
        #: When the node will have refilled this connection's rate limit.
        self.refilled_at = 0.0
        #: False once it is unfit for another request.
        self.is_reusable = True
        self._tls: _TLS | None = None
        self._unsent: bytes | memoryview = b""
        self._received = bytearray()
        self._outcome: Response | OSError | None = None

    @classmethod
    async def open(cls, connected: socket.socket, tls: ssl.SSLContext | None, host: str) -> Self:
        self = cls(connected)
        try:
            if tls:
                self._tls = _TLS(tls, host)
                self._shake_hands()
                await self._repeat(self._shake_hands, asyncio.get_running_loop().create_future())
            elif not self.is_silent():
                raise InvalidResponse("the connection closed before the request")
        except BaseException:
            self.close()
            raise
        return self

    def close(self) -> None:
        self.is_reusable = False
        self._socket.close()

    # A KeyboardInterrupt can drop a connection on its way from one owner to the next.
    __del__ = close

    @property
    def awaits_response(self) -> bool:
        """During a request: it is written completely, and the connection is still open."""
        return not self._unsent and self._socket.fileno() >= 0

    def stop_sending(self) -> None:
        self.is_reusable = False
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)

    def is_silent(self) -> bool:
        """False if the server has closed the idle connection, or has sent something unasked."""
        try:
            return bool(self._poller and not self._poller.poll(0)) or self._read() is None
        except OSError as error:
            _raise_if_foreign(error)
            return False

    def send(self, message: bytes, is_head: bool) -> None:
        """Starts a request. What the socket does not accept now is written during the wait."""
        self._is_head, self._parser = is_head, None
        self._write(self._tls.encrypt(message) if self._tls else message)

    def wait_until(self, deadline: float) -> bool:
        """Blocks the thread. True if the response has arrived; otherwise `wait` must follow."""
        poller = self._poller
        assert poller
        if self._unsent:
            self._write_until(deadline, poller)
        while not self._unsent and (seconds := deadline - time.monotonic()) > 0:
            if poller.poll(seconds * 1000) and self._advance():
                break
        else:
            # A signal handler may have used up the call's whole timeout while the response arrived.
            for _ in range(_MAX_LATE_READS):
                if not poller.poll(0) or self._advance():
                    break
        return self.has_response

    @property
    def descriptor(self) -> int | None:
        """For a caller's loop, which only waits for input. None until the request is written."""
        return None if self._unsent else self._socket.fileno()

    @property
    def has_response(self) -> bool:
        return type(self._outcome) is tuple

    def read(self) -> bool:
        """For a caller's loop, when there is input. True if the request has its outcome."""
        try:
            return self._advance()
        except BaseException:
            self._outcome = InvalidResponse("a signal handler interrupted the response")
            raise

    async def wait(self, done: asyncio.Future[None]) -> bool:
        """True if the request has its outcome. Completing `done` ends the wait before that."""
        if not self._outcome:
            await self._repeat(self._advance, done)
        return self._outcome is not None

    def take_response(self) -> Response:
        """Call it after the wait. Raises `OSError` if the connection has failed."""
        outcome, self._outcome = self._outcome, None
        assert outcome
        if not isinstance(outcome, tuple):
            self.close()
            raise outcome
        # After an early refusal, the node has not read the whole request.
        if not outcome[0].keeps_alive or self._received or self._unsent:
            self.is_reusable = False
        return outcome

    def _write_until(self, deadline: float, poller: "select.poll") -> None:
        poller.modify(self._socket, select.POLLOUT)
        try:
            while self._unsent and (seconds := deadline - time.monotonic()) > 0:
                if poller.poll(seconds * 1000):
                    self._write(b"")
        finally:
            poller.modify(self._socket, select.POLLIN)

    async def _repeat(self, step: Callable[[], bool], done: asyncio.Future[None]) -> None:
        """Calls `step` whenever there is input, until it returns True. Writes in the meantime."""
        selector, descriptor = self._selector, self._socket.fileno()
        events = EVENT_READ | EVENT_WRITE if self._unsent else EVENT_READ

        def on_ready(ready: int) -> None:
            nonlocal events
            if done.done():
                return
            try:
                if ready & EVENT_WRITE:
                    self._write(b"")
                if ready & EVENT_READ and step():
                    done.set_result(None)
                elif bool(self._unsent) != bool(events & EVENT_WRITE):
                    events ^= EVENT_WRITE
                    selector.change(descriptor, events)
            except Exception as error:
                done.set_exception(error)

        selector.watch(descriptor, events, on_ready)
        try:
            await done
        finally:
            selector.unregister(descriptor)

    def _shake_hands(self) -> bool:
        assert self._tls
        if (data := self._read()) == b"":
            raise InvalidResponse("the connection closed during the TLS handshake")
        try:
            return self._tls.shake_hands(data or b"")
        finally:
            self._write(self._tls.outgoing.read())

    def _advance(self) -> bool:
        """Reads once. Returns True when the request has its outcome."""
        try:
            if (data := self._read()) is None:
                return False
            is_open = bool(data)
            if self._tls:
                is_open &= self._tls.decrypt(data, plain := bytearray())
                self._write(self._tls.outgoing.read())
                data = bytes(plain)
            self.is_reusable &= is_open
            if not self._parser:
                if not self._is_head and (response := parse_whole(data)):
                    self._outcome = response
                    return True
                self._parser = parse_response(self._received, self._is_head)
            self._received += data
            next(self._parser)
            if not is_open:
                self._parser.throw(EOFError())
            return False
        except StopIteration as parsed:
            self._outcome = parsed.value
        except EOFError:
            self._outcome = InvalidResponse("the connection closed before the response")
        except OSError as error:
            _raise_if_foreign(error)
            self._outcome = error
        return True

    def _read(self) -> bytes | None:
        try:
            return self._socket.recv(_READ_BYTES)
        except BlockingIOError:
            return None

    def _write(self, data: bytes) -> None:
        if data:
            self._unsent = bytes(self._unsent) + data if self._unsent else data
        if not (unsent := self._unsent):
            return
        try:
            count = self._socket.send(unsent)
            self._unsent = memoryview(unsent)[count:] if count < len(unsent) else b""
        except BlockingIOError:
            pass
        except OSError as error:
            _raise_if_foreign(error)
            # The next read finds either an early refusal or the end of the connection.
            self._unsent, self.is_reusable = b"", False


def _raise_if_foreign(error: OSError) -> None:
    """On a caller's thread, a signal handler may raise an `OSError`, usually `TimeoutError`."""
    if error.errno is None and not isinstance(error, InvalidResponse | ssl.SSLError):
        raise error
