"""Scenarios that go wrong in every way, for the tests of campaigns."""

import os
import threading
from typing import Any

from attrs import evolve

from kube_actors.faults import Schedule
from kube_actors.selftest import Run, find_scenario, register
from kube_actors.selftest.raft.mutants import AnswersBeforeTheDisk
from kube_actors.selftest.raft.scenarios import RaftScenario


class Broken:
    """Raises at seed 3, kills its process at 5, hangs at 7; else nothing happens."""

    name = "broken"
    summary = "goes wrong"

    def run(self, seed: int, *, schedule: Any = None, recording: Any = None) -> Run:
        if seed == 3:
            raise RuntimeError("this seed is not liked")
        if seed == 5:
            os._exit(9)
        while seed == 7:
            threading.Event().wait()
        return Run(self.name, seed, (), 10, 1.0, f"d{seed}", schedule or Schedule())


register(Broken())
_raft = find_scenario("raft-5")
assert isinstance(_raft, RaftScenario)
register(evolve(_raft, name="careless", member_type=AnswersBeforeTheDisk))
