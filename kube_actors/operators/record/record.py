"""The record of one run of an operator test, with the values of Secrets redacted."""

import hashlib
import re
from base64 import b64decode
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

import orjson
from attrs import Factory, define, field, frozen

from kube_actors.api import Object
from kube_actors.faults import WRITES, Traced
from kube_actors.operators.record.events import Change, Exited, Key, LogLine, Moment, Remark, State
from kube_actors.operators.record.incidents import Incident, SecretValue
from kube_actors.operators.record.instants import NEAR_S, UNIX_TIME, instant_of, unix_seconds

INVARIANTS: Mapping[str, str] = {
    "expect": "the `expect` checks pass once the faults have stopped",
    "suite": "with --suite, a test that passes without faults also passes with a fault",
    "permissions": "with --suite, the role in config/rbac allows each request of the operator",
    "flaky-test": "with --suite --flakes, a test also passes if one event or write comes late",
    "always": "the `always` checks pass after every change",
    "final-state": "the final state is the same as without faults",
    "race": "without faults, every timing of requests leads to the same final state",
    "path-independence": "updating to a spec gives the same state as creating that spec directly",
    "drift": "the operator repairs its objects if someone deletes or edits them",
    "no-loss": "the operator deletes no surviving object more often than without faults",
    "quiescence": "the operator stops writing when nothing changes",
    "idempotent": "a restarted operator changes nothing, and no fault replaces a password",
    "finalizers": "deleted objects disappear",
    "no-leak": "the objects created for an owner are deleted with it",
    "no-secret-logged": "no value of a Secret is in the operator's output",
    "alive": "the operator starts and does not crash-loop",
    "progress": "without faults the operator acts on the scenario, and has its permissions",
    "goal": "without faults the operator finishes its work, or else a pass means little",
    "internal-error": "kube_actors itself works; this is not your operator's bug, please report it",
}
NON_FATAL = ("idempotent", "no-leak", "goal")
"""The invariants whose violation does not end a run, and leaves a final state to compare."""
SAFETY = ("always", "no-loss", "no-secret-logged", "internal-error")
"""The safety invariants: waiting longer cannot undo their violation."""
NOISE = ("events", "leases")
"""Resources that are written even while the cluster is idle."""
VOLUME_FILES, STAND_IN = "volume-files", "stand-in"
OUTSIDE_API = (VOLUME_FILES, STAND_IN)
"""The pseudo-resources for the operator's files and mocked servers' variables in a run's state."""
EMPTY_FILE, LOG_FILE = "(empty)", "(log)"
"""The placeholders that a run's state holds for the content of an empty file and of a log file."""

TIME = (
    r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+|,\d{3}\b)?(?:Z|[+-]\d\d:?\d\d)?"
    r"(?: [+-]\d{4} \w+ m=\+[\d.]+)?"  # Go adds its monotonic clock.
    r"|\b[A-Z][a-z]{2}(?:, \d\d \w{3} \d{4}| \w{3} [ \d]\d) \d\d:\d\d:\d\d"  # HTTP and ctime
    r"|\b\d{4}/\d\d/\d\d \d\d:\d\d:\d\d"
    r"|\b20\d{6}[-tT]?\d{6}Z?\b|" + UNIX_TIME
)
_TIMES = re.compile(TIME.encode())
WORD = re.compile(r"""(?:[^\s,;:="'@&{}()\[\]]|(?<=\d):(?=\d))+""")
"""A word of a configuration file, a command line or a URL. A time of day is one word."""
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_VOLATILE = re.compile(rf"{_UUID.pattern}|kube-api-access-\w{{5}}|{TIME}")


def key_of(line: Traced) -> Key:
    """Name the object that a request or an event is about."""
    resource = line.resource.partition("/")[0]
    return Key(line.group, resource, "" if resource == "namespaces" else line.namespace, line.name)


def is_custom(key: Key) -> bool:
    """Check whether an object is of a kind that is not built into Kubernetes."""
    return "." in key.group and not key.group.endswith(".k8s.io")


def mask_volatile(
    text: str, given: Collection[str] = (), clock_s: int | None = None, lasted_s: float = 0.0
) -> str:
    """Replace the times and uids in a string with ``*``, unless the user has ``given`` them.

    If the run's ``clock_s`` is known, a bare number far from that clock is kept, since it may be a
    size. So is a date long after a run of ``lasted_s``, such as an expiry date.
    """

    def masked(match: re.Match[str]) -> str:
        seconds = instant_of(match[0]) if clock_s else None
        ahead_s = seconds - clock_s if seconds and clock_s else 0
        distance_s = abs(ahead_s) if unix_seconds(match[0]) else ahead_s - lasted_s
        return match[0] if distance_s > NEAR_S or is_given(match[0], given) else "*"

    return _VOLATILE.sub(masked, text)


def given_forms(text: str) -> set[str]:
    """Return the times and UIDs in a string from the user's manifests.

    Each time is also returned as ``@UNIX_SECONDS``, so that it is recognized in other formats.
    """
    found = find_volatile(text) | set(_UUID.findall(text.lower()))
    return found | {f"@{instant}" for instant in map(instant_of, found) if instant is not None}


def is_given(value: str, given: Collection[str]) -> bool:
    """Check whether a value is in ``given``, the values of the user's manifests.

    A time matches in any format.
    """
    return bool(given) and (value in given or f"@{instant_of(value)}" in given)


def find_volatile(text: str) -> set[str]:
    """Return the times and uids in a string."""
    return {match[0] for match in _VOLATILE.finditer(text)}


def has_time(text: str, given: Collection[str]) -> bool:
    """Check whether a string contains a time other than those ``given`` in the user's manifests."""
    return any(not is_given(match[0], given) for match in re.finditer(TIME, text))


def digest(value: bytes) -> str:
    """Return the hash that stands for a value of a Secret in a record."""
    return f"#{hashlib.sha256(value).hexdigest()[:8]}"


def redact_secret(
    secret: Object, given: Collection[str] = (), revisions: Collection[str] = ()
) -> Object:
    """Return a Secret with hashes for its values.

    Times are masked first, since a hash could not be masked later. A UUID in the data stays, as it
    may be a password, as does a time that the user has ``given``. An annotation that is one
    of the run's ``revisions`` is not hashed.
    """
    # kubectl and kopf keep a copy of the whole object in an annotation.
    annotations = secret["metadata"].get("annotations") or {}
    hashed = {
        name: digest(mask_volatile(text, given).encode()) for name, text in annotations.items()
    }
    # A hash could not be recognized as a revision.
    hashed |= {name: text for name, text in annotations.items() if text in revisions}
    data = {name: b64decode(text) for name, text in (secret.get("data") or {}).items()}
    return {
        **secret,
        "data": {name: digest(_without_times(value, given)) for name, value in data.items()},
        "metadata": secret["metadata"] | {"annotations": hashed},
    }


def line_digests(value: bytes, given: Collection[str]) -> tuple[str, ...]:
    """Return the lines of a Secret's value with each word hashed.

    The result is empty for a single word, PEM text or binary data.
    """
    text = _without_times(value, given).decode(errors="replace")
    if WORD.fullmatch(text) or "-----BEGIN " in text or "\ufffd" in text:
        return ()
    lines = (WORD.findall(line) for line in text.split("\n"))
    return tuple(" ".join(digest(word.encode()) for word in words) for words in lines)


def _without_times(value: bytes, given: Collection[str]) -> bytes:
    return _TIMES.sub(lambda time: time[0] if is_given(time[0].decode(), given) else b"*", value)


def is_write(line: Traced) -> bool:
    """Return True for a write request that got a response, except on Events and Leases."""
    return line.verb in WRITES and bool(line.code) and line.resource not in NOISE


def is_successful_write(event: object) -> bool:
    """Return True for a write request that the server accepted, except on Events and Leases."""
    return isinstance(event, Traced) and is_write(event) and event.code < 300


@frozen
class Timing:
    """How long a run waits for the operator, in seconds on the operator's clock.

    Attributes:
        settle_s: The time in which the operator must converge.
        linger_s: The time in which a late write or a retry is expected.
        learned: Whether ``steps_s`` and the later fields were measured in an earlier run. If not,
            the run waits ``linger_s`` after each step.
        steps_s: The minimum time to wait after each step; index 0 is the operator's start.
        polls_s: The poll period of each resource that the operator reads but does not watch.
        lease_s: The duration of the operator's leader election Lease.
        backoff_s: The operator's longest pause before a retry.
        final_wait_s: An extra wait after the last step.
    """

    settle_s: float
    linger_s: float
    learned: bool = False
    steps_s: tuple[float, ...] = ()
    polls_s: Mapping[str, float] = Factory(dict)
    lease_s: float = 0.0
    backoff_s: float = 0.0
    final_wait_s: float = 0.0


@define
class OperatorRecord:
    """Everything that was observed in one run of an operator test.

    Attributes:
        moments: The requests, watch events, store changes and remarks, in order.
        end: The objects after the last step and fault.
        happened: The indexes of the planned faults that were actually injected.
        output: The operator's ``log``, split into timestamped lines.
        lease_s: The duration of the operator's leader election Lease.
        revisions: The object that each resourceVersion was issued for.
        refusals: The time and the target of each connection that the operator failed to make.
        counts_refusals: Whether ``refusals`` is complete. That needs a private network namespace.
        files: A hash of the bytes of every file in the operator's volumes at the ``end``.
        remaining: The operator's objects that are left once the user's are deleted.
        logged_names: The values of Secrets in the output that are public, such as a host.
        supplied: The objects that the setup and the steps applied.
        has_coarse_jumps: Whether long clock jumps may have made the operator's timers fire seconds
            late, so that the run proves nothing.
        images: The IDs of the real images that its pods ran, by name; None if pods are simulated.
        pod_refusals: The times at which the operator failed to connect to a real pod or Service.
        incidents: The observations besides ``moments``, such as the end of each wait.
        secret_lines: The ``line_digests`` of each Secret value, by the value's hash.
    """

    seed: int
    moments: list[Moment] = Factory(list)
    end: State = Factory(dict)
    happened: set[int] = Factory(set)
    log: str = ""
    lasted_s: float = 0.0
    timing: Timing | None = field(default=None, kw_only=True)
    output: list[LogLine] = field(factory=list, kw_only=True)
    lease_s: float = field(default=0.0, kw_only=True)
    revisions: dict[str, Key] = field(factory=dict, kw_only=True, repr=False)
    refusals: list[tuple[float, str]] = field(factory=list, kw_only=True)
    counts_refusals: bool = field(default=False, kw_only=True)
    files: Mapping[str, str] = field(factory=dict, kw_only=True, repr=False)
    remaining: tuple[Key, ...] = field(default=(), kw_only=True)
    logged_names: tuple[SecretValue, ...] = field(default=(), kw_only=True)
    supplied: set[Key] = field(factory=set, kw_only=True, repr=False)
    images: dict[str, str] | None = field(default=None, kw_only=True, repr=False)
    pod_refusals: list[float] = field(factory=list, kw_only=True, repr=False)
    has_coarse_jumps: bool = field(default=False, kw_only=True)
    incidents: list[Incident] = field(factory=list, kw_only=True, repr=False)
    secret_lines: dict[str, tuple[str, ...]] = field(factory=dict, kw_only=True, repr=False)

    @property
    def lines(self) -> list[Traced]:
        """The operator's API requests and watch events, with the faults that hit them."""
        return [moment.what for moment in self.moments if isinstance(moment.what, Traced)]

    @property
    def changes(self) -> list[Change]:
        """The changes in the store, by any client."""
        return [moment.what for moment in self.moments if isinstance(moment.what, Change)]

    @property
    def remarks(self) -> list[Remark]:
        """The run's events other than requests and store changes, such as steps and restarts."""
        return [moment.what for moment in self.moments if isinstance(moment.what, Remark)]

    @property
    def objects(self) -> State:
        """The final objects, and the last version of each deleted object that had changed."""
        return {change.key: change.after or change.before or {} for change in self.changes} | dict(
            self.end
        )

    @property
    def injected(self) -> list[str]:
        """The faults that were injected, each with its target."""
        return [remark.text for remark in self.remarks if remark.who == "fault"]

    @property
    def wrote(self) -> bool:
        """True if the operator wrote anything successfully.

        Writes outside the API, such as new files, count only from the user's first step on.
        """
        if any(map(is_successful_write, self.lines)):
            return True
        return any(
            isinstance(event, Change) and event.key.resource in OUTSIDE_API and event.before is None
            for _, step, event in self.moments
            if step > 0
        )

    @property
    def exited(self) -> bool:
        """Whether the operator ever ended without being killed."""
        return any(isinstance(remark, Exited) for remark in self.remarks)

    @property
    def digest(self) -> str:
        """A hash of the run's ``moments``; on virtual time, the same seed gives the same hash."""
        return hashlib.sha256(orjson.dumps(list(map(repr, self.moments)))).hexdigest()


def reactions(moments: Sequence[Moment], matters: Callable[[Change], bool]) -> Iterator[Moment]:
    """Yield the changes that the operator made to objects and files, filtered by ``matters``."""
    writes = [
        moment.what
        for moment in moments
        if isinstance(moment.what, Traced) and is_write(moment.what)
    ]
    versions = {line.version for line in writes}
    deleted = {key_of(line) for line in writes if line.verb == "delete"}
    for moment in moments:
        change = moment.what
        if not isinstance(change, Change):
            continue
        is_outside = change.key.resource in OUTSIDE_API
        if (is_outside or change.revision in versions or change.key in deleted) and matters(change):
            yield moment


def written(record: OperatorRecord) -> set[str]:
    """Return the resources that the operator wrote; only these are compared between runs."""
    outside = {change.key.resource for change in record.changes}.intersection(OUTSIDE_API)
    return outside | {key_of(line).resource for line in record.lines if is_write(line)}
