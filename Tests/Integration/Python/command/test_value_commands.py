"""`parley cache` and `parley register`."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest
from test_command import parley, running

from cluster import NODES, PROGRAMS, Cluster, Proxy
from gateway import Gateway, page

pytestmark = pytest.mark.long


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines()]


def next_line(process: subprocess.Popen[str]) -> tuple[str, Any]:
    """The key and the value in the next line of a watch; None if it is absent."""
    assert process.stdout
    entry = json.loads(process.stdout.readline())
    assert (entry["version"] == 0) == entry.keys().isdisjoint(["data", "value"])
    return entry["key"], entry.get("data", entry.get("value"))


def test_lifetimes_and_conditions(cluster: Cluster, name: str) -> None:
    def cache(action: str, *words: str, code: int = 0) -> str:
        return parley(cluster.nodes, "cache", action, name, *words, code=code)

    for words in [["touch"], ["set", "1", "--if-exists"], ["increment", "--if-exists"], ["delete"]]:
        assert "has no value" in cache(*words, code=1)
    cache("set", "1", "--ttl", "1h")
    cache("touch", "--ttl", "3660d")
    cache("set", "2", "--keep-ttl", "--if-exists", "--evictable")
    assert cache("increment", "--if-exists") == "3"
    value = json.loads(cache("get", "--json"))
    assert (value["ttl"] > 3659 * 86_400, value["evictable"]) == (True, True)
    cache("touch")
    assert "ttl" not in json.loads(cache("get", "--json"))


@pytest.mark.parametrize("value", [b"", b"\xef\xbb\xbf\x00\xff\r\n", b"\n" * (1 << 20)], ids=len)
def test_bytes_are_kept(cluster: Cluster, name: str, tmp_path: Path, value: bytes) -> None:
    def cache(*words: str, given: bytes = b"") -> bytes:
        command = [str(PROGRAMS / "parley"), "cache", *words]
        return subprocess.check_output(command, env=cluster.environment, input=given)

    (file := tmp_path / "value").write_bytes(value)
    cache("set", f"{name}a", "--file", str(file), "--if-version", "0")
    cache("set", f"{name}b", "--file", "-", given=value)
    assert cache("get", f"{name}a") == cache("get", f"{name}b") == value
    assert json.loads(cache("get", f"{name}a", "--json"))["encoding"] == "base64"
    assert len(cache("get-many", *[f"{name}a"] * 3).splitlines()) == 3
    cache("delete", "--prefix", name)


def test_bad_arguments_send_nothing(gateway: Gateway) -> None:
    sent: list[object] = []
    gateway.intercept = sent.append
    for words in [
        "cache set a b c",
        "cache set a b --file /dev/null",
        "cache set a --file /dev/zero",
        "cache set a --file /",
        "cache delete",
        "cache delete --prefix=",
        "cache delete a --prefix b",
        "cache delete --prefix a --prefix b",
        "cache delete --prefix a --if-version 1",
        "cache delete a b --if-version 1",
        "cache touch a --evictable",
        "cache watch",
        "register delete --prefix a",
        "register set a b --ttl 1s",
    ]:
        parley(gateway.url, *words.split(), code=2)
    parley(gateway.url, "cache", "delete", "a", "", code=2)
    good = '{"key": "a", "data": 1}\n\n'
    large = json.dumps({"key": "b", "data": "x" * (1 << 20)})
    for bad in ['{"key": "b"}', '{"key": "", "data": 1}', '{"key": "b", "data": 1', "[]", large]:
        assert "line 3 " in parley(gateway.url, "cache", "set-many", given=good + bad, code=2)
    assert not sent


def test_many_values(cluster: Cluster, name: str) -> None:
    def cache(*words: str, given: str = "", code: int = 0) -> str:
        return parley(cluster.nodes, "cache", *words, given=given, code=code)

    keys = [f"{name}/{number:04} +&" for number in range(1100)]
    entries = [{"key": key, "data": "x" * (400_000 if key in keys[:3] else 1)} for key in keys]
    entries.append({"key": keys[0], "data": "/wA=", "encoding": "base64"})
    cache("set-many", "--ttl", "2h", "--evictable", given="\n".join(map(json.dumps, entries)))
    output = cache("get-many", name, *keys)
    assert [each["key"] for each in lines(output)] == keys
    assert cluster.call("GET", f"/cache/{name}%2F0000%20%2B%26") == b"\xff\x00"
    assert len(cache("list", "--prefix", f"{name}/000").splitlines()) == 1 + 10
    assert cache("delete", *keys[:300], keys[0]) == ""
    assert cache("delete", *keys[299:301], code=1) == f"parley: {keys[299]} has no value."
    cache("delete", "--prefix", name)
    assert cache("get-many", *keys) == ""

    cache("set-many", "--ttl", "2d", given="\n".join(output.splitlines()[:2]))
    for old, new in zip(lines(output)[:2], lines(cache("get-many", *keys)), strict=True):
        assert new["ttl"] > 86_400
        assert new | {"version": 0, "ttl": 0} == old | {"version": 0, "ttl": 0}
    assert "colour" in cache("set-many", given='{"key": "a", "data": 1, "colour": 2}', code=1)


def test_a_lost_response_does_not_hide_what_a_deletion_found(cluster: Cluster, name: str) -> None:
    for key in "ab":
        cluster.call("POST", f"/cache/{name}{key}", {"data": 1})
    cluster.call("PUT", f"/registers/{name}", {"value": "a"})
    with Proxy(*cluster.urls) as proxy:
        proxy.lose(b"data deleted")
        parley(proxy.url, "cache", "delete", f"{name}a", f"{name}b")
        proxy.lose(name.encode())
        parley(proxy.url, "register", "delete", name)
        assert proxy.lost == 2


@pytest.mark.parametrize("kind", ["application/json", "application/octet-stream"])
def test_a_foreign_response_is_not_taken_for_an_answer(gateway: Gateway, kind: str) -> None:
    gateway.intercept = lambda _: page(200, '{"status": "ok"}', kind)
    for words in ["get a", "get-many a", "list", "delete --prefix a", "watch a"]:
        parley(gateway.url, "cache", *words.split(), "--timeout", "300ms", code=3)


def test_registers(cluster: Cluster, name: str) -> None:
    def register(*words: str, given: str = "", code: int = 0) -> str:
        return parley(cluster.nodes, "register", *words, given=given, code=code)

    register("set", name, "1.10", "--if-version", "0")
    register("set", name, "lost", "--if-version", "0", code=1)
    register("set", f"{name}/b", "-", given='{"a": 1}\n')
    assert register("get", f"{name}/b") == '{"a": 1}'
    version = str(json.loads(register("get", name, "--json"))["version"])
    rows = [row.split() for row in register("list", "--prefix", name).splitlines()]
    assert (len(rows), rows[1]) == (3, [name, version, "1.10"])
    register("delete", name, "--if-version", f"{version}0", code=1)
    register("delete", name, "--if-version", version)
    for action in ["get", "delete"]:
        assert "does not exist" in register(action, name, code=1)


@pytest.mark.parametrize("command", ["cache", "register"])
def test_a_watch_prints_each_change_once(cluster: Cluster, name: str, command: str) -> None:
    # Swift's strings are equal if they differ only in normalization.
    first, second = f"{name}e\u0301", f"{name}\u00e9"
    parley(cluster.nodes, command, "set", first, "old")
    with (
        running(cluster.nodes, command, "watch", "--prefix", name, "--timeout", "2s") as prefix,
        running(cluster.nodes, command, "watch", second) as key,
    ):
        assert (next_line(prefix), next_line(key)) == ((first, "old"), (second, None))
        for words, value in [(["set", second, "a"], "a"), (["delete", second], None)] * 2:
            parley(cluster.nodes, command, *words)
            assert next_line(prefix) == next_line(key) == (second, value)


def test_a_watch_outlasts_a_hung_node_and_an_outage(own_cluster: Cluster) -> None:
    nodes = own_cluster.nodes
    parley(nodes, "cache", "set", "a", "1")
    with running(nodes, "cache", "watch", "--prefix", "a", "--timeout", "2s") as watch:
        assert next_line(watch) == ("a", 1)
        own_cluster.pause(1)
        parley(own_cluster.url(2), "cache", "set", "a", "2", "--timeout", "1m")
        assert next_line(watch) == ("a", 2)
        for node in NODES:
            own_cluster.kill(node)
        assert watch.stderr and "still trying" in watch.stderr.readline()
        own_cluster.start(*NODES)
        parley(nodes, "cache", "delete", "--prefix", "a", "--timeout", "1m")
        assert next_line(watch) == ("a", None)


def test_a_watch_ends_without_permission(closed_cluster: Cluster) -> None:
    token = closed_cluster.token("--read", "register:a")
    words = ["register", "watch", "--prefix", "a"]
    assert "register*:a" in parley(closed_cluster.nodes, *words, code=1, PARLEY_ACCESS=token)
