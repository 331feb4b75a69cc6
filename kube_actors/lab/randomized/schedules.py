"""Random fault schedules that are fixed before the run, for nodes that are external programs.

The steps of such programs cannot be observed, so faults cannot be timed by them.
"""

import json
from collections.abc import Collection
from typing import Final

from kube_actors.consensus import LabError
from kube_actors.faults import CATALOGUE, Entry, Schedule, Topology, generate
from kube_actors.lab.randomized.setup import Setup

GENERATED: Final = (
    *("kill", "crash", "pause"),
    *("partition", "loss", "delay", "reorder", "duplicate", "corrupt"),
    *("disk-slow", "disk-full", "disk-failure", "torn-write", "clock-skew", "clock-drift"),
)
"""The default faults of ``random_schedule``. It generates ``disk-loss`` only on request."""

_SPEED_UP: Final = 100
"""The factor by which generated faults are sped up.

The generator's faults suit a Kubernetes cluster, whose timeouts are about this much longer.
"""
_FAULTY_SHARE: Final = 0.75


def random_schedule(seed: int, setup: Setup, faults: Collection[str] = ()) -> Schedule:
    """Generate the faults of a seed, all of which end before the last quarter of the run.

    The faults are chosen in advance, whatever the protocol. In contrast, ``run_seeds`` injects
    faults right after a node's steps, which finds far more bugs.

    Args:
        seed: Decides the schedule.
        setup: The nodes and the duration.
        faults: Names of faults or of groups (process, network, disk, clock); ``GENERATED`` by
            default.

    Raises:
        LabError: One of ``faults`` is unknown, or not supported.
    """
    names = [name for name in GENERATED if not faults or CATALOGUE[name].group in faults]
    for word in faults:
        if word in (*GENERATED, "disk-loss"):
            names.append(word)
        elif not any(CATALOGUE[name].group == word for name in GENERATED):
            known = ", ".join((*GENERATED, "disk-loss", "process", "network", "disk", "clock"))
            raise LabError(f"cannot generate the fault {word!r}; choose from {known}")
    span_s = min(max(setup.duration_s * _FAULTY_SHARE * _SPEED_UP, 1), 1e6)
    try:
        generated = generate(seed, Topology(masters=setup.nodes), span_s, names)
    except ValueError as error:
        raise LabError(str(error)) from error
    entries = []
    for entry in generated.entries:
        data = json.loads(json.dumps(entry.to_data()).replace("master/", "node/"))
        for name in data.keys() & {"at_s", "for_s"}:
            data[name] = max(round(data[name] / _SPEED_UP, 3), 0.001)
        entries.append(Entry.from_data(data))
    return Schedule(entries)
