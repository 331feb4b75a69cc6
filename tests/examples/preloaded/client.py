"""Has ``server.py`` run a command, passes signals on to it, and exits with its code."""

import marshal
import os
import signal
import socket
import sys
from contextlib import suppress


def main(address: str, *arguments: str) -> int:
    def forward(number: int, _: object) -> None:
        with suppress(ProcessLookupError):
            os.kill(pid, number)

    lifeline, _ = os.pipe()
    with socket.socket(socket.AF_UNIX) as server, server.makefile("rb") as replies:
        server.connect(address)
        socket.send_fds(server, [b"f"], [0, 1, 2, lifeline])
        server.sendall(marshal.dumps((arguments, os.getcwd(), dict(os.environ))))
        pid = int(replies.readline())
        signal.signal(signal.SIGINT, forward)
        signal.signal(signal.SIGTERM, forward)
        return int(replies.readline())


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
