"""Mapping between the store's errors and etcd's gRPC codes and messages.

Clients compare the messages, so they match etcd's exactly (its api/v3rpc/rpctypes).
"""

from kube_actors.actor import ActorCrashed, ActorError, DeadlineExceeded, Overloaded, Unreachable
from kube_actors.net.grpc import Code, GrpcError
from kube_actors.store.messages import (
    AccessRefused,
    Compacted,
    Corrupt,
    FutureRevision,
    InvalidRequest,
    LearnerNotReady,
    LeaseNotFound,
    MemberNotFound,
    MembershipRefused,
    NoQuorum,
    NoSpace,
    NotLeader,
    OutcomeUnknown,
    Refusal,
)

COMPACTED = "etcdserver: mvcc: required revision has been compacted"
FUTURE_REVISION = "etcdserver: mvcc: required revision is a future revision"
NO_SPACE = "etcdserver: mvcc: database space exceeded"
LEASE_NOT_FOUND = "etcdserver: requested lease not found"
LEASE_TTL_TOO_LARGE = "etcdserver: too large lease TTL"
NO_LEADER = "etcdserver: no leader"
LEADER_CHANGED = "etcdserver: leader changed"
NOT_LEADER = "etcdserver: not leader"
TIMED_OUT = "etcdserver: request timed out"
TOO_MANY_REQUESTS = "etcdserver: too many requests"
CORRUPT = "etcdserver: corrupt cluster"
STOPPED = "etcdserver: server stopped"
MEMBER_NOT_FOUND = "etcdserver: member not found"
MEMBER_NOT_LEARNER = "etcdserver: can only promote a learner member"
LEARNER_NOT_READY = "etcdserver: can only promote a learner member which is in sync with leader"
NOT_ENOUGH_STARTED = "etcdserver: re-configuration failed due to not enough started members"
PEER_URL_EXISTS = "etcdserver: Peer URLs already exists"
BAD_URLS = "etcdserver: given member URLs are invalid"
BAD_TRANSFEREE = "etcdserver: bad leader transferee"
EMPTY_KEY = "etcdserver: key is not provided"
NOT_ENABLED = f"etcdserver: {Refusal.NOT_ENABLED.value}"
STALE_TOKEN = tuple(
    f"etcdserver: {why.value}"
    for why in (Refusal.INVALID_TOKEN, Refusal.OLD_REVISION, Refusal.USER_EMPTY)
)
"""Errors after which a client should request a new token."""
KEY_NOT_FOUND = "etcdserver: key not found"
INVALID_SORT = "etcdserver: invalid sort option"

_REQUEST_TEXTS = {
    "key is not provided": Code.INVALID_ARGUMENT,
    "key not found": Code.INVALID_ARGUMENT,
    "value is provided": Code.INVALID_ARGUMENT,
    "lease is provided": Code.INVALID_ARGUMENT,
    "too many operations in txn request": Code.INVALID_ARGUMENT,
    "duplicate key given in txn request": Code.INVALID_ARGUMENT,
    "request is too large": Code.INVALID_ARGUMENT,
    "lease already exists": Code.FAILED_PRECONDITION,
}
_KINDS: tuple[tuple[type[ActorError], Code, str], ...] = (
    (Compacted, Code.OUT_OF_RANGE, COMPACTED),
    (FutureRevision, Code.OUT_OF_RANGE, FUTURE_REVISION),
    (NoSpace, Code.RESOURCE_EXHAUSTED, NO_SPACE),
    (LeaseNotFound, Code.NOT_FOUND, LEASE_NOT_FOUND),
    (NoQuorum, Code.UNAVAILABLE, NO_LEADER),
    (OutcomeUnknown, Code.UNAVAILABLE, TIMED_OUT),
    (DeadlineExceeded, Code.UNAVAILABLE, TIMED_OUT),
    (ActorCrashed, Code.UNAVAILABLE, STOPPED),
    (Unreachable, Code.UNAVAILABLE, STOPPED),
    (Overloaded, Code.RESOURCE_EXHAUSTED, TOO_MANY_REQUESTS),
    (Corrupt, Code.DATA_LOSS, CORRUPT),
    (MemberNotFound, Code.NOT_FOUND, MEMBER_NOT_FOUND),
    (LearnerNotReady, Code.FAILED_PRECONDITION, LEARNER_NOT_READY),
    (NotLeader, Code.FAILED_PRECONDITION, NOT_LEADER),
)

_ACCESS = {
    Refusal.USER_EMPTY: Code.INVALID_ARGUMENT,
    Refusal.ROLE_EMPTY: Code.INVALID_ARGUMENT,
    Refusal.WRONG_PASSWORD: Code.INVALID_ARGUMENT,
    Refusal.PERMISSION_NOT_GIVEN: Code.INVALID_ARGUMENT,
    Refusal.INVALID_MANAGEMENT: Code.INVALID_ARGUMENT,
    Refusal.OLD_REVISION: Code.INVALID_ARGUMENT,
    Refusal.PERMISSION_DENIED: Code.PERMISSION_DENIED,
    Refusal.INVALID_TOKEN: Code.UNAUTHENTICATED,
}
"""gRPC codes of auth errors; all others are FAILED_PRECONDITION."""


def refused_access(error: AccessRefused) -> GrpcError:
    """Convert an auth error to etcd's gRPC error."""
    code = _ACCESS.get(error.reason, Code.FAILED_PRECONDITION)
    return GrpcError(code, f"etcdserver: {error.reason.value}")


def as_status(error: GrpcError) -> str:
    """Format an error like Go's gRPC status, for the places where etcd embeds one in a string."""
    code = "".join(word.capitalize() for word in error.code.name.split("_"))
    return f"rpc error: code = {code} desc = {error.text}"


def to_grpc(error: Exception) -> GrpcError | None:
    """Convert a store error to etcd's gRPC error; return None for any other exception."""
    if isinstance(error, InvalidRequest):
        code = _REQUEST_TEXTS.get(error.text, Code.INVALID_ARGUMENT)
        return GrpcError(code, f"etcdserver: {error.text}")
    if isinstance(error, AccessRefused):
        return refused_access(error)
    if isinstance(error, MembershipRefused):
        return GrpcError(Code.FAILED_PRECONDITION, f"etcdserver: {error.text}")
    for kind, code, text in _KINDS:
        if isinstance(error, kind):
            return GrpcError(code, text)
    if isinstance(error, ActorError):
        return GrpcError(Code.UNAVAILABLE, f"etcdserver: {error}")
    return None
