"""Clients that use a release through its Service, and remember what it has acknowledged."""

import contextlib
import itertools
import os
import re
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from http.client import HTTPConnection
from pathlib import Path

from kube_shell import until

from parley import Parley

MAX_SECONDS = 2

# If a killed pod leaves a connection unanswered, the kernel routes that source port to it for two
# more minutes. A port chosen at random could thus fail a later step.
_source_ports = itertools.cycle(range(11_000, 26_000))


def request_once(address: str) -> None:
    """The library's retries would hide a refused connection."""
    connection = HTTPConnection(address, timeout=5, source_address=("", next(_source_ports)))
    with contextlib.closing(connection):
        connection.request("GET", "/health")
        assert connection.getresponse().status == 200


class Caller(threading.Thread):
    """Makes up to ten calls a second, each with the next number."""

    def __init__(self, name: str, call: Callable[[int], object]) -> None:
        super().__init__(name=name, daemon=True)
        self.call = call
        self.acknowledged: list[int] = []
        #: The duration and the error of each call.
        self.results: list[tuple[float, str]] = []
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        numbers = itertools.count()
        while not self.stopping.wait(0.1):
            number, start, failure = next(numbers), time.monotonic(), ""
            try:
                self.call(number)
                self.acknowledged.append(number)
            except Exception as error:
                failure = f"{time.strftime('%T')} {error!r}"
            self.results.append((time.monotonic() - start, failure))

    def wait_for_success(self) -> None:
        count = len(self.acknowledged)
        until(lambda: len(self.acknowledged) > count + 1, f"{self.name} to succeed")


class Load:
    """Fills a queue and a room that are named after the Service, while `parley chat` listens."""

    def __init__(self, service: str, token: str) -> None:
        self.name, self.token, address = service, token, f"{service}:8000"
        self.client = Parley(address, token=token)
        self.image = b"GIF89a" + os.urandom(100_000)
        self.image_id = self.client.upload(self.image, "noise.gif")
        self.room = self.client.room(service, "shop", create=True)
        self.transcript = Path(f"/var/log/chat-{service}.log")
        with self.transcript.open("w") as output:
            self.listener = subprocess.Popen(
                ["parley", "chat", "--node", address, "--user", "listener", "--room", service],
                env={**os.environ, "PARLEY_ACCESS": token},
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=output,
            )
        until(lambda: "joined" in self.transcript.read_text(), "the listener to join")
        self.jobs = Caller("jobs", lambda number: self.client.send(service, {"number": number}))
        self.chat = Caller("chat", lambda number: self.room.send(str(number)))
        plain = Caller("plain HTTP", lambda _: request_once(address))
        self.callers = [self.jobs, self.chat, plain]

    @contextlib.contextmanager
    def during(self, what: str, may_fail: bool = False, may_refuse: bool = False) -> Iterator[None]:
        """Reports the calls that overlap the block, and verifies the data afterward.

        `may_fail` allows slow and failed calls; `may_refuse` allows them only for plain HTTP.
        """
        starts = [len(caller.results) for caller in self.callers]
        yield
        problems = []
        for caller, start in zip(self.callers, starts, strict=True):
            caller.wait_for_success()
            results = caller.results[start:]
            slowest, errors = max(results)[0], [error for _, error in results if error]
            summary = f"{len(results)} calls, {len(errors)} failed, slowest {slowest:.2f} s"
            print(f"  {what}, {caller.name}: {summary}")
            is_exempt = may_fail or (may_refuse and caller not in (self.jobs, self.chat))
            if (errors or slowest > MAX_SECONDS) and not is_exempt:
                problems.append((caller.name, slowest, errors[:5]))
        jobs, messages = self.acknowledged()
        self.verify(self.client, jobs, messages)
        until(lambda: messages[-1] in self.heard(), "the listener to get the last message")
        compare("the listener", self.heard(), messages)
        assert not problems, problems

    def acknowledged(self) -> tuple[list[int], list[int]]:
        return self.jobs.acknowledged[:], self.chat.acknowledged[:]

    def heard(self) -> list[int]:
        return [int(text) for text in re.findall(r"shop: (\d+)\n", self.transcript.read_text())]

    def verify(self, client: Parley, jobs: list[int], messages: list[int]) -> None:
        compare("the queue", [job.data["number"] for job in client.jobs(self.name)], jobs)
        stored: list[int] = []
        has_more = True
        while has_more:
            page = client.chat.history(self.room.id, after=len(stored))
            stored += [int(message.content) for message in page.messages]
            has_more = page.has_more
        compare("the room", stored, messages)
        assert client.download(self.image_id) == self.image

    def stop(self) -> None:
        for caller in self.callers:
            caller.stopping.set()
            caller.join()
        self.listener.communicate(timeout=60)
        self.client.close()


def compare(where: str, found: list[int], acknowledged: list[int]) -> None:
    """A call that has failed may or may not have taken effect."""
    wanted = set(acknowledged)
    assert wanted, "nothing was acknowledged"
    assert wanted <= set(found), f"{where} has lost {sorted(wanted - set(found))}"
    assert len(set(found)) == len(found), f"{where} has duplicates"
    assert [each for each in found if each in wanted] == acknowledged, f"{where} is out of order"
