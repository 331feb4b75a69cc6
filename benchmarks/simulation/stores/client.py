"""The client file for all the stores. Each process keeps one connection."""

import socket
from functools import cache
from typing import TextIO


@cache
def connection() -> TextIO:
    return socket.create_connection(("store", 7000), 5).makefile("rw")


def call(request: str) -> list[str]:
    print(request, file=connection(), flush=True)
    reply = connection().readline()
    if not reply.endswith("\n"):
        raise ConnectionError("the store closed the connection")
    return reply.split()[1:]


def write(value: str) -> None:
    call(f"add {value}")


def read() -> list[str]:
    return call("read")
