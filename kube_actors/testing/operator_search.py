"""The ``kube_actors_test`` fixture, which looks for an operator's bugs by injecting faults."""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from attrs import frozen

from kube_actors.controllers import CustomController
from kube_actors.controllers.custom import run_under_test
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


def _as_program(controller: CustomController) -> Program:
    """Wrap a controller in the ``main`` function that it has in production."""
    from kube_actors.client.remote import connect  # It needs an extra.

    async def main() -> None:
        async with connect() as client:
            # There is one replica, which would only wait for its own Lease after each kill.
            await run_under_test(controller, client)

    main.__name__ = controller.name  # The report's title.
    return Program(main)


def _sources(setup: Any) -> list[Any]:
    return list(setup) if isinstance(setup, list | tuple) else [setup]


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
            operator: A command line, a ``Command``, a ``Program``, an ``OperatorImage``, or a
                ``CustomController``, which is installed from its ``manifests``.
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
        if isinstance(operator, CustomController):
            options["setup"] = [operator.manifests(), *_sources(options.get("setup", ()))]
            options.setdefault("account", f"default/{operator.name}")
            operator = _as_program(operator)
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
