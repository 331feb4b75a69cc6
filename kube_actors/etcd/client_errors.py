"""Translates an external etcd's gRPC errors to the store's exceptions.

``failures.py`` translates in the opposite direction.
"""

import re
from collections.abc import Callable

from kube_actors.actor import ActorError, DeadlineExceeded, Overloaded, Unreachable
from kube_actors.etcd import failures
from kube_actors.net.grpc import Code, GrpcError
from kube_actors.store.messages import (
    Compacted,
    Corrupt,
    FutureRevision,
    InvalidRequest,
    LeaseNotFound,
    NoQuorum,
    NoSpace,
    OutcomeUnknown,
)

LEARNER = "etcdserver: rpc not supported for learner"
FOREIGN = "etcdserver: cluster ID mismatch"
TOO_LARGE = "message larger than max"
"""Part of gRPC's error message for a request or response above a size limit."""
_RESPONSE_TOO_LARGE = f"trying to send {TOO_LARGE}"
_PROPOSAL_DROPPED = "raft proposal dropped"
_NO_LEADER = (failures.NO_LEADER, _PROPOSAL_DROPPED)
_WRONG_MEMBER = (*_NO_LEADER, LEARNER, FOREIGN, "etcdserver: not capable")
"""Errors raised before a member acts on a request. Matched by message: etcd 3.6 changed codes."""
_LEADERLESS = (
    *_NO_LEADER,
    failures.LEADER_CHANGED,
    failures.NOT_LEADER,
    failures.TIMED_OUT,
    "etcdserver: unhealthy cluster",
)
_STALE_TOKEN = (*failures.STALE_TOKEN, "auth: revision in header is old")
"""The last is how etcd 3.4 and early 3.5 report a token from before a change of roles."""
_UNDECIDED = (Code.UNAVAILABLE, Code.CANCELLED, Code.INTERNAL, Code.UNKNOWN, Code.ABORTED)
_STATUS = re.compile(r"rpc error: code = (\w+) desc = (.*)", re.DOTALL)
_CODES = {code.name.replace("_", ""): code for code in Code} | {"CANCELED": Code.CANCELLED}


def is_about_server(error: GrpcError) -> bool:
    """Check whether a gRPC error is specific to one etcd member, so that another may succeed."""
    if error.code in _UNDECIDED or error.code is Code.DEADLINE_EXCEEDED:
        return True
    if error.code is Code.RESOURCE_EXHAUSTED:
        # What remains is a reset stream (ENHANCE_YOUR_CALM) or a proxy's limit.
        return not error.text.startswith("etcdserver: ") and TOO_LARGE not in error.text
    return error.text.startswith((*_WRONG_MEMBER, failures.NOT_LEADER))


def was_not_applied(error: GrpcError) -> bool:
    """Report whether a write that failed at a member is safe to send to another."""
    return not error.received or error.text.startswith(_WRONG_MEMBER)


def has_no_leader(error: GrpcError) -> bool:
    """Report whether the member rejected the request at once for lack of a leader."""
    return error.text in _NO_LEADER


def is_stale_token(error: GrpcError) -> bool:
    """Check whether etcd rejected a request for an outdated auth token, so a new login may help."""
    return error.text in _STALE_TOKEN


def from_cancel_reason(reason: str) -> GrpcError:
    """Parse why etcd cancelled a watch: plain text, or a gRPC status as Go prints it."""
    found = _STATUS.fullmatch(reason)
    if found is None:
        return GrpcError(Code.INVALID_ARGUMENT, reason or "the watch was cancelled")
    return GrpcError(_CODES.get(found[1].upper(), Code.UNKNOWN), found[2])


def read_failure(error: GrpcError, *, server: str, revision: int, members: int) -> ActorError:
    """Translate the gRPC error of a read from etcd into the matching store exception."""
    if error.text.startswith(_LEADERLESS):
        return NoQuorum(1, members, "etcd has no leader")
    if error.code is Code.DEADLINE_EXCEEDED:
        return DeadlineExceeded(f"{server}: {error.text}")
    if is_about_server(error):
        return Unreachable(f"{server} ({error.text})")
    return refusal(error, server=server, revision=revision)


def write_failure(error: GrpcError, *, server: str, revision: int, members: int) -> ActorError:
    """Translate the gRPC error of a write to etcd into the matching store exception.

    The result is ``OutcomeUnknown`` if the write may have been applied.
    """
    if not is_about_server(error) and _RESPONSE_TOO_LARGE not in error.text:
        return refusal(error, server=server, revision=revision)
    if not was_not_applied(error):
        return OutcomeUnknown(f"{server}: {error.text}")
    if error.text.startswith(_LEADERLESS):
        return NoQuorum(1, members, "etcd has no leader")
    return Unreachable(f"{server} ({error.text})")


def refusal(error: GrpcError, *, server: str, revision: int = 0) -> ActorError:
    """Translate an error that etcd itself returned into the store's error.

    ``revision`` is the revision that was requested. etcd does not report the compaction revision,
    so ``Compacted`` gets its lower bound: the requested revision plus 1.
    """
    found = _REFUSALS.get(error.text)
    if found is not None:
        return found(revision)
    if error.code is Code.RESOURCE_EXHAUSTED and error.text == failures.TOO_MANY_REQUESTS:
        return Overloaded(server)
    return InvalidRequest(error.text.removeprefix("etcdserver: "))


_REFUSALS: dict[str, Callable[[int], ActorError]] = {
    failures.COMPACTED: lambda revision: Compacted(revision + 1),
    failures.FUTURE_REVISION: FutureRevision,
    failures.LEASE_NOT_FOUND: LeaseNotFound,
    failures.NO_SPACE: lambda _: NoSpace(),
    failures.CORRUPT: lambda _: Corrupt("etcd reports that its members' data is inconsistent"),
}
