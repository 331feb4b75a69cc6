"""Actor addresses: paths such as ``store/1`` or ``controller/deployment/2``.

Addresses are location-transparent: only the network knows which process an actor runs in. A group
of addresses is named by a prefix that ends at a slash, so ``store/1`` covers ``store/1`` and
``store/1/disk`` but not ``store/10``. The empty prefix covers every address.
"""

from collections.abc import Iterable
from typing import NewType

Address = NewType("Address", str)


def covering(address: str) -> list[str]:
    """Return every path prefix of ``address``: ``a/b`` gives ``a/b``, ``a`` and ""."""
    ancestors = [address]
    while address:
        address = address.rpartition("/")[0]
        ancestors.append(address)
    return ancestors


def prefixes(group: str | Iterable[str]) -> tuple[str, ...]:
    """Convert one actor address prefix, or an iterable of them, to a tuple in the same order."""
    return (group,) if isinstance(group, str) else tuple(group)
