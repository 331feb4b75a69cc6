"""Per-key rate limiter for reconciles: a token bucket stored as one number.

A reconcile's writes come back as events, and an event bypasses backoff. Two controllers that undo
each other's work (one with a deleted owner still cached, and the garbage collector) would spin at
API speed. Kubernetes bounds this per client (``--kube-api-qps`` 20, ``--kube-api-burst`` 30); here
the same limits apply per key, so a hot key does not starve others.

The number is the time at which the bucket is full again (ITU-T I.371, the generic cell rate
algorithm). Full buckets are not stored.
"""

from kube_actors.controllers.loop.controller import Key

INTERVAL_S = 0.05
BURST = 30
_SWEEP_MIN = 64


class KeyRateLimiter:
    """Limits how often each work queue key is reconciled, with one token bucket per key.

    A key may be reconciled ``burst`` times at once, and then once every ``interval_s`` seconds.
    """

    def __init__(self, interval_s: float = INTERVAL_S, burst: int = BURST) -> None:
        self._interval_s = interval_s
        self._slack_s = (burst - 1) * interval_s
        self._full_s: dict[Key, float] = {}
        self._sweep_at = _SWEEP_MIN

    def __len__(self) -> int:
        return len(self._full_s)

    def wait_s(self, key: Key, now_s: float) -> float:
        """Return how long the key must wait for its next reconcile; 0 if it can run now."""
        full_s = self._full_s.get(key)
        return 0.0 if full_s is None else max(0.0, full_s - self._slack_s - now_s)

    def spend(self, key: Key, now_s: float) -> None:
        """Take one token from the key's bucket for a reconcile that runs now.

        A timer can trigger a reconcile while the bucket is empty; the bucket does not go below
        zero.
        """
        full_s = max(self._full_s.get(key, now_s), now_s)
        self._full_s[key] = min(full_s, now_s + self._slack_s) + self._interval_s
        if len(self._full_s) >= self._sweep_at:
            self._full_s = {each: at_s for each, at_s in self._full_s.items() if at_s > now_s}
            self._sweep_at = 2 * len(self._full_s) + _SWEEP_MIN
