"""Has ``server.py`` run a command, passes signals on to it, and exits with its code.

The arguments are the server's address, optionally ``--same-network``, and those of ``python``.
"""

import marshal
import os
import signal
import socket
import sys
from contextlib import suppress

FORWARDED = (signal.SIGINT, signal.SIGTERM, signal.SIGUSR1)
"""SIGUSR1 is passed on as SIGKILL. SIGKILL itself would end this process before the fork."""


def request_fork(address, descriptors, arguments, directory, environment) -> socket.socket:
    """Return the connection. The server kills the fork when it closes."""
    server = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    server.connect(address)
    request = marshal.dumps((list(arguments), os.path.abspath(directory), dict(environment)))
    socket.send_fds(server, [request], descriptors)
    return server


def read_number(server: socket.socket) -> int:
    """Wait for the next reply: first the process id, then the exit code."""
    return int(server.recv(32))


def main(address: str, *arguments: str) -> int:
    def forward(number: int, _: object) -> None:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL if number == signal.SIGUSR1 else number)

    descriptors = [0, 1, 2]
    if arguments[0] == "--same-network":
        arguments = arguments[1:]
        descriptors.append(os.open("/proc/self/ns/net", os.O_RDONLY))
    signal.pthread_sigmask(signal.SIG_BLOCK, FORWARDED)  # Until the fork's id is known.
    with request_fork(address, descriptors, arguments, ".", os.environ) as server:
        pid = read_number(server)
        for number in FORWARDED:
            signal.signal(number, forward)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, FORWARDED)
        code = read_number(server)
    if code == -signal.SIGKILL:  # The caller tells a kill from a failure by the sign.
        signal.raise_signal(signal.SIGKILL)
    return code


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
