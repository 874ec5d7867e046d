#!/usr/bin/env python3
"""Records two people who chat while the leader is killed, as the animated docs/pictures/chat.svg

    make recording

The nodes, the clients and the shell are real; each has a terminal of tmux. Each line that a
terminal shows becomes a text element that is visible for the same time.
"""

import html
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = os.environ.get("PROGRAMS", str(ROOT / ".build/release"))
BASE = int(os.environ.get("PORT_BASE", 20000 + secrets.randbelow(9000)))
# Name, title, columns, lines, and the position of the top left corner in characters.
TERMINALS = [
    ("ann", "ann", 48, 13, (0, 0)),
    ("ben", "ben", 48, 13, (50, 0)),
    ("shell", "a shell", 98, 7, (0, 15)),
]
WIDTH, HEIGHT = 8.0, 17.0
COLORS = ["#1b1f27", "#e06c75", "#98c379", "#e5c07b", "#61afef", "#c678dd", "#56b6c2", "#c8ccd4"]


class Film:
    """The lines that the terminals showed, and when."""

    def __init__(self, socket: str) -> None:
        self.socket = socket
        self.start = time.monotonic()
        self.now: dict[tuple[str, int], tuple[str, float]] = {}
        self.runs: list[tuple[str, int, str, float, float]] = []

    def tmux(self, *words: str) -> str:
        return subprocess.run(
            ["tmux", "-L", self.socket, "-f", "/dev/null", *words],
            check=True,
            capture_output=True,
            text=True,
        ).stdout

    def capture(self) -> None:
        moment = time.monotonic() - self.start
        for name, _, _, lines, _ in TERMINALS:
            text = self.tmux("capture-pane", "-p", "-e", "-t", name).split("\n")
            for line in range(lines):
                new = text[line] if line < len(text) else ""
                old = self.now.get((name, line))
                if old and old[0] == new:
                    continue
                if old and old[0].strip():
                    self.runs.append((name, line, old[0], old[1], moment))
                self.now[name, line] = (new, moment)

    def wait(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.capture()
            time.sleep(0.05)

    def type(self, name: str, text: str, pause: float = 0.25) -> None:
        """Types word by word, roughly at human speed."""
        for word in re.findall(r"\S+\s*", text):
            self.tmux("send-keys", "-t", name, "-l", "--", word)
            self.wait(0.14)
        self.wait(pause)
        self.tmux("send-keys", "-t", name, "Enter")

    def end(self) -> float:
        self.capture()
        moment = time.monotonic() - self.start
        for (name, line), (text, since) in self.now.items():
            if text.strip():
                self.runs.append((name, line, text, since, moment))
        return moment


def spans(line: str) -> tuple[str, bool]:
    """The parts of a line with their color, as tspan elements; escape sequences are removed."""
    result, column, color, bold, inverse = "", 0, None, False, False
    for part in re.split(r"(\x1b\[[0-9;]*m)", line):
        if not part.startswith("\x1b["):
            if part.strip():
                shown = COLORS[0] if inverse else color or COLORS[7]
                style = f' fill="{shown}"' + (' font-weight="bold"' if bold else "")
                result += f'<tspan x="{column * WIDTH:.0f}"{style}>{html.escape(part)}</tspan>'
            column += len(part)
            continue
        codes = [int(code or 0) for code in part[2:-1].split(";")]
        while codes:
            code = codes.pop(0)
            if code == 0:
                color, bold, inverse = None, False, False
            elif code == 1:
                bold = True
            elif code == 2:
                color = "#7f848e"
            elif code == 7:
                inverse = True
            elif code == 27:
                inverse = False
            elif 30 <= code <= 37 or 90 <= code <= 97:
                color = "#7f848e" if code == 90 else COLORS[code % 10]
            elif code == 39:
                color = None
            elif code in (38, 48) and codes:
                number = codes[1] if codes[0] == 5 else 7
                del codes[: 2 if codes[0] == 5 else 4]
                if code == 38:
                    color = COLORS[number % 8]
    return result, inverse


def picture(film: Film, length: float) -> str:
    """The film as a looping SVG. Viewers without animation show the last frame."""
    rows = max(position[1] + lines for _, _, _, lines, position in TERMINALS) + 2
    columns = max(position[0] + width for _, _, width, _, position in TERMINALS)
    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {columns * WIDTH + 20:.0f} '
        f'{rows * HEIGHT + 20:.0f}" font-family="ui-monospace, Menlo, Consolas, monospace" '
        'font-size="13">',
        "<title>Ann and Ben chat; the leader is killed; the chat continues</title>",
    ]
    for name, title, width, lines, (left, top) in TERMINALS:
        x, y = left * WIDTH + 10, top * HEIGHT + 10
        out.append(
            f'<g transform="translate({x:.0f} {y:.0f})" xml:space="preserve">'
            f'<rect width="{width * WIDTH:.0f}" height="{(lines + 1.3) * HEIGHT:.0f}" '
            'rx="6" fill="#1b1f27"/>'
            f'<text x="8" y="14" fill="#7f848e" font-size="11">{title}</text>'
            f'<g transform="translate(4 {HEIGHT:.0f})">'
        )
        for owner, line, text, since, until in film.runs:
            if owner != name:
                continue
            body, inverse = spans(text)
            if not body:
                continue
            last = until >= length
            times, values = [0.0], [1 if since <= 0.1 else 0]
            if since > 0.1:
                times.append(since / length)
                values.append(1)
            if not last:
                times.append(until / length)
                values.append(0)
            bar = (
                f'<rect y="{line * HEIGHT:.0f}" width="{(width - 1) * WIDTH:.0f}" '
                f'height="{HEIGHT:.0f}" fill="#abb2bf"/>'
                if inverse
                else ""
            )
            play = (
                ""
                if len(times) == 1
                else (
                    f'<animate attributeName="opacity" dur="{length:.1f}s" '
                    'repeatCount="indefinite" calcMode="discrete" '
                    f'keyTimes="{";".join(f"{t:.4f}" for t in times)}" '
                    f'values="{";".join(map(str, values))}"/>'
                )
            )
            out.append(
                f'<g opacity="{1 if last else 0}">{play}{bar}'
                f'<text y="{(line + 0.75) * HEIGHT:.0f}">{body}</text></g>'
            )
        out.append("</g></g>")
    out.append("</svg>")
    return "\n".join(out) + "\n"


def start_nodes(work: str) -> list[subprocess.Popen[bytes]]:
    """Starts three nodes with node 1 as leader; returns their processes."""
    members = ",".join(f"{n}=127.0.0.1:{BASE + 10 * n}" for n in (1, 2, 3))
    key, nodes = secrets.token_hex(32), []
    for n in (1, 2, 3):
        port = BASE + 10 * n
        settings = {
            "PATH": os.environ["PATH"],
            "NODE_ID": str(n),
            "PEERS": members,
            "CLUSTER_KEY": key,
            "DATA_DIR": f"{work}/node{n}",
            "BIND": f"127.0.0.1:{port}",
            "PORT": str(port + 2),
            "WEBSOCKET_HOST": "127.0.0.1",
            "WEBSOCKET_PORT": str(port + 1),
        }
        with open(f"{work}/node{n}.log", "w") as log:
            node = subprocess.Popen(
                [f"{PROGRAMS}/parley-node"], env=settings, stdout=log, stderr=log
            )
        pathlib.Path(f"{work}/node{n}.pid").write_text(str(node.pid))
        nodes.append(node)
    for n in (1, 2, 3):
        wait_for(f"http://127.0.0.1:{BASE + 10 * n + 2}/ready")
    time.sleep(3)
    shown = {"PARLEY_HTTP_NODES": http()}
    subprocess.run(
        [f"{PROGRAMS}/parley", "cluster", "transfer", "node1"],
        check=True,
        capture_output=True,
        env=os.environ | shown,
    )
    return nodes


def http() -> str:
    return ",".join(f"127.0.0.1:{BASE + 10 * n + 2}" for n in (1, 2, 3))


def wait_for(url: str) -> None:
    for _ in range(200):
        try:
            urllib.request.urlopen(url, timeout=2).close()
            return
        except OSError:
            time.sleep(0.1)
    sys.exit(f"record-chat: no response from {url}")


def main() -> None:
    work = tempfile.mkdtemp()
    film = Film(f"parley-{os.getpid()}")
    nodes = []
    try:
        nodes = start_nodes(work)
        urls = " ".join(f"--node ws://127.0.0.1:{BASE + 10 * n + 1}" for n in (1, 2, 3))
        for name, _, columns, lines, _ in TERMINALS:
            command = (
                f"env PARLEY_HTTP_NODES={http()} PATH={PROGRAMS}:$PATH PS1='$ ' "
                "bash --norc --noprofile"
                if name == "shell"
                else f"{PROGRAMS}/parley chat {urls} --user {name} --room tea --create"
            )
            size = ["-x", str(columns), "-y", str(lines)]
            film.tmux("new-session", "-d", "-s", name, *size, "-c", work, command)
            film.tmux("set-option", "-t", name, "status", "off")
            film.tmux("resize-window", "-t", name, *size)
            time.sleep(0.8)
        film.start = time.monotonic()
        film.wait(0.6)
        film.type("ann", "tea at four?")
        film.wait(0.8)
        film.type("ben", "yes! shall I bring cake?")
        film.wait(1)
        film.type("shell", "kill -9 $(cat node1.pid)    # node1 leads", 0.8)
        film.wait(0.6)
        film.type("ann", "please do")
        film.wait(1.2)
        film.type("ben", "done. Did anything happen?")
        film.wait(1)
        film.type("shell", "parley status")
        film.wait(5)
        length = film.end()
        target = ROOT / "docs/pictures/chat.svg"
        target.write_text(picture(film, length))
        print(f"{target}: {length:.0f} s, {target.stat().st_size >> 10} KB")
    finally:
        subprocess.run(["tmux", "-L", film.socket, "kill-server"], capture_output=True)
        for node in nodes:
            node.kill()
            node.wait()
        shutil.rmtree(work, ignore_errors=True)


main()
