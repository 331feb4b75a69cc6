"""A set in a table of SQLite, behind a server that runs each line as a statement."""

import socket
from functools import cache


@cache
def connection():
    return socket.create_connection(("sqlite", 7000), 5).makefile("rw")


def execute(statement):
    print(statement, file=connection(), flush=True)
    if not (reply := connection().readline()).endswith("\n"):
        raise ConnectionError("the server closed the connection")
    return reply.split()


def write(value):
    execute(f"insert into items values ('{value}')")


def read():
    return execute("select value from items")
