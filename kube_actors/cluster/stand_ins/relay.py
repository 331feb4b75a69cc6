"""The process of a stand-in: ``relay.py SOCKET PROGRAM ARGUMENT…``.

It sends its command line to the server at ``SOCKET``, and carries out the server's instructions.
Each message is one line of JSON. It runs as a script, with only the standard library.
"""

import json
import os
import signal
import socket
import sys


def _main(path: str, program: str, *arguments: str) -> int:
    invocation = [program, arguments, os.getcwd(), dict(os.environ)]
    connection = socket.socket(socket.AF_UNIX)
    received_signals: list[int] = []

    def request_stop(number: int, _: object) -> None:
        # This process stays until the server has finished, so that its ports are free by then.
        received_signals.append(number)
        connection.shutdown(socket.SHUT_WR)

    def send(message: object) -> None:
        connection.sendall(json.dumps(message).encode() + b"\n")

    os.chdir(os.path.dirname(path))  # The whole path may be too long for a socket address.
    connection.connect(os.path.basename(path))
    send(invocation)
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, request_stop)
    for line in connection.makefile("rb"):
        instruction, value = json.loads(line)
        if instruction == "exit":
            return 128 + received_signals[0] if received_signals else int(value)
        if instruction == "read":
            send(os.fsdecode(sys.stdin.buffer.read()))
        else:
            stream = sys.stdout if instruction == "stdout" else sys.stderr
            stream.buffer.write(os.fsencode(value))
            stream.buffer.flush()
    raise ConnectionResetError


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    try:
        sys.exit(_main(*sys.argv[1:]))
    except OSError as error:
        reason = error.strerror or "the connection was closed"
        sys.exit(f"{sys.argv[2]}: this stand-in has lost its `kube-actors run` ({reason})")
