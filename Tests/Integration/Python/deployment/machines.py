"""Servers and an operator's computer on a private network. Needs root.

Each server has its own network, mount and PID namespaces, and an overlay as its root, so that
nothing is installed on the host. By default the overlay is on the host's root, and a script stands
in for systemctl. With SYSTEMD_ROOT=dir, the servers boot that system with systemd-nspawn instead.
"""

import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import PROGRAMS, ROOT, T, until

SYSTEMD_ROOT = os.environ.get("SYSTEMD_ROOT")
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

#: The changes are in memory, because an overlay's upper layer cannot be inside its lower one.
_OVERLAY = """
mount -t tmpfs none "$2"
cd "$2"
mkdir changes work root
mount -t overlay none -o "lowerdir=$1,upperdir=changes,workdir=work" root
chroot root rm -rf /etc/parley /var/lib/parley /usr/share/parley-server
chroot root mkdir -p /opt/parley
mount --bind -o ro "$3" root/opt/parley
"""
_BOOT = """
for group in "${@:4}"; do echo $$ >"$group/cgroup.procs"; done
mount -t tmpfs none /run
exec systemd-nspawn --quiet -D root --boot --register=no --keep-unit --console=pipe
"""
_CHROOT = """
mount -t tmpfs none root/run
mkdir -p root/run/systemd/system
mount --rbind /dev root/dev
chroot root cp /opt/parley/systemctl /usr/local/sbin
exec unshare --pid --kill-child --root root --mount-proc sleep 3600
"""
#: Runs a unit's program, with the unit's user and settings.
_SYSTEMCTL = r"""#!/bin/bash -e
unit=$2
field() { sed -n "s/%i/${unit#*@}/g; s/^$1=-\?//p" "/etc/systemd/system/${unit/@*/@}.service"; }
runs() { [[ -e /run/$unit.pid ]] && ps -Lo state= "$(<"/run/$unit.pid")" | grep -qv Z; }
run() {
    mapfile -t settings < <(grep -hs '^[A-Z]' $(field EnvironmentFile) | tr -d '"')
    exec setpriv --reuid "$(field User)" --regid "$(field User)" --clear-groups \
        env -i PATH="$PATH" $(field Environment) "${settings[@]}" "$(field ExecStart)"
}
case "$1 $unit" in
"start parley@"*)
    ! runs || exit 0
    mkdir -p "/var/lib/$(field StateDirectory)"
    chown -R "$(field User):" "/var/lib/$(field StateDirectory)"
    rm -f "/run/$unit"
    run &>"/run/$unit" &
    echo $! >"/run/$unit.pid"
    until [[ -s /run/$unit ]]; do sleep 0.1; done ;;
"stop parley@"*)
    ! runs || kill "$(<"/run/$unit.pid")"
    while runs; do sleep 0.1; done ;;
"restart parley@"*) "$0" stop "$unit" && "$0" start "$unit" ;;
"start parley-backup")
    install -d -o "$(field User)" "/var/cache/$(field CacheDirectory)"
    run ;;
"restart nginx") nginx ;;
esac
"""
_SSH = f"""#!/bin/bash -e
pid=$(<"$HOME/${{1#root@}}.pid")
exec nsenter --target "$pid" --all --root --wd env -i PATH={SYSTEM_PATH} sh -ec "${{*:2}}"
"""


class Network:
    """The operator's computer is also the switch. Server N is at 10.0.0.N."""

    def __init__(self, directory: Path, cleanup: contextlib.ExitStack) -> None:
        self.directory = directory
        self.cleanup = cleanup
        self._media = directory / "media"
        self._make_media()
        self._switch = self._start("exec sleep 3600").pid
        until(lambda: _name(self._switch) == "sleep", "the switch")
        self._thread = cleanup.enter_context(ThreadPoolExecutor(1, initializer=self._enter))
        self.run("""ip link add bridge type bridge
            ip address add 10.0.0.9/24 dev bridge
            ip link set bridge up; ip link set lo up""")

    @staticmethod
    def is_supported(directory: Path) -> bool:
        script = _OVERLAY + "ip link add type veth; ip link add type bridge"
        command = ["unshare", "--net", "--mount", "bash", "-ec", script, "-", "/"]
        return subprocess.run([*command, directory, directory]).returncode == 0

    @property
    def hosts(self) -> list[str]:
        return sorted(path.stem for path in self.directory.glob("10.*.pid"))

    def root(self, server: int) -> Path:
        return Path("/proc", (self.directory / f"10.0.0.{server}.pid").read_text(), "root")

    def call(self, function: Callable[[], T]) -> T:
        """A socket that the function creates belongs to the operator's computer."""
        return self._thread.submit(function).result()

    def repeat(self, action: Callable[[], None]) -> None:
        """Calls it about five times a second, until the servers are shut down."""
        stop = threading.Event()

        def loop() -> None:
            while not stop.wait(0.2):
                action()

        self.cleanup.callback(self.cleanup.enter_context(ThreadPoolExecutor(1)).submit(loop).result)
        self.cleanup.callback(stop.set)

    def run(self, script: str, code: int = 0) -> str:
        """Runs commands on the operator's computer, where `ssh` leads to the servers."""
        done = subprocess.run(
            ["nsenter", "--target", str(self._switch), "--net", "bash", "-ec", script],
            cwd=self.directory,
            env={"HOME": str(self.directory), "PATH": f"{self.directory}:{PROGRAMS}:{SYSTEM_PATH}"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=300,
        )
        assert done.returncode == code, f"{script}\n{done.stdout}"
        return done.stdout

    def add_server(self, number: int) -> None:
        """Starts a server that has the programs in /opt/parley, and has not installed them."""
        home = self.directory / f"server{number}"
        home.mkdir()
        script = _OVERLAY + (_BOOT if SYSTEMD_ROOT else _CHROOT)
        groups = self._make_control_groups(number) if SYSTEMD_ROOT else []
        parent = self._start(script, SYSTEMD_ROOT or "/", home, self._media, *groups)

        def find_init() -> list[int]:
            assert parent.poll() is None
            return [pid for pid in _children(parent.pid) if _name(pid) in ("systemd", "sleep")]

        until(find_init, "the server to start")
        [init] = find_init()
        (self.directory / f"10.0.0.{number}.pid").write_text(str(init))
        self.run(f"""ip link add port{number} type veth peer name eth0 netns {init}
            ip link set port{number} master bridge up
            nsenter --target {init} --net sh -ec 'ip address add 10.0.0.{number}/24 dev eth0
                ip link set eth0 up; ip link set lo up'
            until ssh root@10.0.0.{number} systemctl is-active basic.target; do sleep 0.5; done""")

    def move_server(self, old: int, new: int) -> None:
        self.run(f"""mv 10.0.0.{old}.pid 10.0.0.{new}.pid
            nsenter --target $(<10.0.0.{new}.pid) --net sh -ec 'ip -4 address flush dev eth0
                ip address add 10.0.0.{new}/24 dev eth0'""")

    def _enter(self) -> None:
        with open(f"/proc/{self._switch}/ns/net") as namespace:
            if ctypes.CDLL(None).setns(namespace.fileno(), 0):
                raise OSError("the switch's namespace cannot be entered")

    def _start(self, script: str, *arguments: str | Path) -> subprocess.Popen[bytes]:
        command = ["unshare", "--net", "--mount", "bash", "-ec", script, "-"]
        process = subprocess.Popen([*command, *arguments], stdin=subprocess.DEVNULL)
        self.cleanup.callback(_stop, process)
        return process

    def _make_control_groups(self, number: int) -> list[Path]:
        """Otherwise the servers' systemds would manage the same groups."""
        own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().split())
        groups = []
        for mount, controller in [("", ""), ("unified", ""), ("systemd", "name=systemd")]:
            parent = Path(f"/sys/fs/cgroup/{mount}/{own.get(controller)}")
            if (parent / "cgroup.procs").exists():
                group = parent / f"parley-{self._switch}-{number}"
                group.mkdir()
                self.cleanup.callback(
                    subprocess.call, ["find", str(group), "-type", "d", "-delete"]
                )
                groups.append(group)
        return groups

    def _make_media(self) -> None:
        """The files of an unpacked archive, and of an environment with the wheel."""
        for folder in ["archive", "env/share/parley-server"]:
            shutil.copytree(ROOT / "deployment/systemd", self._media / folder)
            (self._media / folder / "parley.bash").touch()
        programs = self._media / "archive/bin"
        programs.mkdir()
        for name in ["parley", "parley-node"]:
            subprocess.run(["strip", "-o", programs / name, PROGRAMS / name], check=True)
        shutil.copytree(programs, self._media / "env/bin", copy_function=os.link)
        self.cleanup.callback(shutil.rmtree, self._media)
        for path, text in [(self._media / "systemctl", _SYSTEMCTL), (self.directory / "ssh", _SSH)]:
            path.write_text(text)
            path.chmod(0o755)


def _name(pid: int) -> str:
    with contextlib.suppress(OSError):
        return Path(f"/proc/{pid}/comm").read_text().strip()
    return ""


def _children(pid: int) -> list[int]:
    found = subprocess.run(["pgrep", "--parent", str(pid)], capture_output=True)
    return [int(child) for child in found.stdout.split()]


def _stop(process: subprocess.Popen[bytes]) -> None:
    """The namespaces and their mounts end with their processes."""
    process.send_signal(signal.SIGTERM if SYSTEMD_ROOT else signal.SIGKILL)
    process.wait()
