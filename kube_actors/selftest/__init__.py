"""``sim run``: the simulations, checkers and mutants of this project's own Raft, store and cluster.

A ``Scenario`` defines a run and a ``Schedule`` its faults. The targets are independent:
``raft`` is a group on an event heap, and ``store`` and ``cluster`` are real actors on virtual
time. ``run_campaign`` runs many seeds in worker processes, and ``shrink_schedule`` minimizes a
failure. Every name is imported on first use.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.campaign import Finding, Recording
    from kube_actors.selftest.campaign import Campaign, replay_command, run_campaign
    from kube_actors.selftest.mutant import (
        Caught,
        Mutant,
        Patch,
        UnknownMutant,
        find_mutants,
        load_mutants,
    )
    from kube_actors.selftest.scenario import (
        Run,
        Scenario,
        UnknownScenario,
        failures_as_findings,
        find_scenario,
        load_scenarios,
        register,
    )
    from kube_actors.selftest.schedule import ScheduleError, check_schedule
    from kube_actors.selftest.schedule_file import parse_schedule
    from kube_actors.selftest.shrink import Shrunk, shrink_schedule
    from kube_actors.selftest.variant import Variant, generating
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.campaign": ["Finding", "Recording"],
            "kube_actors.selftest.campaign": ["Campaign", "replay_command", "run_campaign"],
            "kube_actors.selftest.mutant": [
                "Caught",
                "Mutant",
                "Patch",
                "UnknownMutant",
                "find_mutants",
                "load_mutants",
            ],
            "kube_actors.selftest.scenario": [
                "Run",
                "Scenario",
                "UnknownScenario",
                "failures_as_findings",
                "find_scenario",
                "load_scenarios",
                "register",
            ],
            "kube_actors.selftest.schedule": ["ScheduleError", "check_schedule"],
            "kube_actors.selftest.schedule_file": ["parse_schedule"],
            "kube_actors.selftest.shrink": ["Shrunk", "shrink_schedule"],
            "kube_actors.selftest.variant": ["Variant", "generating"],
        },
    )

__all__ = [
    "Campaign",
    "Mutant",
    "Run",
    "Scenario",
    "find_scenario",
    "load_mutants",
    "load_scenarios",
    "register",
    "run_campaign",
    "shrink_schedule",
]
