"""Explains why an operator did not start, and what to change in the test's set-up. Pure."""

import re

from kube_actors.operators.judge import JudgedRecord, Symptom
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import Exited, NamespacesDenied, UnmatchedCall
from kube_actors.operators.record.record import OperatorRecord
from kube_actors.operators.report.wording import describe
from kube_actors.operators.runners.program import Program, as_given

_LINES_MAX, _LINE_MAX = 12, 240
_STAND_INS = (
    "run the real images of the pods that the operator calls with --runtime oci",
    "draft the responses of a server outside the cluster with --save-stand-ins FILE",
)
_REMEDIES: dict[str, tuple[str, ...]] = {
    r"the init container \S+ has exited": (
        "correct the init container, for example with --set or --values",
    ),
    r"No module named|ImportError|PackageNotFoundError": (
        "install the operator's dependencies where it runs",
        "name a virtual environment that has them with --interpreter",
    ),
    r"flag \S+ set at \S+ before being defined": (
        "build the operator with the Go version in its go.mod",
    ),
    r"SyntaxError": (
        "run the operator on its own Python version",
        "name that Python with --interpreter",
    ),
    r"(?i)no such option|unrecognized arguments|flag provided but not|unknown flag|usage: ": (
        "give the operator's arguments after --",
        "leave out the container's arguments with --no-args",
    ),
    r"KeyError: '[A-Z][A-Z\d_]+'|(?i:env(ironment)? var|must be set|is not set|field required)": (
        "set the variable with --env NAME=VALUE",
        "give the operator's Deployment with --from",
    ),
    r"(?i)address already in use": (
        "free the port",
        "give the operator its own network with --from",
    ),
    r"(?i)no matches for kind|have a resource type|could not find the requested resource": (
        "add the CRDs that the operator needs with --setup",
    ),
    r"(?i)No such file or directory": (
        "give the file with --copy",
        "mount the file through the manifests in --from",
        "name a webhook's certificate with --certificate",
    ),
    r"(?i)simulated world|dial tcp|no such host": _STAND_INS,
    r"(?i)read-only file system": ("give the operator a writable volume at that path",),
}
"""The alternative remedies for each error message."""
_AS_ITS_POD = (
    "give the operator's manifests with --from",
    "add the variables that the operator needs with --env, and its arguments after --",
)


def describe_start_cause(record: JudgedRecord) -> str:
    """Say in one line why the operator did not start."""
    if "alive" in record.symptoms:
        return describe(record.symptoms["alive"])
    return "; ".join(map(describe, record.symptoms.values()))


def describe_start_failure(record: JudgedRecord, test: OperatorTest) -> str:
    """Return the cause, the end of the operator's output and a remedy."""
    cause = describe_start_cause(record)
    lines = [line.expandtabs(4)[:_LINE_MAX] for line in record.log.splitlines() if line.strip()][
        -_LINES_MAX:
    ]
    output = ["the operator's last output:", *(f"    {line}" for line in lines)] if lines else []
    useless = _useless_options(test)
    remedies = _remedies(record, cause, "\n".join(lines))
    remedy = ", or ".join(each for each in remedies if useless.isdisjoint(each.split()))
    denials = [remark.text for remark in record.remarks if isinstance(remark, NamespacesDenied)]
    output += (f"this machine may be the cause: {text}" for text in denials[:1])
    return "\n".join((f"the operator does not start: {cause}", *output, f"remedy: {remedy}"))


def describe_missing_mounts(symptom: Symptom, denial: NamespacesDenied) -> str:
    """Return a fault-free run's failure, and the machine's lack of namespaces as its cause."""
    return (
        f"the operator fails without any fault: {describe(symptom)}\n"
        f"this machine may be the cause: {denial.text}"
    )


def _useless_options(test: OperatorTest) -> set[str]:
    """Return the options that would not help a failed start: already set, or not applicable."""
    operator, deployment = as_given(test.operator), test.deployment
    is_useless = {
        "--from": deployment,
        "--no-args": not deployment or deployment.no_args,
        "--certificate": not deployment,
        "--interpreter": not isinstance(operator, Program) or "interpreter" in operator.arguments,
        "--runtime": test.runtime or getattr(operator, "is_runtime_dropped", False),
    }
    return {option for option in is_useless if is_useless[option]}


def _remedies(record: OperatorRecord, cause: str, output: str) -> tuple[str, ...]:
    """Suggest fixes, based on a known error message, a failed call or the last 403 or 404."""
    exits = (remark.reason for remark in record.remarks if isinstance(remark, Exited))
    for evidence in (cause, output, "\n".join(exits)):
        for pattern, remedies in _REMEDIES.items():
            if re.search(pattern, evidence):
                return remedies
    if record.refusals or any(isinstance(remark, UnmatchedCall) for remark in record.remarks):
        return _STAND_INS
    for line in reversed(record.lines):
        if line.code == 403:
            return (f"`{line.about}` is forbidden to the operator: add a role with --setup",)
        if line.code == 404:
            return (f"`{line.about}` finds nothing: add that object or its CRD with --setup",)
    return _AS_ITS_POD
