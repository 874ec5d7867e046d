"""The small operations of the cache over HTTP: lifetimes, conditions, bytes and many keys."""

import base64
import json

import pytest
from test_calls import Slot
from values import BYTES, MIB, User, operation

from cluster import NODES, Cluster, until

#: A byte order mark and line ends, which a reader of text would change, and every byte.
BINARY = b"\xef\xbb\xbf\r\n" + bytes(range(256)) + b"\n"
ENCODED = base64.b64encode(BINARY).decode()
MAX_TTL = 3660 * 86_400


@pytest.fixture
def user(cluster: Cluster) -> User:
    return User(cluster)


@pytest.fixture
def path(name: str) -> str:
    return f"/cache/{name}"


# Lifetimes


def test_a_touch_changes_only_the_lifetime(user: User, path: str) -> None:
    user(f"PATCH {path}?ttl=60", status=404)
    version = user(f"POST {path}?evictable=true", {"data": [1]})["version"]
    assert "ttl" not in user(f"GET {path}")
    assert user(f"PATCH {path}?ttl=7200")["version"] == version
    for node in NODES:
        value = User(user.cluster, node)(f"GET {path}")
        assert (value["data"], value["version"], value["evictable"]) == ([1], version, True)
        assert 3600 < value["ttl"] <= 7200
    user(f"PATCH {path}")
    assert "ttl" not in user(f"GET {path}")
    user(f"PATCH {path}?ttl=0.1")
    until(lambda: user.request(f"GET {path}").status == 404, "the value to expire")
    user(f"PATCH {path}?ttl=60", status=404)


def test_a_touch_refuses_what_it_would_ignore(user: User, path: str) -> None:
    user(f"POST {path}?ttl=7200", {"data": 1})
    for query in ["ttl=", "ttl=0", "ttl=-1", "ttl=0.05", f"ttl={MAX_TTL + 1}", "tll=5"]:
        user(f"PATCH {path}?{query}", status=400)
    user(f"PATCH {path}", status=400, If_Match='"1"')
    assert user(f"GET {path}")["ttl"] > 3600
    user(f"PATCH {path}?ttl={MAX_TTL}")
    assert user(f"GET {path}")["ttl"] > MAX_TTL - 3600


def test_a_touch_reads_its_body(user: User, path: str) -> None:
    user(f"POST {path}?ttl=7200", {"data": 1})
    user(f"PATCH {path}", {"ttl": 90_000})
    user(f"PATCH {path}", {"data": 2}, status=400)
    assert user(f"GET {path}")["ttl"] > 86_400


def test_a_write_keeps_a_lifetime_only_on_request(user: User, path: str) -> None:
    user(f"POST {path}?keep_ttl=true&ttl=7200", {"data": 1})
    user(f"POST {path}?keep_ttl=true&ttl=60", {"data": 2})
    user(f"PUT {path}?keep_ttl=true", b"3")
    assert float(user.request(f"GET {path}").headers["Parley-TTL"]) > 3600
    user(f"POST {path}", {"data": 4})
    user(f"POST {path}?keep_ttl=true", {"data": 5})
    assert "ttl" not in user(f"GET {path}")


# Conditions


def test_if_exists_creates_nothing(user: User, path: str) -> None:
    writes = [
        (f"POST {path}?if_exists=true", {"data": 1}),
        (f"POST {path}/increment?if_exists=true", None),
        (f"PUT {path}?if_exists=true", b"1"),
    ]
    for line, body in writes:
        user(line, body, status=412)
    user(f"DELETE {path}", status=404)
    user(f"POST {path}", {"data": None})
    for line, body in writes:
        user(line, body)
    user(f"DELETE {path}")


def test_an_increment_keeps_a_value_evictable_and_a_write_does_not(user: User, path: str) -> None:
    user(f"POST {path}?evictable=true", {"data": 1})
    assert user(f"POST {path}/increment")["data"] == 2
    assert user(f"GET {path}")["evictable"] is True
    user(f"POST {path}", {"data": 3})
    assert "evictable" not in user(f"GET {path}")


# Bytes


@pytest.mark.parametrize("value", [BINARY, b"", b"7", b'{"data": 1}'], ids=len)
def test_bytes_come_back_as_they_were_sent(user: User, path: str, value: bytes) -> None:
    version = user(f"PUT {path}", value)["version"]
    for node, query in [(1, ""), (2, ""), (3, "?load=true"), (3, "?consistency=stale")]:
        status, headers, body = User(user.cluster, node).request(f"GET {path}{query}")
        assert (status, body, headers["Content-Type"]) == (200, value, BYTES)
        assert (headers["ETag"], headers["Parley-TTL"]) == (f'"{version}"', None)
        assert ("Age" in headers) == ("stale" in query)
    user(f"POST {path}/increment", status=409)


def test_bytes_are_base64_wherever_the_response_is_json(user: User, name: str, path: str) -> None:
    user(f"POST {path}", {"data": ENCODED, "encoding": "base64"})
    assert user(f"GET {path}", Accept="*/*") == BINARY
    for value in [
        user(f"GET {path}", Accept="application/json"),
        user(f"GET {path}", Accept="text/plain, Application/JSON; q=0.9"),
        user(f"GET {path}?consistency=stale", Accept="application/json"),
        user(f"GET {path}?index=0", Accept="application/json"),
        user("POST /cache", {"keys": [name]})["values"][0],
        user.bulk([operation(f"GET {path}")])[0]["body"],
    ]:
        assert (value["data"], value["encoding"]) == (ENCODED, "base64")


def test_bytes_can_be_read_and_written_conditionally(user: User, path: str) -> None:
    tag = user.request(f"PUT {path}?ttl=7200", BINARY, If_None_Match="*").headers["ETag"]
    status, headers, body = user.request(f"HEAD {path}")
    assert (status, body, headers["ETag"]) == (200, b"", tag)
    assert (headers["Content-Type"], headers["Content-Length"]) == (BYTES, str(len(BINARY)))
    assert float(headers["Parley-TTL"]) > 3600
    assert user(f"GET {path}", status=304, If_None_Match=tag) == b""
    user(f"PUT {path}", b"lost", status=412, If_None_Match="*")
    user(f"PUT {path}", b"new", If_Match=tag)
    user(f"PUT {path}", b"lost", status=412, If_Match=tag)
    user(f"GET {path}", status=412, If_Match=tag)
    assert user(f"GET {path}", If_None_Match=tag) == b"new"


def test_malformed_bytes_are_refused(user: User, path: str) -> None:
    for kind in ["application/json", "application/x-www-form-urlencoded", "text/plain"]:
        user(f"PUT {path}", b'{"data": 1}', status=415, Content_Type=kind)
    for data in ["not Base64", "YWJjZ", "YQ==YQ==", "é", 1234, None, ["YQ=="]]:
        user(f"POST {path}", {"data": data, "encoding": "base64"}, status=400)
    user(f"POST {path}", {"data": "61", "encoding": "hex"}, status=400)
    assert user.bulk([operation(f"PUT {path}", {"data": 1})])[0]["status"] in (400, 415)
    batch = {"operations": [operation(f"PUT {path}", {"data": 1})]}
    assert user.request("POST /batch", batch).status in (400, 415)
    user(f"GET {path}", status=404)


# A response that is sent back


@pytest.mark.parametrize("body", [{"data": {"a": 1}}, {"data": ENCODED, "encoding": "base64"}])
def test_a_read_can_be_sent_back_as_a_write(user: User, path: str, body: object) -> None:
    def read() -> dict[str, object]:
        return dict(user(f"GET {path}", Accept="application/json"))

    user(f"POST {path}?ttl=7200&evictable=true", body)
    first = read()
    for query, low, high in [("", 3600, 7200), ("?ttl=90000", 86_400, 90_000)]:
        user(f"POST {path}{query}", read())
        again = read()
        assert isinstance(again["ttl"], float | int) and low < again["ttl"] <= high
        for member in ["data", "encoding", "evictable"]:
            assert again.get(member) == first.get(member)
    user(f"POST {path}", first, status=412)
    user(f"POST {path}?ttl=60", {"data": 1, "ttl": 61}, status=400)


# Many values


def test_many_values_come_in_the_order_of_the_request(user: User, name: str) -> None:
    keys = [f"{name}/{each}" for each in ["b", "none", "a ?&é", "b"]]
    user.fill("cache", [keys[0], keys[2]], "x")
    for node in NODES:
        found = User(user.cluster, node)("POST /cache", {"keys": keys})
        assert [each["key"] for each in found["values"]] == [keys[0], keys[2], keys[0]]
        assert found["unread"] == []
    user("POST /cache?consistency=stale", {"keys": keys}, status=400)
    inner = user.bulk([operation("POST /cache", {"keys": keys}), operation(f"GET /cache/{name}")])
    assert (len(inner[0]["body"]["values"]), inner[1]["status"]) == (3, 404)


def test_many_values_of_bytes_follow_the_json_on_request(user: User, name: str) -> None:
    first, text, missing, empty, last = keys = [f"{name}{number}" for number in range(5)]
    for key, value in (first, BINARY), (empty, b""), (last, b"\nlast"):
        user(f"PUT /cache/{key}", value)
    user(f"POST /cache/{text}", b'{"data": [\n"a\\nb"\n]}', Content_Type="application/json")
    for node in NODES:
        reply = User(user.cluster, node).request("POST /cache", {"keys": keys}, Accept=BYTES)
        assert (reply.status, reply.headers["Content-Type"]) == (200, BYTES)
        line, _, appended = reply.body.partition(b"\n")
        found = json.loads(line)
        assert [(each["key"], each["data"], each.get("encoding")) for each in found["values"]] == [
            (first, len(BINARY), "appended"),
            (text, ["a\nb"], None),
            (empty, 0, "appended"),
            (last, 5, "appended"),
        ]
        assert (found["unread"], appended) == ([], BINARY + b"\nlast")
    assert user("POST /cache", {"keys": [missing]}, Accept=BYTES) == b'{"values":[],"unread":[]}\n'
    assert user("POST /cache", {"keys": []}, status=400, Accept=BYTES)["status"] == 400


def test_a_read_has_one_to_a_thousand_valid_keys(user: User, name: str) -> None:
    keys = [f"{name}{number}" for number in range(1001)]
    assert user("POST /cache", {"keys": keys[:1000]}) == {"values": [], "unread": []}
    for bad in [keys, [], [""], [name, ""], [name, "k" * 256], [name, None], [[name]], {}]:
        user("POST /cache", {"keys": bad}, status=400)
    # This is a write whose key is an unset variable.
    for target in ["/cache", "/cache/"]:
        user(f"POST {target}", {"data": 1}, status=400)


@pytest.mark.long
def test_large_values_are_read_in_several_requests(user: User, name: str) -> None:
    keys = [f"{name}{number}" for number in range(4)]
    value = bytes(range(256)) * (MIB // 256)
    for key in keys[:3]:
        user(f"PUT /cache/{key}", value, Idempotency_Key=key)
    too_large = {"Content_Length": str(MIB + 1), "Expect": "100-continue"}
    assert user.request(f"PUT /cache/{keys[3]}", b"", **too_large).status == 413
    assert User(user.cluster, 2)(f"GET /cache/{keys[0]}") == value
    first = user("POST /cache", {"keys": keys})
    assert (len(first["values"]), first["unread"]) == (2, keys[2:])
    rest = user("POST /cache", {"keys": first["unread"]})
    assert [base64.b64decode(each["data"]) for each in rest["values"]] == [value]
    assert rest["unread"] == []
    user(f"DELETE /cache?prefix={name}")


def test_a_failed_batch_undoes_the_new_operations(user: User, name: str, path: str) -> None:
    user(f"POST {path}a?ttl=7200", {"data": 1})
    user(f"POST {path}b?evictable=true", {"data": 2})
    user(f"PUT /registers/{name}", {"value": "kept"})
    changes = [
        operation(f"PATCH {path}a"),
        operation(f"DELETE /cache?prefix={name}b"),
        operation(f"POST {path}c?evictable=true", {"data": ENCODED, "encoding": "base64"}),
        operation(f"DELETE /registers/{name}"),
    ]
    for failing in [
        operation(f"POST {path}b?if_exists=true", {"data": 1}),
        operation(f"POST {path}b/increment?if_exists=true"),
        operation(f"PATCH {path}b?ttl=60"),
        operation(f"DELETE /registers/{name}"),
    ]:
        problem = user("POST /batch", {"operations": [*changes, failing]}, status=409)
        assert problem["operation"] == len(changes)
        assert user.keys("cache", name) == [f"{name}a", f"{name}b"]
        assert "ttl" in user(f"GET {path}a")
        assert user(f"GET /registers/{name}")["value"] == "kept"
    user("POST /batch", {"operations": changes})
    assert user.keys("cache", name) == [f"{name}a", f"{name}c"]
    assert user(f"GET {path}c") == BINARY


def test_a_bulk_tells_which_deletions_found_a_value(user: User, name: str, path: str) -> None:
    user.fill("cache", [f"{name}a", f"{name}c"])
    responses = user.bulk([operation(f"DELETE {path}{each}") for each in "abc"])
    assert [each["status"] for each in responses] == [200, 404, 200]


@pytest.mark.parametrize("is_call", [False, True], ids=["key", "call"])
def test_a_repeated_change_is_not_made_again(
    user: User, name: str, path: str, is_call: bool
) -> None:
    slot = Slot(user.cluster)
    changes = [
        (f"PUT {path}", BINARY),
        (f"PATCH {path}?ttl=60", None),
        (f"DELETE /cache?prefix={name}", None),
        (f"DELETE /registers/{name}", None),
    ]
    user(f"PUT /registers/{name}", {"value": "old"})
    for number, (line, body) in enumerate(changes, 1):
        key = slot.key(number) if is_call else f"{name}-{number}"
        first = user(line, body, Idempotency_Key=key)
        user(f"POST {path}", {"data": "later"})
        user(f"PUT /registers/{name}", {"value": "later"})
        assert User(user.cluster, 2)(line, body, Idempotency_Key=key) == first
        value = user(f"GET {path}")
        assert (value["data"], value.get("ttl")) == ("later", None)
        assert user(f"GET /registers/{name}")["value"] == "later"
