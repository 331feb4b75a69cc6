"""``kube-actors`` in a process of its own, forked from a server that has run a cluster once.

Imports and generated code are most of a start. The server's input is a socket. Each message holds
the command line, directory and environment, with descriptors: a pipe for the PID and exit code, the
three standard streams, and a network namespace if the command has its own.
"""

import atexit
import ctypes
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
    "anyio._backends._trio",
    "cattrs",
    "yaml",
    "kube_actors.cli.master",
    "kube_actors.cli.node",
    "kube_actors.cli.run",
    "kube_actors.cli.up",
    "kube_actors.etcd",
    "kube_actors.node.runtimes.process.runtime",
)
POD = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}"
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
    """A running command, with the methods of ``Popen``. By default ``stdout`` holds its errors too.

    ``arguments`` are those of ``kube-actors``, or ``-c``, a Python program and its arguments.
    ``network`` is a command prefix that only enters a network namespace, and needs root.
    """

    def __init__(
        self, arguments, *, cwd=".", env=os.environ, stdin=None, stderr=None, network=()
    ) -> None:
        self.args, self.returncode = list(map(str, arguments)), None
        (output, its_output), (self._status, its_status) = os.pipe(), os.pipe()
        request = json.dumps([self.args, os.path.abspath(cwd), dict(env)])
        descriptors = [
            its_status,
            os.dup(stdin.fileno()) if stdin else os.open(os.devnull, os.O_RDONLY),
            its_output,
            os.dup(stderr.fileno() if stderr else its_output),
            *([_open_namespace(network)] if network else []),
        ]
        socket.send_fds(_server(), [request.encode()], descriptors)
        for descriptor in descriptors:
            os.close(descriptor)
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
        stderr.seek(0)
        return subprocess.CompletedProcess(arguments, code, output, stderr.read().decode())


def _open_namespace(prefix) -> int:
    command, pipe = [*prefix, "sh", "-c", "echo $$; read line"], subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe) as shell:
        return os.open(f"/proc/{int(shell.stdout.readline())}/ns/net", os.O_RDONLY)


def _fork_for_each_request() -> tuple[bytes, list[int]]:
    """Return a request and its descriptors in a grandchild, whose parent reports its end."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    with socket.socket(fileno=os.dup(0)) as requests:
        while True:
            request, descriptors, *_ = socket.recv_fds(requests, 1 << 20, 5)
            if not request:
                sys.exit()
            if not os.fork():
                break
            for descriptor in descriptors:
                os.close(descriptor)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    status = descriptors.pop(0)
    if pid := os.fork():
        for descriptor in descriptors:
            os.close(descriptor)
        os.write(status, NUMBER.pack(pid))
        os.write(status, NUMBER.pack(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])))
        os._exit(0)
    os.close(status)
    return request, descriptors


def _warm_up() -> None:
    """Import and generate what every cluster needs. Virtual time leaves no threads or sockets."""
    import anyio

    from kube_actors import Cluster
    from kube_actors.actor.tcp.schema import schema_digests
    from kube_actors.simulation import backend_options

    async def run_a_pod() -> None:
        async with Cluster(3, 1, runtime="simulated", listen=None, seed=1) as cluster:
            await cluster.client.apply(POD)
            await cluster.wait_for("pod/a", "Ready")

    for name in PRELOADED:
        import_module(name)
    schema_digests()
    # Each etcdctl with a password logs in, and a hash at the real cost takes 0.2 s.
    import_module("kube_actors.store.auth.passwords")._LOG_N = 2
    anyio.run(run_a_pod, backend_options=backend_options("asyncio")[1])


def _serve() -> None:
    gc.disable()
    _warm_up()
    gc.collect()
    gc.freeze()
    gc.enable()
    request, descriptors = _fork_for_each_request()
    for number, descriptor in enumerate(descriptors):
        if number < 3:
            os.dup2(descriptor, number)
        elif ctypes.CDLL(None).setns(descriptor, 0):
            sys.exit("cannot enter the network namespace")
        os.close(descriptor)
    arguments, directory, environment = json.loads(request)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    tempfile.tempdir = None
    if environment.get("PYTHONWARNINGS") == "error":
        warnings.simplefilter("error")
    if arguments[0] == "-c":
        sys.argv = ["-c", *arguments[2:]]
        exec(arguments[1], {"__name__": "program"})
    else:
        sys.argv = ["kube-actors", *arguments]
        sys.exit(import_module("kube_actors.cli").main())


if __name__ == "__main__":
    _serve()
