"""Scenarios: the seeded simulations that ``kube-actors sim`` lists, runs and replays.

A run returns violations and crashes as findings and never raises them. Scenarios register
themselves on import; ``load_scenarios`` imports the built-in ones.
"""

from collections.abc import Callable, Iterator
from importlib import import_module
from random import Random
from typing import Any, Final, Protocol, cast

from attrs import field, frozen

from kube_actors._base.dependencies import DependencyError
from kube_actors.campaign import Finding, Recording
from kube_actors.faults import Evidence, Schedule
from kube_actors.selftest.schedule import ScheduleError

SHIPPED: Final = tuple(f"kube_actors.selftest.{target}" for target in ("raft", "store", "cluster"))
"""The packages that register their scenarios when they are imported, the lighter one first."""


class UnknownScenario(ValueError):
    """There is no scenario of that name."""


@frozen
class Run:
    """The outcome of one seed. ``digest`` is a hash of everything that happened, in order.

    ``withheld`` lists the faults that were skipped, because they had no target or no correct code
    could survive them. ``events`` has (name, count) for every coverage point. ``is_undecided``
    means that the clients' history was too hard to check, and ``is_cut_short`` that a violation
    ended the run before its faults did. With ``is_timed_out``, a campaign gave the run up.
    """

    scenario: str
    seed: int
    findings: tuple[Finding, ...]
    steps: int
    simulated_s: float
    digest: str
    schedule: Schedule
    withheld: tuple[str, ...] = ()
    events: tuple[tuple[str, int], ...] = ()
    evidence: Evidence = field(eq=False, repr=False)
    is_undecided: bool = False
    is_cut_short: bool = False
    is_timed_out: bool = False

    @evidence.default
    def _from_schedule(self) -> Evidence:
        """Stand in for a scenario that keeps no evidence of its own."""
        evidence = Evidence()
        if self.digest:
            evidence.withheld = len(self.withheld)
            evidence.checked.add(f"the invariants of {self.scenario}")
            for entry in self.schedule.entries:
                evidence.count(entry.fault.name, getattr(entry.fault, "targets", ()))
        return evidence


class Scenario(Protocol):
    """A simulation that a seed and a fault schedule determine completely."""

    @property
    def name(self) -> str:
        """The scenario's unique name on the command line."""

    @property
    def summary(self) -> str:
        """One line for ``sim list``."""

    def run(
        self,
        seed: int,
        *,
        schedule: Schedule | None = None,
        recording: Recording | None = None,
    ) -> Run:
        """Run one seed, and write what happens into ``recording`` if there is one.

        The same seed and schedule give the same ``Run``. Raises ScheduleError.
        """


@frozen
class SwarmScenario[C: Any]:
    """A scenario whose seed draws a configuration, and then the faults, from one ``Random``."""

    name: str
    summary: str
    draw: Callable[[Random], C]
    draw_faults: Callable[[Random, C], Schedule]

    def prepare(self, seed: int) -> tuple[C, Schedule]:
        """Generate the configuration and the faults of a seed."""
        random = Random(f"{self.name}/{seed}")
        swarm = self.draw(random)
        return swarm, self.draw_faults(random, swarm).until(swarm.faults_s)

    def schedules(self, seed: int) -> Iterator[Schedule]:
        """Yield the seed's schedule, and then others for the same configuration."""
        swarm, first_schedule = self.prepare(seed)
        yield first_schedule
        random = Random(f"{self.name}/{seed}/others")
        while True:
            yield self.draw_faults(random, swarm).until(swarm.faults_s)


SCENARIOS: Final[dict[str, Scenario]] = {}


def register(scenario: Scenario) -> Scenario:
    """Make a scenario known by its name. Raises ValueError if the name is taken."""
    if SCENARIOS.setdefault(scenario.name, scenario) is not scenario:
        raise ValueError(f"there is a scenario {scenario.name} already")
    return scenario


def load_scenarios() -> dict[str, Scenario]:
    """Import every scenario that ships; return them by name, sorted."""
    for module in SHIPPED:
        import_module(module)
    return dict(sorted(SCENARIOS.items()))


def find_scenario(name: str) -> Scenario:
    """Return a registered scenario, or one of the small ones in which mutants are found.

    It imports no more than is needed. Raises UnknownScenario with the names that exist.
    """
    for module in SHIPPED:
        if name in SCENARIOS:
            break
        import_module(module)
    if name in SCENARIOS:
        return SCENARIOS[name]
    for module in SHIPPED:
        for mutant in import_module(f"{module}.mutants").MUTANTS:
            scenario = cast("Scenario", mutant.scenario)
            if scenario.name == name:
                return scenario
    known_names = f"{', '.join(SCENARIOS)}, and those that `sim mutants` names"
    raise UnknownScenario(f"there is no scenario {name!r}; there are {known_names}")


def failures_as_findings(
    scenario: str, seed: int, schedule: Schedule, body: Callable[[], Run]
) -> Run:
    """Run ``body``; an exception that it raises becomes the run's finding ``crash``.

    Raises ScheduleError and DependencyError: these mean that nothing has run.
    """
    try:
        return body()
    except ScheduleError, DependencyError:
        raise
    except Exception as error:
        text = f"{type(error).__name__}: {' '.join(str(error).split())}"
        finding = Finding(scenario, seed, "crash", text, 0, 0.0)
        return Run(scenario, seed, (finding,), 0, 0.0, "", schedule)
