"""Eviction thresholds for disk and PID pressure (the kubelet's ``--eviction-…`` flags). Pure.

There are none by default: the host may be nearly full for reasons that evicting pods would not fix.
"""

import re

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import is_quantity, parse_quantity
from kube_actors.serialization import go_duration_s

SIGNALS = {
    "nodefs.available": ("ephemeral-storage", "DiskPressure"),
    "nodefs.inodesFree": ("inodes", "DiskPressure"),
    "pid.available": ("pids", "PIDPressure"),
}
"""The resource and the Node pressure condition for each eviction signal."""
_PERCENT = re.compile(r"(100|[0-9]{1,2}(\.[0-9]+)?)%")


@frozen
class Threshold:
    """An eviction threshold: how much of a resource must stay free on the node.

    The minimum is either absolute (``amount``) or a fraction of the capacity (``share``). Once less
    has been free for ``after_s`` seconds, a pod is evicted, with a grace period of at most
    ``pod_grace_s``.
    """

    resource: str
    condition: str
    amount: int = 0
    share: float = 0.0
    after_s: float = 0.0
    pod_grace_s: float = 0.0

    def least(self, capacity: int) -> int:
        """Return the minimum amount that must stay free, given the total ``capacity``."""
        return self.amount or int(capacity * self.share)


def read_thresholds(text: str) -> tuple[Threshold, ...]:
    """Parse thresholds such as ``nodefs.available<10%,pid.available<100``; raises ValueError."""
    found = []
    for each in text.split(",") if text else ():
        signal, _, least = (word.strip() for word in each.partition("<"))
        if signal not in SIGNALS:
            raise ValueError(f"{each!r} is not SIGNAL<AMOUNT with one of {', '.join(SIGNALS)}")
        if percent := _PERCENT.fullmatch(least):
            # 100% switches it off, as 0% does.
            found.append(Threshold(*SIGNALS[signal], share=float(percent[1]) % 100 / 100))
        elif is_quantity(least) and (amount := parse_quantity(least).value()) > 0:
            found.append(Threshold(*SIGNALS[signal], amount))
        else:
            raise ValueError(f"{signal} takes a percentage or a quantity above 0, not {least!r}")
    return tuple(found)


def read_soft_thresholds(text: str, periods: str, pod_grace_s: float) -> tuple[Threshold, ...]:
    """Parse soft thresholds and their periods (``nodefs.available=1m30s``); raises ValueError."""
    after_s = {}
    for each in periods.split(",") if periods else ():
        signal, _, period = (word.strip() for word in each.partition("="))
        if signal not in SIGNALS or (seconds := go_duration_s(period)) < 0:
            raise ValueError(f"{each!r} is not SIGNAL=PERIOD with one of {', '.join(SIGNALS)}")
        after_s[SIGNALS[signal][0]] = seconds
    found = read_thresholds(text)
    if any(each.resource not in after_s for each in found):
        raise ValueError(f"each of {text!r} needs a grace period, such as nodefs.available=1m30s")
    return tuple(evolve(t, after_s=after_s[t.resource], pod_grace_s=pod_grace_s) for t in found)
