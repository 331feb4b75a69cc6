"""Clients that keep leases alive for a while, then revoke them or let them expire."""

from random import Random

import anyio
from attrs import define

from kube_actors.actor import ActorError, Blob
from kube_actors.selftest.store.checkers.leases import LEASES, Held, LeaseChecker
from kube_actors.store import (
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    Put,
    StoreClient,
    Txn,
)


@define
class Holder:
    """A client that holds one lease after another, each with its own key."""

    _checker: LeaseChecker
    _client_name: str
    _client: StoreClient
    _random: Random

    async def run(self) -> None:
        """Hold leases until cancelled."""
        while True:
            await anyio.sleep(self._random.uniform(0, 0.5))
            try:
                await self._hold_one_lease()
            except ActorError:
                continue

    async def _hold_one_lease(self) -> None:
        """Obtain a lease, attach a key, perhaps renew it, then revoke it or let it expire.

        The ``Held`` record tells the checker for how long the key must exist.
        """
        requested_s = anyio.current_time()
        granted = await self._client.lease(LeaseGrant(self._random.choice((1, 2, 3))))
        key = LEASES + b"%d" % granted.id
        lease = Held(self._client_name, granted.ttl_s, requested_s + granted.ttl_s, requested_s)
        self._checker.held[key] = lease
        try:
            await self._client.txn(Txn((), (Put(key, Blob(key), granted.id),)))
        except ActorError:
            # Its key may or may not exist, so there is nothing to check.
            self._checker.held.pop(key, None)
            return
        renewals = self._random.choice((0, 3, 12))
        try:
            for _ in range(renewals):
                if not await self._renew(lease, granted.id):
                    break
                await anyio.sleep(lease.ttl_s / self._random.choice((2, 3, 5)))
            if self._random.random() < 0.5:
                lease.free = True
                await self._client.lease(LeaseRevoke(granted.id))
        finally:
            lease.abandoned = True

    async def _renew(self, lease: Held, lease_id: int) -> bool:
        """Renew the lease; return False if it no longer exists."""
        sent_s = anyio.current_time()
        try:
            state = await self._client.lease(LeaseKeepAlive(lease_id))
        except ActorError:
            lease.last_s = anyio.current_time()
            return True
        lease.last_s = anyio.current_time()
        if state.ttl_s > 0:
            lease.sure_s = max(lease.sure_s, sent_s + lease.ttl_s)
        return state.ttl_s > 0
