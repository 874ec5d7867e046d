"""The files of deployment/nginx, with TLS, between a library and the nodes."""

import contextlib
import http.client
import re
import ssl
import subprocess
from pathlib import Path

import pytest

from cluster import ROOT, Cluster, until
from installing import run
from parley import Parley, Unavailable
from ports import free_ports

pytestmark = pytest.mark.long

NGINX = Path("/usr/sbin/nginx")


def write_settings(directory: Path, cluster: Cluster, plain: int, encrypted: int) -> None:
    (directory / "conf.d").mkdir()
    for name in ["parley.conf", "parley.routes", "parley-tls.server", "parley.tls"]:
        text = (ROOT / "deployment/nginx" / name).read_text()
        text = re.sub(r"192\.168\.1\.1(\d):\d+", lambda m: cluster.urls[int(m[1])][7:], text)
        text = text.replace("listen 80", f"listen 127.0.0.1:{plain}")
        text = text.replace("listen 443", f"listen 127.0.0.1:{encrypted}")
        text = re.sub("/etc/nginx|/var/log/nginx", str(directory), text)
        (directory / "conf.d" / name).write_text(text)
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    folders = " ".join(f"{kind}_temp_path {directory}/{kind};" for kind in kinds)
    (directory / "nginx.conf").write_text(
        f"pid {directory}/pid; daemon off; master_process off; events {{}}\n"
        f"http {{ access_log off; {folders} include conf.d/*.conf; }}\n"
    )


def assert_long_metadata_passes(cluster: Cluster, port: int, ca: Path) -> None:
    fields = {
        "Authorization": f"Bearer {cluster.access}",
        "Tus-Resumable": "1.0.0",
        "Upload-Length": "10",
        "Upload-Metadata": "caption " + "eHh4" * 1_022,
    }
    context = ssl.create_default_context(cafile=ca)

    def send(method: str, path: str, status: int) -> http.client.HTTPResponse | None:
        client = http.client.HTTPSConnection("127.0.0.1", port, timeout=30, context=context)
        with contextlib.closing(client):
            client.request(method, path, headers=fields)
            response = client.getresponse()
            return response if response.status == status else None

    place = until(lambda: send("POST", "/images", 201), "a new upload").headers["Location"]
    progress = until(lambda: send("HEAD", place, 200), "its offset")
    assert progress.headers["Upload-Metadata"] == fields["Upload-Metadata"]


@pytest.mark.skipif(not NGINX.exists(), reason="nginx is not installed")
def test_clients_can_connect_only_with_tls(closed_cluster: Cluster, tmp_path: Path) -> None:
    plain, encrypted = free_ports(2)
    write_settings(tmp_path, closed_cluster, plain, encrypted)
    certificate = "req -x509 -newkey rsa:2048 -nodes -subj /CN=test -keyout parley.key"
    names = ["-addext", "subjectAltName=IP:127.0.0.1", "-out", "parley.crt"]
    run("openssl", *certificate.split(), *names, directory=tmp_path)
    token, ca = closed_cluster.access, tmp_path / "parley.crt"
    with (
        subprocess.Popen([NGINX, "-c", tmp_path / "nginx.conf", "-e", tmp_path / "log"]) as nginx,
        Parley(f"https://127.0.0.1:{encrypted}", token=token, ca=ca) as parley,
    ):
        try:
            with parley.lock("report"):
                assert parley.download(parley.upload(b"a picture")) == b"a picture"
            assert_long_metadata_passes(closed_cluster, encrypted, ca)
            closed_cluster.kill(closed_cluster.leader())
            assert parley.room("tea", user="test", create=True).send("hello") == 1

            with (
                Parley(f"127.0.0.1:{plain}", timeout=3) as plaintext,
                pytest.raises(Unavailable, match="403, not from a Parley node"),
            ):
                plaintext.cache.get("price")
            browser = http.client.HTTPConnection("127.0.0.1", plain, timeout=30)
            browser.request("GET", "/")
            assert browser.getresponse().getheader("Location") == "https://127.0.0.1/"
            browser.close()
        finally:
            nginx.kill()
