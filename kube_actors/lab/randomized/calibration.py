"""Measures a protocol's time scale and kinds of message, so that generated faults fit it."""

from collections import Counter
from collections.abc import Collection
from statistics import median
from typing import Any, Final

from attrs import evolve, frozen

from kube_actors.consensus import Effects, LabError, Protocol, Request, Status
from kube_actors.faults import Crash, Entry, Fault, Kill, Partition, RunSetup, Schedule
from kube_actors.invariants import Violation
from kube_actors.lab.randomized.recorder import check_determinism
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Simulation, simulate
from kube_actors.simulation.protocol import Watcher, message_kind
from kube_actors.workloads import is_register

_TIMERLESS_S: Final = 0.1
_REPLIES: Final = 8
_FAILOVERS: Final = 3
_KINDS_MAX: Final = 24


@frozen
class Profile:
    """The traits of a protocol that a few short runs show.

    Attributes:
        timeout_s: Its time scale: how long it takes to replace a leader, or else its usual timer.
        response_s: How long it takes to answer a request over a fast network.
        messages: The kinds of its messages.
        acknowledgements: Those that a follower sends to a single node, such as votes.
        elects: It replaces a leader that is isolated.
        takes_five: It also works with five nodes.
        takes_keys: It also works with several keys.
        takes_four: It also works with four nodes.
        left_out: A sentence for each size that a probe ruled out, or violation that one saw.
        announcements: Without a leader, the kinds that often go out with a reply to a client,
            such as a commit. While those are late, other nodes must reach the same decision anew.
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


def calibrate(protocol: Protocol, setup: Setup, vary: Collection[str] = ()) -> Profile:
    """Probe a protocol, also with other ``nodes`` and ``keys`` if in ``vary``. Raises LabError."""
    check_determinism(protocol, 0, Schedule(), evolve(setup, duration_s=0.3, check=False))
    timer_s = _Probe(protocol, setup, _TIMERLESS_S, steps_max=300).timer_s
    probe = _Probe(protocol, setup, timer_s, steps_max=3000)
    timeout_s = max(probe.timer_s, probe.first_reply_s / 2)
    if probe.failovers_s:
        timeout_s = max(median(probe.failovers_s), min(probe.timers_s, default=timeout_s))
    timeout_s = min(max(timeout_s, 0.002), 1000)
    kinds = tuple(sorted(kind for kind, _ in probe.kinds.most_common(_KINDS_MAX)))
    response_s = max(map(median, probe.responses_s.values()), default=0.0)
    light_load = _light_load(max(timeout_s, response_s), timeouts=8)
    sizes = _Sizes(protocol, setup, light_load)
    takes_five = "nodes" in vary and sizes.takes_nodes(5)
    takes_four = takes_five and sizes.takes_nodes(4)
    takes_keys = "keys" in vary and sizes.takes_keys()
    seen = (
        [f"a run that measured the protocol saw {_summary(probe.violation)}"]
        if probe.violation
        else []
    )
    announcements = [kind for kind in kinds if 3 * probe.with_replies[kind] > probe.kinds[kind]]
    return Profile(
        timeout_s,
        response_s,
        kinds,
        acknowledgements=tuple(kind for kind in kinds if kind in probe.responses) or kinds,
        elects=bool(probe.failovers_s),
        takes_five=takes_five,
        takes_four=takes_four,
        takes_keys=takes_keys,
        left_out=(*sizes.left_out, *seen),
        announcements=() if probe.failovers_s else tuple(announcements),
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


def _summary(violation: Violation) -> str:
    headline = violation.text.partition("\n")[0]
    return f"a violation of {violation.invariant} ({headline})"


class _Sizes:
    """Tries other sizes in single runs. Many protocols are written for three nodes and one key."""

    def __init__(self, protocol: Protocol, setup: Setup, light_load: RunSetup) -> None:
        self._protocol, self._setup, self._load = protocol, setup, light_load
        self.left_out: list[str] = []

    def takes_nodes(self, count: int) -> bool:
        """Test that so many nodes serve requests; for five, also that two of them cannot write."""
        try:
            self._protocol.validate(count)
        except LabError:
            return False  # The protocol has said so itself.
        if not self._setup.clients:
            self.left_out.append(f"no seed has 4 or 5 nodes without clients; add --nodes {count}")
            return False
        load = evolve(self._load, nodes=count, to_leaders=0.5)
        served, problem = self._run(load)
        problem = problem or ("" if served else "no reply")
        if count == 5 and not problem:
            served, seen = self._run(load, Kill("node/3,node/4,node/5"))
            if seen:
                self.left_out.append(f"a run with three of five nodes down saw {seen}")
            elif any(request.function == "write" for request in served):
                problem = "two nodes complete a write"
        if problem:
            sizes = "4 or 5" if count == 5 else str(count)
            self.left_out.append(
                f"no seed has {sizes} nodes, since a run with {count} saw {problem}; "
                f"--nodes {count} includes them, and `validate` can reject that size"
            )
        return not problem

    def takes_keys(self) -> bool:
        """Test that the protocol keeps keys apart."""
        if not self._setup.clients:
            return False
        served, problem = self._run(
            evolve(self._load, keys=3, clients=4, think_s=self._load.think_s / 3)
        )
        is_keyless = len({each.key for each in served}) == 1
        if (
            is_keyless
            and not problem
            and not is_register(self._protocol.node, self._setup.workload)
        ):
            return False  # The workload chooses its keys itself, or has none.
        if not problem and (len(served) < 3 * _REPLIES or len({each.key for each in served}) < 3):
            problem = "too few replies"
        if problem:
            self.left_out.append(
                f"no seed has several keys, since a run with 3 saw {problem}; --keys 3 includes "
                "them, and --keys 1 says that there is only one"
            )
        return not problem

    def _run(self, *faults: Fault) -> tuple[list[Request], str]:
        """Return the requests that a run completes, and what went wrong in it."""
        schedule = Schedule(Entry(0, fault) for fault in faults)
        try:
            outcome = simulate(self._protocol, 0, schedule, self._setup)
        except LabError as error:
            return [], f"an error ({error})"
        served = [each.request for each in outcome.operations if each.outcome == "ok"]
        return served, _summary(outcome.violation) if outcome.violation else ""


class _Probe(Watcher):
    """One run on a fast network, which isolates each leader once it has served some requests."""

    def __init__(self, protocol: Protocol, setup: Setup, scale_s: float, steps_max: int) -> None:
        overrides = _light_load(min(max(scale_s, 0.002), 1000), 1000)
        setup = evolve(setup, check=False, clients=min(setup.clients, 2))
        self._simulation = Simulation(protocol, 0, setup, overrides)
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
        self.violation = self._simulation.run(Schedule(), self).violation

    @property
    def timer_s(self) -> float:
        """The median length of all timers or, if greater, of those reset before they expired."""
        return max(median(self._watchdogs_s or [0]), median(self.timers_s or [_TIMERLESS_S]))

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Sample message kinds, timers and response times; end the run once there are enough."""
        simulation = self._simulation
        now_s = self._simulation.now_s
        sent = [message_kind(message) for target, message in out.sends if target != node]
        self.kinds.update(sent)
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
            simulation.injector.schedule(Entry(simulation.now_s, Crash(f"node/{isolated}")))
        elif self._replies >= _REPLIES and node == simulation.leader() and not simulation.active:
            self._isolated = (node, simulation.now_s)
            simulation.injector.schedule(Entry(simulation.now_s, Partition(f"node/{node}")))
