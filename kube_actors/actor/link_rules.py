"""Network fault injection rules: which links between addresses are cut, held or faulty.

Pure. A rule names two groups of address prefixes. The latest matching rule wins, so cutting three
links and then repairing one works as expected. A new rule for the same groups replaces the old one.
"""

from typing import Generic, TypeVar

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor.address import covering

Group = tuple[str, ...]
T = TypeVar("T")


def _check_probability(_: object, attribute: "attrs.Attribute[float]", value: float) -> None:
    if not 0 <= value <= 1:
        raise ValueError(f"{attribute.name} must be a probability from 0 to 1, not {value}")


@frozen
class Fault:
    """Faults that a link applies to each envelope; probabilities are between 0 and 1.

    ``delay_s`` is (minimum, maximum) seconds. Delayed envelopes keep their order, as on a
    connection, except those selected by ``reorder``, which wait up to ``reorder_s`` longer.
    ``corrupt`` flips a bit; the checksum detects that, so the envelope is lost.
    """

    drop: float = attrs.field(default=0.0, validator=_check_probability)
    delay_s: tuple[float, float] = (0.0, 0.0)
    duplicate: float = attrs.field(default=0.0, validator=_check_probability)
    reorder: float = attrs.field(default=0.0, validator=_check_probability)
    corrupt: float = attrs.field(default=0.0, validator=_check_probability)
    reorder_s: float = 0.05

    def __attrs_post_init__(self) -> None:
        min_s, max_s = self.delay_s
        if not 0 <= min_s <= max_s:
            raise ValueError(f"delay_s must be (minimum, maximum) in seconds, not {self.delay_s}")

    def combined(self, other: "Fault") -> "Fault":
        """Combine this link fault with another one that applies to the same link.

        Their probabilities are treated as independent, and their delays are added.
        """

        def either(first: float, second: float) -> float:
            return min(1.0, first + second - first * second)

        return Fault(
            either(self.drop, other.drop),
            (self.delay_s[0] + other.delay_s[0], self.delay_s[1] + other.delay_s[1]),
            either(self.duplicate, other.duplicate),
            either(self.reorder, other.reorder),
            either(self.corrupt, other.corrupt),
            max(self.reorder_s, other.reorder_s),
        )


NO_FAULT = Fault()


class Rules(Generic[T]):
    """A table that says which value, such as a fault, applies to each network link.

    Each rule matches a group of senders and a group of receivers, given as address prefixes.
    """

    def __init__(self, default: T) -> None:
        self._default = default
        self._rules: dict[tuple[frozenset[str], frozenset[str] | None], T] = {}

    def put(self, sources: Group, targets: Group | None, verdict: T) -> None:
        """Set the value for the links from ``sources`` to ``targets``.

        If ``targets`` is None, the rule covers all links into and out of the group ``sources``.
        """
        key = (frozenset(sources), None if targets is None else frozenset(targets))
        self._rules.pop(key, None)
        self._rules[key] = verdict
        if all(verdict == self._default for verdict in self._rules.values()):
            self._rules.clear()

    def verdict(self, source: str, target: str) -> T:
        """Return the value of the latest matching rule, or the default."""
        if not self._rules:
            return self._default
        source_prefixes, target_prefixes = covering(source), covering(target)
        for (sources, targets), verdict in reversed(self._rules.items()):
            source_is_outside = sources.isdisjoint(source_prefixes)
            if targets is None:
                if source_is_outside != sources.isdisjoint(target_prefixes):
                    return verdict
            elif not source_is_outside and not targets.isdisjoint(target_prefixes):
                return verdict
        return self._default

    def clear(self) -> None:
        """Remove all rules, so that every link has the default value again."""
        self._rules.clear()

    def __len__(self) -> int:
        return len(self._rules)
