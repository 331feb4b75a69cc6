"""The last stage: the verdict as text, as a page, as JUnit XML and as pytest tests.

All of them show the same findings, and none decides anything.
"""

from kube_actors.operators.report.files import junit_xml, operator_name, write_report
from kube_actors.operators.report.regression import WITH_USER_IDS, regression_tests
from kube_actors.operators.report.startup import describe_start_failure
from kube_actors.operators.report.timeline import changed_fields
from kube_actors.operators.report.verdict import (
    Diagnosis,
    OperatorBroken,
    RunResult,
    Verdict,
    abbreviate,
)
from kube_actors.operators.report.wording import (
    ONLY_THIS_SCHEDULE,
    describe_goals,
    describe_loss,
    describe_race,
    describe_unmet,
)

__all__ = [
    "Diagnosis",
    "ONLY_THIS_SCHEDULE",
    "OperatorBroken",
    "RunResult",
    "Verdict",
    "WITH_USER_IDS",
    "abbreviate",
    "changed_fields",
    "describe_goals",
    "describe_loss",
    "describe_race",
    "describe_start_failure",
    "describe_unmet",
    "junit_xml",
    "operator_name",
    "regression_tests",
    "write_report",
]
