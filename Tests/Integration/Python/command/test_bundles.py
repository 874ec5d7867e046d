"""`parley cluster init` and `renew`. The openssl command checks their certificates."""

import os
import subprocess
from pathlib import Path

import pytest
from documents import blocks

from cluster import PROGRAMS

pytestmark = pytest.mark.long

INIT = "parley cluster init 10.0.0.1 10.0.0.2 10.0.0.3"
DIRECTORY = Path("parley-cluster")
CURVE = "ec -pkeyopt ec_paramgen_curve:P-384"


@pytest.fixture(autouse=True)
def in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "ann's $files").mkdir()
    monkeypatch.chdir(tmp_path / "ann's $files")


def run(script: str, code: int = 0) -> str:
    done = subprocess.run(
        ["bash", "-ec", script],
        env={"PATH": f"{PROGRAMS}:{os.environ['PATH']}"},
        input="",
        capture_output=True,
        text=True,
        start_new_session=True,
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def files() -> dict[str, str]:
    return {path.name: path.read_text() for path in DIRECTORY.rglob("*") if path.is_file()}


def verify(node: int, option: str, authority: str = "parley-cluster/ca.crt") -> None:
    chain = f"parley-cluster/tls/node{node}.crt"
    strict = "-x509_strict -auth_level 2 -purpose sslserver"
    run(f"openssl verify {strict} -CAfile {authority} -untrusted {chain} {option} {chain}")
    assert files()[f"node{node}.crt"] in files()[f"node{node}.bundle"]


def make_authority(name: str, kind: str = CURVE, options: str = "") -> None:
    run(
        f"openssl req -x509 -nodes -newkey {kind} -subj /CN={name} -days 100 {options}"
        f" -addext keyUsage=critical,keyCertSign -keyout {name}.key -out {name}.crt"
    )


def test_the_certificates_name_their_hosts_and_the_keys_are_private() -> None:
    run("parley cluster init A.example.org., 10.0.0.2 '[fd00::3]' --name all.example.org")
    verify(1, "-verify_hostname a.example.org")
    verify(2, "-verify_ip 10.0.0.2 -verify_hostname all.example.org")
    verify(3, "-verify_ip fd00::3")
    bundle = files()["node1.bundle"]
    assert "PEERS=1=a.example.org:7000,2=10.0.0.2:7000,3=[fd00::3]:7000\n" in bundle
    assert [name for name in ["ca.key", "node2.key"] if files()[name] in bundle] == []
    assert run("find parley-cluster -perm /077 ! -name '*.crt'") == ""
    assert run('. parley-cluster/operator.env; cd /; cat "$PARLEY_CA"') == files()["ca.crt"]


def test_the_clusters_keys_are_kept() -> None:
    run(f"{INIT} --days 1 --name all.example.org")
    before = files()
    run(INIT)
    assert "belongs to the cluster of 10.0.0.1" in run("parley cluster init a b c", code=1)
    assert "keep the order" in run("parley cluster init 10.0.0.2 10.0.0.3", code=1)
    make_authority("other")
    assert "another CA" in run(f"{INIT} --ca-cert other.crt --ca-key other.key", code=1)
    assert files() == before

    run("parley cluster renew")
    changed = {name for name, text in files().items() if before[name] != text}
    nodes = {f"node{node}.{kind}" for node in "123" for kind in ["crt", "bundle"]}
    assert changed == nodes | {"nginx.crt", "parley.crt"}
    verify(1, "-verify_hostname all.example.org -attime $(date -d '800 days' +%s)")

    assert "node4: new -> 10.0.0.4" in run(f"{INIT} 10.0.0.4")
    former = files()["node4.key"]
    assert "node4: 10.0.0.4 -> 10.0.0.5" in run(f"{INIT} 10.0.0.5")
    assert before["cluster.key"] in files()["node4.bundle"]
    assert former not in files()["node4.bundle"]
    assert "node4: 10.0.0.5 -> dropped" in run(INIT)
    assert "node4.bundle" not in files()
    (DIRECTORY / "cluster.key").unlink()
    assert "cluster.key is missing" in run(INIT, code=1)


def test_the_ca_key_of_an_interrupted_run_is_used_and_a_damaged_one_is_named() -> None:
    make_authority("first")
    run(f"mkdir -p parley-cluster/tls; cp first.key parley-cluster/tls/ca.key; {INIT}")
    verify(1, "-verify_ip 10.0.0.1")
    assert files()["ca.key"] == Path("first.key").read_text()
    (DIRECTORY / "tls/ca.key").write_text(files()["ca.key"][:100])
    assert "ca.key is damaged" in run("parley cluster renew", code=1)


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        ("init", "expects the servers"),
        ("init a b A", "listed twice"),
        ("init a b ''", "requires a value"),
        ("init a b localhost", "parley up"),
        *[(f"init a b {c}", "is not a host") for c in ["c:7000", "root@c", "10.0.0.256", "c..d"]],
        ("init a 1=b", "node1 is listed twice"),
        ("init fd00::1 fd00:0::1", "listed twice"),
        ("init 10.0.0.1 ::ffff:10.0.0.1", "listed twice"),
        ("init 0=a", "needs a number"),
        ("init -", "expects the servers"),
        *[(f"init a b {c}", "cannot reach") for c in ["fe80::1", "224.0.0.1", "0::1"]],
        *[(f"init a b {c}", "is not a host") for c in ["0::0", "0xa000001"]],
        ("init a b c --new-addresses", "--dir names another"),
        ("init a b c --days 0", "--days must be"),
        ("renew", "--dir names another"),
        ("install", "expects a bundle"),
    ],
)
def test_a_mistake_is_named_and_nothing_is_written(arguments: str, cause: str) -> None:
    assert cause in run(f"parley cluster {arguments}", code=2)
    assert not DIRECTORY.exists()


@pytest.mark.parametrize("kind", ["rsa:2048", CURVE, "ed25519"])
def test_an_intermediate_ca_of_the_user_issues_the_certificates(kind: str) -> None:
    [command] = [text for marker, _, text in blocks("docs/Cluster.md") if marker == "own-ca"]
    make_authority("root")
    make_authority("company", kind, "-CA root.crt -CAkey root.key")
    assert "has no root certificate" in run(command, code=1)
    Path("company.crt").write_text(run("cat root.crt company.crt"), "utf-8-sig", newline="\r\n")
    run(command)
    verify(1, "-verify_ip 10.0.0.1", "root.crt")
    assert Path("company.key").read_text() not in "".join(files().values())
    # It expires with its CA, so that the nodes warn in time.
    run(f"openssl x509 -checkend {101 * 86_400} -in parley-cluster/tls/node1.crt", code=1)

    assert "Pass --ca-key" in run("parley cluster renew", code=1)
    run("openssl pkey -in company.key -aes128 -passout pass:secret -out locked.key")
    assert "passphrase" in run("parley cluster renew --ca-key locked.key", code=1)
    run("echo secret | parley cluster renew --ca-key locked.key")
    verify(1, "-verify_ip 10.0.0.1", "root.crt")


def test_certificates_that_were_issued_elsewhere_are_checked_and_used() -> None:
    run(f"{INIT} --dir issuer; mkdir -p parley-cluster/tls; cp issuer/tls/node* parley-cluster/tls")
    before = files()
    assert "--ca-cert" in run(INIT, code=2)
    make_authority("other")
    assert "issuer certificate" in run(f"{INIT} --ca-cert other.crt", code=1)
    assert "does not name 10.0.0.30" in run(f"{INIT}0 --ca-cert issuer/ca.crt", code=1)
    run(f"{INIT} --ca-cert issuer/ca.crt")
    verify(3, "-verify_ip 10.0.0.3")
    assert before.items() <= files().items()


@pytest.mark.parametrize("hosts", ["a - c d", "a 3=c d", "node4=d,1=a,3=c"])
def test_the_numbers_may_have_a_gap(hosts: str) -> None:
    run(f"parley cluster init a b c; parley cluster init {hosts}")
    (DIRECTORY / "hosts").write_text(files()["hosts"], "utf-8-sig", newline="\r\n")
    assert "root@b " not in run("parley cluster renew")
    assert "PEERS=1=a:7000,3=c:7000,4=d:7000\n" in files()["node3.bundle"]
    assert '["a:8000", "c:8000", "d:8000"]' in files()["prometheus.yml"]


def test_new_addresses_keep_the_key_and_the_ca() -> None:
    run(INIT)
    before = files()
    for hosts in ["10.0.0.2 10.0.0.3 10.0.0.4", "10.1.0.1 10.1.0.2 10.1.0.3"]:
        assert "--update-settings" in run(f"parley cluster init {hosts} --new-addresses")
        verify(1, f"-verify_ip {hosts.split()[0]}")
    assert all(files()[name] == before[name] for name in ["cluster.key", "ca.crt", "backup.env"])


def test_new_keys_replace_every_key_and_keep_copies() -> None:
    run(INIT)
    keys = {name: text for name, text in files().items() if name.endswith(".key")}
    run("parley cluster init 10.0.0.1 10.0.0.2")
    assert "--replace-key" in run(f"parley cluster renew --new-keys; {INIT}")
    verify(1, "-verify_ip 10.0.0.1")
    assert not keys.items() & files().items()
    assert all(files()[f"{name}.old1"] == keys[name] for name in ["cluster.key", "ca.key"])


def test_new_keys_retire_a_private_ca_whose_key_is_elsewhere() -> None:
    run(f"{INIT}; mv parley-cluster/tls/ca.key .")
    before = files()
    assert "leave out" in run("parley cluster renew --new-keys --ca-key ca.key", code=2)
    run("parley cluster renew --new-keys")
    assert all(files()[name] != before[name] for name in ["ca.crt", "node1.key"])


def test_new_keys_keep_the_users_ca_and_name_the_keys_that_stay() -> None:
    make_authority("own")
    run(f"{INIT} --ca-cert own.crt --ca-key own.key")
    assert "node3.key is kept" in run("parley cluster renew --new-keys")
    run("cp own.key parley-cluster/tls/ca.key; parley cluster renew --new-keys")
    verify(1, "-verify_ip 10.0.0.1", "own.crt")


def test_a_ca_keeps_its_key_if_only_its_certificate_is_named_again() -> None:
    run(f"{INIT}; parley cluster renew --new-ca --ca-cert parley-cluster/ca.crt")
    run("parley cluster renew")


def test_the_users_key_for_nginx_is_not_lost() -> None:
    make_authority("parley")
    run(f"{INIT}; cp parley.* parley-cluster/nginx; {INIT}; parley cluster renew")
    copies = [text for name, text in files().items() if name.startswith("parley.key.old")]
    assert copies == [Path("parley.key").read_text()]


def test_a_new_ca_is_used_only_once_all_its_certificates_are_there() -> None:
    run(f"{INIT}; {INIT} --dir issuer; cp issuer/tls/node[12].* parley-cluster/tls")
    before, change = files(), "parley cluster renew --new-ca --ca-cert issuer/ca.crt"
    assert "node3.crt" in run(change, code=1)
    assert files() == before
    run(f"cp issuer/tls/node3.* parley-cluster/tls; {change}; {INIT}")
    verify(3, "-verify_ip 10.0.0.3", "issuer/ca.crt")
    assert files()["cluster.key"] == before["cluster.key"]


@pytest.mark.parametrize(
    ("options", "warning"),
    [
        (f"{CURVE} -days 100", "key usage"),
        ("rsa:1024 -days 100 -addext keyUsage=keyCertSign", "too weak"),
        (f"{CURVE} -days 9 -addext keyUsage=keyCertSign", "CN=own expires"),
    ],
)
def test_a_ca_that_clients_will_reject_is_named(options: str, warning: str) -> None:
    run(f"openssl req -x509 -nodes -subj /CN=own -keyout own.key -out own.crt -newkey {options}")
    assert warning in run(f"{INIT} --ca-cert own.crt --ca-key own.key")
    assert warning in run("parley cluster renew --ca-key own.key")
    assert "warning" not in run("parley cluster renew --new-ca")


def test_nginx_needs_a_name_with_the_users_ca() -> None:
    make_authority("own")
    assert "--name" in run(f"{INIT} --ca-cert own.crt --ca-key own.key")
    run("parley cluster renew --ca-key own.key --name all.example.org")
    assert "proxy_ssl_name all.example.org;" in files()["parley-tls.server"]
    assert "192.168." not in files()["parley.conf"]


@pytest.mark.parametrize("hosts", ["10.0.0.1", "fd00::1 fd00::2 fd00::3"])
@pytest.mark.parametrize("length", [0, 46, 47, 253])
def test_nginx_loads_its_files_beside_a_default_site(hosts: str, length: int) -> None:
    name = (("x" * 60 + ".") * 5)[: max(length - 4, 0)] + ".org"
    run(f"parley cluster init {hosts}" + (f" --name {name}" if length else ""))
    # A wildcard of another site would take precedence over a regular expression.
    assert ("server_name ~" in files()["parley.conf"]) == (length > 46)
    run("cp -r parley-cluster/nginx conf.d; sed -i /access_log/d conf.d/parley.conf")
    # Only root may use the real ports, and the machine may lack IPv6.
    run(r"sed -Ei 's/listen \[::\]:/listen unix:six/' conf.d/*")
    run(r"sed -Ei 's/listen (80|443)/listen unix:port\1/' conf.d/*")
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    folders = " ".join(f"{kind}_temp_path {kind};" for kind in kinds)
    Path("nginx.conf").write_text(
        f"pid pid; events {{}} http {{ access_log off; {folders} include conf.d/*.conf;\n"
        "server { listen unix:port80 default_server; server_name _; } }\n"
    )
    assert "test is successful" in run("/usr/sbin/nginx -t -p . -e log -c nginx.conf")


def test_callers_behind_nginx_have_rates_of_their_own() -> None:
    run(INIT)
    assert "\nRATE_LIMIT=0\n" in files()["node1.bundle"]
    assert "\nCALLER_RATE_LIMIT=10000\n" in files()["node1.bundle"]
