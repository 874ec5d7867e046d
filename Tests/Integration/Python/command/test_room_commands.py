"""`parley room`, and how `parley` explains refusals."""

import json
import re
import subprocess
import uuid
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from test_attachments import create_room
from test_command import running
from test_export import lines, run, say

from cluster import PROGRAMS, Cluster

pytestmark = pytest.mark.long

TIME = r"[\d-]{10}T[\d:]{8}Z"


@pytest.fixture(scope="module")
def closed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with Cluster(tmp_path_factory.mktemp("closed"), ACCESS="closed") as nodes:
        yield nodes


def rows(cluster: Cluster, *words: str, token: str = "") -> list[str]:
    """The rows of a table, with single spaces and without times."""
    table = re.sub(TIME, "TIME", run(cluster, "room", *words, token=token))
    return [" ".join(line.split()) for line in table.splitlines()[1:]]


def restrictions(cluster: Cluster, room: str) -> dict[str, str]:
    found = cluster.call("GET", f"/rooms/{room}/restrictions")["restrictions"]
    return {each["username"]: each["restriction"] for each in found}


def test_a_restriction_says_who_when_why_and_until_when(
    closed: Cluster, name: str, tmp_path: Path
) -> None:
    def room(action: str, *words: str) -> str:
        said = run(closed, "room", action, name, name, *words)
        return re.sub(TIME, "TIME", said).replace(name, "X").strip()

    room_id = create_room(closed, name)
    muted = "muted in X until it is lifted (reason: rude)."
    both = f"X is banned in X until TIME (reason: spam), and then {muted}"
    assert room("mute", "--reason", "rude") == f"X is {muted}"
    assert room("ban", "--for", "2d", "--reason", "spam") == both
    assert room("ban", "--for", "1h").startswith(f"{both} Nothing has changed")
    assert room("mute") == both
    assert rows(closed, "restrictions", name) == [
        f"{name} 0 banned test TIME TIME spam",
        f"{name} 0 muted test TIME rude",
    ]
    refusal = run(closed, "room", "subscribe", name, name, code=1)
    assert re.fullmatch(f"parley: The user is banned .* until {TIME} .reason: spam.\n", refusal)

    # The room's line has nothing about the one who exports it.
    closed.call("PUT", f"/rooms/{room_id}/restrictions/test?restriction=muted")
    run(closed, "export", tmp_path, "--rooms", name)
    assert "restrict" not in str(lines(tmp_path, "rooms"))
    [ban] = [each for each in lines(tmp_path, "restrictions") if each["username"] == name]
    start, end = (datetime.fromisoformat(ban[f"restricted_{it}"]) for it in ["at", "until"])
    assert (end - start, ban["restriction_reason"]) == (timedelta(days=2), "spam")
    assert [it.pop("restricted_by") for it in (ban, ban["followed_by"])] == ["test", "test"]
    run(closed, "export", tmp_path, "--user", f"web/{name}")
    assert lines(tmp_path, "restrictions") == [ban]

    assert room("unrestrict") == "X is neither muted nor banned in X."


def test_a_reason_cannot_add_a_row(closed: Cluster, name: str) -> None:
    create_room(closed, name)
    run(closed, "room", "ban", name, name, "--reason", "spam\nann\u2028banned\u202e")
    assert rows(closed, "restrictions", name) == [f"{name} 0 banned test TIME spam ann banned"]


def test_lists_mark_revoked_users(closed: Cluster, name: str) -> None:
    create_room(closed, name)
    create_room(closed, f"{name}/private", [name, "zoe"])
    for action in ["subscribe", "mute"]:
        run(closed, "room", action, name, name)
    run(closed, "access", "revoke", f"web/{name}")
    web = closed.token("--issuer", "web", "--write", "*")
    for action in ["subscribers", "restrictions"]:
        assert rows(closed, action, name, token=web) == [f"{name} 0 muted test TIME revoked"]
    users = rows(closed, "users", f"{name}/private", token=web)
    assert users[0] == f"{name} editor revoked" and users[-1] == "zoe editor"


def test_a_user_with_a_slash_must_follow_two_dashes(closed: Cluster, name: str) -> None:
    room = create_room(closed, name)
    create_room(closed, private := f"{name}/private", ["ann"])
    public = ["subscribe", "unsubscribe", "mute", "unrestrict", "ban"]
    commands = [[it, name] for it in public] + [["add", private], ["remove", private]]
    for words in commands:
        assert "If you mean eve," in run(closed, "room", *words, "web/eve", code=2)
        assert run(closed, "room", *words, "--", "web/eve").startswith("web/eve is ")
    assert "If you mean eve," in run(closed, "room", "inbox", "https://id.example.org/eve", code=2)
    run(closed, "room", "mute", name, "ann")
    assert restrictions(closed, room) == {"ann": "muted", "web/eve": "banned"}


def test_an_id_wins_over_an_equal_name(closed: Cluster, name: str) -> None:
    room = create_room(closed, name)
    impostor, other = create_room(closed, room), create_room(closed, unused := str(uuid.uuid4()))
    for given in room, unused:
        said = run(closed, "room", "ban", given, "eve")
        assert ("taken as a name" in said) == (given == unused)
    assert [len(restrictions(closed, each)) for each in (room, impostor, other)] == [1, 0, 1]
    # Also for a caller who sees only the impostor.
    narrow = closed.token("--write", f"moderate:{room}")
    run(closed, "room", "delete", room, token=narrow, code=1)
    for action in ["close", "reopen", "delete"]:
        run(closed, "room", action, name)
    assert [closed.request("GET", f"/rooms/{it}")[0] for it in (room, impostor)] == [404, 200]


def test_no_refusal_gives_advice_for_http(closed: Cluster, name: str) -> None:
    assert "parley room list" in run(closed, "room", "ban", name, "eve", code=1)
    assert json.loads(run(closed, "room", "close", name, "--json", code=1))["status"] == 404
    assert "parley cluster status" in run(closed, "cluster", "transfer", "node9", code=1)
    closed.call("POST", f"/lock/{name}")
    assert "held by others. --wait" in run(closed, "lock", "run", name, "true", code=1)


def test_the_terminal_says_what_a_token_forbids(closed: Cluster, name: str) -> None:
    token = closed.token("--user", "ann", "--write", "room*:", "--no-send", "--no-create")
    assert "no creating or deleting" in subprocess.check_output(
        [PROGRAMS / "parley", "access", "show", token], env=closed.settings, text=True
    )

    def chat() -> str:
        words = ["chat", "--user", "ann", "--room", name, "--create"]
        with running(closed.nodes, *words, PARLEY_ACCESS=token) as process:
            return process.communicate("hello\n")[1]

    assert "`no_create`" in chat()
    create_room(closed, name)
    assert "not sent: hello: The token has `no_send`" in chat()


def test_the_terminal_explains_mutes_bans_and_changes(closed: Cluster, name: str) -> None:
    room, token = create_room(closed, name), closed.token("--user", "ann", "--write", "room*:")
    say(closed, room, "ben", "one", "two")
    closed.call("PATCH", f"/rooms/{room}/messages/1", {"content": "1"})
    closed.call("DELETE", f"/rooms/{room}/messages/2")
    inbox = rows(closed, "inbox", "ann", "--prefix", name)
    assert inbox == [f"{room} {name} 1 ben (edited by test): 1"]
    run(closed, "room", "mute", name, "ann", "--reason", "first")

    with running(closed.nodes, "chat", "--user=ann", "--room", name, PARLEY_ACCESS=token) as chat:
        output, notices = chat.stdout, chat.stderr
        assert output and notices
        assert output.readline() == "[1] ben: 1 (edited by test)\n"
        assert output.readline() == "[2] ben: [deleted] (by test)\n"

        def expect(pattern: str) -> None:
            assert any(re.search(pattern, line) for line in notices)

        expect(r"muted in this room .reason: first")
        run(closed, "room", "unrestrict", name, "ann")
        run(closed, "room", "mute", name, "ann", "--for", "1h", "--reason", "second")
        expect(f"muted in this room until {TIME} .reason: second")
        run(closed, "room", "ban", name, "ann", "--for", "1h", "--reason", "third")
        expect(f"banned from this room until {TIME} .reason: third")
        assert chat.wait() == 1


def test_help_and_completion_know_what_the_node_knows(closed: Cluster, name: str) -> None:
    words = ["source", "set", name, "audit", "--rooms", name, "--events"]
    kinds = set(re.findall(r"\b(?:room_\w+|\w*restricted)\b", run(closed, "source", "--help")))
    assert {"room_closed", "restricted", "unrestricted"} <= kinds
    run(closed, *words, ",".join(kinds))
    assert '"unrestricted"' in run(closed, "source", "get", name, "audit")
    run(closed, "source", "delete", name, "audit")
    offered = dict(re.findall(r'(\w+)\) words="(.*)"', run(closed, "completion", "bash")))
    assert {"ban", "list", "restrictions"} <= set(offered["room"].split())
    assert {"init", "transfer"} <= set(offered["cluster"].split())
    assert "erase" in offered["parley"].split() and "erase" not in offered
