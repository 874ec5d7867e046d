"""Records the libraries' calls on values, registers and locks, while nodes and connections fail.

Each library runs as two processes (trial/*calls.*), each with one client that several callers
share. A process reads one JSON command per line, and prints its `result` or `error` with the number
of its `caller`. The calls are chosen and timed here, so all times come from one clock.

Each process reaches the nodes through a proxy of its own. One process of each library is steered
to the node that is about to fail. The other has its responses lost and its requests delayed, and is
kept away from that node, so that it goes on changing the keys meanwhile.

Each library has keys of its own, so that a violation names it, and keys that all share. A node's
fault lasts until a client of each library has failed over. A late request is held back until its
call and two more have returned. A run ends only after each kind of node fault, and after every kind
of change of every library has met both faults of the proxy. MINUTES=0 runs just that round.
"""

import asyncio
import contextlib
import itertools
import json
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Any, Self

from call_history import Call
from cluster import NODES, ROOT, Cluster, until
from faulty_proxy import Fault, FaultKind, FaultyProxy
from installing import Program
from ports import free_ports

CALLERS_PER_PROCESS = 2
#: Calls begin at multiples of this many seconds, so that they overlap and share bulks.
TICK = 0.08
#: Only a trial that fails waits this long.
TIMEOUT = 90

FAULT_KINDS: list[FaultKind] = ["lost response", "late request"]
CHANGES = ["value.set", "value.set if", "value.delete", "value.increment"]
CHANGES += ["register.set", "register.set if"]
CHANGES += ["lock.acquire", "lock.acquire wait", "lock.commit", "lock.release"]
#: What must happen to each library, however short the trial.
GOALS = [f"{call}: ok" for call in ["value.get", "register.get", *CHANGES]]
GOALS += [f"{call}: refused" for call in ["value.set if", "register.set if", "lock.acquire"]]
GOALS += [f"{call}: {fault}" for call in CHANGES for fault in FAULT_KINDS]


class LinkedCluster(Cluster):
    """Nodes that reach each other through scripts/faults/links.py, so that one can be cut off."""

    def __enter__(self) -> Self:
        pairs = list(itertools.product(NODES, NODES))
        self._ports_between = ports = dict(zip(pairs, free_ports(len(pairs)), strict=True))
        links = [f"{a}-{b}:{ports[a, b]}:{self.peer_port(b)}" for a, b in pairs if a != b]
        command = [sys.executable, str(ROOT / "scripts/faults/links.py"), *links]
        self._links = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._links.stdout and self._links.stdout.readline() == b"ready\n"
        return super().__enter__()

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        self._links.kill()
        self._links.communicate()

    def settings_of(self, node: int) -> dict[str, str]:
        """Nothing listens at a node's own address, because its peers would dial it during a cut."""
        peers = ",".join(f"{peer}=127.0.0.1:{self._ports_between[node, peer]}" for peer in NODES)
        return self.settings | {"PEERS": peers, "BIND": f"127.0.0.1:{self.peer_port(node)}"}

    def cut_off(self, node: int) -> None:
        self._tell_links(f"cut {node}")

    def reconnect(self, _: int) -> None:
        self._tell_links("heal")

    def _tell_links(self, command: str) -> None:
        assert self._links.stdin
        self._links.stdin.write(f"{command}\n".encode())
        self._links.stdin.flush()


class Client:
    """One process of a library."""

    def __init__(self, library: str, has_faults: bool) -> None:
        self.library = library
        self.has_faults = has_faults
        self.name = f"{library}{1 + has_faults}"
        self.proxy = FaultyProxy()
        self._responses: dict[int, asyncio.Future[dict[str, Any]]] = {}

    @contextlib.asynccontextmanager
    async def running(self, program: Program, cluster: Cluster) -> AsyncIterator[None]:
        for node in NODES:
            await self.proxy.listen(node, cluster.port(node))
        self._errors: Path = cluster.directory / f"{self.name}.errors"
        with self._errors.open("wb") as errors:
            self._process = await asyncio.create_subprocess_exec(
                *program.command,
                cwd=program.directory,
                env=cluster.environment | {"PARLEY_HTTP_NODES": ",".join(self.proxy.urls)},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
            )
        try:
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()
            await self._process.communicate()
            await self.proxy.close()

    async def read_responses(self) -> None:
        assert self._process.stdout
        async for line in self._process.stdout:
            response = json.loads(line)
            self._responses.pop(response["caller"]).set_result(response)
        raise AssertionError(f"{self.name} has ended: {self._errors.read_text()[-2000:]}")

    async def ask(self, caller: int, **command: object) -> dict[str, Any]:
        assert self._process.stdin
        response = self._responses[caller] = asyncio.Future[dict[str, Any]]()
        self._process.stdin.write(json.dumps({"caller": caller, **command}).encode() + b"\n")
        await asyncio.wait([response], timeout=TIMEOUT)
        assert response.done(), f"{self.name} hangs in {command}"
        return response.result()


class Caller:
    """Makes one call at a time, on the keys of its library and on shared ones."""

    def __init__(self, trial: "HistoryTrial", client: Client, number: int) -> None:
        self.client = client
        #: When its latest successful change was invoked.
        self.changed_at = -1
        self._trial = trial
        self._number = number
        self._random = random.Random(trial.random.random())
        #: The version that it has last seen of each key.
        self._versions: dict[str, int] = {}
        #: Those of its latest calls.
        self._faults: list[Fault | None] = []

    async def run(self, is_over: asyncio.Event) -> None:
        steps = [self._use_value] * 3 + [self._use_register] * 2 + [self._use_lock] * 2
        groups = [self.client.library, self.client.library, "shared"]
        while not is_over.is_set():
            await asyncio.sleep(TICK - time.monotonic() % TICK)
            await self._random.choice(steps)(self._random.choice(groups))
        self._deliver_late_requests(keep=0)

    async def read_back(self, group: str) -> None:
        await self._call("value.get", f"{group}-value")
        await self._call("register.get", f"{group}-register")

    async def _use_value(self, group: str) -> None:
        key = f"{group}-value"
        match self._random.choice(["get", "get", "set", "set", "delete", "increment"]):
            case "set":
                await self._set("value", key)
            case action:
                await self._call(f"value.{action}", key)

    async def _use_register(self, group: str) -> None:
        if self._random.random() < 0.3:
            await self._call("register.get", f"{group}-register")
        else:
            await self._set("register", f"{group}-register")

    async def _set(self, kind: str, key: str) -> None:
        arguments = {"value": next(self._trial.values)}
        if self._random.random() < 0.5:
            if self._random.random() < 0.7:
                await self._call(f"{kind}.get", key)
            arguments["if_version"] = self._versions.get(key, 0)
        await self._call(f"{kind}.set", key, **arguments)

    async def _use_lock(self, group: str) -> None:
        # A waiter excuses the refusals of others, so nobody waits for the first lock.
        kind, wait = self._random.choice(
            [("try", 0), ("try", 0), ("wait", 0), *[("wait", 0.5)] * 2]
        )
        key = self._trial.lock_name(f"{group}-{kind}")
        acquisition = await self._call("lock.acquire", key, wait=wait)
        if group != "shared":
            self._trial.refusals[key] = self._trial.refusals[key] + 1 if acquisition.error else 0
        if acquisition.result:
            fence, value = acquisition.result["fence"], next(self._trial.values)
            await self._call(
                "lock.commit", key, fence=fence, register=f"{group}-register", value=value
            )
            await self._call("lock.release", key, fence=fence)

    async def _call(self, do: str, key: str, **arguments: Any) -> Call:
        trial, client = self._trial, self.client
        variant = " if" if "if_version" in arguments else " wait" if arguments.get("wait") else ""
        with self._fault(do + variant, key):
            invoked = trial.now()
            response = await client.ask(self._number, do=do, key=key, **arguments)
            returned = trial.now()
        name, result, error = (
            f"{client.name}.{self._number}",
            response.get("result"),
            response.get("error"),
        )
        trial.calls.append(call := Call(name, do, key, arguments, invoked, returned, result, error))
        trial.counts[client.library][f"{do}{variant}: {call.outcome}"] += 1
        if call.outcome == "failed" and error != "Unavailable":
            trial.surprises.append(f"{name} {do} {key}: {error}: {response['detail']}")
        if do.endswith(".get") and not error:
            self._versions[key] = result["version"] if result else 0
        elif not error:
            self.changed_at = invoked
        return call

    @contextlib.contextmanager
    def _fault(self, call: str, key: str) -> Iterator[None]:
        """Lets a fault strike some changes, and every one whose kind of fault is still missing."""
        fault, counts, proxy = None, self._trial.counts[self.client.library], self.client.proxy
        # A goal needs the library's own key, so that a violation shows which library is at fault.
        name = call if key.startswith(self.client.library) else "shared"
        missing = [kind for kind in FAULT_KINDS if not counts[f"{name}: {kind}"]]
        kind = self._random.choice(missing or FAULT_KINDS)
        goal = f"{name}: {kind}"
        if self.client.has_faults and call in CHANGES and (missing or self._random.random() < 0.1):
            proxy.armed.append(fault := Fault(kind, key.encode(), lambda: counts.update([goal])))
        yield
        if fault in proxy.armed:
            proxy.armed.remove(fault)
        self._faults.append(fault)
        self._deliver_late_requests(keep=2)

    def _deliver_late_requests(self, keep: int) -> None:
        """A request is delivered after its call has returned, and `keep` further ones."""
        while len(self._faults) > keep:
            if fault := self._faults.pop(0):
                fault.is_due.set()


class HistoryTrial:
    def __init__(self, cluster: LinkedCluster, programs: dict[str, Program], seed: int) -> None:
        self.random = random.Random(seed)
        self.calls: list[Call] = []
        #: For each library, how often each kind of call has had each outcome and fault.
        self.counts = {library: Counter[str]() for library in programs}
        #: Each of them has made a client of each library fail over.
        self.node_faults = Counter[str]()
        #: Errors that no fault should cause.
        self.surprises: list[str] = []
        #: Far enough apart that no increment reaches the next one.
        self.values = itertools.count(1000, 1000)
        #: How often in a row each lock has been refused.
        self.refusals = Counter[str]()
        self._cluster = cluster
        self._programs = programs
        self._start = time.monotonic_ns()
        self._clients = [Client(each, faulty) for each in programs for faulty in (False, True)]
        self._callers = [
            Caller(self, client, number)
            for client in self._clients
            for number in range(CALLERS_PER_PROCESS)
        ]

    def now(self) -> int:
        return (time.monotonic_ns() - self._start) // 1000

    def lock_name(self, prefix: str) -> str:
        """Moves on from a lock that seems stuck, instead of idling until its lease expires."""
        names = (f"{prefix}{number}" for number in itertools.count())
        return next(name for name in names if self.refusals[name] < 6)

    async def run(self, seconds: float) -> None:
        """Runs for at least `seconds`, and until each fault has struck and each goal is reached."""
        async with contextlib.AsyncExitStack() as stack:
            for client in self._clients:
                program = self._programs[client.library]
                await stack.enter_async_context(client.running(program, self._cluster))
            tasks = await stack.enter_async_context(asyncio.TaskGroup())
            readers = [tasks.create_task(client.read_responses()) for client in self._clients]
            is_over = asyncio.Event()
            callers = [tasks.create_task(caller.run(is_over)) for caller in self._callers]
            await self._inject_faults(time.monotonic() + seconds)
            await _until_none(self._missing_goals, "have not happened")
            is_over.set()
            await asyncio.wait(callers)
            await _until_none(
                lambda: [each.name for each in self._clients if each.proxy.in_progress],
                "have late requests without a response",
            )
            for group in [*self._programs, "shared"]:
                await self._callers[0].read_back(group)
            for reader in readers:
                reader.cancel()

    def _missing_goals(self) -> list[str]:
        counts = self.counts.items()
        return [f"{name} {goal}" for name, seen in counts for goal in GOALS if not seen[goal]]

    async def _inject_faults(self, end: float) -> None:
        for fault in [("pause", "follower"), ("cut", "leader"), ("kill", "leader")]:
            await self._fail_node(*fault)
        while time.monotonic() < end:
            role = self.random.choice(["leader", "follower"])
            await self._fail_node(self.random.choice(["pause", "cut", "kill"]), role)

    async def _fail_node(self, fault: str, role: str) -> None:
        """The fault lasts until the clients of that node have failed over, and have gone on."""
        cluster = self._cluster
        strike, heal = {
            "pause": (cluster.pause, cluster.resume),
            "cut": (cluster.cut_off, cluster.reconnect),
            "kill": (cluster.kill, cluster.start),
        }[fault]
        leader = await asyncio.to_thread(cluster.leader)
        followers = [node for node in NODES if node != leader]
        node = leader if role == "leader" else self.random.choice(followers)
        steered = [client for client in self._clients if not client.has_faults]
        for client in steered:
            client.proxy.blocked, client.proxy.node = set(NODES) - {node}, None
        await _until_none(
            lambda: [each.name for each in steered if each.proxy.node != node],
            f"have not reached node {node}",
        )

        strike(node)
        struck_at = self.now()
        for client in self._clients:
            client.proxy.blocked = {node} if client.has_faults else set()
        await _until_none(
            lambda: [
                each.client.name
                for each in self._callers
                if each.client in steered
                and (each.changed_at < struck_at or each.client.proxy.node == node)
            ],
            f"have not failed over from node {node} after its {fault}",
        )
        self.node_faults[f"{fault} {role}"] += 1
        print(f"{struck_at / 1e6:.3f} to {self.now() / 1e6:.3f} s: {fault} {role}, node {node}")

        await asyncio.to_thread(heal, node)
        for client in self._clients:
            client.proxy.blocked = set()
        await asyncio.to_thread(until, lambda: cluster.is_ready(node), f"node {node} to recover")
        await asyncio.sleep(self.random.uniform(0, 4))


async def _until_none(remaining: Callable[[], list[str]], problem: str) -> None:
    end = time.monotonic() + TIMEOUT
    while names := remaining():
        assert time.monotonic() < end, f"after {TIMEOUT} s, these {problem}: {names}"
        await asyncio.sleep(0.02)
