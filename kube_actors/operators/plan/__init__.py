"""Defines an operator test, and plans its runs: where to inject faults and how long to wait.

This package reads the user's files, and learns from fault-free records where to inject and how long
to wait. It judges nothing.
"""

from kube_actors.operators.plan.checks import failure, first_failing, unknown_name, unknown_resource
from kube_actors.operators.plan.definition import (
    ImageUnusable,
    InvalidTest,
    NeedsProcess,
    OperatorTest,
    StartFailure,
    StepRejected,
    has_custom_group,
    variant,
)
from kube_actors.operators.plan.injection_points import (
    FAULTS,
    InjectionPoint,
    find_points,
    parse_point,
    random_points,
)
from kube_actors.operators.plan.ordering import (
    Faults,
    PlannedRun,
    PlanQueue,
    Site,
    Yields,
    name_of,
    sites_of,
)
from kube_actors.operators.plan.real_images import NO_SCHEDULER, current_id
from kube_actors.operators.plan.steps import SCENARIO_FORMAT, Step, direct_steps, parse_entry
from kube_actors.operators.plan.timing import (
    READS,
    extended,
    initial_timing,
    last_change_s,
    late_watch_s,
    learn_timing,
    with_recorded_steps,
)

__all__ = [
    "NO_SCHEDULER",
    "FAULTS",
    "Faults",
    "InjectionPoint",
    "ImageUnusable",
    "InvalidTest",
    "NeedsProcess",
    "OperatorTest",
    "PlannedRun",
    "PlanQueue",
    "READS",
    "SCENARIO_FORMAT",
    "Site",
    "StartFailure",
    "Step",
    "StepRejected",
    "current_id",
    "Yields",
    "direct_steps",
    "extended",
    "failure",
    "find_points",
    "first_failing",
    "has_custom_group",
    "initial_timing",
    "last_change_s",
    "late_watch_s",
    "learn_timing",
    "name_of",
    "parse_entry",
    "parse_point",
    "random_points",
    "sites_of",
    "unknown_name",
    "unknown_resource",
    "variant",
    "with_recorded_steps",
]
