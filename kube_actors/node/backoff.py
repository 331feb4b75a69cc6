"""Exponential backoff for container restarts and image pulls.

The first retry is immediate; then the delay doubles from a base up to a maximum. It resets after
twice the maximum has passed without an attempt. Pure: the caller stores the state and passes the
time.
"""

from kube_actors._base.frozen import frozen


@frozen
class BackoffPolicy:
    """The initial and maximum backoff delay, in seconds; the delay doubles in between."""

    base_s: float
    max_s: float


@frozen
class Backoff:
    """Backoff state: the delay after a failure, and the time it was last updated."""

    delay_s: float
    updated_at: float


def next_backoff(backoff: Backoff | None, policy: BackoffPolicy, now: float) -> Backoff:
    """Return the backoff state after an attempt that starts at time ``now``.

    Its delay applies if that attempt fails: the base delay at first, then twice the previous one,
    up to the maximum.
    """
    if backoff is None or has_expired(backoff, policy, now):
        return Backoff(policy.base_s, now)
    return Backoff(min(backoff.delay_s * 2, policy.max_s), now)


def has_expired(backoff: Backoff, policy: BackoffPolicy, now: float) -> bool:
    """Check whether the backoff has expired: no update for over twice the maximum delay."""
    return now - backoff.updated_at > 2 * policy.max_s


def retry_at(backoff: Backoff | None, policy: BackoffPolicy, failed_at: float, now: float) -> float:
    """Return the earliest retry time after a failure at ``failed_at`` (unix seconds)."""
    if backoff is None or has_expired(backoff, policy, now):
        return failed_at
    return failed_at + backoff.delay_s


def format_duration(seconds: float) -> str:
    """Format a duration as Go does: 10s, 1m20s, 2.5s."""
    minutes, rest = divmod(seconds, 60)
    text = f"{rest:g}s"
    return f"{int(minutes)}m{text}" if minutes else text
