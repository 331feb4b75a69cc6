"""Drafts a file of mock responses (stand-ins) for a run's calls that had no response. Pure."""

import re

from kube_actors.api.manifest import dump_yaml
from kube_actors.operators.record.events import UnmatchedCall
from kube_actors.operators.record.record import OperatorRecord, mask_volatile
from kube_actors.operators.stand_ins.script import CONVERTER, Script

EXEC = "EXEC"
_HEADING = (
    "# Responses for `kube-actors test --stand-ins`. The first match wins; * is a wildcard.\n"
)


def skeleton(script: Script, record: OperatorRecord) -> tuple[str, int]:
    """Return the script as YAML, plus a draft rule for each call that no rule matched.

    The number of added rules is returned too.
    """
    calls = dict.fromkeys(
        (call.verb, _generalized(call.target))
        for call in record.remarks
        if isinstance(call, UnmatchedCall)
    )
    http = [CONVERTER.write(rule) for rule in script.http]
    commands = [CONVERTER.write(rule) for rule in script.exec]
    for verb, target in calls:
        if verb == EXEC:
            commands.append({"command": target, "stdout": "", "exitCode": 0})
        else:
            http.append({"url": target, "method": verb, "status": 200, "body": {}})
    return _HEADING + dump_yaml({"http": http, "exec": commands}), len(calls)


def _generalized(call: str) -> str:
    """Replace with wildcards the redacted secrets and run-specific parts of a URL or command."""
    call = re.sub(r"\b10(\.\d+){3}\b", "10.*", call)
    call = re.sub(r"‹[^›]*›", "*", call)
    return mask_volatile(call)
