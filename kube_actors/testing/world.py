"""Simulation testing of an operator: find a failing seed, and shrink its fault schedule.

The operator runs beside the cluster's own controllers, on virtual time. During the fault phase it
is killed and restarted, at random times and often right after one of its writes. Afterwards
``expect`` must hold. A run never uses the host's clock, randomness or network; an operator that
does is reported.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from typing import Any

from attrs import astuple, evolve, field, frozen

from kube_actors.api import Object
from kube_actors.campaign import Round, run_rounds
from kube_actors.campaign.redaction import Redactor
from kube_actors.client import Client
from kube_actors.faults import Evidence, Schedule
from kube_actors.operators import InvalidTest, Program, Verdict
from kube_actors.selftest import Run, Shrunk, shrink_schedule
from kube_actors.selftest.cluster import INVARIANTS, Change, ClusterSimulation, Part, Plan
from kube_actors.selftest.cluster.faults import PATTERNS, Shape, draw_schedule
from kube_actors.testing.kills import KILL, draw_kills, live
from kube_actors.testing.operator_search import OperatorSearch
from kube_actors.testing.recorder import OperatorRecorder

Operator = Callable[[Client], Awaitable[None]]
"""Runs until it is cancelled, as a controller does; an API error ends it and it starts again."""

Always = Callable[[Change], None]
"""An invariant: raises AssertionError for a store change that must not happen."""

SHRINK_RUNS_MAX = 40
PERHAPS_YOURS = {"expectation": "expect", "crash": "alive", "time-passes": "quiescence"}
"""The invariants that an operator can violate by itself, mapped to their oracle names."""


@frozen
class WorldSettings:
    """The arguments of ``@pytest.mark.world(…)``.

    Args:
        seeds: The seeds to run, one simulated cluster each.
        faults: The fault verbs to inject; all by default.
        masters: Number of masters.
        nodes: Number of nodes.
        seconds: Duration of the fault phase.
        settle_seconds: How long ``expect`` may take to hold afterwards.
        users: Number of simulated users that meanwhile change their own Deployments, Jobs and
            Services.
        backend: "asyncio" or "trio".

    Raises:
        ValueError: There are no seeds, or ``faults`` is invalid.
    """

    seeds: Iterable[int] = field(factory=lambda: range(5), converter=tuple)
    faults: tuple[str, ...] = field(default=tuple(PATTERNS), converter=tuple)
    masters: int = 3
    nodes: int = 2
    seconds: float = 10.0
    settle_seconds: float = 60.0
    users: int = 0
    backend: str = "asyncio"

    def __attrs_post_init__(self) -> None:
        unknown = [verb for verb in self.faults if verb not in PATTERNS]
        if unknown or set(self.faults) == {"dead"}:
            known = ", ".join(sorted(PATTERNS))
            raise ValueError(
                f"world(faults=…) takes verbs of {known}, not {unknown or 'dead alone'}"
            )
        if not self.seeds:
            raise ValueError("world(seeds=…) takes at least one seed")

    @property
    def shape(self) -> Shape:
        """The cluster size, duration and fault kinds used to generate random fault schedules."""
        return Shape(self.masters, self.nodes, self.seconds, verbs=self.faults)


class WorldBroken(AssertionError):
    """The test failure that the ``world`` fixture raises when a simulation violates an invariant.

    ``run`` is the failing run. ``shrunk`` has its fault schedule reduced to the faults that are
    needed to reproduce the failure.
    """

    def __init__(self, text: str, run: Run, shrunk: Shrunk) -> None:
        super().__init__(text)
        self.run = run
        self.shrunk = shrunk


class World:
    """The ``world`` fixture, which tests operators in simulated clusters with injected faults.

    Call ``run`` once per test. Afterwards ``digests`` holds a hash of each passing run, by seed,
    and ``evidence`` what was injected, what it hit, and what was checked.
    """

    def __init__(
        self, settings: WorldSettings, test: str = "", trying: OperatorSearch | None = None
    ) -> None:
        self.settings = settings
        self.digests: dict[int, str] = {}
        self.evidence = Evidence()
        self._test = test
        self._redactor = Redactor()
        self._trying = trying or OperatorSearch(test)

    def run_operator(
        self, operator: Any, *, env: Mapping[str, str] | None = None, **options: Any
    ) -> Verdict:
        """Test an unmodified kopf or asyncio operator under injected faults, on virtual time.

        The seeds come from the test's ``@pytest.mark.world`` marker.

        Args:
            operator: A Python file or an async function.
            env: Environment variables for the operator.
            **options: Arguments of ``operators.OperatorTest`` and ``operators.search``.

        Returns:
            A summary of the runs, if no bug was found.

        Raises:
            OperatorBroken: Bugs were found.
            InvalidTest: The marker sets anything other than ``seeds``.
        """
        __tracebackhide__ = True
        if astuple(self.settings)[1:] != astuple(WorldSettings())[1:]:
            raise InvalidTest(
                "run_operator cannot use these settings of the marker, which gives it its seeds "
                "only: pass the rest in the call"
            )
        verdict = self._trying(Program(operator, env), **{"seeds": self.settings.seeds, **options})
        self.digests.update(verdict.digests)
        self.evidence.add(verdict.evidence)
        return verdict

    def run(
        self,
        *operators: Operator,
        setup: Operator | None = None,
        expect: Operator | None = None,
        always: Always | None = None,
    ) -> None:
        """Run the operators in one simulated cluster per seed, with injected faults.

        The cluster's own invariants are checked too. A violation that your operator did not cause
        is a bug in kube_actors.

        Args:
            *operators: Async functions that take a ``Client`` and run until cancelled.
            setup: Runs before the faults start, and is retried until it succeeds.
            expect: Runs after the faults end, repeatedly, until it raises no AssertionError.
            always: Called for every store change; raises AssertionError to fail.

        Raises:
            WorldBroken: For the first failing seed.
        """
        plan = Plan(
            shape=self.settings.shape,
            users=self.settings.users,
            registers=False,
            settle_s=self.settings.settle_seconds,
            setup=() if setup is None else (_once(setup),),
            expectations=() if expect is None else (_expectation_part(expect),),
        )
        __tracebackhide__ = True  # The reader must fix the operator, not this code.
        self._operators = {f"client/operator-{n}": one for n, one in enumerate(operators, 1)}

        def run_seed(seed: int) -> Run:
            faults = list(draw_schedule(seed, plan.shape).entries) if self.settings.faults else []
            for name in self._operators if "crash" in self.settings.faults else ():
                faults += draw_kills(seed, name, self.settings.seconds)
            return self._live(plan, always, seed, Schedule(faults))

        for seed, run in run_rounds(run_seed, [Round(self.settings.seeds)]):
            if run.findings:
                self._tell(plan, always, run)
            self.digests[seed] = run.digest
            self.evidence.add(run.evidence)

    def _live(
        self,
        plan: Plan,
        always: Always | None,
        seed: int,
        schedule: Schedule,
        witness: OperatorRecorder | None = None,
    ) -> Run:
        weather = Schedule(entry for entry in schedule.entries if entry.fault.name != KILL)
        parts = tuple(partial(live, *named, schedule.entries) for named in self._operators.items())
        world = ClusterSimulation(
            seed,
            backend=self.settings.backend,
            schedule=weather,
            plan=evolve(plan, parts=parts),
            recording=witness.recording if witness else None,
        )
        if witness is not None:
            witness.attend(world)
        if always is not None:
            world.history.listeners.append(partial(_judge, world, always))
        secrets: list[Object] = []

        def remember(change: Change) -> None:
            if change.object and change.resource == "core/secrets":
                secrets.append(change.object)

        world.history.listeners.append(remember)
        run = evolve(world.result("world"), schedule=schedule)
        self._redactor.update(Redactor.of(secrets))
        return evolve(run, findings=self._redactor.data(run.findings))

    def _tell(self, plan: Plan, always: Always | None, run: Run) -> None:
        __tracebackhide__ = True
        shrunk = shrink_schedule(
            run,
            lambda schedule: self._live(plan, always, run.seed, schedule),
            runs_max=SHRINK_RUNS_MAX,
        )
        finding = run.findings[0]
        again = f"python -m pytest {self._test} --world-seed {run.seed}"
        faults = [f"    {fault.to_json()}" for fault in shrunk.after.entries]
        lines = [
            f"seed {run.seed} breaks {finding.property} at {finding.time_s:.1f} s: {finding.text}",
            *_whose(finding.property),
            f"  the shortest schedule found ({shrunk.describe()}, {shrunk.runs} runs):",
            *(faults or ["    no fault at all"]),
            f"  again: {again}",
        ]
        if folder := self._trying.folder:
            broken, faultless = (
                OperatorRecorder(run.seed, self._operators, self._redactor) for _ in range(2)
            )
            shown = self._live(plan, always, run.seed, shrunk.after, broken).findings[0]
            self._live(plan, always, run.seed, Schedule(), faultless)
            oracle = PERHAPS_YOURS.get(shown.property, "internal-error")
            broken.report(faultless, oracle, f"{shown.property}: {shown.text}", again, folder)
            lines.append(f"  report: {folder / 'report.html'}")
        raise WorldBroken("\n".join(lines), run, shrunk)


def _whose(promise: str) -> list[str]:
    """Return lines that blame kube_actors if no operator could have violated this invariant."""
    if promise in PERHAPS_YOURS:
        return []
    return [
        f"  kube_actors promises: {INVARIANTS[promise]}",
        "  This promise is ours, not your operator's: please report it with the schedule below.",
    ]


def _judge(world: ClusterSimulation, always: Always, change: Change) -> None:
    try:
        always(change)
    except AssertionError as error:
        world.violations.report("expectation", f"{change.key} at {change.revision}: {error}")


def _once(setup: Operator) -> Part:
    async def prepare(world: ClusterSimulation) -> None:
        async with world.client("client/setup") as client:
            await setup(client)

    return prepare


def _expectation_part(expect: Operator) -> Part:
    async def ask(world: ClusterSimulation) -> None:
        async with world.client("client/expect") as client:
            await expect(client)

    return ask
