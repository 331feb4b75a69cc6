"""``Finding``, the report of a bug that a fault search found, and a formatter of exceptions."""

from collections.abc import Iterable
from typing import Any

from attrs import asdict, field, frozen

from kube_actors._base.invariants import Violation


@frozen
class Finding:
    """A violated invariant, with what is needed to reproduce the run that violated it.

    ``property`` is the name of the invariant, ``replay`` the command that repeats the run, and
    ``details`` further lines, such as the shrunk schedule. A user accepts the finding by listing
    all its ``ids``; without any, it cannot be accepted. The other fields are those of a
    ``Violation``.
    """

    scenario: str
    seed: int
    property: str
    text: str
    step: int
    time_s: float
    # Not in the repr, because the digest of a Raft run includes the repr.
    object: str = field(default="", repr=False)
    faults: tuple[str, ...] = field(default=(), repr=False)
    replay: str = field(default="", repr=False)
    details: tuple[str, ...] = field(default=(), repr=False)
    ids: tuple[str, ...] = field(default=(), repr=False)

    @classmethod
    def of(
        cls,
        scenario: str,
        seed: int,
        found: Violation,
        replay: str = "",
        details: Iterable[str] = (),
        ids: Iterable[str] = (),
    ) -> "Finding":
        """Create a finding from a violation and the run in which it occurred."""
        return cls(
            scenario,
            seed,
            found.invariant,
            found.text,
            found.step,
            found.time_s,
            found.object,
            found.faults,
            replay,
            tuple(details),
            tuple(ids),
        )

    def lines(self) -> list[str]:
        """Return the finding as lines of text, which are unescaped and may be untrusted."""
        culprit = f" by {self.object}" if self.object else ""
        lines = [
            f"{self.property}: violated at {self.time_s:.3f} s{culprit}: {self.text}",
            f"active faults: {'; '.join(self.faults)}" if self.faults else "",
            *self.details,
            f"replay: {self.replay}" if self.replay else "",
            f"id: {', '.join(self.ids)}" if self.ids else "",
        ]
        return list(filter(None, lines))

    def to_data(self) -> dict[str, Any]:
        """Return the finding as JSON data."""
        lists = {name: list(getattr(self, name)) for name in ("faults", "details", "ids")}
        return asdict(self) | lists


def describe_exception(error: BaseException) -> str:
    """Describe an exception and the innermost frame of its traceback."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    location = ""
    if trace is not None:
        code = trace.tb_frame.f_code
        file = code.co_filename.rpartition("kube_actors/")[2]
        location = f" at {file}:{trace.tb_lineno} in {code.co_name}"
    return f"{type(error).__name__}: {error}{location}"
