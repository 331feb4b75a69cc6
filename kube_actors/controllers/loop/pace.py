"""How often one key may be decided: a token bucket for each, kept as one number.

A decision's own writes come back as events. Two that undo each other's work, such as a controller
whose view still has a deleted owner and the garbage collector, would go on as fast as the API
answers, and backoff does not hold them: an event serves a key at once, also one that has failed.
Kubernetes bounds that by its clients' rate limit (``--kube-api-qps`` 20, ``--kube-api-burst`` 30).
Here the same numbers are a key's, so that one that spins takes nothing from the others.

The number is the time at which the bucket is full again (ITU-T I.371, the generic cell rate
algorithm). A full bucket is not remembered.
"""

from kube_actors.controllers.loop.controller import Key

INTERVAL_S = 0.05
BURST = 30
_SWEEP_MIN = 64


class Pace:
    """A key has ``burst`` decisions at once, and one more for each ``interval_s`` that passes."""

    def __init__(self, interval_s: float = INTERVAL_S, burst: int = BURST) -> None:
        self._interval_s = interval_s
        self._slack_s = (burst - 1) * interval_s
        self._full_s: dict[Key, float] = {}
        self._sweep_at = _SWEEP_MIN

    def __len__(self) -> int:
        return len(self._full_s)

    def wait_s(self, key: Key, now_s: float) -> float:
        """Tell how long the key must wait for its next decision; 0 if it need not."""
        full_s = self._full_s.get(key)
        return 0.0 if full_s is None else max(0.0, full_s - self._slack_s - now_s)

    def spend(self, key: Key, now_s: float) -> None:
        """Count a decision. One that a timer brought on an empty bucket makes no debt."""
        full_s = max(self._full_s.get(key, now_s), now_s)
        self._full_s[key] = min(full_s, now_s + self._slack_s) + self._interval_s
        if len(self._full_s) >= self._sweep_at:
            self._full_s = {each: at_s for each, at_s in self._full_s.items() if at_s > now_s}
            self._sweep_at = 2 * len(self._full_s) + _SWEEP_MIN
