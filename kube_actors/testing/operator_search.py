"""The ``kube_actors_test`` fixture, which looks for an operator's bugs by injecting faults."""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from attrs import frozen

from kube_actors.host import has_subordinate_ids
from kube_actors.operators import (
    Command,
    InvalidTest,
    OperatorBroken,
    OperatorTest,
    Program,
    Verdict,
    search,
    search_scenarios,
    write_report,
)
from kube_actors.operators.report import WITH_USER_IDS

_SEARCH_OPTIONS = ("budget", "findings_max", "jobs", "inject", "accepted", "cache")
_SCENARIO_OPTIONS = ("scenarios", "with_faults", "time_s")


@frozen
class OperatorSearch:
    """A callable that runs an operator many times under injected faults, to find its bugs.

    Its fields hold pytest's command-line options, which override the arguments of the call.
    """

    test: str = ""
    seeds: Iterable[int] | None = None
    explore: bool = False
    place: int | None = None
    reports: Path | None = None

    @property
    def folder(self) -> Path | None:
        """The directory for this test's HTML report; None without ``--kube-actors-report``."""
        return self.reports and self.reports / re.sub(r"\W+", "-", self.test)

    def __call__(
        self,
        operator: Any,
        *,
        seeds: int | Iterable[int] = 5,
        explore: bool = False,
        **options: Any,
    ) -> Verdict:
        """Search for an operator's bugs by injecting faults.

        Args:
            operator: A command line, a ``Command``, a ``Program`` or an ``OperatorImage``.
            seeds: The seeds to run, or how many.
            explore: Also try every fault at every injection point.
            **options: Arguments of ``OperatorTest`` and of ``search``; with an ``example``, of
                ``search_scenarios``, which chooses its own runs.

        Returns:
            The verdict, if nothing was found.

        Raises:
            OperatorBroken: Bugs were found; it holds all findings.
            InvalidTest: The arguments are invalid, or something that they ask for was not tested.
        """
        __tracebackhide__ = True
        limits = {name: options.pop(name) for name in _SEARCH_OPTIONS if name in options}
        who = operator if isinstance(operator, Command | Program) else Command(operator)
        if self.place or self.seeds is not None:
            seeds, explore = self.seeds or (), False
            limits.pop("inject", None)
        seeds = range(seeds) if isinstance(seeds, int) else seeds
        if options.get("example") is not None:
            limits |= {name: options.pop(name) for name in _SCENARIO_OPTIONS if name in options}
            verdict = search_scenarios(OperatorTest(who, **options), **limits)
        else:
            wrapper = (
                f"{WITH_USER_IDS} " if options.get("runtime") and has_subordinate_ids() else ""
            )
            verdict = search(
                OperatorTest(who, **options),
                seeds=seeds,
                explore=(self.place,) if self.place else explore or self.explore,
                option=f"{wrapper}python -m pytest {self.test} --kube-actors-",
                **limits,
            )
        if self.folder:
            write_report(verdict, self.folder, self.test)
        if verdict.findings:
            raise OperatorBroken(verdict)
        if not verdict.passed:
            raise InvalidTest(str(verdict))
        return verdict
