"""Request types of the debug API.

Decoding is strict: an unknown, missing or mistyped field is rejected with a one-line error, and the
request has no effect.
"""

from typing import Any, Final, Literal

from attrs import Attribute, field

from kube_actors._base.frozen import frozen
from kube_actors.serialization import Malformed, StrictConverter

REQUESTS: Final = StrictConverter(camel=True, units=True)

REQUEST_BYTES_MAX = 65536
NUMBER_MAX = 2**64 - 1


def _number(_: object, attribute: "Attribute[Any]", value: int) -> None:
    if not 0 <= value <= NUMBER_MAX:
        raise Malformed(
            attribute.name, f"{value} is not a valid member number: it must fit in 64 bits"
        )


@frozen
class Nothing:
    """A request without parameters."""


@frozen
class AddedMember:
    """A request to add a member to the store's Raft group.

    ``name`` must match the new member's certificate; ``peer_urls`` are informational.
    """

    name: str
    peer_urls: tuple[str, ...] = ()


@frozen
class AskedMember:
    """A request that targets one member of the store's Raft group, identified by its number."""

    member: int = field(validator=_number)


@frozen
class UpdatedMember:
    """A request to change a store member's name or URLs; empty fields stay unchanged."""

    member: int = field(validator=_number)
    name: str = ""
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()


@frozen
class DisarmedAlarm:
    """A request to clear a store alarm (NOSPACE or CORRUPT), like ``etcdctl alarm disarm``."""

    kind: Literal["nospace", "corrupt"] = "nospace"


@frozen
class RebuiltStore:
    """A request to discard one master's store data and replicate it again from the others."""

    master: int = field(validator=_number)


@frozen
class FaultChange:
    """A request to inject a fault into the running cluster, or to heal the faults in ``heal``.

    ``inject`` describes one of the faults that ``kube-actors chaos list`` shows, in the form that
    ``kube_actors.faults.fault_from_data`` reads. It is healed after ``for_s`` seconds, if given.
    ``heal`` holds fault ids.
    """

    inject: dict[str, Any] | None = None
    for_s: float | None = None
    heal: tuple[int, ...] = ()


@frozen
class ChaosVerb:
    """A request to inject or heal a fault: an action such as "kill", and its targets.

    One target may list several comma-separated names.
    """

    verb: str
    targets: tuple[str, ...] = ()
