"""Simulates a user's protocol with clients, and checks it after every handler."""

import math
from collections import Counter
from collections.abc import Sequence
from random import Random
from typing import Any, Final

from attrs import evolve, field, frozen

from kube_actors._base.invariants import InvariantViolation, Violation
from kube_actors.consensus import (
    USER_ERRORS,
    Effects,
    LabError,
    Node,
    Protocol,
    Request,
    Status,
    check_effects,
    describe_error,
    locate,
)
from kube_actors.faults import (
    ClientRequest,
    Entry,
    Evidence,
    RunSetup,
    Schedule,
    UnknownTarget,
    UnsupportedFault,
    require_system,
)
from kube_actors.lab.guards import handler_watchdog
from kube_actors.lab.randomized.checkers import Agreement
from kube_actors.lab.randomized.clients import Clients, Operation, check_extra_request
from kube_actors.lab.randomized.disk import CopyingDisk, as_written
from kube_actors.lab.randomized.identifiers import violation_id
from kube_actors.lab.randomized.overrides import NO_OVERRIDES, apply_overrides, overrides_of
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.stalls import describe_stall
from kube_actors.lab.untimed import WatchedEffects, check_invariant
from kube_actors.simulation.protocol import (
    MEMBERSHIP,
    ActiveFault,
    Host,
    Injector,
    Runner,
    Targets,
    TimeStalled,
    Watcher,
)

ATTEMPTS_PER_NODE: Final = 20
"""How many requests per node must fail before a run counts as making no progress.

If only one node can serve requests, that many fail by chance once in 10^9 runs.
"""


@frozen
class Outcome:
    """The result of one run.

    Attributes:
        violation: The first violation, which ended the run unless it was found in the final check
            of linearizability.
        operations: Every request of a client.
        statuses: The last status of each node that has ever run.
        messages: The number of messages between different nodes.
        steps: The number of handlers that ran.
        evidence: Which faults were injected, what they affected, and which checks ran.
        has_read_clock: A handler has read ``out.now_s``.
        accepted: The first violation with each id that the setup accepts.
    """

    violation: Violation | None
    operations: tuple[Operation, ...]
    statuses: dict[int, Status]
    messages: int
    steps: int
    evidence: Evidence = field(factory=Evidence, repr=False)
    has_read_clock: bool = field(default=False, repr=False)
    accepted: dict[str, Violation] = field(factory=dict, repr=False)

    @property
    def completed(self) -> int:
        """The number of requests that got a reply."""
        return sum(operation.outcome == "ok" for operation in self.operations)


def simulate(protocol: Protocol, seed: int, schedule: Schedule, setup: Setup) -> Outcome:
    """Simulate one run of a protocol, determined by a seed and a fault schedule.

    Args:
        protocol: The protocol to run.
        seed: Decides latencies, requests and the protocol's random numbers.
        schedule: The faults; the nodes are ``node/1``, ``node/2`` and so on.
        setup: The size of the run, its latencies and its workload.

    Returns:
        The outcome, which is equal for equal arguments. An exception in a handler is a violation.

    Raises:
        LabError: The options, the setup or a fault cannot work, or the protocol misuses ``out``,
            the argument through which its handlers send and write.
    """
    simulation = Simulation(protocol, seed, setup, overrides_of(schedule))
    protocol.validate(simulation.setup.nodes)
    for entry in schedule.entries:
        check_fault(entry, simulation.setup)
    return simulation.run(schedule)


def _targets(setup: Setup) -> Targets:
    """Build the targets that faults can name; each node can also be named as a cluster's master.

    A schedule that was written for a cluster thus runs in the lab too.
    """
    return Targets(("node", "master", "store"), setup.ids, regions=setup.regions)


def check_fault(entry: Entry, setup: Setup) -> None:
    """Raise LabError if the lab does not support a fault, or one of its targets cannot exist."""
    try:
        require_system(entry.fault, "lab")
        _targets(setup).resolve(entry, 1, Random(0))
    except UnsupportedFault as error:
        raise LabError(str(error)) from error
    except UnknownTarget as error:
        problem = str(error).partition(": choose from")[0]
        names = f"node/1 to node/{setup.nodes}, leader and follower"
        raise LabError(f"{entry}: {problem}; the targets are {names}") from error


class _Injector(Injector):
    """Injects the faults of a lab run, which may include additional requests."""

    simulator: "Simulation"

    def apply_to_host(self, active: ActiveFault, host: Host) -> None:
        if isinstance(active.fault, ClientRequest):
            self.simulator.clients.send_extra(host.id, active.fault.function, active.fault.key)
        else:
            super().apply_to_host(active, host)


class Simulation(Runner):
    """One simulated run of a protocol; ``simulate`` validates its arguments.

    Attributes:
        setup: The run's settings, after applying ``overrides`` (the schedule's ``setup`` entry).
        end_s: The time at which the run ends; a watcher may lower it.
        clients: The clients. They exist once the run has begun.
        has_read_clock: A handler has read ``out.now_s``.
    """

    effects_class: type[Effects] = WatchedEffects

    def __init__(
        self, protocol: Protocol, seed: int, setup: Setup, overrides: RunSetup = NO_OVERRIDES
    ) -> None:
        setup = apply_overrides(setup, overrides)
        seed = seed + (overrides.salt << 64)
        disks = {number: CopyingDisk() for number in setup.ids}
        # The nodes, the environment and the clients each get a random stream of their own.
        super().__init__(disks, Random(3 * seed + 1), setup.link_s, setup.disk_s)
        self.protocol = protocol
        self.setup = setup
        self.end_s = setup.duration_s
        self.cpu_s = setup.cpu_s
        self.network.ordered = setup.ordered
        self.node_random = Random(3 * seed)
        self.steps = 0
        self.has_read_clock = False
        self.injector = _Injector(self, _targets(setup), self.random)
        self._overrides = overrides
        self._agreement = Agreement()
        self._accepted: dict[str, Violation] = {}
        self._nodes: list[Node] = []
        self._last_handler: object = None
        self._client_random = Random(3 * seed + 2)
        self._evidence = self.injector.evidence
        self._evidence.checked.add("exception")
        if setup.check:
            self._evidence.checked.update(
                getattr(rule, "__name__", "invariant") for rule in protocol.node.invariants
            )

    def run(self, schedule: Schedule, watcher: Watcher | None = None) -> Outcome:
        """Run to the end, or to the first violation. Raises LabError."""
        node = self.protocol.node
        for entry in schedule.entries:
            if isinstance(entry.fault, RunSetup) and entry.fault != self._overrides:
                raise LabError(f"{entry}: only `lab run` takes a setup entry, so remove it")
            if entry.fault.name in MEMBERSHIP and node.on_membership is Node.on_membership:
                raise LabError(f"{entry}: {node.__name__} has no handler on_membership")
            if isinstance(entry.fault, ClientRequest):
                check_extra_request(entry, node, self.setup)
        self.watch(watcher)
        try:
            with handler_watchdog(node):
                violation = self.execute(schedule)
            if violation and not self._unless_accepted(violation):
                # Nothing follows an exception, but the history before it may have another bug.
                is_checked = self.setup.check and self.now_s <= self.setup.duration_s
                violation = self._unless_accepted(self.clients.check() if is_checked else None)
        except TimeStalled as error:
            raise LabError(f"{locate(self._last_handler)}: {error}") from None
        statuses = {
            number: evolve(host.status, log=tuple(host.status.log))
            for number, host in self.hosts.items()
        }
        operations = tuple(self.clients.operations)
        if self.setup.check and any(status.committed for status in statuses.values()):
            self._evidence.checked.add("agreement")
        if self.setup.check and operations:
            self._evidence.checked.add(self.clients.checked)
        totals = (self.network.messages, self.steps, self._evidence)
        return Outcome(
            violation, operations, statuses, *totals, self.has_read_clock, self._accepted
        )

    @property
    def functions(self) -> Sequence[str]:
        """The kinds of request that the protocol must serve. Valid only once the run has begun."""
        sent = self.clients.functions
        return self.protocol.node.functions if {"read", "write"} <= {*sent} else sent

    def running(self) -> list[int]:
        """List the nodes that are not down."""
        return [node.id for node in self._nodes]

    def candidates(self) -> list[int]:
        """List the nodes to which a client may send its next request.

        The list is empty once the run has reached its limit on the number of requests.
        """
        if len(self.clients.operations) >= self._requests_max:
            return []
        running = self.running()
        share = self._overrides.to_leaders
        if share and self.now_s < self.setup.duration_s and self._client_random.random() < share:
            return [node for node in running if self.hosts[node].status.role == "leader"] or running
        return running

    def leader(self) -> int:
        """Return the running leader with the highest term, or 0."""
        hosts = [host for host in self.hosts.values() if host.node and host.status.role == "leader"]
        return max(hosts, key=lambda host: host.status.term).id if hosts else 0

    def client_of(self, request: Request) -> int:
        """Return the client that sent a request."""
        return self.clients.operations[request.id - 1].client

    def begin(self, requests: int | None) -> None:
        """Start the nodes and the clients."""
        self._requests_max = math.inf if requests is None else requests
        self.after(0, self.update_nodes, self.hosts)
        self.clients = Clients(self, self.setup, self._client_random, self.protocol.node)

    def finish(self) -> Violation | None:
        """Check liveness, make the final reads, and check the clients' history."""
        stall = self._check_liveness()
        if self.end_s >= self.setup.duration_s and not (self.active or stall):
            self.advance(self.end_s + self.clients.begin_final_reads())
        if not self.setup.check:
            return self._unless_accepted(stall)
        for host in (self.hosts[node] for node in self.running()):
            if problem := self._agreement.check(host.id, host.status, is_last=True):
                self._report("agreement", problem, host)
        return self._unless_accepted(self.clients.check()) or self._unless_accepted(stall)

    def _check_liveness(self) -> Violation | None:
        """Continue the run after its last fault, until the nodes have recovered or are stuck."""
        lost_data = any(host.disk.wiped or host.disk.damage for host in self.hosts.values())
        is_over = round(self.injector.healed_s, 6) <= self.setup.duration_s <= self.end_s
        if not (self._overrides.recovery_s and self.setup.clients and is_over) or lost_data:
            return None
        committed = max(self.hosts[node].status.committed for node in self.running() or self.hosts)
        return self._check_progress() or self._check_catch_up(committed)

    def _check_progress(self) -> Violation | None:
        """Wait until each kind of request has completed after the last fault."""
        recovery_s = self._overrides.recovery_s
        healed_s = self.injector.healed_s
        self._evidence.checked.add("progress")
        operations = self.clients.operations
        deadline_s = healed_s + recovery_s
        attempts_min = ATTEMPTS_PER_NODE * self.setup.nodes
        since = f"after the last fault ended at {healed_s:g} s" if healed_s else "without faults"
        if any(active.fault.name == "residual-cut" for active in self.active):
            attempts_min *= 2  # Leaders may depose each other, and serve only part of the time.
            since = f"under the lasting cut from {healed_s:g} s on"
        while missing := unanswered(operations, healed_s, self.functions):
            if len(operations) >= self._requests_max or self.end_s > 5 * deadline_s:
                break
            kind, attempts = missing.most_common(1)[0]
            if self.end_s >= deadline_s and attempts >= attempts_min:
                text = f"no {kind} completed in {self.end_s - healed_s:.3g} s {since}"
                details = describe_stall(self, (healed_s + self.end_s) / 2)
                return Violation(
                    "progress", f"{text}, of {attempts:,} sent\n{details}", self.end_s, self.steps
                )
            self.advance(self.end_s + max(recovery_s / 100, (self.end_s - healed_s) / 10))
        return None

    def _check_catch_up(self, committed: int) -> Violation | None:
        """Wait until each member that can reach the leader has the commit index ``committed``.

        A replica may be slow, so a violation is returned only if its commit index stops advancing.
        """
        if not (self._overrides.catch_up and self.setup.check and committed):
            return None
        self._evidence.checked.add("catch-up")
        recovery_s = self._overrides.recovery_s
        began_s = since_s = self.end_s
        lagging = {node: -1 for node in self.running() if node not in self.injector.removed}
        operations = self.clients.operations
        sent_before = len(operations)
        while len(operations) < self._requests_max and self.end_s < began_s + 10 * recovery_s:
            sources = self._sources_of_commits()
            previous, lagging = lagging, {}
            for node, highest in previous.items():
                index = self.hosts[node].status.committed
                is_cut = self.network.is_cut
                if index < committed and not any(
                    is_cut(n, node) or is_cut(node, n) for n in sources
                ):
                    lagging[node] = max(index, highest)
            if not lagging:
                break
            has_load = len(operations) - sent_before >= ATTEMPTS_PER_NODE * self.setup.nodes
            if lagging != previous:
                since_s = self.end_s
            elif has_load and self.end_s - since_s >= recovery_s:
                node = min(lagging)
                text = (
                    f"node/{node} stayed at commit index {lagging[node]} for "
                    f"{self.end_s - since_s:.3g} s after the faults, behind {committed}\n"
                    f"{describe_stall(self, (since_s + self.end_s) / 2, node)}"
                )
                return Violation("catch-up", text, self.end_s, self.steps, f"node/{node}")
            self.advance(self.end_s + max(recovery_s / 400, (self.end_s - began_s) / 10))
        return None

    def _sources_of_commits(self) -> Sequence[int]:
        """Return the current leader, or all running nodes if there is no leader.

        In Paxos two leaders can report the same term, since the ballots of one round share it. The
        leader with the higher commit index is then returned, because the other was preempted.
        """
        statuses = {node: self.hosts[node].status for node in self.running()}
        leaders = [(s.term, s.committed, n) for n, s in statuses.items() if s.role == "leader"]
        return [max(leaders)[-1]] if leaders else self.running()

    def _violated(self, invariant: str, text: str, host: Host) -> InvariantViolation:
        faults = tuple(str(active.fault) for active in self.active)
        violation = Violation(invariant, text, self.now_s, self.steps, f"node/{host.id}", faults)
        return InvariantViolation(violation)

    def _report(self, invariant: str, text: str, host: Host) -> None:
        """End the run with a violation, unless it is accepted."""
        error = self._violated(invariant, text, host)
        if self._unless_accepted(error.violation):
            raise error

    def _unless_accepted(self, violation: Violation | None) -> Violation | None:
        """Return the violation; or note it and return None, if the setup accepts it."""
        if violation and (name := violation_id(self.protocol, violation)) in self.setup.accepted:
            self._accepted.setdefault(name, violation)
            return None
        return violation

    # The simulator's hooks.

    def create_node(self, host: Host) -> Node:
        """Return a new instance of the protocol's class."""
        try:
            node = self.protocol.node(host.id, self.setup.ids, dict(self.protocol.options))
        except USER_ERRORS as error:
            raise LabError(describe_error(error)) from error
        self._nodes = sorted([*self._nodes, node], key=lambda running: running.id)
        self._agreement.forget(host.id)
        return node

    def on_crash(self, host: Host, kept: int, lost: int) -> None:
        """Exclude a crashed node from the invariant checks, and stop clients from choosing it."""
        self._nodes = [node for node in self._nodes if node.id != host.id]
        super().on_crash(host, kept, lost)

    def handle(
        self, host: Host, handler: Any, cause: object, first: object, second: object = ...
    ) -> None:
        """Run a handler, validate and carry out its effects, and check the invariants."""
        node: Any = host.node
        out = self.new_effects(host)
        watcher = self.watcher
        self.steps += 1
        self._last_handler = handler
        try:
            returned = handler(out, first) if second is ... else handler(out, first, second)
            host.status = status = node.status()
        except USER_ERRORS as error:
            raise self._violated("exception", describe_error(error), host) from error
        finally:
            if isinstance(out, WatchedEffects) and out.read_clock:
                self.has_read_clock = True
                self.effects_class = Effects  # Watching costs time, and has nothing more to show.
            if watcher:
                watcher.on_handled(host.id, handler, cause, out)
        if returned is not None or not isinstance(status, Status):
            raise _misuse_error(handler, returned, node)
        check_effects(handler, out, self.hosts)
        if out.writes:
            out.writes = [(as_written(record), token) for record, token in out.writes]
        self.carry_out(host, out)
        if watcher:
            watcher.on_status(host.id, status)
        if self.setup.check:
            if problem := self._agreement.check(host.id, status):
                self._report("agreement", problem, host)
            for invariant in self.protocol.node.invariants:
                if problem := check_invariant(invariant, self._nodes):
                    self._report(invariant.__name__, problem, host)

    def answer(self, host: Host, out: Effects) -> None:
        """Carry a handler's replies and rejections to the clients."""
        for request_id, value in out.replies:
            self._reply_to_client(host, self._last_handler, request_id, "ok", value)
        for request_id in out.rejections:
            self._reply_to_client(host, self._last_handler, request_id, "rejected", None)

    def _reply_to_client(
        self, host: Host, handler: object, request_id: int, outcome: str, value: Any
    ) -> None:
        if type(request_id) is not int or not 0 < request_id <= len(self.clients.operations):
            raise LabError(
                f"{locate(handler)} answered {request_id!r}, which is not a request's id"
            )
        self.clients.answer(host.id, request_id, outcome, value)


def unanswered(
    operations: Sequence[Operation], since_s: float, functions: Sequence[str]
) -> Counter[str]:
    """For each kind of request that got no reply since ``since_s``, count the requests sent.

    Only the kinds in ``functions``, such as ``read``, count. If no request of any kind got a reply,
    all requests are counted under the key ``request``.
    """
    recent = [operation for operation in operations if operation.invoked_s >= since_s]
    served = {operation.request.function for operation in recent if operation.outcome == "ok"}
    if not served:
        return Counter(request=len(recent))
    sent = (operation.request.function for operation in recent)
    return Counter(kind for kind in sent if kind in functions and kind not in served)


def _misuse_error(handler: object, returned: object, node: Node) -> LabError:
    """Return the error for a handler that returned a value, or else for an invalid ``status()``."""
    if returned is None:
        return LabError(f"{locate(node.status)} must return a Status")
    if hasattr(returned, "close"):  # A coroutine would warn that it was never awaited.
        returned.close()
    return LabError(
        f"{locate(handler)} returned {type(returned).__name__}; a handler is a plain function "
        "that returns nothing and acts through out"
    )
