"""Stand-ins for ``python`` and ``kube-actors`` that save the seconds which our imports take.

Each runs its command in a fork of one server. The command gets the stand-in's arguments, directory,
environment and standard streams, but not its namespaces, process id or parent.
"""

import os
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

HERE = Path(__file__).parent
SCRIPTS = Path(sys.executable).parent


@contextmanager
def preloaded_programs() -> Iterator[Path]:
    """Give a directory with both stand-ins; outside Linux, that of the real programs."""
    if sys.platform != "linux":
        yield SCRIPTS
        return
    with tempfile.TemporaryDirectory() as directory:
        address = f"{directory}/socket"
        python = [sys.executable, "-IS", str(HERE / "client.py"), address]
        for name, words in (("python", []), ("kube-actors", [str(SCRIPTS / "kube-actors")])):
            program = Path(directory, name)
            program.write_text(f'#!/bin/sh\nexec {shlex.join(python + words)} "$@"\n', "utf-8")
            program.chmod(0o700)
        with socket.create_server(address, family=socket.AF_UNIX) as listener:
            server = subprocess.Popen(
                [sys.executable, "-P", HERE / "server.py", str(listener.fileno()), *python],
                stdin=subprocess.PIPE,
                pass_fds=[listener.fileno()],
                start_new_session=True,
            )
        with server:
            try:
                yield Path(directory)
            finally:
                os.killpg(server.pid, signal.SIGKILL)
