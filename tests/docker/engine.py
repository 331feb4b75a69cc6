"""Starts ``dockerd`` on a private socket, in network, PID and mount namespaces of its own.

It needs root. Mark a test ``system("dockerd")``. To try things by hand:
``python -m tests.docker.engine containerd -- bash``.
"""

import argparse
import ctypes
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.support.ordinary_user import UID
from tests.support.programs import SEARCH_PATH, find_program

STORES = ("overlay2", "containerd")
"""Docker's two image stores. Docker Desktop and new installations of Engine 29 use the second."""
REGISTRY = "localhost:5000"
"""A registry in the engine's network, which is also the engine's mirror of Docker Hub."""
_START_S, _STOP_S = 90, 30
# The shell is PID 1, so every container ends with it. /etc/docker and /opt are hidden, because
# dockerd and containerd write there, unless Docker itself is installed under /opt.
_SCRIPT = """
ip link set lo up && mount -t tmpfs none /run || exit
[ ! -d /etc/docker ] || mount -t tmpfs none /etc/docker
case $PATH in /opt/*) ;; *) mount -t tmpfs none /opt ;; esac
if [ -e registry.json ]; then docker-registry serve registry.json >registry.log 2>&1 & fi
dockerd --config-file daemon.json &
trap "kill $!; wait $!" TERM
wait $!
"""


class Engine:
    """A running ``dockerd``, whose files are in ``directory``.

    Attributes:
        env: The variables under which ``docker`` is the engine's own client, and reaches it.
        in_network: The words that run a command in the engine's network, where ``REGISTRY`` is.
        in_namespaces: The words that also give the command the engine's processes and mounts.
    """

    def __init__(self, directory: Path, store: str, pid: int) -> None:
        self.directory, self.store, self.pid = directory, store, pid
        self.env = {
            "DOCKER_HOST": f"unix://{directory}/docker.sock",
            "DOCKER_CONFIG": str(directory / "client"),
            "PATH": f"{directory / 'bin'}{os.pathsep}{os.environ['PATH']}",
        }
        self.in_network = ("nsenter", f"--target={pid}", "--net")
        self.in_namespaces = (*self.in_network, "--pid", "--mount")

    def docker(self, *arguments: object, stdin: str | None = None) -> str:
        """Run a ``docker`` command that must succeed, and return its output."""
        command = [*self.in_network, "docker", *map(str, arguments)]
        env = os.environ | self.env
        done = subprocess.run(
            command, env=env, input=stdin, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout.strip()

    @contextmanager
    def entering_network(self) -> Iterator[None]:
        """Move this thread, and the threads and processes that it starts, into that network."""
        with open("/proc/thread-self/ns/net") as own, open(f"/proc/{self.pid}/ns/net") as engines:
            _set_namespace(engines.fileno())
            try:
                yield
            finally:
                _set_namespace(own.fileno())

    def install_plugins(self, config_directory: Path) -> None:
        """Let the client with this ``$DOCKER_CONFIG`` find buildx, which ``docker build`` uses."""
        config_directory.mkdir(parents=True, exist_ok=True)
        if (plugins := _prefix() / "libexec/docker/cli-plugins").exists():
            (config_directory / "cli-plugins").symlink_to(plugins)


def _set_namespace(descriptor: int) -> None:
    if ctypes.CDLL(None, use_errno=True).setns(descriptor, 0):
        raise OSError(ctypes.get_errno(), "setns")


def _prefix() -> Path:
    """Return the ``usr`` directory into which Docker was installed."""
    dockerd = find_program("dockerd")
    assert dockerd, "dockerd is not installed: run `make programs`"
    return Path(dockerd).resolve().parents[1]


def _configure(directory: Path, store: str, has_registry: bool) -> None:
    daemon = {
        "hosts": [f"unix://{directory}/docker.sock"],
        "group": str(UID),  # The user of tests/support/ordinary_user.py may use the socket.
        "data-root": str(directory / "data"),
        "features": {"containerd-snapshotter": store == "containerd"},
        "registry-mirrors": [f"http://{REGISTRY}"],
    }
    if store != "containerd":
        daemon["storage-driver"] = store
    (directory / "daemon.json").write_text(json.dumps(daemon))
    if has_registry:
        registry = {
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": str(directory / "registry")}},
            "http": {"addr": REGISTRY},
        }
        (directory / "registry.json").write_text(json.dumps(registry))
    (directory / "bin").mkdir()
    (directory / "bin" / "docker").symlink_to(_prefix() / "bin" / "docker")


def _answers(directory: Path) -> bool:
    with suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(_START_S)
        connection.connect(str(directory / "docker.sock"))
        connection.sendall(b"GET /_ping HTTP/1.0\r\n\r\n")
        return b" 200 " in connection.recv(64)
    return False


def _children(process: subprocess.Popen[bytes]) -> list[int]:
    with suppress(OSError):
        listed = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()
        return list(map(int, listed.split()))
    return []


def _stop(process: subprocess.Popen[bytes]) -> None:
    """Let dockerd remove its containers' cgroups, which would outlive the namespaces."""
    for child in _children(process):
        os.kill(child, signal.SIGTERM)
    try:
        process.wait(_STOP_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


@contextmanager
def docker_engine(store: str = "containerd", *, has_registry: bool = False) -> Iterator[Engine]:
    """Run an empty engine with one of ``STORES``, and remove all its files afterwards."""
    with ExitStack() as stack:
        # Not pytest's directory: a socket's path must be short, and other users must reach it.
        directory = Path(tempfile.mkdtemp(prefix="docker-"))
        stack.callback(shutil.rmtree, directory)
        directory.chmod(0o755)
        _configure(directory, store, has_registry)
        path = os.pathsep.join((f"{_prefix()}/sbin", f"{_prefix()}/bin", *SEARCH_PATH))
        namespaces = ("--net", "--pid", "--fork", "--kill-child", "--mount-proc")
        log = directory / "dockerd.log"
        process = subprocess.Popen(
            ["setpriv", "--pdeathsig=KILL", "unshare", *namespaces, "sh", "-c", _SCRIPT],
            cwd=directory,
            env={"PATH": path},
            stdin=subprocess.DEVNULL,
            stdout=stack.enter_context(log.open("w")),
            stderr=subprocess.STDOUT,
        )
        stack.callback(_stop, process)
        deadline = time.monotonic() + _START_S
        while not _answers(directory):
            assert process.poll() is None, log.read_text()
            assert time.monotonic() < deadline, log.read_text()
            with suppress(subprocess.TimeoutExpired):
                process.wait(0.05)
        engine = Engine(directory, store, _children(process)[0])
        engine.install_plugins(directory / "client")
        yield engine


def main() -> int:
    parser = argparse.ArgumentParser(description="Run a command in the network of a new engine.")
    parser.add_argument("store", choices=STORES)
    parser.add_argument("command", nargs="+")
    arguments = parser.parse_args()
    with docker_engine(arguments.store, has_registry=True) as engine:
        env = os.environ | engine.env | {"ENGINE_PID": str(engine.pid)}
        return subprocess.call([*engine.in_network, *arguments.command], env=env)


if __name__ == "__main__":
    sys.exit(main())
