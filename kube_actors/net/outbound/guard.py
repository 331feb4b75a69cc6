"""Prevents outgoing connections to the made-up IP addresses of simulated pods, nodes and Services.

Each apiserver registers a function that looks up an address among its objects. Every ``connect_*``
function checks its destination here before it opens a socket. Whole ranges are not blocked, because
the user's own servers may lie in them. A lookup function is used only on the event loop that
registered it, so no other thread reads its state.
"""

import errno
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from ipaddress import ip_address

from anyio.lowlevel import RunVar

from kube_actors.api import is_remote

Lookup = Callable[[str], str | None]
"""Names the simulated object that has an IP address, as in ``pod default/web``; None if none."""

_lookups: RunVar[list[Lookup]] = RunVar("simulated_address_lookups")


class SimulatedAddress(ConnectionRefusedError):
    """No connection was attempted, because a simulated object has the address."""

    def __init__(self, owner: str) -> None:
        text = (
            f"this is the made-up address of {owner}, so nothing was sent; "
            "if a real server has the same address, refer to it by a host name"
        )
        super().__init__(errno.ECONNREFUSED, text)


@contextmanager
def guard_addresses(lookup: Lookup) -> Iterator[None]:
    """Block outgoing connections to simulated IP addresses while this context manager is active.

    The function ``lookup`` says whether an address belongs to a simulated object.
    """
    lookups = _lookups.get([])
    _lookups.set(lookups)
    lookups.append(lookup)
    try:
        yield
    finally:
        lookups.remove(lookup)


def check_destination(host: str) -> None:
    """Raise ``SimulatedAddress`` if ``host`` is the made-up IP of a simulated pod, node or Service.

    An address that is also assigned to this machine is allowed. So are host names, which are never
    made up.
    """
    if not is_remote(host):
        return
    parsed = ip_address(host)
    address = str(getattr(parsed, "ipv4_mapped", None) or parsed)
    for lookup in _lookups.get([]):
        if (owner := lookup(address)) is not None:
            if _is_assigned_here(address):
                return
            raise SimulatedAddress(owner)


def _is_assigned_here(address: str) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            probe.bind((address, 0))
    except OSError:
        return False
    return True
