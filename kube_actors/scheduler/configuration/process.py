"""Parsing of the scheduler's ``leaderElection`` and ``clientConnection`` settings."""

from typing import Literal

from kube_actors._base.frozen import frozen
from kube_actors.api import names
from kube_actors.serialization import Malformed, go_duration_s

_TIMES_S = {"leaseDuration": 15.0, "renewDeadline": 10.0, "retryPeriod": 2.0}
_JITTER = 1.2
Encoding = Literal["", "application/json", "application/vnd.kubernetes.protobuf"]


@frozen
class GivenElection:
    """``leaderElection`` as written in the file."""

    leader_elect: bool = True
    lease_duration: str = "0s"
    renew_deadline: str = "0s"
    retry_period: str = "0s"
    resource_lock: Literal["", "leases"] = ""
    resource_name: str = ""
    resource_namespace: str = ""


@frozen
class GivenConnection:
    """``clientConnection`` as written in the file; the content types have no effect."""

    kubeconfig: str = ""
    content_type: Encoding = ""
    accept_content_types: str = ""
    qps: float = 0.0
    burst: int = 0


@frozen
class Election:
    """The scheduler's validated leader election settings.

    ``held`` is true if leader election is enabled. ``lease`` is the Lease's name, or "" for the
    default. ``times_s`` is (lease duration, renew deadline, retry period) in seconds, or None to
    use the cluster's settings.
    """

    held: bool = True
    lease: str = ""
    times_s: tuple[float, ...] | None = None


@frozen
class Rate:
    """Token bucket rate limit: ``burst`` requests at once, refilled at ``per_s`` per second."""

    per_s: float
    burst: int


def seconds(text: str, path: str) -> float:
    """Parse a Go duration into seconds; raises Malformed."""
    try:
        found = go_duration_s(text)
    except ValueError:
        found = -1.0
    if found < 0:
        raise Malformed(path, "must be a time such as 500ms, 5s or 1m")
    return found


def election_of(given: GivenElection) -> Election:
    """Validate and convert ``leaderElection``; raises Malformed."""
    if not given.leader_elect:
        return Election(held=False)
    if given.resource_namespace not in ("", "kube-system"):
        text = "the scheduler may hold a Lease in kube-system only: leave this out"
        raise Malformed("leaderElection.resourceNamespace", text)
    for fault in names.dns1123_subdomain(given.resource_name) if given.resource_name else ():
        raise Malformed("leaderElection.resourceName", fault)
    texts = zip(
        _TIMES_S, (given.lease_duration, given.renew_deadline, given.retry_period), strict=True
    )
    given_s = {name: seconds(text, f"leaderElection.{name}") for name, text in texts}
    times_s = lease_s, renew_s, retry_s = tuple(given_s[name] or s for name, s in _TIMES_S.items())
    if not lease_s > renew_s > _JITTER * retry_s or lease_s < 1:
        text = (
            "leaseDuration must be at least 1s and above renewDeadline, which must be above 1.2 "
            "times retryPeriod"
        )
        raise Malformed("leaderElection", text)
    return Election(True, given.resource_name, times_s if any(given_s.values()) else None)


def rate_of(given: GivenConnection) -> Rate | None:
    """Return the client rate limit, or None for unlimited; raises Malformed."""
    if given.kubeconfig:
        text = (
            "the scheduler is part of its master and uses its own built-in identity: leave this out"
        )
        raise Malformed("clientConnection.kubeconfig", text)
    if given.burst < 0:
        raise Malformed("clientConnection.burst", "must not be negative")
    if given.qps < 0 or not (given.qps or given.burst):
        return None
    return Rate(given.qps or 50.0, given.burst or 100)
