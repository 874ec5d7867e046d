"""A restriction in a token, a WebSocket message or a command line is honored or refused."""

import base64
import hmac
import json
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import connect

from cluster import PROGRAMS, Cluster, served

KEY = "5a" * 32
ROOM = '"room_id":"00000000-0000-4000-8000-000000000000"'
CREATION = '"room_name":"NAME","creator_id":"ann"'
REGISTER = '"key":"NAME","value":"v"'


def parley(line: str, **variables: str) -> tuple[int, str]:
    command = [str(PROGRAMS / "parley"), *shlex.split(line)]
    result = subprocess.run(
        command, env={"CLUSTER_KEY": KEY, **variables}, capture_output=True, text=True, check=False
    )
    return result.returncode, (result.stdout + result.stderr).strip()


def ask(cluster: Cluster, kind: str, rest: str, name: str) -> Any:
    """The data of the reply. The message is a string, so that it can repeat a field."""
    with connect(cluster.url(1).replace("http", "ws"), proxy=None) as chat:

        def send() -> tuple[int, Any]:
            chat.send(f'{{"type":"{kind}",{rest}}}'.replace("NAME", name))
            data = json.loads(chat.recv(60))["data"]
            return 503 if data.get("error_code") == "UNAVAILABLE" else 200, data

        return served(kind, send)[1]


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def shown(claims: str) -> tuple[int, str]:
    """What a backend's token with these further claims allows."""
    payload = '{"iss":"web","exp":9000000000,' + claims + "}"
    signed = encoded(b'{"alg":"HS256"}') + "." + encoded(payload.encode())
    signature = hmac.digest(parley("access key web")[1].encode(), signed.encode(), "sha256")
    return parley(f"access show {signed}.{encoded(signature)}")


@pytest.mark.parametrize("claim", ["max_upload_size", "maxUploadSize", "MAX-UPLOAD-SIZE"])
def test_the_smallest_upload_size_wins_in_any_spelling(claim: str) -> None:
    for claims in f'"max_upload_size":1e7,"{claim}":5', f'"{claim}":"5","max_upload_size":9':
        assert "uploads of up to 5 bytes" in shown(claims)[1]
    for value in '"10M"', "-1", "true", '""', '"nan"':
        assert f"`{claim}` must be a number of bytes" in shown(f'"{claim}":{value}')[1]


@pytest.mark.parametrize("claim", ["read_only", "readOnly", "read-only", "READ_ONLY", "readonly"])
def test_read_only_wins_in_any_spelling_and_order(claim: str) -> None:
    for claims in f'"read_only":false,"{claim}":true', f'"{claim}":"true","read_only":false':
        assert shown(claims)[1].endswith("  read-only")
    assert f"`{claim}` must be true or false" in shown(f'"read_only":true,"{claim}":[]')[1]


@pytest.mark.parametrize("claim", ["no_send", "noSend", "NO-SEND"])
def test_no_send_wins_in_any_spelling(claim: str) -> None:
    assert "no sending" in shown(f'"{claim}":"true","no_send":false')[1]
    assert f"`{claim}` must be true or false" in shown(f'"{claim}":[]')[1]


@pytest.mark.parametrize(
    ("claims", "cause"),
    [
        ('"EXP":5', "expired"),
        ('"exp":5', "expired"),
        ('"Exp":"soon"', "`Exp` must be in seconds"),
        ('"nbf":1,"NBF":8000000000', "valid from"),
        ('"Aud":"shop"', "`Aud` must be `parley`"),
        ('"aud":"parley","aud":"shop"', "another service"),
        ('"Sub":"ann"', "spelled `sub`"),
        ('"sub":"ann","sub":"ben"', "only once"),
        ('"write":["*"],"write":[]', "only once"),
    ],
)
def test_other_claims_restrict_in_any_spelling(claims: str, cause: str) -> None:
    code, text = shown(claims)
    assert code == 1 and cause in text


def test_another_spelling_grants_nothing() -> None:
    others = '"Write":["*"],"READ":"*","EXP":9900000000,"SUB":"ben","readOnly":0,"Nbf":null'
    assert shown(f'{others},"sub":"ann","sub":"ann","x":1,"x":2') == shown('"sub":"ann"')


def test_a_key_set_with_misspelled_settings_is_refused(tmp_path: Path) -> None:
    key = {"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}
    (tmp_path / "keys").write_text(json.dumps({"Rules": [{"read": "*"}], "keys": [key]}))
    assert 'no field "Rules"' in parley("access show x", ACCESS_ISSUERS=f"a={tmp_path}/keys")[1]


def test_a_new_room_has_its_roles(cluster: Cluster, name: str) -> None:
    roles = '"Roles":{"ben":"editor","ben":"reader","ann":"poster"}'
    room = ask(
        cluster,
        "create_room",
        f'"data":{{{CREATION},"private":true,"users":["cat"],{roles}}}',
        name,
    )
    assert room["role"] == "poster"
    path = f"/rooms/{room['room_id']}"
    listed = cluster.call("GET", f"{path}/users")
    assert listed["users"] == ["ann", "ben", "cat"]
    assert listed["roles"] == {"ann": "poster", "ben": "reader"}
    assert (
        cluster.request("POST", f"{path}/messages", {"username": "ben", "content": "a"})[0] == 403
    )


def test_roles_and_users_share_a_limit(cluster: Cluster, name: str) -> None:
    roles = json.dumps(dict.fromkeys(map(str, range(1000)), "reader"))
    fields = f'"data":{{{CREATION},"private":true,"roles":{roles},"users":'
    assert "1001 names" in ask(cluster, "create_room", fields + '["ann"]}', name)["message"]
    assert ask(cluster, "create_room", fields + '["7"]}', name)["private"]


@pytest.mark.parametrize(
    ("kind", "data", "envelope", "cause"),
    [
        ("create_room", CREATION + ',"roles":{"b":"reader"}', "", 'roles needs "private"'),
        ("create_room", CREATION + ',"private":true,"roles":["b"]', "", 'roles is ["b"]'),
        ("create_room", CREATION + ',"private":true,"roles":{"b":null}', "", "null for b"),
        ("create_room", CREATION + ',"private":true,"roles":{"":"reader"}', "", "roles has a"),
        ("create_room", CREATION + ',"private":"yes"', "", '"yes", but must be true or false'),
        ("create_room", CREATION + ',"readonly":true', "", "readonly is not a field"),
        ("create_room", CREATION, ',"roles":{"b":"reader"}', "roles is beside data"),
        ("create_room", CREATION, ',"users":["b"]', "users is beside data"),
        ("create_room", CREATION, ',"data":{"private":true}', "data is there twice"),
        ("register_set", REGISTER, ',"expectedVersion":7', "not a field of register_set"),
        ("register_set", REGISTER + ',"expectedversion":7', "", "which has key, value"),
        ("register_set", REGISTER, ',"type":"register_cas"', "type is there twice"),
        ("register_set", REGISTER, ',"session_id":1,"request":1', "request is beside data"),
        ("register_cas", REGISTER + ',"expected_version":0', ',"expected_version":7', "also 0"),
        ("get_history", ROOM + ',"limit":201', "", "limit is 201, but must be from 1 to 200"),
        ("delete_message", ROOM + ',"sequence_number":1', ',"epoch":1', "epoch is beside data"),
        ("signal", ROOM + ',"username":"a","name":"n"', ',"toUser":"b"', "not both"),
    ],
)
def test_a_message_is_refused_with_the_cause(
    cluster: Cluster, name: str, kind: str, data: str, envelope: str, cause: str
) -> None:
    reply = ask(cluster, kind, f'"data":{{{data}}}{envelope}', name)
    assert reply["error_code"] == "INVALID_REQUEST"
    assert cause in (reply.get("detail") or reply["message"])


def test_a_list_keeps_its_user(cluster: Cluster, name: str) -> None:
    ask(cluster, "create_room", CREATION + ',"private":true,"users":["ann"]', name)
    for user, count in ("ann", 1), ("eve", 0):
        rest = f'"data":{{"name":"NAME"}},"userName":"{user}"'
        assert len(ask(cluster, "discover_rooms", rest, name)["rooms"]) == count
    for rest in '"data":[{"username":"eve"}]', '"data":"username=eve"':
        assert "must be an object" in ask(cluster, "discover_rooms", rest, name)["detail"]
    assert "also" in ask(cluster, "list_rooms", '"username":"a","username":"b"', name)["detail"]


def test_harmless_fields_stay_accepted(cluster: Cluster, name: str) -> None:
    for data in "[]", '""', "null", "0":
        assert "rooms" in ask(cluster, "list_rooms", f'"data":{data}', name)
    assert "room_id" in ask(cluster, "create_room", f'"data":{{{CREATION},"roles":[]}}', name)
    envelope = '"version":2,"session_id":"s","request":1,"Type":"call","ttl":5'
    reply = ask(
        cluster, "register_cas", f'"data":{{{REGISTER},"expected_version":0}},{envelope}', name
    )
    assert reply["ignored"] == ["version", "session_id", "request", "Type", "ttl"]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ("access token --read room:a --for 1h --user --read-only", "--user requires a value"),
        ("images send-image a.png --name --room=a", "--name requires a value"),
        ("queue nack q 1-1 --error --final", "write --error=--final"),
        ("cache set k v --ttl 1,5", "--ttl 1,5: expected a duration such as 60s, 500ms, 2m, 1.5h"),
        ("cache set k v --ttl 3661d", "above 0 and up to 3660d"),
        ("cache set k v --ttl ''", "--ttl '': expected"),
        ("source set q s --rooms a --limit 10MB", "--limit must be a whole number"),
        ("images list --owner ''", "--owner expects"),
        ("cache get ''", "the name is empty"),
    ],
)
def test_a_command_is_refused_with_the_cause(cluster: Cluster, line: str, cause: str) -> None:
    code, text = parley(line, PARLEY_HTTP_NODES=cluster.nodes)
    assert code == 2 and cause in text


@pytest.mark.parametrize(
    ("time", "seconds"), [("30s", 30), ("1.5h", 5400), ("2592000s", 2592000), ("43200m", 2592000)]
)
def test_a_duration_may_have_any_unit(cluster: Cluster, name: str, time: str, seconds: int) -> None:
    line = f"schedule set {name} s {{}} --pause --group --not-an-option --every {time} --json"
    assert json.loads(parley(line, PARLEY_HTTP_NODES=cluster.nodes)[1])["every"] == seconds
    assert parley(f"access token --user=--read-only --read room:a --for {time}")[0] == 0
