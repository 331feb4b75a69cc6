"""The link model: the state of one direction of a network link. Pure.

Actors' messages, simulated packets, real pods' packets and the protocol simulator all follow it.
"""

from typing import Final, NamedTuple

import attrs

from kube_actors._base.frozen import frozen


class Stragglers(NamedTuple):
    """A share of the messages, of one kind or of all, that come late or come again later."""

    probability: float
    delay_s: float
    message: str
    duplicate: bool


def probability_of_either(first: float, second: float) -> float:
    """Return the probability that at least one of two independent events occurs."""
    return min(1.0, first + second - first * second)


def _check_probability(_: object, attribute: "attrs.Attribute[float]", value: float) -> None:
    if not 0 <= value <= 1:
        raise ValueError(f"{attribute.name} must be a probability from 0 to 1, not {value}")


@frozen
class LinkQuality:
    """Faults that a link applies to each envelope; probabilities are between 0 and 1.

    ``delay_s`` is (minimum, maximum) seconds. Delayed envelopes keep their order, as on a
    connection, except those selected by ``reorder``, which wait up to ``reorder_s`` longer.
    ``corrupt`` flips a bit; the checksum detects that, so the envelope is lost. A ``cut`` link
    loses everything, and a ``held`` one queues it. Only the protocol simulator knows the kinds of
    its messages, which ``snapshot_drop`` and ``stragglers`` need.
    """

    drop: float = attrs.field(default=0.0, validator=_check_probability)
    delay_s: tuple[float, float] = (0.0, 0.0)
    duplicate: float = attrs.field(default=0.0, validator=_check_probability)
    reorder: float = attrs.field(default=0.0, validator=_check_probability)
    corrupt: float = attrs.field(default=0.0, validator=_check_probability)
    reorder_s: float = 0.05
    cut: bool = False
    held: bool = False
    snapshot_drop: float = 0.0
    stragglers: tuple[Stragglers, ...] = ()

    def __attrs_post_init__(self) -> None:
        min_s, max_s = self.delay_s
        if not 0 <= min_s <= max_s:
            raise ValueError(f"delay_s must be (minimum, maximum) in seconds, not {self.delay_s}")

    @property
    def loss(self) -> float:
        """The probability that a message is dropped or corrupted."""
        return probability_of_either(self.drop, self.corrupt)

    def combined(self, other: "LinkQuality") -> "LinkQuality":
        """Combine this link fault with another one that applies to the same link.

        Their probabilities are treated as independent, and their delays are added.
        """
        if self is HEALTHY:
            return other
        return LinkQuality(
            probability_of_either(self.drop, other.drop),
            (self.delay_s[0] + other.delay_s[0], self.delay_s[1] + other.delay_s[1]),
            probability_of_either(self.duplicate, other.duplicate),
            probability_of_either(self.reorder, other.reorder),
            probability_of_either(self.corrupt, other.corrupt),
            max(self.reorder_s, other.reorder_s),
            self.cut or other.cut,
            self.held or other.held,
            probability_of_either(self.snapshot_drop, other.snapshot_drop),
            self.stragglers + other.stragglers,
        )


HEALTHY: Final = LinkQuality()
