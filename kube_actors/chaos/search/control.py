"""Makes a control run without faults, to find the crashes for which no fault is to blame."""

import math
from collections.abc import Sequence
from typing import Final

from attrs import evolve

from kube_actors.chaos.plan import Experiment, Limits, Plan
from kube_actors.chaos.record import Exit, Record
from kube_actors.chaos.report import Result, crash_key
from kube_actors.chaos.search.seeds import new_run
from kube_actors.faults import Schedule

_HEALTHY_S: Final = 10.0
"""How long every container has run, at least, when the first fault is injected."""
_MARGIN_S: Final = 30.0
_HOLD_S_MAX: Final = 300.0


def mark_unprovoked(plan: Plan, results: Sequence[Result]) -> None:
    """If a server crashed under faults, set each result's ``unprovoked`` from a control run."""
    lives_s: dict[object, float] = {}
    for run in (run for run in results if run.record.hits):
        for crash in run.verdict.crashes:
            if crash.is_server and crash.seen_s >= 0 and crash.pod not in run.refused_starts:
                known_s = lives_s.get(crash_key(crash), math.inf)
                lives_s[crash_key(crash)] = min(known_s, _life_s(crash, run.record))
    # A container that crashes at once has already run for longer than that without a fault.
    if (life_s := max(lives_s.values(), default=0)) <= _HEALTHY_S:
        return
    control = Experiment("baseline", Schedule(), hold_s=min(life_s + _MARGIN_S, _HOLD_S_MAX))
    record = new_run(evolve(plan, limits=Limits()), results[0].seed, control).execute()
    has_started = record.stop is None or record.stop.phase != "start"
    exits = (each for each in reversed(record.exits) if each.seen_s >= 0 and not each.was_deleted)
    first = {crash_key(each): each for each in exits if has_started}
    for run in results:
        run.unprovoked = tuple(first.values())


def _life_s(crash: Exit, record: Record) -> float:
    """Return an upper bound of the time for which a crashed container had run."""
    earlier = (e.seen_s for e in record.exits if e.name == crash.name and e.seen_s < crash.seen_s)
    return crash.seen_s - max((crash.created_s, *earlier))
