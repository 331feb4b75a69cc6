"""Runs each combination of an experiment's settings with every seed, and measures the runs."""

import math
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from enum import Enum
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any, Final

from attrs import evolve

from kube_actors._base.invariants import Violation
from kube_actors.campaign import Round, run_rounds
from kube_actors.consensus import LabError, Protocol, Status
from kube_actors.faults import Schedule
from kube_actors.lab.experiments.client_counts import Attempt, Span, add_runs, describe_failures
from kube_actors.lab.experiments.definition import (
    DEFAULT_STORE,
    PLOTTED_SAMPLES,
    Experiment,
    Point,
)
from kube_actors.lab.experiments.elections import ElectionTimer
from kube_actors.lab.experiments.metrics import (
    Sample,
    describe_withheld,
    explain_gap,
    find_metric,
    summarize,
)
from kube_actors.lab.experiments.results import Results, Row
from kube_actors.lab.randomized import Outcome, Packet, Simulation, Watcher, check_determinism
from kube_actors.workloads import Undecided

_AUDITED_S: Final = 0.5


def compare(
    experiment: Experiment | Mapping[str, Any] | str | Path,
    *,
    seeds: Sequence[int] | None = None,
    jobs: int = 1,
    on_run: Callable[[int, int], None] = lambda done, total: None,
    on_row: Callable[[Row], None] = lambda row: None,
) -> Results:
    """Run an experiment: every combination of its settings, with every seed.

    Args:
        experiment: An experiment, a dict like its file, the file's path, or a built-in name.
        seeds: Replaces the experiment's seeds.
        jobs: The number of processes. It does not change the results.
        on_run: Called after each run, with the number done and the total.
        on_row: Called with each row as soon as its runs have ended.

    Returns:
        One row per combination. A run with a violation is left out of the metrics and listed in its
        row.

    Raises:
        LabError: The experiment is invalid, or a protocol is not deterministic.
    """
    if isinstance(experiment, str | Path):
        experiment = Experiment.read(experiment)
    elif not isinstance(experiment, Experiment):
        experiment = Experiment.from_data(experiment)
    points = experiment.points
    run_seeds = experiment.seeds if seeds is None else seeds
    if not run_seeds:
        raise LabError("an experiment needs at least one seed")
    counts_bytes = "bytes_per_op" in experiment.metrics
    for point in points:
        if isinstance(point.protocol, Protocol):
            short_setup = evolve(point.setup, duration_s=point.warmup_s + _AUDITED_S, check=False)
            check_determinism(point.protocol, run_seeds[0], point.schedule, short_setup)
    tasks = ((index, seed) for index in range(len(points)) for seed in run_seeds)
    runs = run_rounds(
        lambda task: _measure(points[task[0]], task[1], counts_bytes),
        [Round(tasks, jobs)],
        on_lost=lambda task, lost: LabError(f"seed {task[1]}: {lost.reason}"),
    )
    rows: list[Row] = []
    with closing(runs):
        for point in points:
            measured = {}
            # After a worker's death, results of later points may come in place of the missing ones.
            own = (run for run in runs if run[0][0] == len(rows))
            for (_, seed), result in islice(own, len(run_seeds)):
                measured[seed] = result
                on_run(len(rows) * len(run_seeds) + len(measured), len(points) * len(run_seeds))
            rows.append(_row(experiment, point, measured))
            on_row(rows[-1])
    return Results(experiment.title, len(run_seeds), tuple(rows), experiment.plot)


def _row(experiment: Experiment, point: Point, measured: dict[int, Sample | Violation]) -> Row:
    """Aggregate the runs of one combination of settings into a row of results.

    A run with a violation is listed, and left out of the metrics.
    """
    samples = [run for run in measured.values() if isinstance(run, Sample)]
    runs, is_open_loop = [sample.clients for sample in samples], bool(point.setup.rate_per_s)
    protocol, store = DEFAULT_STORE, "default store"
    if isinstance(point.protocol, Protocol):
        protocol, store = point.protocol.node.__name__, f"lab protocol {point.protocol.name}"
    withheld = describe_withheld(samples)
    return Row(
        point.labels or {"protocol": protocol},
        {name: find_metric(name)(samples) for name in experiment.metrics},
        {
            name: sorted(value for sample in samples for value in getattr(sample, field))
            for name, field in PLOTTED_SAMPLES.items()
        },
        {seed: run for seed, run in measured.items() if isinstance(run, Violation)},
        {
            name: note
            for name in (*experiment.metrics, *PLOTTED_SAMPLES)
            if (note := explain_gap(name, samples, is_open_loop) or withheld)
        },
        store if point.cluster else "",
        add_runs(runs),
        describe_failures(runs, is_open_loop),
        withheld,
    )


def _measure(point: Point, seed: int, counts_bytes: bool) -> Sample | Violation:
    """Run one seed, and return its violation or else its measurements.

    The faults that are scheduled after the warm-up all start later by the same random offset, which
    depends on the seed.
    """
    offset_s = point.fault_offset_s(Random(f"offset {seed}"))
    schedule = Schedule(
        evolve(entry, at_s=entry.at_s + offset_s) if entry.at_s >= point.warmup_s else entry
        for entry in point.schedule.entries
    )
    if point.cluster:
        from kube_actors.lab.experiments.kubernetes import measure_cluster

        return measure_cluster(point, seed, schedule)
    assert isinstance(point.protocol, Protocol)
    simulation = Simulation(point.protocol, seed, point.setup)
    meter = _Meter(simulation, point, counts_bytes)
    try:
        outcome = simulation.run(schedule, meter)
    except Undecided:
        if not point.setup.rate_per_s:
            raise
        raise LabError(
            f"seed {seed} at rate_per_s {point.setup.rate_per_s:g}: too many requests overlap to "
            "check the history: raise keys, or set check: false"
        ) from None
    return outcome.violation or meter.sample(outcome)


class _Meter(Watcher):
    """Counts a run's messages and measures its elections, once the warm-up is over."""

    def __init__(self, simulation: Simulation, point: Point, counts_bytes: bool) -> None:
        self._simulation = simulation
        self._point = point
        self._counts_bytes = counts_bytes
        self._messages = self._bytes = 0
        self._seen: dict[int, object] = {}
        self._elections = ElectionTimer(point.setup.nodes, point.warmup_s)

    def on_sent(self, packet: Packet) -> None:
        is_counted = packet.original is None and packet.source != packet.target
        if is_counted and self._point.warmup_s <= packet.sent_s <= self._point.setup.duration_s:
            self._messages += 1
            if self._counts_bytes:
                self._bytes += encoded_size(packet.message)

    def on_status(self, node: int, status: Status) -> None:
        view = (status.role, status.term, status.leader)
        if self._seen.get(node) != view:
            self._seen[node] = view
            self.on_faults()

    def on_stopped(self, node: int) -> None:
        self._seen.pop(node, None)
        self.on_faults()

    def on_faults(self) -> None:
        """Pass the active nodes and the broken links to the election timer.

        This method also runs when a node's role, term or leader changes. If the experiment sets
        ``until_elected``, the method ends the run once an election has been timed.
        """
        simulation = self._simulation
        links = simulation.network.links.items()
        if simulation.now_s > self._point.setup.duration_s:
            return
        self._elections.observe(
            simulation.now_s,
            {
                host.id: host.status
                for host in simulation.hosts.values()
                if host.node and not host.state.paused
            },
            cut={pair for pair, link in links if link.cut or link.held or link.loss >= 1},
            lossy={pair for pair, link in links if link.loss},
        )
        if self._point.until_elected and self._elections.durations_ms:
            simulation.end_s = simulation.now_s

    def sample(self, outcome: Outcome) -> Sample:
        """Return the measurements of the finished run."""
        point = self._point
        setup = point.setup
        span = Span(point.warmup_s, min(self._simulation.end_s, setup.duration_s), point.window_s)
        attempts = (
            Attempt(
                operation.client,
                operation.invoked_s,
                operation.outcome,
                math.inf if operation.returned_s is None else operation.returned_s,
            )
            for operation in outcome.operations
            if operation.client < setup.clients  # The others make the final reads.
        )
        sample = summarize(attempts, self._elections, setup, span, self._messages, self._bytes)
        return evolve(sample, withheld=outcome.evidence.withheld)


def encoded_size(value: Any) -> int:
    """Return the bytes of a message in msgpack, where an object is an array of its fields."""
    if value is None or isinstance(value, bool):
        return 1
    if isinstance(value, Enum):
        return encoded_size(value.value)
    if isinstance(value, int):
        if -32 <= value < 128:  # A fixint.
            return 1
        bits = value.bit_length() if value >= 0 else (~value).bit_length() + 1
        return 1 + next((width for width in (1, 2, 4) if bits <= 8 * width), 8)
    if isinstance(value, float):
        return 9
    if isinstance(value, str | bytes):
        size = len(value.encode() if isinstance(value, str) else value)
        if size < 32 and isinstance(value, str):  # A fixstr.
            return 1 + size
        if size < 1 << 8:
            return 2 + size
        return _long_header_size(size) + size
    if isinstance(value, Mapping):
        items = [part for pair in value.items() for part in pair]
    elif isinstance(value, Sequence | set | frozenset):
        items = list(value)
    else:
        fields = getattr(value, "__attrs_attrs__", ())
        names = [field.name for field in fields] or [
            *getattr(value, "__slots__", ()),
            *getattr(value, "__dict__", ()),
        ]
        value = items = [getattr(value, name) for name in names]
    header = 1 if len(value) < 16 else _long_header_size(len(value))
    return header + sum(map(encoded_size, items))


def _long_header_size(length: int) -> int:
    """Return the size of a msgpack header with a type byte and a length of 16 or 32 bits."""
    return 3 if length < 1 << 16 else 5
