"""Checkpoints: runs with the same seed are forked from their common beginning.

Until its first fault is armed, a run is the fault-free run. So one process makes that run, and
leaves a paused copy of itself before each step. The operator's process is rebuilt in each fork by
replaying its input. A forked run gives the same record as a full run. If a fork fails, as with a
nondeterministic operator, the run starts from an earlier point instead.

A command cannot be replayed, so its runs share only the cluster with the test's set-up applied.
"""

import gc
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterable, Sequence
from contextlib import ExitStack
from copy import copy

import anyio

from kube_actors.actor.loop import watch_helper
from kube_actors.campaign import runner
from kube_actors.host import is_skipping, skipped_time, tracer_process
from kube_actors.operators.judge import Expectations, JudgedRecord, Mask
from kube_actors.operators.plan import FAULTS, InjectionPoint, OperatorTest
from kube_actors.operators.record.events import NamespacesDenied, State
from kube_actors.operators.record.record import NOISE, OperatorRecord, Timing
from kube_actors.operators.run.observer import Observer
from kube_actors.operators.run.operator_run import ForkRequest, OperatorRun, ServeForks, Variant
from kube_actors.operators.runners.command import Command
from kube_actors.operators.runners.loops import ForkableLoop
from kube_actors.operators.runners.program import Program
from kube_actors.operators.search.single_run import run_once

SEED = 0
"""The seed of explored runs. A seed also decides the boot, so other seeds share nothing."""
_RUNS_MIN = 2
"""How many runs must start at a step to justify a checkpoint, which costs what one run saves."""
_CHECKPOINTS_MAX = 8
_GC_THRESHOLD = 200_000
_REACTION_S, _SETTLE_S = 0.3, 10.0
"""After the set-up: when forks begin, and from when a change of an object ends them."""
_STRIDE_MIN_S, _STRIDE_MAX_S = 1.0, 4.0
"""The range of the shortest clock jump in a forked run with faults.

An idle Go controller has several timers a second. The runs that confirm a failure start from boot,
and stop at every timer.
"""


class Checkpoints(runner.Forks[OperatorRecord]):
    """A context manager whose ``run`` is a faster ``run_once``. Forked workers may share it.

    Args:
        test: The operator and its scenario.
        fault_free: The run whose timing and final state most runs will be given.
        mask: The mask that those runs will be given.
        steps: The steps before which a checkpoint is kept. Runs that have other steps, another mask
            or another timing can use only the checkpoint of step 0, which is the booted cluster.
    """

    def __init__(
        self,
        test: OperatorTest,
        fault_free: JudgedRecord,
        mask: Mask,
        steps: Collection[int],
    ) -> None:
        self._test = test
        self._fault_free = fault_free
        self._mask = mask
        points = {0, *steps} if steps and can_fork(test) else ()
        for fault, _ in FAULTS.values() if points else ():
            str(fault)  # This imports and generates code, which every fork would do again.
        expectations = Expectations.of(test, fault_free, mask)
        is_command = isinstance(test.operator, Command)
        if is_command:
            points = {0} if points and not _lacked_namespaces(fault_free) else ()

        def make_run() -> OperatorRun:
            forker = _CommandForker() if is_command else None
            return OperatorRun(copy(test), SEED, (), expectations, forker=forker)

        super().__init__(make_run, points)

    def run(
        self,
        test: OperatorTest,
        seed: int,
        faults: Sequence[InjectionPoint] = (),
        fault_free: JudgedRecord | None = None,
        mask: Mask | None = None,
        *,
        timing: Timing | None = None,
    ) -> JudgedRecord:
        """Make a run as ``run_once`` does, but forked from a checkpoint if possible.

        ``test`` must be the checkpoints' test, or a copy of it with other steps and no ``expect``.
        """
        timing = timing or (fault_free.timing if fault_free else None)
        if seed == SEED and mask and timing:
            variant, expectations = None, Expectations.of(test, fault_free, mask)
            same_test = test is self._test and fault_free is self._fault_free
            if not (same_test and mask == self._mask and timing == self._fault_free.timing):
                steps = None if test is self._test else test.steps
                variant = Variant(steps, expectations, timing)
            fork_step = 0 if variant else _first_step(faults)
            if record := self.fork((faults, variant), fork_step):
                return expectations.judge(record)
        return run_once(test, seed, faults, fault_free, mask, timing=timing)


class _CommandForker:
    """Keeps a booted cluster, whose forks each run the operator's command and skip idle time.

    A fork does not inherit the API's listener: it serves the API inside the command's own network.
    """

    def __init__(self) -> None:
        self._loop = ForkableLoop()
        self._skipping = ExitStack()
        self._settled: State | None = None

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        anyio.run(main, backend_options={"loop_factory": lambda: self._loop})

    def stride_s(self, timing: Timing) -> float:
        harmless_s = timing.lease_s / 6  # A leader renews that much later, and still in time.
        return min(max(harmless_s, _STRIDE_MIN_S), _STRIDE_MAX_S)

    def suspend(self) -> None:
        self._skipping.close()

    async def await_fork(self, serve_forks: ServeForks, observer: Observer) -> ForkRequest:
        """Let the cluster's controllers process the set-up, then wait here as a checkpoint.

        Runs are forked from the checkpoint only for as long as no object changes.
        """
        self._observer = observer
        self._loop.call_later(_SETTLE_S, self._note_settled)
        await anyio.sleep(_REACTION_S)
        gc.freeze()  # A collection in a fork would copy every page.
        gc.set_threshold(_GC_THRESHOLD)
        ready_s = observer.elapsed_s
        request = await serve_forks(self._await_forkable)
        self._loop.continue_in_fork()
        observer.set_elapsed(ready_s)
        self._skipping.enter_context(skipped_time(observer.note, relaxed=True))
        watch_helper(tracer_process())
        return request

    def _note_settled(self) -> None:
        self._settled = self._lasting_objects()

    async def _await_forkable(self) -> bool:
        """Check that this process can be forked, and that a fork would start like a full run.

        A fork would lose any other thread or open socket.
        """
        with anyio.move_on_after(_SETTLE_S / 5):
            while not runner.can_fork():  # noqa: ASYNC110 - no event tells of an idle thread
                await anyio.sleep(_REACTION_S)
        has_only_listener = self._loop.descriptor_count <= 1
        is_unchanged = self._settled in (None, self._lasting_objects())
        return has_only_listener and is_unchanged and runner.can_fork()

    def _lasting_objects(self) -> State:
        """Return the cluster's objects, except nodes and other objects that heartbeats change."""
        state = self._observer.state
        return {key: state[key] for key in state if key.resource not in ("nodes", *NOISE)}


def _lacked_namespaces(record: OperatorRecord) -> bool:
    """Check whether the machine denied Linux namespaces to the operator's process in a run."""
    return any(isinstance(remark, NamespacesDenied) for remark in record.remarks)


def worthwhile_steps(planned: Iterable[Sequence[InjectionPoint]]) -> set[int]:
    """Return the steps worth a checkpoint: those where many planned runs have their first fault."""
    runs = Counter(map(_first_step, planned))
    return {step for step, count in runs.most_common(_CHECKPOINTS_MAX) if count >= _RUNS_MIN}


def can_fork(test: OperatorTest) -> bool:
    """Check whether this test's runs can be forked from checkpoints, with no visible difference."""
    operator = test.operator
    if isinstance(operator, Command):
        has_own_network = (
            not test.deployment.host_network
            if test.deployment
            else "sandbox" in test.operator.arguments
        )
        is_suitable = has_own_network and operator.skips_idle and not is_skipping()
    else:
        is_suitable = isinstance(operator, Program) and not operator.is_function
    if not is_suitable or test.images or test.runtime:
        return False
    # What the caller's functions do to the caller's variables would stay in the child.
    modules = (getattr(check, "__module__", "") or "" for check in (*test.expect, *test.always))
    has_caller_checks = not all(
        module.startswith(("kube_actors.", "<run_path>")) for module in modules
    )
    if has_caller_checks or any(step.done for step in test.steps):
        return False
    return runner.can_fork()


def _first_step(faults: Sequence[InjectionPoint]) -> int:
    return min((point.step for point in faults), default=0)
