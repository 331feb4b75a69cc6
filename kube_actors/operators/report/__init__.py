"""Reports an operator test's result as text, as an HTML page, as JUnit XML and as pytest tests.

All formats show the same findings; this package makes no decisions.
"""

from kube_actors.operators.report import notes
from kube_actors.operators.report.failures import Diagnosis
from kube_actors.operators.report.files import (
    junit_xml,
    operator_name,
    write_files,
    write_report,
)
from kube_actors.operators.report.regression import WITH_USER_IDS, regression_tests
from kube_actors.operators.report.startup import (
    describe_missing_mounts,
    describe_start_cause,
    describe_start_failure,
)
from kube_actors.operators.report.timeline import changed_fields
from kube_actors.operators.report.verdict import OperatorBroken, Verdict
from kube_actors.operators.report.wording import describe, describe_unmet

__all__ = [
    "OperatorBroken",
    "Verdict",
    "WITH_USER_IDS",
    "Diagnosis",
    "changed_fields",
    "describe",
    "describe_missing_mounts",
    "describe_start_cause",
    "describe_start_failure",
    "describe_unmet",
    "junit_xml",
    "notes",
    "operator_name",
    "regression_tests",
    "write_files",
    "write_report",
]
