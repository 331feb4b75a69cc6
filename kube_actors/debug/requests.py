"""What people ask of a running cluster by its debug door.

Read and written strictly: a field that nobody knows, one that is missing and one of another type
are refused in one line, and nothing was done.
"""

from typing import Any, Final, Literal

from attrs import Attribute, field, frozen

from kube_actors.serialization import Boundary, Malformed

REQUESTS: Final = Boundary(camel=True)

REQUEST_BYTES_MAX = 65536
NUMBER_MAX = 2**64 - 1


def _number(_: object, attribute: "Attribute[Any]", value: int) -> None:
    if not 0 <= value <= NUMBER_MAX:
        raise Malformed(attribute.name, f"{value} is no number of a member: it has 64 bits")


@frozen
class Nothing:
    """A question without particulars."""


@frozen
class AddedMember:
    """``name`` is that of the process's certificate; ``peer_urls`` are words for people."""

    name: str
    peer_urls: tuple[str, ...] = ()


@frozen
class AskedMember:
    """A member by its number."""

    member: int = field(validator=_number)


@frozen
class UpdatedMember:
    """What a member is known by from now on; what is empty stays."""

    member: int = field(validator=_number)
    name: str = ""
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()


@frozen
class DisarmedAlarm:
    """Which alarm is taken back, at every member."""

    kind: Literal["nospace", "corrupt"] = "nospace"


@frozen
class RebuiltStore:
    """The master whose store is rebuilt, by its place."""

    master: int = field(validator=_number)


@frozen
class ChaosVerb:
    """A verb of ``Faults`` and its targets; one target may be several names with commas."""

    verb: str
    targets: tuple[str, ...] = ()
