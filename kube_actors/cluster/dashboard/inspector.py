"""Debug API handlers for the dashboard, ``top``, ``trace`` and ``chaos api``."""

from functools import cached_property
from typing import TYPE_CHECKING, Any, cast

from kube_actors.actor import Actor, ActorSystem, Address
from kube_actors.client.admin_api import REQUESTS
from kube_actors.cluster.dashboard.recorder import Recorder
from kube_actors.cluster.dashboard.rows import history, rows
from kube_actors.cluster.faults import SUPPORTED, Faults
from kube_actors.cluster.health.health import Health
from kube_actors.cluster.load_balancer import ApiLoadBalancer
from kube_actors.faults import CATALOGUE, ApiChaos
from kube_actors.store import Store, StoreClient

if TYPE_CHECKING:
    from kube_actors.cluster.dashboard.actors import ActorInspector

_OF_ACTORS = ("actors", "messages", "sequence")


class InspectionHandler:
    """Answers the debug API's requests for dashboard data, request traces and API faults.

    ``engine`` is the client of an external store, if the cluster uses one.
    """

    QUESTIONS = ("chaos/api", "chaos/catalogue", "history", "rows", "trace", "traffic", *_OF_ACTORS)

    def __init__(
        self,
        actor: Actor,
        load_balancer: ApiLoadBalancer,
        faults: Faults,
        health: Health,
        engine: Store | None = None,
    ) -> None:
        self._actor, self._load_balancer, self._engine = actor, load_balancer, engine
        self._faults, self._health = faults, health
        self._recorder = Recorder(load_balancer.faults, faults)

    @cached_property
    def _actors(self) -> "ActorInspector":
        from kube_actors.cluster.dashboard.actors import ActorInspector

        return ActorInspector(cast(ActorSystem, self._actor.runtime), self._faults)

    async def answer(self, what: str, body: object) -> dict[str, Any]:
        """Handle a debug API request for dashboard data, request traces or API faults.

        ``what`` is its path, one of ``QUESTIONS``, and ``body`` its decoded body. Raises
        ValueError or ActorError.
        """
        if what in _OF_ACTORS:
            return await self._actors.answer(what, body)
        if what == "trace":
            return self._recorder.answer(body)
        if what == "chaos/api":
            return self._change_rules(REQUESTS.read(ApiChaos, body))
        if what == "chaos/catalogue":
            specs = [CATALOGUE[name].to_data() for name in SUPPORTED]
            return {"faults": specs, "targets": self._faults.targets()}
        if what == "traffic":
            return {"requests": self._load_balancer.forwarded}
        # Any other member may be cut off, and would show the past for ever.
        members = self._health.members
        ranked = [n for n in (*self._load_balancer.masters(), *members) if members.get(n)]
        writable = (n for n in ranked if (status := members[n]) and not status.read_only)
        best = Address(f"store/{next(writable, next(iter(ranked), 1))}")
        store = self._engine or StoreClient(self._actor, [best])
        return await (rows if what == "rows" else history)(store, body)

    def _change_rules(self, change: ApiChaos) -> dict[str, Any]:
        book = self._load_balancer.faults
        if change.heal_all:
            book.heal_all()
        book.heal(change.heal)
        book.add(*change.add)
        return dict(REQUESTS.write(book.describe()))
