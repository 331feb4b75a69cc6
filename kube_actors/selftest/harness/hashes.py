"""Compares the keyspaces of a store's members by their hashes."""

from collections.abc import Sequence

import anyio

from kube_actors.actor import Actor, ActorError
from kube_actors.store import GetHash, Hashed, member_address

POLLS = 8
POLL_S = 0.5


async def differing_hashes(actor: Actor, members: Sequence[int], revision: int) -> str:
    """Describe how the members differ at a revision, or return "" if each has the same hash."""
    for _ in range(POLLS):
        hashes, errors = {}, {}
        for address in map(member_address, members):
            try:
                response: Hashed = await actor.call(address, GetHash(revision), timeout_s=5)
                hashes[address] = f"{response.hash:x} since {response.compact_revision}"
            except ActorError as error:
                errors[address] = f"{type(error).__name__}: {error}"
        if not errors and len(set(hashes.values())) <= 1:
            return ""
        await anyio.sleep(POLL_S)  # A member may be one sync or one compaction behind.
    return f"at revision {revision} members have {hashes | errors}"
