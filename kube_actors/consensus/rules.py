"""The rules for a handler's effects, which every driver enforces alike."""

import math
from collections.abc import Collection

from kube_actors.consensus.interface import Effects
from kube_actors.consensus.loader import locate
from kube_actors.consensus.node import LabError

_NUMBER = (int, float)


def check_effects(handler: object, out: Effects, nodes: Collection[int]) -> None:
    """Raise LabError if a handler sent to an unknown node or set a timer to no number.

    A timer in the past is changed to expire at once, and an endless one is cancelled.
    """
    for target, _ in out.sends:
        if type(target) is not int or target not in nodes:
            raise LabError(f"{locate(handler)} sent to {target!r}; the nodes are {tuple(nodes)}")
    for name, after_s in out.timers.items():
        if after_s is None or (isinstance(after_s, _NUMBER) and 0 <= after_s < math.inf):
            continue
        if not isinstance(after_s, _NUMBER) or math.isnan(after_s):
            raise LabError(f"{locate(handler)} set the timer {name!r} to {after_s!r} seconds")
        out.timers[name] = 0.0 if after_s < 0 else None
