"""Lists and deletions by prefix over HTTP, the deletion of registers, and tokens for a prefix."""

import contextlib
import http.client
import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from values import User, encoded, items, operation

from cluster import NODES, Cluster

ROOTS = ["cache", "registers"]


@pytest.fixture
def user(cluster: Cluster) -> User:
    return User(cluster)


@pytest.mark.parametrize("root", ROOTS)
def test_a_prefix_is_compared_byte_for_byte(user: User, name: str, root: str) -> None:
    endings = ["", "e", "e\u0301", "\u00e9", "\u00e9a", "\u00ea", "E", "*", "%", "a+b", "a b/c"]
    endings += ["\uffff", "\U0001f469", "\U0001f469\u200d\U0001f4bb"]
    keys = sorted(name + each for each in endings)
    user.fill(root, [name[:-1], *keys])
    for prefix in keys:
        assert user.keys(root, prefix) == [key for key in keys if key.startswith(prefix)]
    if root == "cache":
        for prefix in [f"{name}e", f"{name}*", f"{name}\U0001f469", name]:
            user(f"DELETE /cache?prefix={encoded(prefix)}")
            keys = [key for key in keys if not key.startswith(prefix)]
            assert user.keys(root, name) == keys
        user(f"GET /cache/{name[:-1]}")


def test_a_deletion_needs_a_clear_prefix(user: User, name: str) -> None:
    user(f"POST /cache/{name}", {"data": 1})
    for target in ["", "/", "?prefix=", "?prefix", f"?prefx={name}", f"?prefix={name}&prefix=b"]:
        user(f"DELETE /cache{target}", status=400)
    user(f"DELETE /cache?prefix={name}%C3", status=400)
    user(f"DELETE /cache/{name}?prefix={name}", status=400)
    user(f"DELETE /cache?prefix={name}", status=400, If_Match='"1"')
    assert user.request(f"DELETE /registers?prefix={name}").status in (404, 405)
    user(f"GET /cache/{name}")


def test_a_deleted_prefix_is_gone_at_once_for_every_operation(user: User, name: str) -> None:
    keys = [f"{name}{each}" for each in "abcd"]
    for node in NODES:
        reader = User(user.cluster, node)
        version = user(f"POST /cache/{keys[0]}?ttl=7200", {"data": 7})["version"]
        assert reader(f"GET /cache/{keys[0]}")["version"] == version
        user(f"DELETE /cache?prefix={name}")
        reader(f"GET /cache/{keys[0]}", status=404)
    user.fill("cache", keys, "not a number")
    user(f"PATCH /cache/{keys[1]}?ttl=7200")
    # In one batch, the later operations meet values that are only hidden.
    operations = [
        operation(f"DELETE /cache?prefix={name}"),
        operation(f"POST /cache/{keys[0]}/increment"),
        operation(f"POST /cache/{keys[1]}?keep_ttl=true", {"data": 2}),
        operation(f"POST /cache/{keys[2]}", {"data": 3}, if_match=0),
    ]
    user("POST /batch", {"operations": operations})
    values = user("POST /cache", {"keys": keys})["values"]
    assert [(each["data"], each.get("ttl")) for each in values] == [(1, None), (2, None), (3, None)]


def test_a_deleted_prefix_keeps_a_running_load_from_storing(user: User, name: str) -> None:
    def miss(key: str) -> str:
        version = user(f"GET /cache/{key}?load=true", status=404)["miss_version"]
        return f"/cache/{key}?miss_version={version}&evictable=true"

    inside, outside = miss(f"{name}:a"), miss(f"{name}-a")
    User(user.cluster, 2)(f"DELETE /cache?prefix={name}:")
    user(f"POST {inside}", {"data": "old"}, status=412)
    user(f"PUT {inside}", b"old", status=412)
    user(f"PUT {outside}", b"good")
    user(f"PUT {miss(f'{name}:a')}", b"new")
    assert user(f"GET /cache/{name}:a") == b"new"


def test_a_register_that_is_created_again_has_a_higher_version(user: User, name: str) -> None:
    path, versions = f"/registers/{name}", [0]
    for _ in range(3):
        versions.append(user(f"PUT {path}", {"value": "a"}, If_None_Match="*")["version"])
        versions.append(user(f"PUT {path}", {"value": "b"})["version"])
        user(f"DELETE {path}", status=412, If_Match=f'"{versions[-2]}"')
        user(f"DELETE {path}", If_Match=f'"{versions[-1]}"')
        user(f"DELETE {path}", status=404)
        user(f"PUT {path}", {"value": "c"}, status=412, If_Match=f'"{versions[-1]}"')
        assert user(f"GET /registers?prefix={name}") == {"registers": [], "next": None, "index": 0}
    assert versions == sorted(set(versions))


@pytest.mark.long
@pytest.mark.parametrize("root", ROOTS)
def test_a_page_and_a_watch_have_ten_thousand_keys(own_cluster: Cluster, root: str) -> None:
    user = User(own_cluster)
    keys = [f"k{number:05}" for number in range(10_001)]
    user.fill(root, ["j", "l", *keys[:-1]])
    page = user(f"GET /{root}?prefix=k&index=0")
    assert (len(items(page)), page["next"]) == (10_000, None)
    with ThreadPoolExecutor() as pool:
        watch = pool.submit(user.request, f"GET /{root}?prefix=k&index={page['index']}")
        user.await_waits(1)
        user.fill(root, keys[-1:])
        assert watch.result().status == 409
    user(f"GET /{root}?prefix=k&index=0", status=409)
    assert "index" not in user(f"GET /{root}?prefix=k")
    assert user.keys(root, "k") == keys
    assert len(items(user(f"GET /{root}"))) == 100
    if root == "cache":
        user("DELETE /cache?prefix=k")
        # The values are still being freed, which must not show.
        assert items(user("GET /cache?prefix=k&index=1")) == []
        user("POST /cache/k09999", {"data": "new"})
        assert user.keys(root, "") == ["j", "k09999", "l"]
        for node in NODES:
            own_cluster.kill(node)
        own_cluster.start(*NODES)
        assert user.keys(root, "") == ["j", "k09999", "l"]


@pytest.mark.long
def test_a_page_of_registers_ends_after_two_mebibytes(user: User, name: str) -> None:
    keys = [f"{name}{number:02}" for number in range(40)]
    user.fill("registers", keys, "x" * 60_000)
    assert len(items(user(f"GET /registers?prefix={name}"))) == 35
    assert user.keys("registers", name) == keys
    user(f"GET /registers?prefix={name}&index=0", status=409)
    user.bulk([operation(f"DELETE /registers/{key}") for key in keys])


# Tokens


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("prefixes"), ACCESS="closed") as cluster:
        for root in ROOTS:
            User(cluster).fill(root, ["secret", "shop", "shop:a", "shop:b", "shop;secret"])
        yield cluster


def holder(cluster: Cluster, *rights: str) -> User:
    return User(cluster, 2, cluster.token(*rights))


@pytest.mark.long
@pytest.mark.parametrize("root", ROOTS)
def test_a_token_lists_only_its_prefix(closed: Cluster, root: str) -> None:
    kind = root.removesuffix("s")
    shop = holder(closed, "--read", f"{kind}*:shop:")
    for query in [
        "",
        "&after=a",
        "&after=shop:b",
        "&after=shop;",
        "&consistency=stale",
        "&index=1",
    ]:
        page = shop(f"GET /{root}?prefix=shop:{query}")
        assert page["next"] is None
        assert {each["key"] for each in items(page)} <= {"shop:a", "shop:b"}
    assert shop.keys(root, "shop:a") == ["shop:a"]
    for query in ["", "prefix=", "prefix=shop", "after=shop:", "prefix=s&after=shop:"]:
        for more in ["", "&consistency=stale"]:
            shop(f"GET /{root}?{query}{more}", status=403)
        assert shop.bulk([operation(f"GET /{root}?{query}")])[0]["status"] == 403
    shop(f"GET /{root}?prefix=shop&index=0", status=403)
    shop(f"GET /{root}/secret?index=0", status=403)
    shop(f"DELETE /{root}/shop:a", status=403)
    holder(closed, "--write", f"{kind}:shop")(f"GET /{root}?prefix=shop", status=403)
    [other] = set(ROOTS) - {root}
    shop(f"GET /{other}?prefix=shop:", status=403)


@pytest.mark.long
def test_every_key_of_a_read_needs_permission(closed: Cluster) -> None:
    shop = holder(closed, "--read", "cache*:shop:", "--read", "cache:shop")
    assert len(shop("POST /cache", {"keys": ["shop:a", "shop", "shop:none"]})["values"]) == 2
    for keys in [["secret", "shop:a"], ["shop:a", "secret"], ["shop:a"] * 999 + ["none"]]:
        shop("POST /cache", {"keys": keys}, status=403)
        assert shop.bulk([operation("POST /cache", {"keys": keys})])[0]["status"] == 403


@pytest.mark.long
def test_a_token_deletes_only_its_prefix(closed: Cluster) -> None:
    admin = User(closed)
    admin.fill("cache", ["tmp", "tmp:a", "tmp:b"])
    for rights in [("--read", "cache*:"), ("--write", "cache:tmp"), ("--write", "cache*:tmp:")]:
        user, deletion = holder(closed, *rights), "DELETE /cache?prefix=tmp"
        detail = user(deletion, status=403)["detail"]
        assert ("read-only" if "--read" in rights else "write cache*:tmp`") in detail
        user(deletion, status=403, Idempotency_Key="a")
        user("POST /batch", {"operations": [operation(deletion)]}, status=403)
        assert user.bulk([operation(deletion)])[0]["status"] == 403
    reader = holder(closed, "--read", "cache*:")
    reader("PATCH /cache/tmp?ttl=1", status=403)
    reader("PUT /cache/tmp", b"", status=403)
    assert admin.keys("cache", "tmp") == ["tmp", "tmp:a", "tmp:b"]
    holder(closed, "--write", "cache*:tmp:")("DELETE /cache?prefix=tmp:")
    assert admin.keys("cache", "tmp") == ["tmp"]


@pytest.mark.long
@pytest.mark.parametrize("setting", ["RATE_LIMIT", "CALLER_RATE_LIMIT"])
def test_a_read_of_many_keys_counts_as_one_request(tmp_path: Path, setting: str) -> None:
    limits = {"CALLER_RATE_LIMIT": "0", "RATE_BURST": "50", setting: "50"}
    with (
        Cluster(tmp_path, ACCESS="closed", **limits) as nodes,
        contextlib.closing(http.client.HTTPConnection("127.0.0.1", nodes.port(1))) as connection,
    ):
        headers = {"Authorization": f"Bearer {nodes.token('--user', 'ann', '--read', 'cache*:')}"}

        def post(path: str, body: object) -> tuple[int, bytes]:
            connection.request("POST", path, json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

        keys = [f"k{number}" for number in range(250)]
        assert 429 not in [post("/cache", {"keys": keys})[0] for _ in range(10)]
        bulk = {"operations": [operation(f"GET /cache/{key}") for key in keys]}
        assert any(b"RATE_LIMITED" in post("/bulk", bulk)[1] for _ in range(10))
