"""Scenarios: the seeded simulations that ``kube-actors sim`` lists, runs and replays.

A run returns violations and crashes as findings and never raises them. Scenarios register
themselves on import; ``load_scenarios`` imports the built-in ones.
"""

from collections.abc import Callable, Iterable
from importlib import import_module
from typing import Any, Final, Protocol, cast

from attrs import asdict, field, frozen

from kube_actors._base.dependencies import DependencyError
from kube_actors.invariants import Violation
from kube_actors.simulation.evidence import Evidence
from kube_actors.simulation.recording import Recording
from kube_actors.simulation.schedule import FaultSchedule, ScheduleError

SHIPPED: Final = tuple(
    f"kube_actors.simulation.{target}" for target in ("raft", "store", "cluster")
)
"""The packages that register their scenarios when they are imported, the lighter one first."""


class UnknownScenario(ValueError):
    """There is no scenario of that name."""


@frozen
class Finding:
    """A ``Violation`` together with what reproduces it, as every campaign reports it.

    ``property`` is the name of the invariant, ``replay`` the command that repeats the run, and
    ``details`` further lines, such as the shrunk schedule. The other fields are the violation's.
    """

    scenario: str
    seed: int
    property: str
    text: str
    step: int
    time_s: float
    # Outside the repr, which the digest of a Raft run covers.
    object: str = field(default="", repr=False)
    faults: tuple[str, ...] = field(default=(), repr=False)
    replay: str = field(default="", repr=False)
    details: tuple[str, ...] = field(default=(), repr=False)

    @classmethod
    def of(
        cls,
        scenario: str,
        seed: int,
        found: Violation,
        replay: str = "",
        details: Iterable[str] = (),
    ) -> "Finding":
        """Attribute a violation to a run."""
        return cls(
            scenario,
            seed,
            found.invariant,
            found.text,
            found.step,
            found.time_s,
            found.object,
            found.faults,
            replay,
            tuple(details),
        )

    def lines(self) -> list[str]:
        """Describe the finding. The lines contain untrusted text, and are not yet escaped."""
        culprit = f" by {self.object}" if self.object else ""
        lines = [
            f"{self.property}: violated at {self.time_s:.3f} s{culprit}: {self.text}",
            f"active faults: {'; '.join(self.faults)}" if self.faults else "",
            *self.details,
            f"replay: {self.replay}" if self.replay else "",
        ]
        return list(filter(None, lines))

    def to_data(self) -> dict[str, Any]:
        """Return the finding as JSON data."""
        return asdict(self) | {"faults": list(self.faults), "details": list(self.details)}


@frozen
class Run:
    """The outcome of one seed. ``digest`` is a hash of everything that happened, in order.

    ``withheld`` lists the faults that were skipped, because they had no target or no correct code
    could survive them. ``events`` has (name, count) for every coverage point.
    """

    scenario: str
    seed: int
    findings: tuple[Finding, ...]
    steps: int
    simulated_s: float
    digest: str
    schedule: FaultSchedule
    withheld: tuple[str, ...] = ()
    events: tuple[tuple[str, int], ...] = ()
    evidence: Evidence = field(eq=False, repr=False)

    @evidence.default
    def _from_schedule(self) -> Evidence:
        """Stand in for a scenario that keeps no evidence of its own."""
        evidence = Evidence()
        if self.digest:
            evidence.withheld = len(self.withheld)
            evidence.checked.add(f"the invariants of {self.scenario}")
            for fault in self.schedule.faults:
                evidence.count(fault.verb, fault.targets)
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
        schedule: FaultSchedule | None = None,
        recording: Recording | None = None,
    ) -> Run:
        """Run one seed, and write what happens into ``recording`` if there is one.

        The same seed and schedule give the same ``Run``. Raises ScheduleError.
        """


SCENARIOS: Final[dict[str, Scenario]] = {}


def register(scenario: Scenario) -> Scenario:
    """Make a scenario known by its name. Raises ValueError if the name is taken."""
    if SCENARIOS.setdefault(scenario.name, scenario) is not scenario:
        raise ValueError(f"there is a scenario {scenario.name} already")
    return scenario


def load_scenarios() -> dict[str, Scenario]:
    """Import every scenario that ships; return them by name, sorted."""
    for module in SHIPPED:
        _import_shipped(module)
    return dict(sorted(SCENARIOS.items()))


def find_scenario(name: str) -> Scenario:
    """Return a registered scenario, or one of the small ones in which mutants are found.

    It imports no more than is needed. Raises UnknownScenario with the names that exist.
    """
    for module in SHIPPED:
        if name in SCENARIOS:
            break
        _import_shipped(module)
    if name in SCENARIOS:
        return SCENARIOS[name]
    for module in SHIPPED:
        for mutant in import_module(f"{module}.mutants").MUTANTS:
            scenario = cast("Scenario", mutant.scenario)
            if scenario.name == name:
                return scenario
    known_names = f"{', '.join(SCENARIOS)}, and those that `sim mutants` names"
    raise UnknownScenario(f"there is no scenario {name!r}; there are {known_names}")


def _import_shipped(module: str) -> None:
    try:
        import_module(module)
    except ModuleNotFoundError as error:
        if error.name != module:
            raise


def failures_as_findings(
    scenario: str, seed: int, schedule: FaultSchedule, body: Callable[[], Run]
) -> Run:
    """Run ``body``; an exception that it raises becomes the run's finding ``crash``.

    Raises ScheduleError and DependencyError: these mean that nothing has run.
    """
    try:
        return body()
    except (ScheduleError, DependencyError):
        raise
    except Exception as error:
        text = f"{type(error).__name__}: {' '.join(str(error).split())}"
        finding = Finding(scenario, seed, "crash", text, 0, 0.0)
        return Run(scenario, seed, (finding,), 0, 0.0, "", schedule)


def describe_exception(error: BaseException) -> str:
    """Describe an exception and the innermost frame of its traceback."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    location = ""
    if trace is not None:
        code = trace.tb_frame.f_code
        file = code.co_filename.rpartition("kube_actors/")[2]
        location = f" at {file}:{trace.tb_lineno} in {code.co_name}"
    return f"{type(error).__name__}: {error}{location}"
