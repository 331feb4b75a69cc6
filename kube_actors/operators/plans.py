"""The order in which the planned runs of one scenario are made. Pure."""

from collections.abc import Callable, Sequence

from kube_actors.operators.confirmation import Plan
from kube_actors.operators.ordering import Yields, sites_of
from kube_actors.operators.record import Record


def name_of(plan: Plan) -> str:
    """Name a run by its seed and its faults, since points may be numbered anew."""
    return " ".join(map(str, (plan.seed, *plan.faults)))


class PlanQueue:
    """The runs that have yet to be made: explored points by their yield, and then seeds in order.

    ``turn`` ranks a run by what earlier searches did, and takes precedence.
    """

    def __init__(
        self, plans: Sequence[Plan], fault_free: Record, turn: Callable[[str], int]
    ) -> None:
        self._yields = Yields()
        self._yields.observe(fault_free)
        explored = [plan for plan in plans if plan.replay.rpartition(" ")[0].endswith("-point")]
        sites = sites_of(fault_free, [plan.faults[0] for plan in explored])
        self._sites = dict(zip(explored, sites, strict=True))
        self._turns = {plan: turn(name_of(plan)) for plan in plans}
        self._waiting = sorted(plans, key=self._turns.__getitem__)
        for plan, site in self._sites.items():
            if self._turns[plan] > 0:
                self._yields.take(site)

    @property
    def adapts(self) -> bool:
        """True if the outcomes of runs can change the order."""
        return bool(self._sites)

    def pop(self) -> Plan:
        """Remove and return the most promising run."""
        plan = self._waiting[0]
        if plan in self._sites:
            explored = [candidate for candidate in self._waiting if candidate in self._sites]
            plan = min(explored, key=self._cost)
            self._yields.take(self._sites[plan])
        self._waiting.remove(plan)
        return plan

    def observe(self, plan: Plan, record: Record, found: int) -> None:
        """Learn from a run that gave ``found`` new findings."""
        if plan in self._sites:
            self._yields.observe(record, plan.faults[0], found)

    def _cost(self, plan: Plan) -> tuple[int, float]:
        return self._turns[plan], -self._yields.estimate(self._sites[plan])
