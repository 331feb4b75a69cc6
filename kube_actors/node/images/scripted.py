"""The program of a scripted container among real pods.

It listens on the ports in its arguments, answers anything with an empty HTTP response, and stops at
SIGTERM. With the argument ``exit`` it ends at once. It is run as a script by ``python -I -S``.
"""

import os
import selectors
import signal
import socket
import sys
from contextlib import suppress

_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


def main(ports: list[str]) -> None:
    """Serve until SIGTERM."""
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    ip, selector = os.environ["POD_IP"], selectors.DefaultSelector()
    family = socket.AF_INET6 if ":" in ip else socket.AF_INET
    for port in ports:
        listener = socket.create_server((ip, int(port)), family=family)
        selector.register(listener, selectors.EVENT_READ, (listener, True))
    while True:
        for key, _ in selector.select():
            ready, is_listener = key.data
            with suppress(OSError):
                if is_listener:
                    client = ready.accept()[0]
                    selector.register(client, selectors.EVENT_READ, (client, False))
                    continue
                selector.unregister(ready)
                with ready:
                    if ready.recv(1 << 16):
                        ready.sendall(_RESPONSE)


if __name__ == "__main__" and sys.argv[1:] != ["exit"]:
    main(sys.argv[1:])
