"""The built-in faults that act on an application: operations, DNS, HTTP and file I/O."""

import json
import re
from collections.abc import Iterable
from typing import Final, Literal

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.faults.builtin import Direction, LinkFault
from kube_actors.faults.catalogue import CATALOGUE, TargetedFault, about, register
from kube_actors.serialization import Malformed

WORKLOAD_KINDS: Final = ("deployment", "statefulset", "daemonset")
IO_METHODS: Final = (
    *("open", "create", "read", "write", "fsync", "getattr", "setattr", "readdir"),
    *("mkdir", "rmdir", "unlink", "rename", "link", "symlink"),
)
"""The file operations that I/O faults can hit, by their names in FUSE."""
_ATTRIBUTES: Final = ("perm", "size", "ino", "nlink", "uid", "gid", "atime", "mtime", "ctime")
_PODS: Final = ("pod",)
_CLUSTER: Final = ("cluster",)
_SECONDS_MAX: Final = 1e9
_HEADER: Final = r"[\w!#$%&'*+.^`|~-]+:[^\r\n]*"
_METHOD: Final = r"[A-Z-]*"


def _string_tuple(value: str | Iterable[str]) -> tuple[str, ...]:
    strings = tuple(value) if isinstance(value, list | tuple) else (value,)
    if not all(isinstance(text, str) for text in strings):
        raise ValueError(f"expected a string or a list of strings, not {value!r}")
    return tuple(map(str, strings))


def _require(fault: object, name: str, pattern: str, expected: str) -> None:
    """Check a string field, or each item of a list field, against a regular expression."""
    for text in _string_tuple(getattr(fault, name)):
        if not re.fullmatch(pattern, text):
            raise Malformed(name, f"expected {expected}, got {text!r}")


@register("drain", "operation", ("node",), _CLUSTER)
@frozen
class Drain(TargetedFault):
    """Cordon a node and evict its pods, as ``kubectl drain`` does; healing uncordons it.

    Refused evictions are retried every 5 s. The pods of DaemonSets stay.
    """


@register("rollout-restart", "operation", WORKLOAD_KINDS, _CLUSTER, lasting=False)
@frozen
class RolloutRestart(TargetedFault):
    """Replace a workload's pods by its update strategy, as ``kubectl rollout restart`` does."""


@register("scale-down", "operation", ("deployment", "statefulset"), _CLUSTER)
@frozen
class ScaleDown(TargetedFault):
    """Lower a workload's replicas, as ``kubectl scale`` does; healing scales it up again."""

    by: int = field(default=1, metadata=about("The number of replicas to remove.", 1, 1e6))


@frozen
class DnsFault(TargetedFault):
    """Base class of faults in a pod's DNS lookups."""

    patterns: tuple[str, ...] = field(
        default=(),
        converter=_string_tuple,
        metadata=about("Globs of the host names; all by default."),
    )

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        _require(self, "patterns", r"[\w.*?-]+", "a host name or a glob, such as db.shop.*")


@register("dns-error", "dns", _PODS, _CLUSTER)
@frozen
class DnsError(DnsFault):
    """Fail a pod's DNS lookups, as a server failure does."""


@register("dns-random", "dns", _PODS, _CLUSTER)
@frozen
class DnsRandom(DnsFault):
    """Answer a pod's DNS lookups with random addresses, at which nothing responds."""


@frozen
class HttpFault(LinkFault):
    """Base class of faults in unencrypted HTTP/1. A message must pass all the filters."""

    direction: Direction = field(
        default="in",
        kw_only=True,
        metadata=about("in (requests that the pod serves), out (those that it sends) or both."),
    )
    phase: Literal["request", "response"] = field(
        default="request", kw_only=True, metadata=about("request or response.")
    )
    port: int = field(
        default=0, kw_only=True, metadata=about("The serving pod's port; 0 for all.", 0, 65535)
    )
    method: str = field(default="", kw_only=True, metadata=about("The request's method."))
    path: str = field(default="*", kw_only=True, metadata=about("A glob of the request's path."))
    request_headers: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("`Name: value` lines that the request must have."),
    )
    code: int = field(
        default=0, kw_only=True, metadata=about("The response's status; 0 for all.", 0, 599)
    )
    response_headers: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("The same for the response."),
    )
    probability: float = field(
        default=1.0, kw_only=True, metadata=about("The probability for each message.", 0, 1)
    )

    def __attrs_post_init__(self) -> None:
        LinkFault.__attrs_post_init__(self)
        _require(self, "phase", "request|response", "request or response")
        _require(self, "method", _METHOD, "a method in upper case, such as GET")
        _require(self, "path", r"[/*]\S*", "a path or a glob, such as /api/*")
        for name in ("request_headers", "response_headers"):
            _require(self, name, _HEADER, "'Name: value'")
        self._only_in("response", "code", "response_headers")
        _check_status("code", self.code)

    def _only_in(self, phase: str, *names: str) -> None:
        for name in names:
            if getattr(self, name) and self.phase != phase:
                raise Malformed(name, f"only a {phase} has this: set phase to {phase}")

    def _require_any(self, *names: str) -> None:
        if not any(getattr(self, name) for name in names):
            raise Malformed("", f"{self.name} changes nothing: set one of {', '.join(names)}")


def _check_status(name: str, code: int) -> None:
    if 0 < code < 200:
        raise Malformed(name, f"expected a status from 200 to 599, got {code}")


@register("http-abort", "http", _PODS, _CLUSTER)
@frozen
class HttpAbort(HttpFault):
    """Reset the connection instead of delivering a request or response."""


@register("http-delay", "http", _PODS, _CLUSTER)
@frozen
class HttpDelay(HttpFault):
    """Delay requests or responses."""

    delay_s: float = field(metadata=about("Seconds added to each message.", 0, _SECONDS_MAX))


@register("http-replace", "http", _PODS, _CLUSTER)
@frozen
class HttpReplace(HttpFault):
    """Replace parts of requests or responses."""

    new_code: int = field(default=0, kw_only=True, metadata=about("A response's status.", 0, 599))
    new_method: str = field(default="", kw_only=True, metadata=about("A request's method."))
    new_path: str = field(default="", kw_only=True, metadata=about("A request's path."))
    queries: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("`name=value` query parameters to set."),
    )
    headers: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("`Name: value` lines to set."),
    )
    body: str = field(default="", kw_only=True, metadata=about("The body; empty keeps it."))

    def __attrs_post_init__(self) -> None:
        HttpFault.__attrs_post_init__(self)
        _require(self, "new_method", _METHOD, "a method in upper case, such as GET")
        _require(self, "new_path", r"(/\S*)?", "a path that starts with /")
        _require(self, "queries", r"[^=]+=.*", "name=value")
        _require(self, "headers", _HEADER, "'Name: value'")
        _check_status("new_code", self.new_code)
        self._only_in("response", "new_code")
        self._only_in("request", "new_method", "new_path", "queries")
        self._require_any("new_code", "new_method", "new_path", "queries", "headers", "body")


@register("http-patch", "http", _PODS, _CLUSTER)
@frozen
class HttpPatch(HttpFault):
    """Add to requests or responses."""

    queries: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("`name=value` query parameters to add."),
    )
    headers: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("`Name: value` lines to add."),
    )
    body: str = field(
        default="", kw_only=True, metadata=about("A JSON merge patch, for JSON bodies.")
    )

    def __attrs_post_init__(self) -> None:
        HttpFault.__attrs_post_init__(self)
        _require(self, "queries", r"[^=]+=.*", "name=value")
        _require(self, "headers", _HEADER, "'Name: value'")
        self._only_in("request", "queries")
        self._require_any("queries", "headers", "body")
        try:
            json.loads(self.body or "{}")
        except (ValueError, RecursionError) as error:
            raise Malformed("body", f"it is not valid JSON: {error}") from None


@frozen
class IoFault(TargetedFault):
    """Base class of faults in a pod's file operations. An operation must pass all the filters."""

    volume: str = field(
        default="", kw_only=True, metadata=about("A volume's mount path; all volumes by default.")
    )
    path: str = field(default="*", kw_only=True, metadata=about("A glob of the absolute path."))
    methods: tuple[str, ...] = field(
        default=(),
        kw_only=True,
        converter=_string_tuple,
        metadata=about("The operations, such as read or fsync; all by default."),
    )
    container: str = field(
        default="", kw_only=True, metadata=about("The container's name; all by default.")
    )
    probability: float = field(
        default=1.0, kw_only=True, metadata=about("The probability for each operation.", 0, 1)
    )

    def __attrs_post_init__(self) -> None:
        TargetedFault.__attrs_post_init__(self)
        _require(self, "volume", r"(/.*)?", "a mount path, such as /data")
        _require(self, "path", r"[/*].*", "an absolute path or a glob, such as /data/*.log")
        possible = self.possible_methods
        _require(self, "methods", "|".join(possible), f"one of {', '.join(possible)}")

    @property
    def possible_methods(self) -> tuple[str, ...]:
        """The operations that this kind of fault can hit."""
        return IO_METHODS


@register("io-delay", "io", _PODS, _CLUSTER)
@frozen
class IoDelay(IoFault):
    """Delay file operations on a pod's volumes."""

    delay_s: float = field(metadata=about("Seconds added to each operation.", 0, _SECONDS_MAX))


@register("io-error", "io", _PODS, _CLUSTER)
@frozen
class IoError(IoFault):
    """Fail file operations on a pod's volumes."""

    errno: int = field(default=5, metadata=about("The error number; 5 is EIO.", 1, 133))


@register("io-attributes", "io", _PODS, _CLUSTER)
@frozen
class IoAttributes(IoFault):
    """Override what ``stat`` reports about files on a pod's volumes."""

    attributes: tuple[str, ...] = field(
        converter=_string_tuple,
        metadata=about(f"`name=integer`, for {', '.join(_ATTRIBUTES)}."),
    )

    def __attrs_post_init__(self) -> None:
        IoFault.__attrs_post_init__(self)
        expected = f"name=integer, such as perm=0o400, for {', '.join(_ATTRIBUTES)}"
        if not self.attributes:
            raise Malformed("attributes", f"expected {expected}")
        pattern = rf"({'|'.join(_ATTRIBUTES)})=(0|0o[0-7]{{1,6}}|[1-9][0-9]{{0,18}})"
        _require(self, "attributes", pattern, expected)

    @property
    def possible_methods(self) -> tuple[str, ...]:
        """Only ``getattr``."""
        return ("getattr",)


@register("io-mistake", "io", _PODS, _CLUSTER)
@frozen
class IoMistake(IoFault):
    """Overwrite parts of the data that a pod reads from or writes to its volumes."""

    filling: Literal["zero", "random"] = field(default="zero", metadata=about("zero or random."))
    max_occurrences: int = field(
        default=1, metadata=about("The most wrong ranges in one operation.", 1, 1000)
    )
    max_length: int = field(default=1, metadata=about("The most bytes in one range.", 1, 1 << 30))

    def __attrs_post_init__(self) -> None:
        IoFault.__attrs_post_init__(self)
        _require(self, "filling", "zero|random", "zero or random")

    @property
    def possible_methods(self) -> tuple[str, ...]:
        """Only ``read`` and ``write``."""
        return ("read", "write")


BUILTIN_FAULTS: Final = tuple(CATALOGUE)
"""The names of the faults of a cluster, which are the first to be registered."""
