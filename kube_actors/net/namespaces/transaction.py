"""A script that replaces ``nft -f -`` for large transactions when running without root.

A transaction is one netlink message, so it must fit into the socket's send buffer. nft before 1.0.8
enlarges that buffer only in a way that needs root, so it stays at 208 kB even where
``net.core.wmem_max`` allows megabytes. This script asks for the largest buffer allowed.
"""

import ctypes
import os
import socket
import sys


def main() -> int:
    """Run the nft commands from stdin through libnftables, which prints any errors to stderr."""
    try:
        library = ctypes.CDLL("libnftables.so.1")
    except OSError:
        sys.exit("libnftables was not found")
    library.nft_ctx_new.restype = ctypes.c_void_p
    # The library does not say which its socket is: it takes the lowest free number.
    os.close(number := os.dup(0))
    context = ctypes.c_void_p(library.nft_ctx_new(0))
    with socket.socket(fileno=os.dup(number)) as its:
        its.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 29)
    return 1 if library.nft_run_cmd_from_buffer(context, sys.stdin.buffer.read()) else 0


if __name__ == "__main__":
    sys.exit(main())
