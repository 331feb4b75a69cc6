"""Serves the store in /data: ``server.py STORE BUG``.

The line "add VALUE" is answered with "ok", and "read" with all values on one line. Any error of the
disk ends the process.
"""

import fcntl
import os
import select
import socket
import sys
from contextlib import suppress

import disk


def main() -> None:
    os.chdir("/data")
    # After a forced deletion, the old pod runs on for a moment.
    fcntl.flock(os.open(".", os.O_RDONLY), fcntl.LOCK_EX)
    disk.sync()  # The previous process may have been killed between a rename and its sync.
    store = __import__(sys.argv[1]).Store(sys.argv[2])
    listener = socket.create_server(("", 7000))
    unread: dict[socket.socket, bytes] = {}
    while True:
        for link in select.select([listener, *unread], [], [])[0]:
            if link is listener:
                unread[listener.accept()[0]] = b""
                continue
            received, reply = b"", b""
            with suppress(OSError):
                received = link.recv(4096)
            line, unread[link] = unread[link] + received, b""
            if received and not line.endswith(b"\n"):
                unread[link] = line
                continue
            if received and line.startswith(b"add "):
                store.add(line.split()[1])
                reply = b"ok\n"
            elif line == b"read\n":
                reply = b" ".join([b"ok", *store.values]) + b"\n"
            if reply:
                with suppress(OSError):
                    link.sendall(reply)
            else:
                del unread[link]
                link.close()


if __name__ == "__main__":
    main()
