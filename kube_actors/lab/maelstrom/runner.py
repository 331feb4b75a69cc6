"""Connects Maelstrom nodes to the seeded simulation, and slows it to real time."""

import json
import os
import time
import warnings
from collections.abc import Collection, Sequence
from pathlib import Path
from random import Random
from typing import Any, Final

from attrs import evolve

from kube_actors.consensus import Effects, LabError, Node, Request, load_protocol
from kube_actors.faults import Schedule
from kube_actors.lab.maelstrom.messages import (
    NODE_NOT_FOUND,
    answer,
    encode,
    error_body,
    request_body,
)
from kube_actors.lab.maelstrom.node_logs import node_logs
from kube_actors.lab.maelstrom.process import NodeProcess
from kube_actors.lab.maelstrom.services import new_services
from kube_actors.lab.maelstrom.workloads import grid, maelstrom_workload
from kube_actors.lab.randomized import (
    Outcome,
    Setup,
    Simulation,
    Watcher,
    check_fault,
    random_schedule,
)

DEFAULT_FAULTS: Final = ("partition", "loss", "delay", "reorder", "pause")
"""Maelstrom's nodes need not survive a restart or a duplicated message, so those are optional."""
INIT_S: Final = 30.0
_POLL_S: Final = 0.002
_SERVICE_S: Final = 0.002
_SLOWDOWN: Final = 10
"""The factor by which fault schedules are stretched for Maelstrom nodes.

Their timeouts are usually seconds, about this many times those of the lab's protocols.
"""


def maelstrom_schedule(seed: int, setup: Setup, faults: Collection[str] = ()) -> Schedule:
    """Generate a seed's faults like ``random_schedule``, but ten times slower.

    The faults are drawn for a run a tenth as long, and their start times and durations are then
    multiplied by ten. Each of ``faults``, or of the default faults, occurs at least once.
    """
    short = evolve(setup, duration_s=setup.duration_s / _SLOWDOWN)
    words = faults or DEFAULT_FAULTS
    entries = [*random_schedule(seed, short, words).entries]
    for number, word in enumerate(words, 1):
        if not any(word in (each.fault.name, each.fault.spec.group) for each in entries):
            entries.append(random_schedule(seed + (number << 64), short, [word]).entries[0])
    return Schedule(
        [
            evolve(
                entry,
                at_s=round(entry.at_s * _SLOWDOWN, 3),
                for_s=None if entry.for_s is None else round(entry.for_s * _SLOWDOWN, 3),
            )
            for entry in entries
        ]
    )


def run_maelstrom(
    command: Sequence[str],
    seed: int,
    schedule: Schedule,
    setup: Setup,
    logs: Path,
    *,
    first_node: int | None = None,
) -> Outcome:
    """Run ``setup.nodes`` copies of a program for ``setup.duration_s`` seconds of real time.

    A workload with final reads goes on until the nodes have converged, or the time allowed for
    converging is over.

    Args:
        command: The node's program and its arguments.
        seed: Decides latencies and requests.
        schedule: Process and network faults, on ``node/1``, ``node/2`` and so on.
        setup: The nodes, latencies and workload, which may be given by its name in Maelstrom.
        logs: An existing directory, which gets each node's stderr as ``nN.log``, or as
            ``nN.kube-actors.log`` if another program's file has that name.
        first_node: The number in the name of ``node/1``. By default it is 0, as in Maelstrom; but
            if a node sends to the number just after the last node's, the run warns and starts again
            with 1.

    Returns:
        The outcome, whose violation can only come from the workload's checker.

    Raises:
        LabError: A fault is unsupported, or a node cannot start, exits or breaks the protocol.
    """
    if os.name != "posix":
        raise LabError("Maelstrom nodes need Linux or macOS")
    for entry in schedule.entries:
        check_fault(entry, setup)
        if entry.fault.spec.group not in ("process", "network"):
            raise LabError(f"{entry}: a Maelstrom node takes only process and network faults")
        if "leader" in str(entry) or "follower" in str(entry):
            raise LabError(f"{entry}: a Maelstrom node reports no role, so name it, as node/1")
    if first_node not in (None, 0, 1):
        raise LabError(f"first_node must be 0 or 1, not {first_node!r}")
    bridge = _Bridge(command, seed, setup, logs, first_node)
    try:
        return bridge.run(schedule)
    except _CountsFromOneError as error:
        warnings.warn(str(error), stacklevel=2)
    return _Bridge(command, seed, setup, logs, 1).run(schedule)


class _CountsFromOneError(LabError):
    """Raised when the node program expects node names to start at ``n1`` instead of ``n0``."""


class _Bridge(Watcher):
    """Starts, pauses and kills each node's real process when its simulated node does the same."""

    def __init__(
        self, command: Sequence[str], seed: int, setup: Setup, logs: Path, first_node: int | None
    ) -> None:
        self._command = command
        self._directory = logs
        self._logs: dict[str, Path] = {}
        self._names = {node: f"n{number}" for number, node in enumerate(setup.ids, first_node or 0)}
        self._ids = {name: node for node, name in self._names.items()}
        self._name_after_last = f"n{setup.nodes}" if first_node is None else None
        self.processes: dict[int, NodeProcess] = {}
        self._outboxes: dict[int, list[dict[str, Any]]] = {node: [] for node in setup.ids}
        self._requests: dict[tuple[str, int], Request] = {}
        self._clients: set[str] = {"c0"}
        self._random = Random(seed)
        self._services = new_services(self._random)
        workload = maelstrom_workload(setup.workload)
        self._workload = workload.name
        setup = evolve(setup, workload=workload)
        self._origin_s = 0.0
        self.failure: LabError | None = None
        self.simulation = Simulation(load_protocol(_adapter(self)), seed, setup)
        self.simulation.after(_POLL_S, self._poll)

    def run(self, schedule: Schedule) -> Outcome:
        """Run the simulation, and end every process. Raises LabError."""
        with node_logs(self._directory, self._ids) as self._logs:
            try:
                outcome = self.simulation.run(schedule, self)
            finally:
                for process in self.processes.values():
                    process.kill()
        if self.failure:
            raise self.failure
        return outcome

    def start(self, node: int) -> None:
        name = self._names[node]
        self.processes[node] = NodeProcess(name, self._command, self._logs[name])
        names = list(self._ids)
        self._configure(node, {"type": "init", "msg_id": 0, "node_id": name, "node_ids": names})
        if self._workload == "broadcast":
            self._configure(node, {"type": "topology", "msg_id": 1, "topology": grid(names)})

    def _configure(self, node: int, body: dict[str, Any]) -> None:
        """Send a node a setup message, such as ``init``, and wait for the node's reply."""
        process = self.processes[node]
        outbox = self._outboxes[node]
        kind = body["type"]
        process.send(encode("c0", process.name, body))
        deadline_s = time.monotonic() + INIT_S
        while not any(message["body"].get("type") == f"{kind}_ok" for message in outbox):
            for message in list(outbox):
                if message["dest"] in self._services:  # A node may need one to initialize.
                    outbox.remove(message)
                    self._serve(node, message["dest"], message["body"])
                elif message["dest"] == "c0" and message["body"].get("type") == "error":
                    raise process.failure(
                        f"answered {kind} with {json.dumps(message['body']):.200}"
                    )
            if time.monotonic() > deadline_s:
                raise process.failure(f"did not answer {kind} in {INIT_S:g} s: flush its stdout")
            time.sleep(_POLL_S)
            outbox += process.exchange()

    def on_stopped(self, node: int) -> None:
        self._outboxes[node].clear()
        if process := self.processes.pop(node, None):
            process.kill()

    def on_faults(self) -> None:
        for node, process in self.processes.items():
            process.pause(self.simulation.hosts[node].state.paused)

    def _poll(self) -> None:
        """Start missing node processes, wait for real time to catch up, and exchange messages."""
        for node in self.simulation.running():
            if node not in self.processes:
                self.start(node)
                self.on_faults()
        ahead_s = self._origin_s + self.simulation.now_s - time.monotonic()
        if ahead_s > 0:
            time.sleep(ahead_s)
        elif ahead_s < -10 * _POLL_S:
            self._origin_s -= ahead_s  # Catching up would time requests out too early.
        for node, process in self.processes.items():
            self._outboxes[node] += process.exchange()
        self.simulation.after(_POLL_S, self._poll)

    def deliver(self, node: int, line: bytes) -> None:
        if process := self.processes.get(node):
            process.send(line)

    def request(self, out: Effects, node: int, request: Request) -> None:
        """Send a client's request to a node's process, and remember it to match the reply."""
        if request.function == "cas" and request.expected is None:
            out.reject(request.id)  # lin-kv cannot compare with a key that does not exist.
            return
        client = f"c{self.simulation.client_of(request) + 1}"
        self._clients.add(client)
        self._requests[client, request.id] = request
        try:
            body = request_body(request, self._workload)
            self.deliver(node, encode(client, self._names[node], body))
        except TypeError as error:
            self._fail(LabError(f"the request {request} cannot be sent as JSON: {error}"))

    def route(self, out: Effects, node: int) -> None:
        """Deliver the messages that a node's process has printed to peers, clients and services."""
        outbox = self._outboxes[node]
        self._outboxes[node] = []
        for message in outbox:
            destination = message["dest"]
            body = message["body"]
            if target := self._ids.get(destination):
                out.send(target, encode(message["src"], destination, body))
            elif destination in self._clients:
                self._reply_to_client(out, node, destination, body)
            elif destination == self._name_after_last:
                text = (
                    f"{self._names[node]} sent to {destination}, so the nodes were started again, "
                    "named from n1 instead of n0; choose with --first-node 0 or 1"
                )
                self._fail(_CountsFromOneError(text))
            else:
                delay_s = _SERVICE_S * self._random.random()
                self.simulation.after(delay_s, self._serve, node, destination, body)

    def _reply_to_client(self, out: Effects, node: int, client: str, body: dict[str, Any]) -> None:
        """Complete the client request that a node's reply refers to, if any.

        A malformed result ends the run.
        """
        request_id = body.get("in_reply_to")
        if not isinstance(request_id, int):
            return
        if request := self._requests.pop((client, request_id), None):
            try:
                answer(out, request, body, self._workload)
            except ValueError as error:
                name = self._names[node]
                self._fail(LabError(f"{name} replied {json.dumps(body):.200}, but {error}"))

    def _serve(self, node: int, name: str, body: dict[str, Any]) -> None:
        service = self._services.get(name)
        sender = self._names[node]
        reply = service(sender, body) if service else error_body(NODE_NOT_FOUND, "no such node")
        if "msg_id" in body:
            self.deliver(node, encode(name, sender, reply | {"in_reply_to": body["msg_id"]}))

    def _fail(self, error: LabError) -> None:
        """Raise an error that ends the run, and store the error so that ``run`` raises it too.

        The simulation treats an exception inside a handler as a bug in the protocol, so raising
        alone would report a violation.
        """
        self.failure = error
        raise error


def _adapter(bridge: _Bridge) -> type[Node]:
    """Return a ``Node`` class that stands for a child process in the simulation.

    It forwards its inputs to the process, and polls for the output with a timer.
    """

    class MaelstromNode(Node):
        functions = ("read", "write", "cas")

        def on_start(self, out: Effects, records: Sequence[Any]) -> None:
            out.set_timer("poll", _POLL_S)

        def on_timer(self, out: Effects, name: str) -> None:
            out.set_timer(name, _POLL_S)
            bridge.route(out, self.id)

        def on_message(self, out: Effects, source: int, message: Any) -> None:
            bridge.deliver(self.id, message)

        def on_request(self, out: Effects, request: Request) -> None:
            bridge.request(out, self.id, request)

    return MaelstromNode
