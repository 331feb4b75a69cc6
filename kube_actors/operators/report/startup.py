"""Explains why an operator did not start, and what to change in the test's set-up. Pure."""

import re

from kube_actors.operators.record import Exited, NamespacesDenied, Record, UnmatchedCall

_LINES_MAX, _LINE_MAX = 12, 240
_STAND_INS = (
    "the operator calls a server outside the cluster: --save-stand-ins FILE drafts responses"
)
_REAL_PODS = "--runtime oci runs the real images of the pods that the operator calls; or, if "
_REMEDIES = (
    (
        r"the init container \S+ has exited",
        "correct the init container, for example with --set or --values",
    ),
    (
        r"No module named|ImportError|PackageNotFoundError",
        "install the operator's dependencies in a virtual environment, and pass --interpreter",
    ),
    (
        r"flag \S+ set at \S+ before being defined",
        "build the operator with the Go version in its go.mod",
    ),
    (r"SyntaxError", "name the operator's Python version with --interpreter"),
    (
        r"(?i)no such option|unrecognized arguments|flag provided but not|unknown flag|usage: ",
        "give the operator's arguments after --; --no-args leaves out the container's arguments",
    ),
    (
        r"KeyError: '[A-Z][A-Z\d_]+'|(?i:env(ironment)? var|must be set|is not set|field required)",
        "set the variable with --env NAME=VALUE, or give the operator's Deployment with --from",
    ),
    (
        r"(?i)address already in use",
        "free the port, or give the operator its own network with --from",
    ),
    (
        r"(?i)no matches for kind|could not find the requested resource",
        "add the CRDs that the operator needs with --setup",
    ),
    (
        r"(?i)No such file or directory",
        "mount the file through --from, or give it with --copy or --certificate",
    ),
    (r"(?i)simulated world|dial tcp|no such host", _STAND_INS),
)


def describe_start_cause(record: Record) -> str:
    """Say in one line why the operator did not start."""
    if "alive" in record.violations:
        return record.violations["alive"].text
    return "; ".join(violation.text for violation in record.violations.values())


def describe_start_failure(record: Record) -> str:
    """Return the cause, the end of the operator's output and a remedy."""
    cause = describe_start_cause(record)
    lines = [line.expandtabs(4)[:_LINE_MAX] for line in record.log.splitlines() if line.strip()][
        -_LINES_MAX:
    ]
    output = ["the operator's last output:", *(f"    {line}" for line in lines)] if lines else []
    remedy = _remedy(record, cause, "\n".join(lines))
    if remedy == _STAND_INS and record.images is None:
        remedy = _REAL_PODS + remedy
    denials = [remark.text for remark in record.remarks if isinstance(remark, NamespacesDenied)]
    output += (f"this machine may be the cause: {text}" for text in denials[:1])
    return "\n".join((f"the operator does not start: {cause}", *output, f"remedy: {remedy}"))


def _remedy(record: Record, cause: str, output: str) -> str:
    """Suggest a fix, based on a known error message, a failed call or the last 403 or 404."""
    exits = (remark.reason for remark in record.remarks if isinstance(remark, Exited))
    for evidence in (cause, output, "\n".join(exits)):
        for pattern, remedy in _REMEDIES:
            if re.search(pattern, evidence):
                return remedy
    if record.refusals or any(isinstance(remark, UnmatchedCall) for remark in record.remarks):
        return _STAND_INS
    for line in reversed(record.lines):
        if line.code == 403:
            return f"`{line.about}` is forbidden to the operator: add a role with --setup"
        if line.code == 404:
            return f"`{line.about}` finds nothing: add that object or its CRD with --setup"
    return (
        "start the operator as its pod does: give its manifests with --from, variables with --env, "
        "and arguments after --"
    )
