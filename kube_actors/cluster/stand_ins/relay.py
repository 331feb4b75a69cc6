"""The process of a stand-in: ``relay.py SOCKET PROGRAM ARGUMENT…``.

It sends its command line to the server at ``SOCKET``, and carries out the server's instructions.
Each message is one line of JSON. It runs as a script, with only the standard library.
"""

import json
import os
import shutil
import signal
import socket
import sys

_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def identify_stderr() -> list[int] | None:
    """Return the device and the inode of this process's standard error, or None if it is closed."""
    try:
        status = os.fstat(2)
    except OSError:
        return None
    return [status.st_dev, status.st_ino]


def _share(name: str, spare: str) -> str | int:
    """Return a path at which the server can read a file, or the number of an error.

    Only this process can open its standard input ("-"), or a path such as /dev/fd/63. Unless they
    lead to a regular file, they are copied to ``spare``.
    """
    if name != "-" and os.path.isfile(real := os.path.realpath(name)):
        return real
    # A pipe may never end, and the server has nothing to finish meanwhile.
    handlers = {number: signal.signal(number, signal.SIG_DFL) for number in _STOP_SIGNALS}
    try:
        with open(0 if name == "-" else name, "rb") as source, open(spare, "xb") as copy:
            shutil.copyfileobj(source, copy)
    except OSError as error:
        return error.errno or 0
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
    return spare


def _main(path: str, program: str, *arguments: str) -> int:
    invocation = [program, arguments, os.getcwd(), dict(os.environ), identify_stderr()]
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
    for number in _STOP_SIGNALS:
        signal.signal(number, request_stop)
    for line in connection.makefile("rb"):
        instruction, value = json.loads(line)
        if instruction == "exit":
            return 128 + received_signals[0] if received_signals else int(value)
        if instruction == "share":
            send(_share(*value))
            continue
        try:
            with open(1 if instruction == "stdout" else 2, "wb", closefd=False) as stream:
                stream.write(os.fsencode(value))
        except OSError as error:
            sys.exit(f"{program}: cannot write to {instruction}: {error.strerror}")
    raise ConnectionResetError


if __name__ == "__main__":
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    try:
        sys.exit(_main(*sys.argv[1:]))
    except OSError as error:
        reason = error.strerror or "the connection was closed"
        sys.exit(f"{sys.argv[2]}: this stand-in has lost its `kube-actors run` ({reason})")
