"""The ids by which a user accepts the lab's findings."""

import linecache
import re

from kube_actors._base.invariants import Violation, without_values
from kube_actors.campaign import finding_id
from kube_actors.consensus import Protocol


def violation_id(protocol: Protocol, violation: Violation, size: str = "") -> str:
    """Return an id that does not depend on the seed, or on the numbers of lines.

    Exceptions differ in their type and their line of code, and a user's invariants in their words.
    ``size``, such as ``5 nodes``, marks a violation that only a probe of that size has shown.
    """
    name, detail = violation.invariant, ""
    if name == "exception" and (found := re.match(r"(.*?):(\d+): (\w+)", violation.text)):
        detail = f"{found[3]} {linecache.getline(found[1], int(found[2])).strip()}"
    elif any(getattr(rule, "__name__", "") == name for rule in protocol.node.invariants):
        detail = without_values(violation.text)
    return finding_id(name, protocol.name, detail, size)
