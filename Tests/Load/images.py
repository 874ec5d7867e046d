"""Uploads images while repeatedly killing the coordinator: images.py PROGRAMS [COUNT] [GIGABYTES]

Starts three nodes. Every few seconds the coordinator is killed with SIGKILL and restarted. Every
accepted image must be on a majority of disks and download unchanged, and no other image may be
listed. With GIGABYTES, one image of that size is uploaded first, which requires tuspy
(pip install tuspy).
"""

import concurrent.futures
import hashlib
import http.client
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time

PROGRAMS = pathlib.Path(sys.argv[1])
COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 1_000
GIGABYTES = float(sys.argv[3]) if len(sys.argv) > 3 else 0
WORKERS = 16
PAUSE = 4.0
BASE = random.randrange(20_000, 29_000)
WORK = pathlib.Path(tempfile.mkdtemp(prefix="parley-images"))


class Node:
    def __init__(self, number):
        self.number = number
        self.port = BASE + 10 * number + 2
        self.directory = WORK / f"node{number}"
        self.process = None
        self.peak = 0

    def start(self):
        peers = ",".join(f"{n}=127.0.0.1:{BASE + 10 * n}" for n in (1, 2, 3))
        self.process = subprocess.Popen(
            [PROGRAMS / "parley-node"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={"NODE_ID": str(self.number), "PEERS": peers, "DATA_DIR": str(self.directory),
                 "PORT": str(self.port), "BIND": "127.0.0.1", "RATE_LIMIT": "0",
                 "LOG_FILE": str(WORK / f"node{self.number}.log"), "CLUSTER_KEY": "5a" * 32})

    def look(self):
        """Records the peak resident memory of the process, in MiB."""
        try:
            for line in open(f"/proc/{self.process.pid}/status"):
                if line.startswith("VmHWM"):
                    self.peak = max(self.peak, int(line.split()[1]) / 1024)
        except OSError:
            pass

    def kill(self):
        self.look()
        self.process.kill()
        self.process.wait()


NODES = [Node(number) for number in (1, 2, 3)]


def ask(node, method, target, body=None, fields=None, timeout=30):
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=timeout)
    try:
        connection.request(method, target, body, {"Tus-Resumable": "1.0.0", **(fields or {})})
        answer = connection.getresponse()
        return answer.status, dict((k.lower(), v) for k, v in answer.getheaders()), answer.read()
    finally:
        connection.close()


def persist(method, target, body=None, fields=None, wanted=(200,)):
    """Retries on random nodes, for up to a minute, until the status is one of `wanted`."""
    end = time.monotonic() + 60
    while time.monotonic() < end:
        node = random.choice(NODES)
        try:
            answer = ask(node, method, target, body, fields)
            if answer[0] in wanted:
                return answer
        except (OSError, http.client.HTTPException):
            pass
        time.sleep(0.1)
    raise RuntimeError(f"{method} {target}: no node did it within a minute")


def coordinator():
    for node in NODES:
        try:
            name = json.loads(ask(node, "GET", "/cluster", timeout=2)[2]).get("coordinator")
            if name:
                return next(n for n in NODES if f"node{n.number}" == name)
        except (OSError, http.client.HTTPException, ValueError):
            pass
    return None


def torment(over):
    """Kills the coordinator every few seconds and restarts it. Returns the number of kills."""
    kills = 0
    while not over.wait(PAUSE):
        node = coordinator()
        if node is None:
            continue
        node.kill()
        kills += 1
        over.wait(1.5)
        node.start()
    return kills


def content(number, size):
    return random.Random(number).randbytes(size)


def upload(number):
    """Uploads one image in parts, as a tus client does; returns its id, length and hash."""
    size = int(10 ** random.Random(-number).uniform(3, 7.7))
    image = content(number, size)
    place = persist("POST", "/images", fields={"Upload-Length": str(size)},
                    wanted=(201,))[1]["location"]
    offset = 0
    while offset < size:
        part = image[offset:offset + (4 << 20)]
        try:
            status, fields, _ = ask(
                random.choice(NODES), "PATCH", place, part,
                {"Upload-Offset": str(offset), "Content-Type": "application/offset+octet-stream"})
        except (OSError, http.client.HTTPException):
            status = 0
        if status != 204:
            fields = persist("HEAD", place)[1]
            time.sleep(0.05)
        offset = int(fields["upload-offset"])
    return place.rsplit("/", 1)[1], size, hashlib.sha256(image).hexdigest()


def upload_large(size):
    path = WORK / "large"
    with open(path, "wb") as file:
        for number in range(size >> 20):
            file.write(content(number, 1 << 20))
    digest = subprocess.run(["sha256sum", path], capture_output=True, text=True).stdout.split()[0]
    from tusclient.client import TusClient
    url = persist("POST", "/images", fields={"Upload-Length": str(size)}, wanted=(201,))[1]["location"]
    while True:
        node = random.choice(NODES)
        try:
            uploader = TusClient(f"http://127.0.0.1:{node.port}/images").uploader(
                str(path), url=f"http://127.0.0.1:{node.port}{url}", chunk_size=32 << 20)
            while uploader.offset < size:
                uploader.upload_chunk()
            return url.rsplit("/", 1)[1], size, digest
        except Exception as error:  # tuspy raises errors of several libraries; fail over on any
            print(f"  goes on after: {type(error).__name__}", flush=True)
            time.sleep(0.3)


def on_disks(name, digest):
    found = 0
    for node in NODES:
        for path in (node.directory / "images").glob(f"{name}_*"):
            with open(path, "rb") as file:
                found += hashlib.file_digest(file, "sha256").hexdigest() == digest
    return found


def run(title, work):
    over = threading.Event()
    start = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        kills = pool.submit(torment, over)
        try:
            done = work()
        finally:
            over.set()
    seconds = time.monotonic() - start
    total = sum(size for _, size, _ in done) / 2**20
    print(f"{title}: {len(done)} images, {total:,.0f} MB in {seconds:.0f} s, "
          f"while the coordinator was killed {kills.result()} times", flush=True)
    return done


def is_ready(node):
    try:
        return ask(node, "GET", "/ready", timeout=2)[0] == 200
    except (OSError, http.client.HTTPException):
        return False


def check(done):
    for node in NODES:
        while not is_ready(node):
            time.sleep(0.1)
    for name, size, digest in done:
        limit = time.monotonic() + 60
        while (copies := on_disks(name, digest)) < 2:
            assert time.monotonic() < limit, f"{name} of {size} bytes is whole on {copies} disks"
            time.sleep(0.2)
        node = random.choice(NODES)
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)
        connection.request("GET", f"/images/{name}")
        answer = connection.getresponse()
        hasher = hashlib.sha256()
        while part := answer.read(1 << 20):
            hasher.update(part)
        connection.close()
        assert hasher.hexdigest() == digest, f"{name} comes back changed from node {node.number}"
    listed = []
    after = ""
    while after is not None:
        page = json.loads(ask(NODES[0], "GET", f"/images?after={after}")[2])
        listed += [image["id"] for image in page["images"]]
        after = page["next"]
    assert sorted(listed) == sorted(name for name, _, _ in done), "the list is another"


def main():
    for node in NODES:
        node.start()
    persist("GET", "/images")
    done = []
    if GIGABYTES:
        done += run("one large image by tuspy", lambda: [upload_large(int(GIGABYTES * 2**30))])
    if COUNT:
        with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
            done += run("many images", lambda: list(pool.map(upload, range(COUNT))))
    check(done)
    for node in NODES:
        node.look()
    print(f"all are whole on a majority and come back as they were; the most memory of a node was "
          f"{max(node.peak for node in NODES):.0f} MB")


try:
    main()
finally:
    for node in NODES:
        if node.process:
            node.process.kill()
    if os.environ.get("KEEP"):
        print(f"kept: {WORK}")
    else:
        shutil.rmtree(WORK, ignore_errors=True)
