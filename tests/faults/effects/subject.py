"""The program of the pod under test. It looks at its world when it is asked over HTTP.

``GET /NAME`` runs the function ``NAME``, and returns its result or the name of its error. The pod
"peer" answers HTTP on port 80 and echoes datagrams on port 9.
"""

import errno
import socket
import sqlite3
import time
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FILE = Path("/data/file")


def clock():
    return time.time()


def lookup():
    return socket.gethostbyname("peer")


def datagrams():
    echoed = []
    with socket.socket(type=socket.SOCK_DGRAM) as sock, suppress(TimeoutError):
        sock.settimeout(0.3)
        for number in range(8):
            sock.sendto(bytes([number]), (lookup(), 9))
        while True:
            echoed += sock.recv(1)
    return echoed


def write():
    FILE.write_bytes(b"data")
    return FILE.read_bytes() == b"data"


def database():
    with closing(sqlite3.connect("/data/db")) as connection, connection:
        connection.execute("create table if not exists rows (value)")
        connection.execute("insert into rows values (1)")
    return True


def size():
    FILE.write_bytes(b"data")
    return FILE.stat().st_size


def hello():
    return "{}"


def large():
    return "x" * 20_000


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            body = str(globals()[self.path[1:]]())
        except OSError as error:
            body = errno.errorcode.get(error.errno, type(error).__name__)
        except sqlite3.Error as error:
            body = str(error)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("", 80), Handler).serve_forever()
