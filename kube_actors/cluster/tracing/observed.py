"""``ActorMessage``: one observed message, decoded when its properties are first read."""

from functools import cached_property
from typing import Any, Final

from attrs import field, frozen

from kube_actors.actor import Frame, MalformedMessage, decode, tag_of
from kube_actors.cluster.tracing.redaction import object_in, to_data

_SUMMARY_FIELDS: Final = (
    *("method", "path", "status", "key", "term", "index", "commit"),
    *("revision", "succeeded", "name", "ip"),
)
_OBJECTS_NAMED: Final = 3


@frozen
class ObjectVersion:
    """The identity of a Kubernetes object that a message carries, with its owners' UIDs."""

    kind: str
    namespace: str
    name: str
    uid: str
    generation: int
    owners: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.kind.lower()}/{self.name}"


@frozen
class ActorMessage:
    """A message that one actor sent to another.

    Attributes:
        time_s: When it was sent, in Unix seconds of the cluster's clock.
        kind: ``tell``, ``call``, ``reply``, ``fail``, or a stream's ``stream``, ``item``, ``end``.
        source: The sender's address.
        target: The receiver's address.
        number: Identifies the call or stream, together with the address that opened it.
    """

    time_s: float
    kind: str
    source: str
    target: str
    number: int
    _frame: Frame = field(repr=False)

    @property
    def size_bytes(self) -> int:
        """The size of the encoded message."""
        return len(self._frame.header) + sum(map(len, self._frame.blobs))

    @cached_property
    def _decoded(self) -> Any:
        try:
            return decode(self._frame)
        except MalformedMessage:
            return None

    @property
    def type(self) -> str:
        """The message's tag, such as ``raft.append``."""
        return tag_of(type(self._decoded)) or "malformed"

    @property
    def fields(self) -> dict[str, Any]:
        """The message's fields as JSON data, with secrets redacted."""
        fields: dict[str, Any] = to_data(self._decoded) or {}
        fields.pop("@type", None)
        return fields

    @cached_property
    def objects(self) -> tuple[ObjectVersion, ...]:
        """The Kubernetes objects in the message."""
        found = filter(None, map(object_in, self._frame.blobs))
        return tuple(dict.fromkeys(_version(each) for each in found if each["kind"] != "Status"))

    @property
    def summary(self) -> str:
        """One line with the type, the main fields and the objects' names; never a body."""
        present = {name: getattr(self._decoded, name, None) for name in _SUMMARY_FIELDS}
        words = [self.type]
        for name, value in present.items():
            if isinstance(value, str | bytes | int):
                bare = name in ("method", "path")
                words.append(str(value) if bare else f"{name}={to_data(value, name)}")
        names = list(dict.fromkeys(str(each) for each in self.objects if each.name))
        more = len(names) - _OBJECTS_NAMED
        return " ".join(
            [*words, *names[:_OBJECTS_NAMED], *([f"and {more} more"] if more > 0 else [])]
        )

    def __str__(self) -> str:
        return f"{self.source} -> {self.target}  {self.kind} {self.summary}"


def _version(found: dict[str, Any]) -> ObjectVersion:
    """Read an object's identity. It may be a request's body, which nobody has validated yet."""
    metadata = found["metadata"]
    references, generation = metadata.get("ownerReferences"), metadata.get("generation")
    owners = references if isinstance(references, list) else ()
    return ObjectVersion(
        found["kind"],
        str(metadata.get("namespace") or ""),
        str(metadata.get("name") or ""),
        str(metadata.get("uid") or ""),
        generation if isinstance(generation, int) else 0,
        tuple(str(each.get("uid")) for each in owners if isinstance(each, dict)),
    )
