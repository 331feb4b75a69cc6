"""Tries a protocol with more nodes and keys in short runs, before randomized runs use them.

A violation in such a run is a finding. A size at which the protocol gives no replies is left out.
"""

from collections.abc import Collection, Iterable
from typing import Final

from attrs import evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.consensus import LabError, Protocol, Request
from kube_actors.faults import Entry, Fault, Kill, RunSetup, Schedule
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import simulate
from kube_actors.lab.randomized.timeline import selector
from kube_actors.workloads import is_register

PROBE_SEED: Final = 0
INSTANT_S: Final = 1e-9
"""A probe records a fault this late: a schedule's fault comes before steps of the same time."""
_KEYS: Final = 3
_REPLIES_PER_KEY: Final = 8


@frozen
class FailedProbe:
    """A violation in a probe, which ``schedule`` repeats under the seed ``PROBE_SEED``.

    ``size``, such as ``5 nodes``, is empty if the probe had the size that the user chose.
    ``advice`` says how to declare that the protocol is not meant for such a run.
    """

    schedule: Schedule
    violation: Violation
    advice: str
    size: str = ""


@frozen
class _Run:
    """The result of a short run that tests whether a protocol supports a number of nodes or keys.

    ``problem`` says what failed.
    """

    served: tuple[Request, ...] = ()
    problem: str = ""

    @property
    def has_written(self) -> bool:
        return any(request.function == "write" for request in self.served)


def summarize(violation: Violation) -> str:
    """Name a violation in a few words."""
    headline = violation.text.partition("\n")[0]
    return f"a violation of {violation.invariant} ({headline})"


class Sizes:
    """Finds the numbers of nodes and keys that a protocol supports, by short runs under light load.

    Attributes:
        left_out: A sentence for each number of nodes or keys that will not be tested.
        errors: A sentence for each run that ended with a mistake in the use of the lab.
        failures: The runs that had a violation.
    """

    def __init__(
        self, protocol: Protocol, setup: Setup, load: RunSetup, faults: Collection[str]
    ) -> None:
        self._protocol = protocol
        self._setup = setup
        self._load = load
        self._faults = faults
        self.left_out: list[str] = []
        self.errors: list[str] = []
        self.failures: list[FailedProbe] = []

    def larger_groups(self) -> set[int]:
        """Return the numbers of nodes, out of four and five, that randomized runs may use."""
        counts = [count for count in (5, 4) if self._is_valid(count)]
        if counts and not self._setup.clients:
            self.left_out.append("no seed has 4 or 5 nodes without clients; add --nodes 5")
            return set()
        runs = {count: self._run_group(count) for count in counts}
        problems = {count: run.problem or _silence(run) for count, run in runs.items()}
        if problems.get(5) == "":
            minority = self._run_group(5, down=(3, 4, 5))
            written = "a write complete while three nodes were down" if minority.has_written else ""
            problems[5] = minority.problem or written
        return self._working_groups(problems)

    def takes_keys(self) -> bool:
        """Return True if the protocol stores several keys independently of each other."""
        if not self._setup.clients:
            return False
        load = evolve(self._load, keys=_KEYS, clients=4, think_s=self._load.think_s / 3)
        advice = "If the protocol stores only one key, pass --keys 1."
        run = self._run(f"{_KEYS} keys", advice, load)
        keys = {request.key for request in run.served}
        has_registers = is_register(self._protocol.node, self._setup.workload)
        if len(keys) == 1 and not (run.problem or has_registers):
            return False  # The workload chooses its keys itself, or has none.
        has_too_few = len(run.served) < _KEYS * _REPLIES_PER_KEY or len(keys) < _KEYS
        if problem := run.problem or ("too few replies" if has_too_few else ""):
            self.left_out.append(
                f"no seed has several keys, since a run with {_KEYS} saw {problem}; "
                f"--keys {_KEYS} includes them, and --keys 1 says that there is only one"
            )
        return not problem

    def _is_valid(self, count: int) -> bool:
        try:
            self._protocol.validate(count)
        except LabError:
            return False
        return True

    def _working_groups(self, problems: dict[int, str]) -> set[int]:
        """Return the numbers of nodes with which the protocol works, and note the others.

        Four nodes are used only if five nodes work too.
        """
        working = set()
        for count in (5, 4):
            if problem := problems.get(count):
                sizes = "4 or 5" if count == 5 else "4"
                self.left_out.append(
                    f"no seed has {sizes} nodes, since a run with {count} saw {problem}; "
                    f"--nodes {count} includes them, and `validate` can reject that size"
                )
            if problem != "":
                break
            working.add(count)
        return working

    def _run_group(self, count: int, *, down: Iterable[int] = ()) -> _Run:
        load = evolve(self._load, nodes=count, to_leaders=0.5)
        kills = [Kill(targets)] if (targets := selector(down)) else []
        advice = (
            f"If the protocol is not meant for {count} nodes, pass --nodes {self._setup.nodes}, "
            "or raise ValueError for that size in its class method `validate`."
        )
        return self._run(f"{count} nodes", advice, load, *kills)

    def _run(self, size: str, advice: str, *faults: Fault) -> _Run:
        schedule = Schedule(Entry(0, fault) for fault in faults)
        try:
            outcome = simulate(self._protocol, PROBE_SEED, schedule, self._setup)
        except LabError as error:
            self.errors.append(f"a run with {size} ended with an error ({error}). {advice}")
            return _Run(problem="an error")
        served = tuple(each.request for each in outcome.operations if each.outcome == "ok")
        if (violation := outcome.violation) is None:
            return _Run(served)
        if all(fault.name in ("setup", *self._faults) for fault in faults):
            self.failures.append(FailedProbe(schedule, violation, advice, size))
        return _Run(served, summarize(violation))


def _silence(run: _Run) -> str:
    return "" if run.served else "no reply"
