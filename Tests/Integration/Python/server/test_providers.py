"""Two identity providers, each of which has a user `1001`."""

import base64
import json
import subprocess
import time
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest

from cluster import PROGRAMS, Cluster

CUSTOMERS, PARTNERS = "https://customers.example.org", "https://partners.example.org"


class Providers:
    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._names = {CUSTOMERS: "customers", PARTNERS: "partners"}
        for name in self._names.values():
            self._openssl(f"genpkey -algorithm ed25519 -out {name}.key")
            self._openssl(f"pkey -in {name}.key -pubout -out {name}.pem")
        self.issuers = ",".join(f"{url}={directory}/{n}.pem" for url, n in self._names.items())

    def _openssl(self, line: str) -> bytes:
        return subprocess.check_output(["openssl", *line.split()], cwd=self._directory)

    def token(self, issuer: str, user: str = "1001") -> str:
        def encode(data: bytes) -> str:
            return base64.urlsafe_b64encode(data).decode().rstrip("=")

        claims = {"iss": issuer, "sub": user, "aud": "parley", "exp": time.time() + 3600}
        parts = [{"alg": "EdDSA"}, claims | {"write": ["room*:"]}]
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        (self._directory / "signed").write_text(signed)
        key = f"{self._names[issuer]}.key"
        return f"{signed}.{encode(self._openssl(f'pkeyutl -sign -rawin -inkey {key} -in signed'))}"


def request(nodes: Cluster, token: str, method: str, path: str, body: object = None) -> Any:
    operator, nodes.access = nodes.access, token
    try:
        return nodes.request(method, path, body)
    finally:
        nodes.access = operator


def parley(nodes: Cluster, *words: str) -> subprocess.CompletedProcess[str]:
    command = [str(PROGRAMS / "parley"), *words]
    return subprocess.run(command, env=nodes.environment, capture_output=True, text=True)


@pytest.mark.parametrize(
    ("names", "cause"),
    [
        ("", f"{CUSTOMERS} and {PARTNERS} may give the same name to different people"),
        ("yes", "expected shared, or ISSUER=PREFIX"),
        ("https://other.example.org=a:", "ACCESS_ISSUERS has only"),
        (f"{PARTNERS}=partner", "ends with a sign"),
        (f"{PARTNERS}=a/b:", "ends with a sign"),
        (f"{PARTNERS}=a:,{PARTNERS}=b:", "named twice"),
        (f"{PARTNERS}=a:,{CUSTOMERS}=a:b:", "the prefix a:b: begins with a:"),
    ],
)
def test_a_node_does_not_start_while_names_could_collide(
    tmp_path: Path, names: str, cause: str
) -> None:
    settings = {"ACCESS_ISSUERS": Providers(tmp_path).issuers, "USER_NAMES": names}
    node = subprocess.run([PROGRAMS / "parley-node"], env=settings, capture_output=True, text=True)
    assert node.returncode == 2
    assert cause in node.stderr


def test_issuers_close_a_node_and_shared_names_are_one_user(tmp_path: Path) -> None:
    providers = Providers(tmp_path)
    with closed_by(providers, tmp_path, "shared") as nodes:
        assert request(nodes, "", "GET", "/rooms")[0] == 401
        room = nodes.call("POST", "/rooms", {"room_name": "a", "private": True, "users": ["1001"]})
        for issuer in CUSTOMERS, PARTNERS:
            path = f"/rooms/{room['room_id']}/messages"
            assert request(nodes, providers.token(issuer), "GET", path)[0] == 200


def closed_by(providers: Providers, directory: Path, names: str) -> Cluster:
    nodes = Cluster(directory, ACCESS_ISSUERS=providers.issuers, USER_NAMES=names)
    nodes.access = nodes.token("--write", "*")
    return nodes


def test_a_prefix_makes_them_two_people(tmp_path: Path) -> None:
    providers = Providers(tmp_path)
    customer, partner = providers.token(CUSTOMERS), providers.token(PARTNERS)
    with closed_by(providers, tmp_path, f"{PARTNERS}=partner:") as nodes:

        def create(**fields: object) -> str:
            return f"/rooms/{nodes.call('POST', '/rooms', fields)['room_id']}"

        def post(token: str, content: str) -> int:
            return int(request(nodes, token, "POST", f"{room}/messages", {"content": content})[0])

        def history() -> list[tuple[str, str]]:
            messages = nodes.call("GET", f"{room}/messages")["messages"]
            return sorted((each["username"], each["content"]) for each in messages)

        room, ticket = create(room_name="a"), create(room_name="b", private=True, users=["1001"])
        assert post(customer, "mine") == post(partner, "theirs") == 201
        assert history() == [("1001", "mine"), ("partner:1001", "theirs")]
        assert request(nodes, customer, "GET", f"{ticket}/messages")[0] == 200
        assert request(nodes, partner, "GET", f"{ticket}/messages")[0] in (403, 404)
        assert post(providers.token(CUSTOMERS, "partner:1001"), "forged") == 401
        assert "user_prefixes" not in request(nodes, customer, "GET", "/")[1]

        assert parley(nodes, "room", "ban", "a", "partner:1001").returncode == 0
        assert (post(customer, "more"), post(partner, "more")) == (201, 403)

        export = tmp_path / "export"
        assert parley(nodes, "export", str(export), "--user", f"{PARTNERS}/1001").returncode == 0
        exported = (export / "messages.jsonl").read_text()
        assert "theirs" in exported
        assert "mine" not in exported

        misnamed = f"{PARTNERS}/partner:1001"
        assert f"as {PARTNERS}/1001" in parley(nodes, "erase", misnamed, "--yes").stderr
        status, problem = nodes.request("POST", f"/access/revoked/{quote(misnamed, '')}")
        assert status == 400
        assert f"Revoke {PARTNERS}/1001" in problem["detail"]

        assert parley(nodes, "erase", f"{PARTNERS}/1001", "--yes").returncode == 0
        assert [content for _, content in history()] == ["mine", "more", "[deleted]"]
        # Node 1 has applied the revocation: the read above came after it.
        assert (post(customer, "still"), post(partner, "gone")) == (201, 401)
