"""Operator testing: run a scenario without faults, then many times with injected faults.

As in Sieve (Sun et al., OSDI 2022), every run must reach the final state of the fault-free run, and
each request and watch event of that run is a point at which to inject a fault. The operator is
either a ``Command`` in any language, which runs in real time, or an unmodified Python ``Program``,
which runs on virtual time. Only faults that Kubernetes allows are injected.

``search`` connects four stages: ``plan`` chooses the faults, ``run`` writes a ``record``, ``judge``
derives symptoms and exemptions from records, and ``report`` shows them.
"""

from kube_actors.campaign import Check, check_failure, find_unknown_name, read_checks
from kube_actors.operators.deployment.deployment import Deployment, read_deployment
from kube_actors.operators.judge import JudgedRecord, Mask, Trigger
from kube_actors.operators.plan import (
    FAULTS,
    InjectionPoint,
    InvalidTest,
    NeedsProcess,
    OperatorTest,
    StartFailure,
)
from kube_actors.operators.record.events import Change, Key, Moment, Remark
from kube_actors.operators.record.fields import Difference
from kube_actors.operators.record.record import INVARIANTS, NOISE, redact_secret
from kube_actors.operators.report import (
    Diagnosis,
    OperatorBroken,
    Verdict,
    junit_xml,
    operator_name,
    regression_tests,
    write_report,
)
from kube_actors.operators.run_cache.entries import default_cache
from kube_actors.operators.runners.command import Command
from kube_actors.operators.runners.image import OperatorImage
from kube_actors.operators.runners.program import Program
from kube_actors.operators.scenario_recorder.scenario import Recording, record_scenario
from kube_actors.operators.scenarios.campaign import list_scenarios, search_scenarios
from kube_actors.operators.scenarios.generation import Scenario
from kube_actors.operators.search import (
    draft_stand_ins,
    is_accepted,
    run_once,
    search,
)

__all__ = [
    "Change",
    "Command",
    "Deployment",
    "Diagnosis",
    "FAULTS",
    "INVARIANTS",
    "InjectionPoint",
    "InvalidTest",
    "JudgedRecord",
    "OperatorBroken",
    "OperatorImage",
    "OperatorTest",
    "Program",
    "Recording",
    "Verdict",
    "draft_stand_ins",
    "read_checks",
    "read_deployment",
    "record_scenario",
    "regression_tests",
    "search",
    "search_scenarios",
    "write_report",
]
