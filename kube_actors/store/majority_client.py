"""A store client for joins, rebuilds and administration, which any majority must be able to serve.

``StoreClient`` stays with its home member when that has no quorum, as an apiserver should.
"""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

from kube_actors.actor import ActorCrashed, ActorError, DeadlineExceeded, Overloaded, Unreachable
from kube_actors.store.client import StoreClient
from kube_actors.store.messages import Corrupt, CurrentRevision, ListAlarms, NoQuorum

_UNAVAILABLE = (ActorCrashed, DeadlineExceeded, NoQuorum, Overloaded, Unreachable)


class MajorityClient(StoreClient):
    """A ``StoreClient`` that passes over the members that are silent or have no quorum."""

    @asynccontextmanager
    async def snapshot(self) -> AsyncGenerator[AsyncIterator[Any], None]:
        """Stream a snapshot with every acknowledged write; without a majority, any member's."""
        with suppress(*_UNAVAILABLE):
            await self._find_majority()
        async with super().snapshot() as parts:
            yield parts

    async def _read(self, request: Any) -> Any:
        """Ask each member until one can answer, and prefer that one from then on."""
        failures: list[ActorError] = []
        for member in self._members:
            try:
                response = await self._call(member, request)
            except _UNAVAILABLE as error:
                failures.append(error)
            else:
                self._members = (member, *(other for other in self._members if other != member))
                self._avoided_until_s.clear()
                return response
        raise next((error for error in failures if isinstance(error, NoQuorum)), failures[-1])

    async def _write(self, request: Any) -> Any:
        """Choose the member by a read, because an unanswered write cannot be sent to another."""
        await self._find_majority()
        return await super()._write(request)

    async def _find_majority(self) -> None:
        try:
            await self._read(CurrentRevision())  # Stores on other protocols serve this too.
        except Corrupt:
            await self._read(ListAlarms())
