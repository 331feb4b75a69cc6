"""The standard library's sockets, polling and name lookups on the simulated network.

A guest process and the code in the simulation's own process both use it, each through its own
``Backend``. Importing it patches nothing. Linux is the reference, and an option, flag or call that
is not simulated leaves a note. The module ``tls`` is loaded on demand, because it imports ``ssl``.
"""

from .backend import Backend, OpenSocket, os_error
from .descriptors import DESCRIPTOR_FUNCTIONS, on_socket, unsimulated
from .names import LOOKUPS
from .polling import Epoll, Poll, descriptor_of, select
from .sockets import METHODS, Socket, is_simulated, makefile
from .states import CONNECTED, INVALID, PEER_SHUT, PLAINTEXT

__all__ = [
    "Backend",
    "CONNECTED",
    "DESCRIPTOR_FUNCTIONS",
    "descriptor_of",
    "Epoll",
    "INVALID",
    "is_simulated",
    "LOOKUPS",
    "makefile",
    "METHODS",
    "on_socket",
    "OpenSocket",
    "os_error",
    "PEER_SHUT",
    "PLAINTEXT",
    "Poll",
    "select",
    "Socket",
    "tls",
    "unsimulated",
]
