"""A client of the legacy encrypted frame protocol: image_client.py KEY FILE HOST:PORT ...

Like the legacy client, it greets all nodes, sends the image to the highest-numbered one that
accepted the connection, and listens for the reply on a port of its own. It also checks that the
same reply arrives on the original connection.
"""

import json
import os
import socket
import struct
import sys

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

key, path, *nodes = sys.argv[1:]
cipher = AESGCM(bytes.fromhex(key))


def send(connection, message):
    nonce = os.urandom(12)
    sealed = nonce + cipher.encrypt(nonce, json.dumps(message).encode(), None)
    connection.sendall(struct.pack(">I", len(sealed)) + sealed)


def receive(connection):
    def exactly(count):
        data = b""
        while len(data) < count:
            part = connection.recv(count - len(data))
            assert part, "the connection ended"
            data += part
        return data

    frame = exactly(struct.unpack(">I", exactly(4))[0])
    return json.loads(cipher.decrypt(frame[:12], frame[12:], None))


listener = socket.create_server(("127.0.0.1", 0))
listener.settimeout(30)
connections = []
for number, node in enumerate(nodes, 1):
    host, port = node.rsplit(":", 1)
    try:
        connection = socket.create_connection((host, int(port)), timeout=5)
        send(connection, {"Hello": {"from": 0}})
        connections.append((number, connection))
    except OSError:
        print(f"[Client] node {number} is away")
leader, connection = connections[-1]

send(connection, "QueryLeader")
print("[Client] Leader:", receive(connection)["LeaderInfo"]["leader_id"])

image = list(open(path, "rb").read())
name = os.urandom(16).hex()
send(connection, {"EncryptRequest": {
    "from": 0, "req_id": name, "user": "ann", "image_bytes": image,
    "client_addr": f"127.0.0.1:{listener.getsockname()[1]}"}})
print(f"[Client] ✓ Sent image {name} to leader (node {leader}) — {len(image)} bytes")

answer = receive(listener.accept()[0])["EncryptReply"]
assert answer == receive(connection)["EncryptReply"], "both ways say the same"
assert answer["req_id"] == name
if answer["ok"]:
    print(f"[Client] ✓ SUCCESS: Image {name} was accepted by the server")
else:
    print(f"[Client] ✗ FAILED: Image {name} was rejected: {answer['error']}")
