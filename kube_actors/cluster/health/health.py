"""Health polling of the masters, so that the load balancer can pick a healthy one."""

import math
from collections.abc import Callable, Iterable

import anyio
from attrs import evolve

from kube_actors.actor import Actor, ActorError
from kube_actors.client import ApiRequest
from kube_actors.client.admin_api import MemberState, StoreState
from kube_actors.cluster.health.journal import HealthLogger
from kube_actors.cluster.load_balancer import ApiLoadBalancer
from kube_actors.raft import MAJORITY
from kube_actors.store import Store
from kube_actors.store.messages import GetStatus, MemberStatus

POLL_S = 0.2
CALM_POLL_S = 3.0
"""Polling interval while the load balancer receives no requests."""

STEADY_POLL_S = 30.0
"""The same while no master can have failed."""

STIRRED_S = 3.0
"""How long after a request the interval stays at ``POLL_S``."""

ANSWER_S = 0.5
_USER, _GROUPS = "system:kube-actors-health", ("system:masters",)


class Health:
    """Polls each master's Raft member and API server, and reports to the API load balancer.

    ``engine`` is the client of an external store. If it is given there are no Raft members, and all
    masters share that store's status.
    """

    def __init__(
        self,
        actor: Actor,
        masters: int,
        load_balancer: ApiLoadBalancer,
        engine: Store | None = None,
    ) -> None:
        self._actor = actor
        self._engine = engine
        self._load_balancer = load_balancer
        self._journal = HealthLogger()
        load_balancer.serving = self._journal.follow
        self._known: dict[int, MemberStatus | None] = dict.fromkeys(range(1, masters + 1))
        self.serving: frozenset[int] = frozenset()
        """The masters whose API servers responded to the last poll."""
        self.quorum = MAJORITY
        """The store's quorum system."""
        self.poll_s = POLL_S
        """The polling interval while there are requests."""
        self.is_removed: Callable[[int], bool] = lambda master: False
        """Checks whether a master runs on although its member has left the store."""
        self.is_learner: Callable[[int], bool] = lambda master: False
        """Checks whether a master's member has been added, but does not vote yet."""
        self.failure = ""
        """The error of the last failed status request."""

    def follow(self, masters: Iterable[int]) -> None:
        """Set the masters whose health is polled, by number, and discard the state of all
        others.
        """
        self._known = {number: self._known.get(number) for number in masters}

    @property
    def members(self) -> dict[int, MemberStatus | None]:
        """The last status of each store member by number; None if it does not respond."""
        return dict(self._known)

    @property
    def leader(self) -> int:
        """The number of the master that leads the store in the highest known term; 0 if none."""
        led = [s for s in self._known.values() if s is not None and s.leader and not s.read_only]
        return self._place(max(led, key=lambda s: s.term).leader) if led else 0

    def _place(self, member: int) -> int:
        """Map a member id to its master's number; they differ after a rebuild."""
        if self._engine is None:
            for number, status in self._known.items():
                if status is not None and status.member == member:
                    return number
        return member

    @property
    def read_only(self) -> bool:
        """True if no master can reach a quorum of the store, so that writes fail."""
        return all(status is None or status.read_only for status in self._known.values())

    async def run(self, is_steady: Callable[[], bool] = bool) -> None:
        """Poll all masters forever, less often while there are no requests or ``is_steady``."""
        quick_until_s = polled_s = -math.inf
        requests = 0
        while True:
            if anyio.current_time() >= polled_s + STEADY_POLL_S or not is_steady():
                await self.refresh()
                polled_s = anyio.current_time()
            now_s = anyio.current_time()
            if self._load_balancer.requests != requests:
                requests = self._load_balancer.requests
                quick_until_s = now_s + STIRRED_S
            if now_s < quick_until_s:
                await anyio.sleep(self.poll_s)
            else:
                with anyio.move_on_after(CALM_POLL_S):
                    await self._load_balancer.wait_request()

    async def refresh(self) -> None:
        """Poll all members concurrently; one that times out counts as unresponsive."""
        silent: dict[int, None] = {}
        async with anyio.create_task_group() as tasks:
            for number in list(self._known):
                tasks.start_soon(self._ask, number)
            for number in self._load_balancer.masters():
                tasks.start_soon(self._knock, number, silent)
        self.serving = frozenset(self._load_balancer.masters()) - silent.keys()
        self._journal.members(self._known, anyio.current_time())
        # A master is healthy only if its API server responds, not just its store.
        self._load_balancer.set_health({n: s for n, s in self._known.items() if n not in silent})

    async def _knock(self, number: int, silent: dict[int, None]) -> None:
        try:
            # Unlike /livez, /readyz also checks that the store is reachable.
            request = ApiRequest("GET", "/readyz", user=_USER, groups=_GROUPS)
            await self._actor.call(f"apiserver/{number}", request, timeout_s=ANSWER_S)
        except ActorError:
            silent[number] = None

    async def _ask(self, number: int) -> None:
        try:
            status: MemberStatus | None = await self._status(number)
        except ActorError as error:
            status, self.failure = None, str(error)
        if number in self._known:
            self._known[number] = status

    async def _status(self, number: int) -> MemberStatus:
        if self._engine is not None:
            return await self._engine.status()
        status = await self._actor.call(f"store/{number}", GetStatus(), timeout_s=ANSWER_S)
        assert isinstance(status, MemberStatus)
        return status

    def describe(self) -> StoreState:
        """Return the store's members, leader and read-only state, for ``Cluster.status``."""
        members = {
            str(number): evolve(self._state(status), learner=self.is_learner(number))
            for number, status in self._known.items()
            if not self.is_removed(number)
        }
        quorum = "" if self.quorum.is_majority else str(self.quorum)
        current = (status for status in self._known.values() if status and not status.read_only)
        alarms = sorted({alarm.kind.name for status in current for alarm in status.alarms})
        is_external = self._engine is not None
        return StoreState(members, self.leader, self.read_only, is_external, quorum, tuple(alarms))

    def _state(self, status: MemberStatus | None) -> MemberState:
        if status is None:
            return MemberState(answers=False)
        return MemberState(
            answers=True,
            leader=self._place(status.leader),
            term=status.term,
            commit=status.commit_index,
            applied=status.applied_index,
            revision=status.revision,
            answering=status.answering,
            members=status.members,
            read_only=status.read_only,
        )
