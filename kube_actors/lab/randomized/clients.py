"""The clients of a run.

In a closed loop each client sends a request, waits for its outcome or a timeout, and pauses. In an
open loop the requests arrive at a given rate.
"""

from collections import Counter
from collections.abc import Callable
from random import Random
from typing import Final, Protocol

from attrs import evolve

from kube_actors._base.invariants import Violation
from kube_actors.consensus import USER_ERRORS, LabError, Node, Request, describe_error, locate
from kube_actors.faults import ClientRequest, Entry
from kube_actors.lab.randomized.history import (
    OUTCOMES,
    Operation,
    check_history,
    is_violated,
    snapshot,
)
from kube_actors.lab.randomized.setup import Setup
from kube_actors.workloads import Mix, is_register, workload_of

__all__ = ["Clients", "Operation", "check_extra_request", "takes_extra_requests"]

BACKOFF_S: Final = 0.01
_DRAIN_STEP_S: Final = 0.001
"""The pause between the final reads that empty a queue, so that time passes at latency 0 too."""
_REDELIVERIES_MAX: Final = 100
"""A queue that delivers one element this many times is taken never to remove that element."""
_PROBES: Final = 20
_QUIET_S: Final = 0.5


class Service(Protocol):
    """The methods of a simulation that its simulated clients call."""

    now_s: float
    end_s: float

    def after(self, delay_s: float, action: Callable[..., None], *arguments: object) -> None:
        """Schedule an action to run after a delay in simulated time."""

    def running(self) -> list[int]:
        """List the nodes that are not down."""

    def candidates(self) -> list[int]:
        """List the nodes to which a client may send its next request."""

    def leader(self) -> int:
        """Return the running leader with the highest term, or 0."""

    def request(self, node: int, request: Request) -> None:
        """Hand a request to a node."""


class Clients:
    """All clients of a run.

    Attributes:
        operations: ``operations[N - 1]`` is the request with the ID N.
        functions: The kinds of request that the workload generates.
    """

    def __init__(self, service: Service, setup: Setup, random: Random, node: type[Node]) -> None:
        self._service = service
        self._setup = setup
        self._random = random
        workload_class = workload_of(node, setup.workload)
        self._workload = _guarded(workload_class, _mix(setup, node))
        self.functions = tuple(self._workload.functions)
        self._recovers = node.recovers
        # The duration of a run follows the protocol's timers, which may be slow.
        self._settle_s = max(workload_class.settle_s, setup.duration_s)
        self._final_deadline_s: float | None = None
        self._final: list[Operation] = []
        self._distances: dict[int, dict[int, float]] = {}
        self._busy_extra_clients: set[int] = set()
        self.operations: list[Operation] = []
        self.order: list[Operation] = []
        """Each operation once for its invocation and once more for its outcome."""
        if not setup.rate_per_s:
            for client in range(setup.clients):
                service.after(0, self._invoke, client)
        elif setup.clients:
            # With a stream of their own, the arrivals are the same under every protocol.
            arrivals = Random(random.getrandbits(64))
            service.after(arrivals.expovariate(setup.rate_per_s), self._arrive, arrivals)

    def answer(self, node: int, request_id: int, outcome: str, result: object) -> None:
        """Carry a node's reply or rejection to the client."""
        operation = self.operations[request_id - 1]
        if not operation.outcome:
            delay_s = self._latency_s(operation.client, node)
            self._service.after(delay_s, self._complete, operation, outcome, snapshot(result))

    def send_extra(self, node: int, function: str, key: int) -> None:
        """Send a read or a write of a register from an additional client, which then stops."""
        client = self._setup.clients
        while client in self._busy_extra_clients:
            client += 1
        self._busy_extra_clients.add(client)
        request_id = len(self.operations) + 1
        value = request_id if function == "write" else None
        self._send(client, node, Request(request_id, function, value, key))

    def pending(self, request_id: object) -> Operation | None:
        """Return the operation with a request ID, if its client still waits for the outcome."""
        if type(request_id) is not int or not 0 < request_id <= len(self.operations):
            return None
        operation = self.operations[request_id - 1]
        return None if operation.outcome else operation

    @property
    def checked(self) -> str:
        """The name under which the report lists the consistency check of the clients' history."""
        name = self._workload.name or type(self._workload).__name__
        is_partial = not self._final and _guarded(self._workload.final_reads)
        if self._final and self._is_undrained():
            return f"{name} without a complete drain"
        return f"{name} without final reads" if is_partial else name

    def check(self) -> Violation | None:
        """Run the workload's checker on the history so far. Raises LabError."""
        return check_history(self._workload, self.order) or self._missing_final_read()

    def begin_final_reads(self) -> float:
        """Stop the load and read from every node, if the workload has final reads.

        The reads are repeated until the workload's checker accepts them or the time allowed for
        converging is over, and the run is then ended. Returns the longest time that this can take.
        """
        setup, workload = self._setup, self._workload
        if not (setup.check and self.operations and _guarded(workload.final_reads)):
            return 0.0
        wait_s = setup.timeout_s + _QUIET_S
        self._final_deadline_s = self._service.now_s + self._settle_s
        self._service.after(wait_s, self._read_all_nodes, _QUIET_S)
        return self._settle_s + 3 * wait_s

    def _read_all_nodes(self, pause_s: float) -> None:
        """Send new end-of-run reads to every running node, superseding the previous round."""
        for operation in self._final:
            operation.final = False
        self._final = []
        for request in _guarded(self._workload.final_reads):
            for node in self._service.running():
                self._send_final(self._setup.clients + len(self._final), node, request)
        self._service.after(self._setup.timeout_s, self._end_round, pause_s)

    def _send_final(self, client: int, node: int, request: Request, delay_s: float = 0.0) -> None:
        operation = self._send(client, node, evolve(request, id=len(self.operations) + 1), delay_s)
        operation.final = True
        self._final.append(operation)

    def _is_undrained(self) -> bool:
        """Return True if the workload reads a queue until it is empty, and it is not empty yet."""
        return self._workload.drains and not any(
            read.outcome == "ok" and read.result is None for read in self._final
        )

    def _end_round(self, pause_s: float) -> None:
        """Retry the end-of-run reads with exponential backoff if they failed, or end the run.

        The run also ends when no time for retries remains.
        """
        assert self._final_deadline_s is not None
        remaining_s = self._final_deadline_s - self._service.now_s
        if self._workload.drains and not all(read.outcome for read in self._final):
            self._service.after(self._setup.timeout_s, self._end_round, pause_s)
        elif remaining_s > 0 and (
            self._missing_final_read()
            or self._is_undrained()
            or is_violated(self._workload, self.order)
        ):
            self._service.after(min(pause_s, remaining_s), self._read_all_nodes, 2 * pause_s)
        else:
            self._service.end_s = self._service.now_s

    def _missing_final_read(self) -> Violation | None:
        """Return a violation if the reads after the faults got no usable result.

        That is so if a read timed out, all reads were rejected, or a queue never becomes empty. The
        check is skipped for a protocol that does not promise to recover from faults.
        """
        if not self._recovers:
            return None
        if timed_out := [read for read in self._final if read.outcome == "timeout"]:
            first = timed_out[0]
            text = f"node/{first.node} neither answers nor rejects a final {first.request}"
        elif self._final and all(read.outcome == "rejected" for read in self._final):
            text = "every node rejects the final reads"
        elif repeated := self._describe_endless_drain():
            text = repeated
        else:
            return None
        when = f"{self._settle_s:g} s after the faults and the load have ended"
        return Violation("convergence", f"{text}, {when}", self._service.now_s)

    def _describe_endless_drain(self) -> str:
        """Describe a queue that never empties because it keeps returning one element; else ""."""
        if not self._is_undrained():
            return ""
        results = Counter(repr(read.result) for read in self._final if read.outcome == "ok")
        element, count = max(results.items(), key=lambda item: item[1], default=("", 0))
        if count < _REDELIVERIES_MAX:
            return ""
        return f"the final reads returned {element} {count:,} times and never reached the end"

    def _arrive(self, arrivals: Random) -> None:
        """Send the next request of an open-loop load, unless the load has ended."""
        if self._final_deadline_s is not None:
            return
        setup = self._setup
        self._service.after(arrivals.expovariate(setup.rate_per_s), self._arrive, arrivals)
        client = arrivals.randrange(setup.clients)
        if node := self._route(client):
            self._generate(client, node)
        elif not self._service.running():  # The request must count, so a stopped node gets it.
            self._generate(client, client % setup.nodes + 1)

    def _invoke(self, client: int) -> None:
        """Generate and send a client's next request, unless the final reads have begun."""
        if self._final_deadline_s is not None:
            return
        if node := self._route(client):
            self._generate(client, node)
        else:
            self._service.after(BACKOFF_S, self._invoke, client)

    def _generate(self, client: int, node: int) -> None:
        request_id = len(self.operations) + 1
        generate = self._workload.generate
        request = _guarded(generate, self._random, request_id, client)
        if not isinstance(request, Request) or request.id != request_id:
            raise LabError(
                f"{locate(generate)} returned {request!r}; it must return a Request with the id "
                "that it is given"
            )
        self._send(client, node, request)

    def _send(self, client: int, node: int, request: Request, delay_s: float = 0.0) -> Operation:
        service = self._service
        operation = Operation(request, client, node, service.now_s)
        self.operations.append(operation)
        self.order.append(operation)
        service.after(delay_s + self._latency_s(client, node), service.request, node, request)
        service.after(delay_s + self._setup.timeout_s, self._complete, operation, "timeout", None)
        return operation

    def _latency_s(self, client: int, node: int) -> float:
        # Additional clients, such as those of the final reads, are where the others are.
        return self._setup.client_link_s(self._random, client % self._setup.clients, node)

    def _route(self, client: int) -> int:
        """Choose the node for a client's request, or return 0 if none is available.

        If clients are set to ask the leader, they ask the nearest node while there is no leader.
        """
        route = self._setup.route
        running = self._service.candidates()
        if not running:
            return 0
        if route == "random":
            return self._random.choice(running)
        if route == "leader" and (leader := self._service.leader()):
            return leader
        if client not in self._distances:
            self._distances[client] = {
                node: self._distance(client, node) for node in self._setup.ids
            }
        return min(running, key=self._distances[client].__getitem__)

    def _distance(self, client: int, node: int) -> float:
        random = Random(client)  # Equal draws for all nodes, so that only their location counts.
        total_s = sum(self._setup.client_link_s(random, client, node) for _ in range(_PROBES))
        return total_s + 1e-12 * ((node - client - 1) % self._setup.nodes)  # Spreads ties.

    def _complete(self, operation: Operation, outcome: str, result: object) -> None:
        """Record an operation's outcome, and in a closed loop schedule its client's next request.

        Only the first outcome counts, since the timeout fires even after a reply.
        """
        if operation.outcome:
            return
        request = operation.request
        operation.outcome = outcome
        operation.result = result
        operation.returned_s = self._service.now_s
        self.order.append(operation)
        if operation.final:
            assert self._final_deadline_s is not None
            has_more = self._workload.drains and outcome == "ok" and result is not None
            if has_more and self._service.now_s < self._final_deadline_s:
                self._send_final(operation.client, operation.node, request, _DRAIN_STEP_S)
            return
        _guarded(self._workload.on_outcome, operation.client, request, OUTCOMES[outcome], result)
        self._busy_extra_clients.discard(operation.client)
        if self._setup.rate_per_s or operation.client >= self._setup.clients:
            return
        pause_s = self._setup.think_s(self._random)
        if outcome == "rejected":
            pause_s = max(pause_s, BACKOFF_S)
        self._service.after(pause_s, self._invoke, operation.client)


def takes_extra_requests(node: type[Node], setup: Setup) -> bool:
    """Return True if a run has clients that read and write registers, and may ask any node."""
    if setup.route != "random":
        return False
    mix = _mix(setup, node)
    has_both = mix.reads > 0 and mix.reads + mix.cas < 1
    return bool(setup.clients) and has_both and is_register(node, setup.workload)


def check_extra_request(entry: Entry, node: type[Node], setup: Setup) -> None:
    """Raise LabError if a run cannot take the request of a ``client-request`` entry."""
    request = entry.fault
    assert isinstance(request, ClientRequest)
    if not (setup.clients and is_register(node, setup.workload)):
        raise LabError(f"{entry}: it needs at least one client, and the workload register")
    if request.function not in node.functions:
        raise LabError(f"{entry}: {node.__name__} takes only {', '.join(node.functions)}")
    if request.key >= setup.keys:
        raise LabError(f"{entry}: the run's keys are 0 to {setup.keys - 1}")


def _mix(setup: Setup, node: type[Node]) -> Mix:
    """Return the workload's shares of reads and CAS, adjusted to what the protocol supports."""
    reads, cas = setup.reads, setup.cas if "cas" in node.functions else 0.0
    listed = {*node.functions} & {"read", "write", "cas"}
    if listed and is_register(node, setup.workload):
        reads = 1.0 if listed == {"read"} else (reads if "read" in listed else 0.0)
        cas = cas if "write" in listed else 1 - reads
    return Mix(setup.keys, reads, cas)


def _guarded[Result](function: Callable[..., Result], *arguments: object) -> Result:
    """Call a workload's code, and report any exception from it with the file and line."""
    try:
        return function(*arguments)
    except USER_ERRORS as error:
        raise LabError(describe_error(error)) from error
