"""One run: a fresh cluster, the operator, the scenario with its faults, and the clean-up."""

import logging
import math
import shutil
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import lru_cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import NamedTuple, Protocol

import anyio
from attrs import evolve

from kube_actors.campaign import describe_exception
from kube_actors.campaign.redaction import with_spellings
from kube_actors.campaign.runner import ClusterRun
from kube_actors.cluster import Cluster, Timings
from kube_actors.faults import ApiFault, FaultRule
from kube_actors.node import images
from kube_actors.node.runtimes import SimulatedRuntime
from kube_actors.operators.deployment.pod import Pod
from kube_actors.operators.plan import (
    InjectionPoint,
    InvalidTest,
    NeedsProcess,
    OperatorTest,
    Step,
    failure,
    first_failing,
    initial_timing,
    unknown_name,
)
from kube_actors.operators.record.events import (
    Change,
    CleanUpStarted,
    Key,
    MachineNote,
    NamespacesDenied,
    Remark,
    RestartRequested,
    StepTaken,
)
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.logs import split_log
from kube_actors.operators.record.record import (
    VOLUME_FILES,
    OperatorRecord,
    Timing,
    is_write,
    key_of,
)
from kube_actors.operators.run.injector import Injector
from kube_actors.operators.run.observer import Observer, TimedOutput, add_incident
from kube_actors.operators.run.real_pods import RealPods, pod_network_of
from kube_actors.operators.run.supervisor import Supervisor
from kube_actors.operators.run.user import User
from kube_actors.operators.run.waiting import START_S, Waiter
from kube_actors.operators.runners.function import is_in_operator
from kube_actors.operators.runners.program import runs_directory
from kube_actors.operators.runners.protocol import Stage
from kube_actors.operators.runners.servers import Servers
from kube_actors.operators.stand_ins.script import Script
from kube_actors.operators.stand_ins.server import StandIns
from kube_actors.simulation import determinism

_SINGLE_MASTER = Timings(store_tick_s=0.5)
"""The timings for a cluster with one master, whose store ticks rarely.

A single store member needs no heartbeats, and its ticks would be most of the cost of waiting.
"""
_SINGLE_MASTER_VIRTUAL = evolve(
    _SINGLE_MASTER, lease_duration_s=30.0, renew_deadline_s=20.0, retry_period_s=10.0
)
"""The timings for one master on virtual time, with long leader election Leases.

No other master competes for the Leases, so it reacquires them at once after a restart.
"""
_SAME_DATE_S = 3600.0
_OPERATOR_LOG = logging.Formatter(logging.BASIC_FORMAT)
_DELAYS: tuple[ApiFault, ...] = ("delay", "hold-event")
_LATENCIES = ((0.05, 0.15), (0.15, 0.0), (0.03, 0.0), (0.0, 0.15))
"""The longest delay of a request and of a watch event, as shares of the quiet period."""


class Judge(Protocol):
    """The interface through which a run asks whether it may stop waiting for the operator."""

    @property
    def fault_free(self) -> OperatorRecord | None:
        """The run whose final state and timing this run must match, if there is one."""

    def matters(self, change: Change) -> bool:
        """Check whether a change of an object alters any field that is compared between runs."""

    def may_stop_waiting(self, record: OperatorRecord, wait: Incident) -> bool:
        """Check whether the run has reached the state that ``wait`` names, and so can go on."""

    def may_stop_run(self, record: OperatorRecord) -> bool:
        """Check whether the run's latest incident is a failure, which ends the run early."""


class Variant(NamedTuple):
    """The steps, judge and timing of a run that is forked from an already booted cluster."""

    steps: Sequence[Step] | None
    judge: Judge
    timing: Timing


ForkRequest = tuple[Sequence[InjectionPoint], Variant | None]
"""The faults of a forked run, and how else the run differs from its origin."""
ServeForks = Callable[[Callable[[], Awaitable[bool]]], Awaitable[ForkRequest]]
"""Forks the process on request while the given check passes, and returns only in the forks."""


class Workload(ABC):
    """What a run does after its set-up, in place of the test's steps and final checks."""

    @abstractmethod
    async def disturb(self) -> None:
        """Start the operator, and act as its user."""

    @abstractmethod
    async def recover(self) -> None:
        """Wait for the operator's last reactions."""

    def finish(self) -> None:  # noqa: B027 - optional
        """Read the run's record before its secrets are redacted, even if the run ended early."""


class Forker(Protocol):
    """Keeps a booted cluster ready for forks, for an operator that cannot be replayed."""

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main`` in an event loop that can continue in a fork."""

    async def await_fork(self, serve_forks: ServeForks, observer: Observer) -> ForkRequest:
        """Wait at the checkpoint before the operator's start. Returns only in a fork."""

    def stride_s(self, timing: Timing) -> float:
        """Return the shortest clock jump for a fork that has faults."""

    def suspend(self) -> None:
        """Stop what ``await_fork`` started in a fork."""


def _latency_rules(schedule: int, quiet_s: float) -> list[FaultRule]:
    """Return API fault rules that add short delays, to reorder concurrent requests and events."""
    requests, events = _LATENCIES[schedule % len(_LATENCIES)]
    return [
        FaultRule(kind, delay_s=quiet_s / 1000, jitter_s=quiet_s * share, seed=schedule)
        for kind, share in zip(_DELAYS, (requests, events), strict=True)
        if share and schedule
    ]


class OperatorRun(ClusterRun[OperatorRecord]):
    """One run of an operator test on a fresh cluster; ``run_once`` describes most arguments.

    A ``workload`` replaces the test's steps and final checks. It may use the run's ``observer``,
    ``supervisor``, ``user`` and ``waiter``, which exist after the set-up. A run with a ``forker``
    can only be started by ``Forks``.
    """

    input_errors = (InvalidTest,)

    def __init__(
        self,
        test: OperatorTest,
        seed: int,
        faults: Sequence[InjectionPoint],
        judge: Judge,
        timing: Timing | None = None,
        schedule: int = 0,
        *,
        workload: Workload | None = None,
        forker: Forker | None = None,
    ) -> None:
        super().__init__(seed, real_time=test.operator.real_time)
        self._faults = list(faults)
        fault_free = judge.fault_free
        self._timing = timing or (fault_free and fault_free.timing) or initial_timing(test)
        self.test = test
        self.judge = judge
        self._schedule = schedule
        self._workload = workload
        self._forker = forker
        self.record = OperatorRecord(seed, timing=self._timing)
        self.output = TimedOutput(self.record)
        self._pod: Pod | None = None
        self._real_pods: RealPods | None = None
        self._fork_directory = ""

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main`` on real or virtual time, as the operator needs. Raises like ``run_once``."""
        if self._forker:
            self._directory = mkdtemp()  # ``Forks`` removes the directory.
            self._forker.drive(main)
            return
        parent = runs_directory(self.test.operator)
        if self.test.runtime:
            images.wake_podman()
        try:
            with TemporaryDirectory(prefix="kube-actors-trial-", dir=parent) as self._directory:
                self.test.operator.drive(main, self.seed)
        except determinism.Nondeterminism as error:
            reason = str(error).partition(" in a simulated run")[0]
            raise NeedsProcess(
                f"the operator cannot run on virtual time, for {reason}: try it as a process"
            ) from None
        except determinism.Livelock as error:
            add_incident(self.record, Incident(IncidentType.LIVELOCK, str(error)))

    def logged(self, record: logging.LogRecord) -> None:
        """Record an exception or API server error that the cluster logged, redacting secrets."""
        if is_in_operator():
            # An operator that uses our client logs to the same loggers as the cluster.
            if record.levelno >= logging.WARNING:
                self.output.write(f"{_OPERATOR_LOG.format(record)}\n".encode(errors="replace"))
            return
        if record.levelno < logging.ERROR:
            return
        if record.exc_info and record.exc_info[1]:
            text = describe_exception(record.exc_info[1])
        elif record.name.startswith("kube_actors.apiserver"):
            # What concerns secrets is logged without its exception.
            text = record.getMessage().partition("\n")[0]
        else:
            return
        # A crash during the shutdown comes too late for the redaction in ``outcome``.
        text = self.observer.redactor().text(text)
        add_incident(self.record, Incident(IncidentType.CLUSTER_ERROR, text))

    @property
    def is_forkable(self) -> bool:
        """True if the run's event loop can continue in a forked process."""
        return self._forker is not None or super().is_forkable

    def suspend(self) -> bool:
        """Before the run is forked, end the operator's process.

        If this run is itself a fork, the files that it made for the operator are deleted.
        """
        if self._forker:
            self._forker.suspend()
        suspended = bool(self._pod and self._pod.suspend())
        if self._fork_directory:
            shutil.rmtree(self._fork_directory, ignore_errors=True)
        return suspended

    def resume(self) -> bool:
        """In a forked run, rebuild the operator's process by replaying its recorded input."""
        self._fork_directory = mkdtemp(dir=runs_directory(self.test.operator))
        return bool(self._pod and self._pod.resume(Path(self._fork_directory)))

    async def _before_start(self) -> None:
        """Let other runs be forked from this run, just before the operator first starts."""
        if not self._forker:
            self._before_step(0)
            return
        assert self._server
        self._adopt(await self._forker.await_fork(partial(self._server.idle, 0), self.observer))
        if not self.resume():
            self._server.exit()

    def _before_step(self, step: int) -> None:
        """Let other runs be forked from this run before a step, each with its own faults.

        Forking is sound because faults that are armed at this step or later have had no effect yet.
        """
        if request := self.checkpoint(step):
            self._adopt(request)

    def _adopt(self, request: ForkRequest) -> None:
        self._faults[:], variant = request
        if variant:
            steps, self.judge, self._timing = variant
            self.record.timing = self._timing
            if steps is not None:
                self.test.steps = list(steps)
                self.test.expect = ()  # They hold only for the original steps.

    @property
    def _is_first_run(self) -> bool:
        return not self._timing.learned and self.judge.fault_free is None

    def make_cluster(self) -> Cluster:
        """Start the clock of the run's record, and return the cluster for the run."""
        test = self.test
        operator = self.test.operator
        self.observer = Observer(test, self.record)
        self.observer.may_stop = lambda: self.judge.may_stop_run(self.record)
        self.output.clock = self.observer.clock
        single_master = _SINGLE_MASTER if operator.real_time else _SINGLE_MASTER_VIRTUAL
        if getattr(operator, "skips_idle", False):
            single_master = evolve(_SINGLE_MASTER_VIRTUAL, lazy_leases=True)
        options = {"runtime": "simulated", **operator.cluster_options(self.seed)}
        if test.runtime:
            options |= {"runtime": test.runtime, "local_images": test.image_policy}
            options |= {"pod_network": pod_network_of(test)}
        timings = single_master if test.masters == 1 else Timings()
        return Cluster(
            test.masters,
            test.nodes,
            images=test.images,
            kubernetes_version=str(test.kubernetes),
            timings=evolve(timings, paced_controllers=True),
            ready_timeout_s=START_S * operator.pace,
            **options,
        )

    async def set_up(self) -> None:
        """Apply the test's set-up, and prepare the operator's pod and its faults."""
        test = self.test
        observer = self.observer
        cluster = self.cluster
        if test.masters == 1:
            cluster.health.poll_s = math.inf  # The load balancer has no choice to make.
        self.tasks.start_soon(observer.follow, cluster.store)
        if test.date_s and abs(cluster.system.clock.now() - test.date_s) > _SAME_DATE_S:
            observer.note(
                "an --operator command sees this machine's date, not the date in the scenario file"
            )
        self.user = User(cluster.client, test, observer, self._faults)
        if test.runtime:
            if cluster.wiring.address_note:
                observer.remark(MachineNote(cluster.wiring.address_note))
            is_reordered = bool(self._schedule) and self._timing.learned
            self._real_pods = RealPods(cluster, observer, self.record, is_reordered=is_reordered)
            self.tasks.start_soon(self._real_pods.follow)
        namespace, token = await self.user.prepare(tries_pod=self._is_first_run)
        network = await self._real_pods.admit(self.tasks, namespace) if self._real_pods else None
        directory = Path(self._directory)
        stage = Stage(cluster, self.tasks, directory, namespace, token, self.output, observer.note)
        account = test.account.partition("/")[2] or "operator"
        stage = evolve(
            stage,
            refused=observer.refused,
            remark=observer.remark,
            next_change=observer.next_change,
            account=account,
            servers=self._servers(namespace),
            real_network=network,
        )
        self._pod = Pod(test.operator, test.deployment, stage)
        await self._pod.prepare()
        await self._before_start()
        if self._pod.writable:
            report = partial(observer.set_outside, VOLUME_FILES)
            period_s = test.quiet_s * test.operator.pace / 2
            self.tasks.start_soon(self._pod.follow_files, report, period_s, test.ignored_files)
        self.supervisor = Supervisor(self._pod, observer)
        self._injector = Injector(self._faults, stage, self.supervisor, observer)
        self.waiter = Waiter(
            test,
            self._timing,
            self.judge.matters,
            self.record,
            observer,
            self.supervisor,
            self.user,
            self._real_pods,
        )
        if self._forker and self._faults:
            self.waiter.stride_s = self._forker.stride_s(self._timing)
        if rules := _latency_rules(self._schedule, min(test.quiet_s, 2) * test.operator.pace):
            observer.latency_rules = cluster.app.faults.add(*rules)
        observer.heal_faults = partial(self._injector.release, math.inf)
        self.record.happened = self._injector.happened
        cluster.app.faults.listeners += [
            observer.on_request,
            self.supervisor.on_request,
            self._injector.on_request,
        ]

    def _servers(self, namespace: str) -> Servers | None:
        """Create the servers that the operator can reach besides the API; None if there are none.

        These are stand-ins (scripted mock servers), and operands: simulated pods that run the
        test's ``images``. The stand-ins also answer ``exec``. Real pods are reachable without this,
        so with real pods the result is None unless the test has stand-ins.
        """
        test, cluster = self.test, self.cluster
        if not (test.stand_ins or (test.images and not test.runtime)):
            return None
        script = test.stand_ins or Script()
        stand_ins = StandIns(script, self.observer, answers_all=test.drafts_stand_ins)
        if self._real_pods:
            self._real_pods.script_exec(stand_ins)
            return Servers(stand_ins, None, self.tasks, partial(self._real_pods.dial, namespace))
        for machine in cluster.faults.machines.values():
            if isinstance(machine.runtime, SimulatedRuntime):
                machine.runtime.on_exec = stand_ins.exec
        operands = cluster.client_host("client/operator", namespace) if test.images else None
        return Servers(stand_ins, operands, self.tasks)

    @contextmanager
    def observing(self) -> Iterator[None]:
        """Inside the block, end the scenario at its first failure; then record the final state."""
        with self.observer.scenario:
            yield
        self.cluster.app.faults.listeners.clear()
        if not self.record.end or self.record.end is self.observer.state:
            self._record_end()
        self.record.lasted_s = self.output.clock()

    def _record_end(self) -> None:
        self.record.end = dict(self.observer.state)
        self.record.files = self._pod.file_hashes() if self._pod else {}

    async def disturb(self) -> None:
        """Run the workload, or by default the test's steps."""
        await (self._workload.disturb() if self._workload else self.take_steps())

    async def take_steps(self) -> None:
        """Start the operator, and take the user's steps with their faults."""
        self.tasks.start_soon(self.supervisor.run)
        await self._run_step(Step("the start"))
        self._initial_keys = set(self.observer.state)
        for step in self.test.steps:
            await self._run_step(step)

    async def recover(self) -> None:
        """Await the final state, then delete the user's objects and record what remains.

        A workload does its own recovery instead.
        """
        if self._workload:
            await self._workload.recover()
            return
        await self._await_final_state()
        self.cluster.faults.heal()
        await self._clean_up(self._initial_keys)

    def outcome(self) -> OperatorRecord:
        """Record the secrets in the operator's output, and redact them throughout the record."""
        if self._workload:
            self._workload.finish()
        record, redactor = self.record, self.observer.redactor()
        log = self.output.getvalue().decode(errors="replace")
        self._record_logged_secrets(log)
        record.log = redactor.text(log)
        record.output = split_log(self.output.getvalue(), self.output.writes, redactor)
        # The judge compares the objects as they are, so these are redacted only when it words them.
        remarks = [moment for moment in record.moments if isinstance(moment.what, Remark)]
        record.incidents, redacted = redactor.data((record.incidents, remarks))
        replacements = dict(zip(map(id, remarks), redacted, strict=True))
        record.moments = [replacements.get(id(moment), moment) for moment in record.moments]
        record.counts_refusals = not self.real_time or (
            bool(self._pod and self._pod.has_private_network and not self.test.runtime)
            and not any(isinstance(remark, NamespacesDenied) for remark in record.remarks)
        )
        return record

    def _record_logged_secrets(self, log: str) -> None:
        public = self.observer.public_secrets()
        self.record.logged_names = tuple(dict.fromkeys(with_spellings(public, log).values()))
        secrets = {text: each for text, each in self.observer.secrets.items() if text not in public}
        secrets = with_spellings(secrets, log)
        lines = log.splitlines() if secrets else []
        for secret, value in secrets.items():
            if secret in log:  # Not if it was only a part of an earlier spelling.
                shared = "\n".join(line for line in lines if secret in line)
                beside = (other for text, other in secrets.items() if text in shared)
                logged = tuple(dict.fromkeys((value, *beside)))
                add_incident(self.record, Incident(IncidentType.SECRET_LOGGED, logged=logged))
                log = log.replace(secret, "\n")

    async def _run_step(self, step: Step) -> None:
        """Arm the next step's faults, take the step, and wait for the operator's reaction."""
        observer, injector = self.observer, self._injector
        if self._stuck_deletion():
            # Like kubectl, the user waits for a deletion to finish.
            observer.heal_faults()
            await self._await(partial(self._wait_of, IncidentType.DELETION_AWAITED))
        observer.step += 1
        self._before_step(observer.step)
        observer.remark(StepTaken(step.text, is_deletion=bool(step.deleted)))
        injector.begin(step.text)
        began_s = observer.elapsed_s
        if step.restarts:
            self.supervisor.kill()
        await self.user.take(step)
        injector.taken()
        waited_s = observer.elapsed_s - began_s if step.wait_s or step.awaited else 0.0
        await self._await_reaction(waited_s / self.test.operator.pace)
        if injector.end():
            await self.waiter.quiescence()
            injector.release(observer.step)

    async def _await_reaction(self, waited_s: float) -> None:
        """Wait for the operator to go quiet, and at least as long as the step took without faults.

        ``waited_s`` seconds of that minimum have already passed.
        """
        waiter = self.waiter
        step = self.observer.step
        steps_s = self._timing.steps_s
        await waiter.quiescence(at_least_s=steps_s[step] - waited_s if step < len(steps_s) else 0)
        if self._is_first_run and (step or not self.test.steps):
            await waiter.linger()

    async def _await_final_state(self) -> None:
        """End the lasting faults, wait for the expected state, and save it as ``record.end``.

        The first fault-free run also validates the names in the user's checks, and restarts the
        operator to show whether a restart changes anything.
        """
        observer = self.observer
        test = self.test
        # A fault that has not been injected yet stays armed: the operator may be backing off.
        observer.heal_faults()
        await self.waiter.retries()
        await self.waiter.sleep(self._timing.final_wait_s)
        if self._is_first_run:
            for incident in self._pod.incidents() if self._pod else ():
                observer.observe(incident)
            if obstacles := "; ".join(self.user.pod_obstacles):
                observer.observe(Incident(IncidentType.POD_CANNOT_START, obstacles))
            # By now the operator has installed whatever definitions it brings.
            for option, checks in (("expect", test.expect), ("always", test.always)):
                if problem := unknown_name(checks, observer.objects):
                    raise InvalidTest(f"{option}: {problem}")
        if self._is_first_run and test.steps:
            await self.waiter.until(lambda: "progress" in test.without or self.record.wrote)
        observer.observe(Incident(IncidentType.STEPS_ENDED, names=(*sorted(self.user.changed),)))

        def final_wait() -> Incident:
            self.record.end = observer.state
            checks = () if "expect" in test.without else test.expect
            message = failure(checks, observer.objects)
            index = first_failing(checks, observer.objects) if message else None
            wait = self._wait_of(IncidentType.FINAL_STATE_AWAITED)
            return evolve(wait, subject=message, check=index)

        await self._await(final_wait)
        self._record_end()
        observer.step += 1
        if self._is_first_run and "idempotent" not in test.without:
            observer.remark(RestartRequested())
            self.supervisor.kill()
            await self._await(lambda: Incident(IncidentType.RESTART_AWAITED))
        await anyio.lowlevel.checkpoint()

    async def _clean_up(self, initial_keys: set[Key]) -> None:
        """Delete the user's objects, and wait until the operator's objects disappear too."""

        def clean_up_wait() -> Incident:
            creations = {
                (change.key, change.revision)
                for change in self.record.changes
                if change.before is None
            }
            writes = ((key_of(line), line.version) for line in self.record.lines if is_write(line))
            created_by_operator = {key for key, _ in creations.intersection(writes)}
            remaining = sorted((self.observer.state.keys() & created_by_operator) - initial_keys)
            return evolve(self._wait_of(IncidentType.CLEAN_UP_AWAITED), remaining=tuple(remaining))

        # The objects that a function step created are unknown, and so cannot be deleted.
        if self.user.applied and not any(step.done for step in self.test.steps):
            self.observer.remark(CleanUpStarted())
            await self.user.delete_applied(initial_keys)
            self.waiter.awaits_polls = False  # The judge says when all is gone.
            self.record.remaining = (await self._await(clean_up_wait)).remaining

    def _stuck_deletion(self) -> Key | None:
        state = self.observer.state
        remaining = sorted(self.user.deleted & state.keys())
        return next(
            (key for key in remaining if "deletionTimestamp" in state[key]["metadata"]), None
        )

    def _wait_of(self, kind: IncidentType) -> Incident:
        """Build the incident that marks the end of a wait for the operator.

        If an object that the user deleted is still terminating, the incident names that object and
        its finalizers.
        """
        stuck = self._stuck_deletion()
        finalizers = self.observer.state[stuck]["metadata"].get("finalizers", ()) if stuck else ()
        return Incident(kind, stuck=stuck, names=tuple(finalizers))

    async def _await(self, wait: Callable[[], Incident]) -> Incident:
        """Wait until the expected state holds or the time is up, and record how the wait ended."""

        @lru_cache(1)
        def may_stop(incident: Incident, changes: int) -> bool:
            return self.judge.may_stop_waiting(self.record, incident)

        await self.waiter.until(lambda: may_stop(wait(), self.observer.changes))
        self.observer.observe(incident := wait())
        await anyio.lowlevel.checkpoint_if_cancelled()
        return incident
