"""Clients that ask once and then do nothing; a process of its own that imports next to nothing.

``idlers.py PATH PORT COUNT [DIRECTORY [h2]]``: with a directory of ``ca.pem`` and ``client.pem``
they speak TLS. Says "idle" when each has the first byte of its answer, and leaves when stdin ends.
"""

import socket
import ssl
import sys

STREAMS = 10
"""Of one connection of HTTP/2: a small operator's informers."""


def multiplex(link: socket.socket, path: str) -> None:
    from h2.connection import H2Connection
    from h2.events import ResponseReceived

    own, answered = H2Connection(), 0
    own.initiate_connection()
    head = {":method": "GET", ":scheme": "https", ":authority": "bench", ":path": path}
    for number in range(STREAMS):
        own.send_headers(1 + 2 * number, list(head.items()), end_stream=True)
    link.sendall(own.data_to_send())
    while answered < STREAMS:
        data = link.recv(1 << 16)
        assert data, "the server has hung up"
        answered += sum(type(each) is ResponseReceived for each in own.receive_data(data))


def main(path: str, port: int, count: int, directory: str = "", protocol: str = "") -> None:
    context = None
    if directory:
        context = ssl.create_default_context(cafile=f"{directory}/ca.pem")
        context.load_cert_chain(f"{directory}/client.pem")
        context.set_alpn_protocols([protocol or "http/1.1"])
    request = f"GET {path} HTTP/1.1\r\nhost: bench\r\nauthorization: Bearer bench\r\n\r\n".encode()
    links: list[socket.socket] = []
    for _ in range(count // STREAMS if protocol else count):
        link = socket.create_connection(("127.0.0.1", port))
        # Hardly anything is taken for who does not read.
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        if context is not None:
            link = context.wrap_socket(link, server_hostname="127.0.0.1")
        multiplex(link, path) if protocol else link.sendall(request)
        links.append(link)
    for link in () if protocol else links:
        link.recv(1)
    print("idle", flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), *sys.argv[4:])
