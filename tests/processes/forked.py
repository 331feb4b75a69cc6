"""``kube-actors`` in a process of its own, forked from a server that has done the imports.

The imports are three quarters of a start. The server's input is a socket. Each message holds the
arguments, directory and environment, and two pipes: for the output, and for the PID and exit code.
"""

import atexit
import functools
import gc
import json
import os
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import warnings
from contextlib import suppress
from importlib import import_module

PRELOADED = (
    "anyio._backends._asyncio",
    "yaml",
    "kube_actors.cli.master",
    "kube_actors.cli.node",
    "kube_actors.cli.up",
    "kube_actors.node.runtimes.process.runtime",
)
NUMBER = struct.Struct("i")


@functools.cache
def _server() -> socket.socket:
    ours, its = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with its:
        command = [sys.executable, "-uP", __file__]
        server = subprocess.Popen(command, stdin=its, stdout=subprocess.DEVNULL, cwd="/")

    @atexit.register
    def stop() -> None:
        ours.close()
        server.kill()
        server.wait()

    return ours


class Forked:
    """A running command, with the methods of ``Popen``. ``stdout`` holds its errors too."""

    def __init__(self, arguments, *, cwd=".", env=os.environ) -> None:
        self.args, self.returncode = list(arguments), None
        (output, its_output), (self._status, its_status) = os.pipe(), os.pipe()
        request = json.dumps([self.args, os.path.abspath(cwd), dict(env)])
        socket.send_fds(_server(), [request.encode()], [its_output, its_status])
        os.close(its_output)
        os.close(its_status)
        self.stdout = os.fdopen(output, "rb")
        self.pid = self._read_number()

    def _read_number(self) -> int:
        return NUMBER.unpack(os.read(self._status, NUMBER.size))[0]

    def wait(self, timeout_s: float | None = None) -> int:
        if self.returncode is None:
            if not select.select([self._status], [], [], timeout_s)[0]:
                raise subprocess.TimeoutExpired(self.args, timeout_s)
            self.returncode = self._read_number()
            os.close(self._status)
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


def _fork_for_each_request() -> tuple[bytes, int]:
    """Return a request and its output pipe in a grandchild, whose parent reports its end."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.socket(fileno=os.dup(0)) as requests:
        while True:
            request, pipes, *_ = socket.recv_fds(requests, 1 << 20, 2)
            if not request:
                sys.exit()
            if not os.fork():
                break
            for pipe in pipes:
                os.close(pipe)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    output, status = pipes
    if pid := os.fork():
        os.close(output)
        os.write(status, NUMBER.pack(pid))
        os.write(status, NUMBER.pack(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])))
        os._exit(0)
    os.close(status)
    return request, output


def _serve() -> None:
    gc.disable()
    for name in PRELOADED:
        import_module(name)
    gc.freeze()
    gc.enable()
    request, output = _fork_for_each_request()
    with open(os.devnull) as nothing:
        for number, source in enumerate((nothing.fileno(), output, output)):
            os.dup2(source, number)
    os.close(output)
    arguments, directory, environment = json.loads(request)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None
    if environment.get("PYTHONWARNINGS") == "error":
        warnings.simplefilter("error")
    sys.argv = ["kube-actors", *arguments]
    sys.exit(import_module("kube_actors.cli").main())


if __name__ == "__main__":
    _serve()
