"""The questions that a run asks while it goes on, to know when it may end. Pure."""

from collections import Counter
from collections.abc import Collection

from attrs import frozen

from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.goal import forbidden_at_start
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record import (
    Change,
    Key,
    Record,
    State,
    is_successful_write,
    is_write,
    key_of,
    written,
)


@frozen
class Expectations:
    """Answers a run's questions by comparing it with ``fault_free``, if any, under ``mask``."""

    fault_free: Record | None
    mask: Mask

    @classmethod
    def of(
        cls, test: OperatorTest, fault_free: Record | None = None, mask: Mask | None = None
    ) -> "Expectations":
        """Return those of a test. By default only the fields that it ignores are masked."""
        return cls(fault_free, mask or Mask(test.ignore, given=test.given))

    def matters(self, change: Change) -> bool:
        """Check whether a change alters anything that is compared."""
        return self.mask.matters(change)

    def may_remain(self, key: Key, state: State) -> bool:
        """Check whether an object outlives the user's objects without faults too."""
        return self.mask.may_remain(key, state)

    def difference(self, record: Record) -> str:
        """Describe how the end of a run differs from that of ``fault_free``."""
        if self.fault_free is None:
            return ""
        resources = written(record) | written(self.fault_free)
        return next(map(str, self.mask.between(record, self.fault_free, resources)), "")

    def expecting(self, record: Record) -> "Expectations":
        """Return the expectations for which ``record`` is the fault-free run."""
        return Expectations(record, self.mask.learn_volatile([record]))

    def loss(self, record: Record, test: OperatorTest) -> str:
        """Describe an object that the operator deleted more often than without faults."""
        if self.fault_free is None:
            return ""
        return loss(record, self.fault_free, len(test.steps), real_time=test.operator.real_time)

    def lack_of_progress(self, record: Record, changed: Collection[str]) -> str:
        """Describe why the operator cannot do its work: it would then survive every fault.

        One that only reads the ``changed`` resources may work elsewhere, and gets a warning.
        """
        optional = forbidden_at_start(record)
        for line in record.lines:
            if (
                line.code == 403
                and line.about not in optional
                and (is_write(line) or not record.wrote)
            ):
                return f"`{line.about}` is forbidden to it"
        if record.wrote or any(line.resource in changed for line in record.lines):
            return ""
        return "it writes nothing, and never reads what the steps change: see its log in the report"


def loss(record: Record, fault_free: Record, steps: int, *, real_time: bool = False) -> str:
    """Name an object that the operator deleted and recreated more often than without faults.

    In ``real_time``, forks of one cluster generate the same names, but for different objects.
    """
    allowed = Counter(
        event.key
        for _, step, event in fault_free.moments
        if isinstance(event, Change) and event.after is None and step <= steps
    )
    deletions = Counter(change.key for change in record.changes if change.after is None)
    writes = filter(is_successful_write, record.lines)
    delete_requests = Counter(key_of(line) for line in writes if line.verb == "delete")
    for key, times in (deletions & delete_requests).items():
        if times > allowed[key] and key in fault_free.end:
            if real_time and "generateName" in fault_free.end[key]["metadata"]:
                continue
            return f"{key} was deleted {times} times, not {allowed[key]}: what it held is lost"
    return ""
