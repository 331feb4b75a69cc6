"""Measures a protocol's typical timeout and kinds of message, to fit generated faults to them."""

from collections import Counter
from collections.abc import Collection
from statistics import median
from typing import Any, Final

from attrs import evolve, frozen

from kube_actors.consensus import Effects, Protocol, Request, Status
from kube_actors.faults import Crash, Entry, Partition, RunSetup, Schedule
from kube_actors.lab.randomized.audit import check_determinism
from kube_actors.lab.randomized.clients import takes_extra_requests
from kube_actors.lab.randomized.lease_probe import LeaseProbe, probe_leases
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Simulation, simulate
from kube_actors.lab.randomized.sizes import INSTANT_S, PROBE_SEED, FailedProbe, Sizes, summarize
from kube_actors.simulation.protocol import Watcher, message_kind

_TIMERLESS_S: Final = 0.1
_REPLIES: Final = 8
_FAILOVERS: Final = 3
_KINDS_MAX: Final = 24
_LONG_LEASE_TIMEOUTS: Final = 3


@frozen
class Profile:
    """The traits of a protocol, such as its election timeout, as measured in a few short runs.

    Attributes:
        timeout_s: The unit of fault durations: how long the protocol takes to replace a leader, or
            else the usual duration of its timers.
        response_s: How long it takes to answer a request over a fast network.
        messages: The kinds of its messages.
        acknowledgements: The kinds that a follower sends to a single node, such as votes.
        elects: The protocol replaces a leader that is isolated.
        takes_five: The protocol also works with five nodes.
        takes_keys: The protocol also works with several keys.
        takes_four: The protocol also works with four nodes.
        left_out: A sentence for each number of nodes or keys that a calibration run ruled out.
        announcements: In a leaderless protocol, the kinds of message that often go out with a reply
            to a client, such as a commit. While such messages are late, other nodes must reach the
            same decision anew.
        writes: The protocol writes records to disk.
        reads_clock: A handler reads ``out.now_s``.
        has_fast_reads: The protocol can answer a read without a disk write or a commit, for
            example under a lease or after a round of heartbeats.
        has_timers: The protocol sets timers.
        long_lease_s: For how long an isolated node's lease makes writes wait, if that is several
            times ``timeout_s``; otherwise 0.
        failures: The calibration runs that had a violation.
        errors: A sentence for each calibration run that failed, but gives no finding to replay.
    """

    timeout_s: float
    response_s: float
    messages: tuple[str, ...]
    acknowledgements: tuple[str, ...]
    elects: bool
    takes_five: bool
    takes_keys: bool = False
    takes_four: bool = False
    left_out: tuple[str, ...] = ()
    announcements: tuple[str, ...] = ()
    writes: bool = False
    failures: tuple[FailedProbe, ...] = ()
    reads_clock: bool = False
    has_fast_reads: bool = False
    has_timers: bool = False
    long_lease_s: float = 0.0
    errors: tuple[str, ...] = ()


def calibrate(
    protocol: Protocol, setup: Setup, vary: Collection[str] = (), faults: Collection[str] = ()
) -> Profile:
    """Measure a protocol's timeout and other traits in a few short runs, called probes.

    If ``vary`` includes ``nodes`` or ``keys``, larger values of that setting are probed too.

    A violation in a probe is a failure, unless the probe used other faults than ``faults``, the
    kinds that the protocol must survive. Raises LabError.
    """
    check_determinism(protocol, 0, Schedule(), evolve(setup, duration_s=0.3, check=False))
    first = _Probe(protocol, setup, _TIMERLESS_S, steps_max=300)
    probe = _Probe(protocol, setup, first.timer_s, steps_max=3000)
    timeout_s = max(probe.timer_s, probe.first_reply_s / 2)
    if probe.failovers_s:
        timeout_s = max(median(probe.failovers_s), min(probe.timers_s, default=timeout_s))
    timeout_s = min(max(timeout_s, 0.002), 1000)
    kinds = tuple(sorted(kind for kind, _ in probe.kinds.most_common(_KINDS_MAX)))
    response_s = max(map(median, probe.responses_s.values()), default=0.0)
    light_load = _light_load(max(timeout_s, response_s), timeouts=8)
    sizes = Sizes(protocol, setup, light_load, faults)
    groups = sizes.larger_groups() if "nodes" in vary else set()
    takes_keys = "keys" in vary and sizes.takes_keys()
    announcements = [kind for kind in kinds if 3 * probe.with_replies[kind] > probe.kinds[kind]]
    leases: list[LeaseProbe] = []
    may_lease = probe.has_read_clock or (probe.has_fast_reads and probe.timers_s)
    if may_lease and setup.nodes > 1 and takes_extra_requests(protocol.node, setup):
        leases = probe_leases(protocol, setup, light_load, timeout_s)
    wait_s = max((lease.wait_s for lease in leases), default=0.0)
    measurements: list[_Probe | LeaseProbe] = [first, probe, *leases]
    failures, errors = [], []
    for run in measurements:
        used = {entry.fault.name for entry in run.schedule.entries} & {"partition", "crash"}
        if not (run.violation and used <= {*faults}):
            continue
        if violation := simulate(protocol, PROBE_SEED, run.schedule, setup).violation:
            advice = "If the protocol need not survive these faults, add them to `excluded_faults`."
            failures.append(FailedProbe(run.schedule, violation, advice if used else ""))
        else:
            seen = summarize(run.violation)
            errors.append(f"a run that measured the protocol saw {seen}, which did not repeat")
    return Profile(
        timeout_s,
        response_s,
        kinds,
        acknowledgements=tuple(kind for kind in kinds if kind in probe.responses) or kinds,
        elects=bool(probe.failovers_s),
        takes_five=5 in groups,
        takes_four=4 in groups,
        takes_keys=takes_keys,
        left_out=tuple(sizes.left_out),
        announcements=() if probe.failovers_s else tuple(announcements),
        writes=probe.has_written,
        failures=(*failures, *sizes.failures),
        errors=() if failures else (*errors, *sizes.errors),
        reads_clock=probe.has_read_clock,
        has_fast_reads=probe.has_fast_reads,
        has_timers=bool(probe.timers_s),
        long_lease_s=wait_s if wait_s > _LONG_LEASE_TIMEOUTS * timeout_s else 0.0,
    )


def _light_load(scale_s: float, timeouts: int) -> RunSetup:
    """Return settings with a fast network and a light load."""
    fast_s = min(scale_s / 50, 0.002)
    return RunSetup(
        duration_s=min(timeouts * scale_s, 1e6),
        link_s=fast_s,
        disk_s=fast_s,
        think_s=scale_s,
        timeout_s=3 * scale_s,
    )


class _Probe(Watcher):
    """A short calibration run, which isolates each leader after some requests to time failover.

    The run uses a fast network.
    """

    def __init__(self, protocol: Protocol, setup: Setup, scale_s: float, steps_max: int) -> None:
        overrides = _light_load(min(max(scale_s, 0.002), 1000), 1000)
        setup = evolve(setup, check=False, clients=min(setup.clients, 2))
        self._simulation = Simulation(protocol, PROBE_SEED, setup, overrides)
        self._steps_max = steps_max
        self._replies = 0
        self._isolated = (0, 0.0)
        self._requests: dict[int, tuple[str, float]] = {}
        self._watchdogs_s: list[float] = []
        self.timers_s: list[float] = []
        self.failovers_s: list[float] = []
        self.responses_s: dict[str, list[float]] = {}
        self.first_reply_s = 0.0
        self.kinds: Counter[str] = Counter()
        self.with_replies: Counter[str] = Counter()
        self.responses: set[str] = set()
        self.has_written = False
        self.has_fast_reads = False
        self._committed = 0
        self._last_update_s = -1.0
        self._faults: list[Entry] = []
        self.violation = self._simulation.run(Schedule(), self).violation
        self.has_read_clock = self._simulation.has_read_clock
        duration_s = self._simulation.now_s + scale_s
        settings = evolve(overrides, clients=setup.clients, duration_s=min(duration_s, 1e6))
        self.schedule = Schedule([Entry(0, settings), *self._faults])
        """The fault schedule that repeats this run without the calibration probe."""

    @property
    def timer_s(self) -> float:
        """The protocol's typical timer duration.

        That is the larger of two medians: of all timers that the protocol set, and of those that it
        reset.
        """
        return max(median(self._watchdogs_s or [0]), median(self.timers_s or [_TIMERLESS_S]))

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Sample message kinds, timers and response times; end the run after enough samples."""
        simulation = self._simulation
        now_s = self._simulation.now_s
        sent = [message_kind(message) for target, message in out.sends if target != node]
        self.kinds.update(sent)
        self.has_written |= bool(out.writes)
        committed = getattr(simulation.hosts[node].status, "committed", 0)
        if out.writes or committed > self._committed:
            self._committed = max(self._committed, committed)
            self._last_update_s = now_s
        if out.replies:
            self.with_replies.update(sent)
        if len(out.sends) == 1 and simulation.hosts[node].status.role != "leader":
            self.responses.add(message_kind(out.sends[0][1]))
        for name, after_s in out.timers.items():
            if isinstance(after_s, int | float) and after_s > 0:
                self.timers_s.append(after_s)
                if name in simulation.hosts[node].timers:
                    self._watchdogs_s.append(after_s)
        if isinstance(cause, Request):
            self._requests[cause.id] = (cause.function, now_s)
        for request_id, _ in out.replies:
            if isinstance(request_id, int) and request_id in self._requests:
                function, since_s = self._requests.pop(request_id)
                self.responses_s.setdefault(function, []).append(now_s - since_s)
                self.has_fast_reads |= function == "read" and self._last_update_s < since_s
                self.first_reply_s = self.first_reply_s or now_s
                self._replies += 1
        is_done = len(self.failovers_s) == _FAILOVERS or self._replies > 10 * _REPLIES
        if is_done or simulation.steps >= self._steps_max:
            simulation.end_s = now_s

    def on_status(self, node: int, status: Status) -> None:
        """Isolate a leader that has served enough requests, and time the election of the next.

        The partition is then healed, and the old leader is crashed.
        """
        simulation = self._simulation
        isolated, since_s = self._isolated
        if status.role != "leader" or node == isolated:
            return
        if isolated:
            self.failovers_s.append(simulation.now_s - since_s)
            self._isolated = (0, 0.0)
            self._replies = 0
            simulation.active.clear()
            simulation.update_links()
            self._faults[-1] = evolve(self._faults[-1], for_s=simulation.now_s - since_s)
            self._inject(Crash(f"node/{isolated}"))
        elif self._replies >= _REPLIES and node == simulation.leader() and not simulation.active:
            self._isolated = (node, simulation.now_s)
            self._inject(Partition(f"node/{node}"))

    def _inject(self, fault: Crash | Partition) -> None:
        now_s = self._simulation.now_s
        self._simulation.injector.schedule(Entry(now_s, fault))
        self._faults.append(Entry(now_s + INSTANT_S, fault))
