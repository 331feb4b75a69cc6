"""Imports the package once, and forks for each ``client.py``. It ends with its stdin.

The arguments are the descriptor of a listening socket, and the client's command line.
The replies are two lines: the process id of the fork, and later its exit code.
"""

import atexit
import fcntl
import gc
import marshal
import os
import runpy
import select
import signal
import socket
import subprocess
import sys
import threading
from contextlib import suppress
from importlib import import_module

LIBRARIES = ("anyio._backends._trio", "cattrs", "httpx", "jwt", "yaml")
PRELOADED = ("cluster", "simulation", "store", "cli", "lab", "chaos", "operators")


def warm_up() -> None:
    """Boot a cluster, so that no fork has to generate codecs and methods or load lazy modules."""
    import anyio

    from kube_actors import Cluster
    from kube_actors.simulation import backend_options

    async def boot() -> None:
        async with Cluster(3, 1, runtime="simulated", listen=None, seed=1):
            pass

    anyio.run(boot, backend_options=backend_options("asyncio")[1])
    gc.collect()
    assert threading.active_count() == 1, "a fork would lose the other threads"


def serve(listener: socket.socket) -> socket.socket:
    """Return only in a fork, with the connection to its client."""
    running: dict[int, tuple[int, socket.socket]] = {}
    while 0 not in (ready := select.select([0, listener, *running], [], [])[0]):
        for descriptor in running.keys() & ready:
            pid, client = running.pop(descriptor)
            os.close(descriptor)
            with client, suppress(ConnectionError):
                client.sendall(b"%d\n" % os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
        if listener in ready:
            client, _ = listener.accept()
            if not (pid := os.fork()):
                for descriptor, (_, other) in running.items():
                    os.close(descriptor)
                    other.close()
                return client
            running[os.pidfd_open(pid)] = pid, client
    sys.exit()


def take_over(client: socket.socket) -> list[str]:
    """Take the client's streams, directory and environment, and return its arguments."""
    *streams, lifeline = socket.recv_fds(client, bufsize=1, maxfds=4)[1]
    # The kernel kills this process when the client's end of the pipe closes.
    os.set_inheritable(lifeline, False)
    fcntl.fcntl(lifeline, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.dup2(streams[number], number)
        os.close(streams[number])
        stream = os.fdopen(number, "w" if number else "r", 1, "utf-8", closefd=False)
        vars(sys).update({name: stream, f"__{name}__": stream})
    with client.makefile("rb") as request:
        arguments, directory, environment = marshal.load(request)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    client.sendall(b"%d\n" % os.getpid())
    return list(arguments)


def preload_children(client_command: list[str]) -> None:
    """Make forks also of the servers and clients that a benchmark starts with ``python -m``."""
    start = subprocess.Popen.__init__
    ours = (f"{sys.executable} -m benchmarks.", f"{sys.executable} -m kube_actors ")

    def start_client(process, args, *others, **options):
        if " ".join(map(str, args)).startswith(ours):
            args = [*client_command, *args[1:]]
        start(process, args, *others, **options)

    subprocess.Popen.__init__ = start_client


def run(arguments: list[str], client_command: list[str]) -> None:
    """Do what ``python -m MODULE …`` or ``python FILE …`` does."""
    if arguments[0] == "-m":
        sys.argv = arguments[1:]
        sys.path.insert(0, os.getcwd())
        if sys.argv[0].startswith("benchmarks."):
            preload_children(client_command)
        runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
    else:
        sys.argv = arguments
        path = os.path.abspath(arguments[0])
        sys.path.insert(0, os.path.dirname(path))
        runpy.run_path(path, run_name="__main__")


def main(descriptor: str, *client_command: str) -> None:
    code: object = "failed"

    @atexit.register
    def skip_teardown() -> None:
        """Exit after the other handlers. To free the modules, a fork would copy all its pages."""
        if code is None or isinstance(code, int):
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(code or 0)

    gc.disable()
    for name in (*LIBRARIES, *(f"kube_actors.{package}" for package in PRELOADED)):
        import_module(name)
    warm_up()
    gc.freeze()
    gc.enable()
    with socket.socket(fileno=int(descriptor)) as listener, serve(listener) as client:
        arguments = take_over(client)
    try:
        run(arguments, list(client_command))
        code = 0
    except SystemExit as error:
        code = error.code
        raise


if __name__ == "__main__":
    main(*sys.argv[1:])
