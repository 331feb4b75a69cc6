"""A fork that a test controls directly, so that every signal reaches it."""

import os
import select
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress

from tests.fork_server.client import read_number, request_fork
from tests.fork_server.commands import KUBE_ACTORS, server_address


class Forked:
    """A running command, with the methods of ``Popen``. By default ``stdout`` holds its errors too.

    ``arguments`` are those of ``kube-actors``, or ``-c``, a Python program and its arguments.
    ``network`` is a command prefix that only enters a network namespace, and needs root.
    """

    def __init__(
        self, arguments, *, cwd=".", env=os.environ, stdin=None, stderr=None, network=()
    ) -> None:
        self.args, self.returncode = list(map(str, arguments)), None
        words = self.args if self.args[0] == "-c" else [str(KUBE_ACTORS), *self.args]
        output, its_output = os.pipe()
        descriptors = [
            os.dup(stdin.fileno()) if stdin else os.open(os.devnull, os.O_RDONLY),
            its_output,
            os.dup(stderr.fileno() if stderr else its_output),
            *([_open_namespace(network)] if network else []),
        ]
        self._server = request_fork(server_address(), descriptors, words, cwd, env)
        for descriptor in descriptors:
            os.close(descriptor)
        self.stdout = os.fdopen(output, "rb")
        self.pid = read_number(self._server)

    def wait(self, timeout_s: float | None = None) -> int:
        if self.returncode is None:
            if not select.select([self._server], [], [], timeout_s)[0]:
                raise subprocess.TimeoutExpired(self.args, timeout_s)
            self.returncode = read_number(self._server)
            self._server.close()
        return self.returncode

    def poll(self) -> int | None:
        with suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


def run_forked(arguments, *, input="", network=(), **options) -> subprocess.CompletedProcess[str]:
    """Run a ``Forked`` command to its end. Without root, ``network`` takes a new interpreter."""
    if network and os.geteuid() != 0:
        command = [*network, sys.executable, "-m", "kube_actors", *arguments]
        return subprocess.run(
            command, input=input, capture_output=True, text=True, check=False, **options
        )
    with tempfile.TemporaryFile() as stdin, tempfile.TemporaryFile() as stderr:
        os.pwrite(stdin.fileno(), input.encode(), 0)
        process = Forked(arguments, stdin=stdin, stderr=stderr, network=network, **options)
        try:
            with process.stdout:
                output, code = process.stdout.read().decode(), process.wait()
        finally:
            process.kill()
            process.wait()
        stderr.seek(0)
        return subprocess.CompletedProcess(arguments, code, output, stderr.read().decode())


def _open_namespace(prefix) -> int:
    command, pipe = [*prefix, "sh", "-c", "echo $$; read line"], subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe) as shell:
        return os.open(f"/proc/{int(shell.stdout.readline())}/ns/net", os.O_RDONLY)
