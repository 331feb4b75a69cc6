"""Tries a protocol with more nodes and keys in short runs, before randomized runs use them.

Many protocols are written for three nodes and one key, so the randomized runs of such a protocol
keep to those numbers. But a protocol that fails with four nodes and works with five, or the
reverse, has a bug.
"""

from collections.abc import Collection, Iterable
from typing import Final

from attrs import evolve, frozen

from kube_actors.consensus import LabError, Protocol, Request
from kube_actors.faults import Entry, Fault, Kill, RunSetup, Schedule
from kube_actors.invariants import Violation
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import simulate
from kube_actors.lab.randomized.timeline import selector
from kube_actors.workloads import is_register

PROBE_SEED: Final = 0
_KEYS: Final = 3
_REPLIES_PER_KEY: Final = 8
_SALTS: Final = 4
"""The runs that must work with one size before a violation with the other size is a finding."""


@frozen
class _Run:
    """The result of a short run that tests whether a protocol supports a number of nodes or keys.

    ``problem`` says what failed.
    """

    schedule: Schedule
    served: tuple[Request, ...] = ()
    problem: str = ""
    is_unsafe: bool = False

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
        warnings: A sentence for each number of nodes or keys that will not be tested, or that
            revealed a bug.
        failures: The fault schedules that violate safety or raise an exception under the seed
            ``PROBE_SEED``.
    """

    def __init__(
        self, protocol: Protocol, setup: Setup, load: RunSetup, faults: Collection[str]
    ) -> None:
        self._protocol = protocol
        self._setup = setup
        self._load = load
        self._faults = faults
        self.warnings: list[str] = []
        self.failures: list[Schedule] = []

    def larger_groups(self) -> set[int]:
        """Return the numbers of nodes, out of four and five, that randomized runs may use."""
        counts = [count for count in (5, 4) if self._is_valid(count)]
        if counts and not self._setup.clients:
            self.warnings.append("no seed has 4 or 5 nodes without clients; add --nodes 5")
            return set()
        runs = {count: self._run_group(count) for count in counts}
        minority = self._run_group(5, down=(3, 4, 5)) if 5 in runs else _Run(Schedule())
        unsafe = {count: run for count, run in runs.items() if run.is_unsafe}
        if minority.is_unsafe and "kill" in self._faults:
            unsafe.setdefault(5, minority)
        if unsafe and not self._assumes_three(runs, unsafe):
            self._fail(*min(unsafe.items()))
            return set()
        problems = {count: run.problem or _silence(run) for count, run in runs.items()}
        if minority.problem and not problems[5]:
            self.warnings.append(f"a run with three of five nodes down saw {minority.problem}")
        if minority.has_written and not problems[5]:
            problems[5] = "a write complete while three nodes were down"
        return self._working_groups(problems)

    def takes_keys(self) -> bool:
        """Return True if the protocol stores several keys independently of each other."""
        if not self._setup.clients:
            return False
        load = evolve(self._load, keys=_KEYS, clients=4, think_s=self._load.think_s / 3)
        run = self._run(load)
        keys = {request.key for request in run.served}
        has_registers = is_register(self._protocol.node, self._setup.workload)
        if len(keys) == 1 and not (run.problem or has_registers):
            return False  # The workload chooses its keys itself, or has none.
        has_too_few = len(run.served) < _KEYS * _REPLIES_PER_KEY or len(keys) < _KEYS
        if problem := run.problem or ("too few replies" if has_too_few else ""):
            self.warnings.append(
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

    def _assumes_three(self, runs: dict[int, _Run], unsafe: Collection[int]) -> bool:
        """Return True if the protocol seems to be written for exactly three nodes.

        One sign is that it fails with both four and five nodes. The other is a fixed quorum of two:
        in a group of five, two running nodes can complete a write, and a single node cannot.
        """
        if len(runs) == 2 and all(count in unsafe or self._is_broken(count) for count in runs):
            return True
        if 5 not in runs:
            return False
        pair, single = (self._run_group(5, down=range(first, 6), check=False) for first in (3, 2))
        return pair.has_written and not single.has_written

    def _is_broken(self, count: int) -> bool:
        runs = (self._run_group(count, salt=salt) for salt in range(_SALTS))
        return any(run.problem or _silence(run) for run in runs)

    def _fail(self, count: int, run: _Run) -> None:
        self.failures.append(run.schedule)
        self.warnings.append(
            f"a run with {count} nodes saw {run.problem}; if the protocol is not meant for "
            f"{count} nodes, raise ValueError for that size in its class method `validate`"
        )

    def _working_groups(self, problems: dict[int, str]) -> set[int]:
        """Return the numbers of nodes with which the protocol works, and warn about the others.

        Four nodes are used only if five nodes work too.
        """
        working = set()
        for count in (5, 4):
            if problem := problems.get(count):
                sizes = "4 or 5" if count == 5 else "4"
                self.warnings.append(
                    f"no seed has {sizes} nodes, since a run with {count} saw {problem}; "
                    f"--nodes {count} includes them, and `validate` can reject that size"
                )
            if problem != "":
                break
            working.add(count)
        return working

    def _run_group(
        self, count: int, *, down: Iterable[int] = (), salt: int = 0, check: bool = True
    ) -> _Run:
        load = evolve(self._load, nodes=count, to_leaders=0.5, salt=salt)
        kills = [Kill(targets)] if (targets := selector(down)) else []
        return self._run(load, *kills, check=check)

    def _run(self, *faults: Fault, check: bool = True) -> _Run:
        schedule = Schedule(Entry(0, fault) for fault in faults)
        setup = self._setup if check else evolve(self._setup, check=False)
        try:
            outcome = simulate(self._protocol, PROBE_SEED, schedule, setup)
        except LabError as error:
            return _Run(schedule, problem=f"an error ({error})")
        served = tuple(each.request for each in outcome.operations if each.outcome == "ok")
        if (violation := outcome.violation) is None:
            return _Run(schedule, served)
        return _Run(schedule, served, summarize(violation), violation.invariant != "convergence")


def _silence(run: _Run) -> str:
    return "" if run.served else "no reply"
