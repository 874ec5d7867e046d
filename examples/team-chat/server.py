"""The backend of a team chat: TEAM_CHAT_KEY=KEY server.py [HOST:PORT]

It signs users in, gives them tokens, searches, and decides who may use a room. Messages
bypass it: browsers talk to the cluster. KEY is the output of `parley access key team-chat`.
"""

import json
import mimetypes
import os
import re
import sys
from http.cookies import CookieError, SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from accounts import SESSION_SECONDS, Accounts
from refusal import Refusal
from rooms import Rooms
from search import search
from tokens import Tokens

from parley import Parley, ParleyError

WEB = Path(__file__).resolve().parent / "web"
LIBRARY = WEB.parents[2] / "clients/javascript"
#: The only files that are served, by their URL.
FILES = {
    "/": WEB / "index.html",
    **{f"/{path.relative_to(WEB).as_posix()}": path for path in WEB.rglob("*.*")},
    **{f"/clients/javascript/{path.name}": path for path in LIBRARY.glob("*.js")},
}
LOCAL_NODES = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003"
MAX_BODY_BYTES = 16_384


class Form(dict[str, str]):
    def __missing__(self, name: str) -> str:
        raise Refusal(400, f"The field {name} is missing.")


class Handler(BaseHTTPRequestHandler):
    """GET serves the page. POST /api/ACTION takes and returns a JSON object."""

    timeout = 30
    nodes: list[str]
    tokens: Tokens
    accounts: Accounts
    rooms: Rooms

    def do_GET(self) -> None:
        if file := FILES.get(self.path.partition("?")[0]):
            self.respond(200, file.read_bytes(), mimetypes.guess_type(file)[0] or "text/plain")
        else:
            self.respond(404, b"Not found\n", "text/plain")

    def do_POST(self) -> None:
        self.new_session: str | None = None
        try:
            status, answer = 200, self.perform(self.path.removeprefix("/api/"), self.read_form())
        except Refusal as refusal:
            status, answer = refusal.status, {"error": refusal.reason}
        except ParleyError as error:
            self.log_error("%s", error)
            status, answer = 503, {"error": "The chat is not available. Please try again."}
        self.respond(status, json.dumps(answer).encode(), "application/json", self.new_session)

    def perform(self, action: str, form: Form) -> dict[str, object]:
        if action in ("sign-up", "sign-in"):
            enter = self.accounts.sign_up if action == "sign-up" else self.accounts.sign_in
            self.new_session = enter(form["name"], form["password"])
            return {}
        user = self.accounts.user_of(self.session())
        match action:
            case "session" if user:
                return {"user": user, "token": self.tokens.for_user(user), "nodes": self.nodes}
            case "session":
                return {}
            case "sign-out":
                self.accounts.sign_out(self.session())
                self.new_session = ""
                return {}
            case _ if not user:
                raise Refusal(401, "Please sign in again.")
            case "create-room":
                is_private = form["visibility"] == "private"
                return {"room": self.rooms.create(user, form["name"], form["topic"], is_private)}
            case "open-direct":
                return {"room": self.rooms.open_direct(user, form["user"])}
            case "add-user":
                self.rooms.add_user(user, form["room"], form["user"])
                return {}
            case "remove-user":
                self.rooms.remove_user(user, form["room"], form["user"])
                return {}
            case "close-room" | "reopen-room":
                self.rooms.set_closed(user, form["room"], action == "close-room")
                return {}
            case "restrictions":
                return {"restrictions": self.rooms.restrictions(user, form["room"])}
            case "mute" | "ban" | "unrestrict":
                self.rooms.restrict(user, form["room"], form["user"], action)
                return {}
            case "search":
                self.rooms.check_may_read(user, form["room"])
                return {"found": search(form["room"], form["words"])}
        raise Refusal(404, "There is no such action.")

    def read_form(self) -> Form:
        # Another site cannot send this type without a preflight request, which is never granted.
        if self.headers.get_content_type() != "application/json":
            raise Refusal(415, "The body must be JSON.")
        try:
            length = int(self.headers.get("Content-Length", ""))
            if not 0 <= length <= MAX_BODY_BYTES:
                raise Refusal(413, "The request is too large.")
            fields = json.loads(self.rfile.read(length))
            # Encoding refuses whatever is not a string of whole characters.
            return Form({name: text.encode().decode() for name, text in fields.items()})
        except (ValueError, AttributeError, RecursionError):
            raise Refusal(400, "The body must be a JSON object of strings.") from None

    def session(self) -> str:
        try:
            return SimpleCookie(self.headers.get("Cookie", ""))["team_chat"].value
        except (KeyError, CookieError):
            return ""

    def respond(self, status: int, body: bytes, kind: str, session: str | None = None) -> None:
        sockets = [re.sub("^http", "ws", node) for node in self.nodes]
        connect = " ".join(f"{node}/" for node in self.nodes + sockets)
        policy = f"default-src 'self'; img-src 'self' blob:; connect-src 'self' {connect}"
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Cache-Control", "no-store")
        self.send_header("Content-Security-Policy", f"{policy}; frame-ancestors 'none'")
        self.send_header("X-Content-Type-Options", "nosniff")
        if session is not None:
            limits = f"Max-Age={SESSION_SECONDS if session else 0}; HttpOnly; SameSite=Strict"
            self.send_header("Set-Cookie", f"team_chat={session}; Path=/; {limits}")
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Only errors are logged."""


class Server(ThreadingHTTPServer):
    # A browser asks for many modules at once.
    request_queue_size = 128


def main(key: str, address: str = "localhost:8090") -> None:
    listed = re.findall(r"[^\s,;]+", os.environ.get("PARLEY_HTTP_NODES") or LOCAL_NODES)
    Handler.nodes = [(node if "://" in node else f"http://{node}").rstrip("/") for node in listed]
    Handler.tokens = Tokens(key)
    with Parley(Handler.nodes, token=Handler.tokens.for_backend) as parley:
        Handler.rooms = Rooms(parley)
        Handler.accounts = Accounts(parley, Handler.rooms)
        host, _, port = address.rpartition(":")
        with Server((host, int(port)), Handler) as server:
            print(f"The team chat is at http://{address}", flush=True)
            server.serve_forever()


if __name__ == "__main__":
    if not os.environ.get("TEAM_CHAT_KEY") or len(sys.argv) > 2:
        sys.exit(__doc__)
    try:
        main(os.environ["TEAM_CHAT_KEY"], *sys.argv[1:])
    except ParleyError as error:
        sys.exit(f"The cluster cannot be used: {error}")
    except KeyboardInterrupt:
        pass
