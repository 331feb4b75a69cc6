"""Starts the server, and gives command lines that run in its forks."""

import atexit
import functools
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.namespaces import offline

HERE = Path(__file__).parent
KUBE_ACTORS = Path(sys.executable).with_name("kube-actors")
# Read now, because the test that starts the server may have changed them.
TEMPORARY, ENVIRONMENT = tempfile.gettempdir(), dict(os.environ)


@functools.cache
def server_address() -> str:
    """Start the server. Stand-ins for ``python`` and ``kube-actors`` lie beside its socket."""
    directory = tempfile.mkdtemp(dir=TEMPORARY)
    address = f"{directory}/socket"
    python = [sys.executable, "-IS", str(HERE / "client.py"), address]
    for name, words in (("python", []), ("kube-actors", [str(KUBE_ACTORS)])):
        program = Path(directory, name)
        program.write_text(f'#!/bin/sh\nexec {shlex.join(python + words)} "$@"\n', "utf-8")
        program.chmod(0o700)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(address)
        listener.listen()
        server = subprocess.Popen(
            [sys.executable, "-P", HERE / "server.py", str(listener.fileno()), *python],
            stdin=subprocess.PIPE,
            cwd="/",
            env=ENVIRONMENT,
            pass_fds=[listener.fileno()],
            start_new_session=True,
        )

    @atexit.register
    def stop() -> None:
        with server:
            os.killpg(server.pid, signal.SIGKILL)
        shutil.rmtree(directory)

    return address


def preloaded_programs() -> Path:
    """Return the directory of the stand-ins; outside Linux, that of the real programs."""
    return Path(server_address() if sys.platform == "linux" else sys.executable).parent


def preloaded_python() -> str:
    """Return its path. It takes a file, ``-m MODULE`` or ``-c PROGRAM``, and no other option."""
    return str(preloaded_programs() / "python")


def preloaded_pytest() -> list[str]:
    """Return the command for pytest, without the warnings about imported and frozen modules."""
    ignored = ("Module already imported", "It looks like `register_random`")
    return [preloaded_python(), "-m", "pytest", *(f"-Wignore:{text}" for text in ignored)]


def offline_module(name: str) -> list[str]:
    """Return the command that runs a module in a network with only loopback."""
    if "-n" not in offline():  # It takes a user namespace too.
        return [*offline(), sys.executable, "-m", name]
    return [*offline(), preloaded_python(), "--same-network", "-m", name]
