"""Lists the anomalies that were tolerated in runs, and checks that a pass means something. Pure."""

from collections.abc import Iterator, Sequence
from enum import Enum, auto
from fnmatch import fnmatchcase

from kube_actors.campaign import Exempted
from kube_actors.campaign.redaction import truncated
from kube_actors.operators.judge.bookkeeping import incomparable_results
from kube_actors.operators.judge.comparison import Mask, exempted_differences, is_checked
from kube_actors.operators.judge.exemptions import (
    BOOKKEEPING,
    BY_DESIGN,
    IGNORED,
    ISSUED,
    NOT_SECRET,
    OPAQUE_FILE,
    REPORTED,
    RESTARTED,
    VARIES,
)
from kube_actors.operators.judge.goal import is_blocked
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.losses import loss
from kube_actors.operators.judge.runs import RETAINED
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import Exited, Key
from kube_actors.operators.record.record import VOLUME_FILES, OperatorRecord, written

_REASON_MAX = 60


def exempted_in(record: JudgedRecord, mask: Mask) -> Iterator[Exempted]:
    """Yield a report entry for each tolerated exit, logged Secret value or leftover object."""
    if "alive" not in record.symptoms:
        exits = (remark for remark in record.remarks if isinstance(remark, Exited))
        yield from (Exempted(RESTARTED, truncated(each.reason, _REASON_MAX)) for each in exits)
    yield from (Exempted(NOT_SECRET, str(value)) for value in record.logged_names)
    left = [key for key in record.remaining if key.resource not in record.leaks]
    aliases = mask.names.aliases(record.objects, left) if left else {}
    for alias in aliases.values():
        is_intended = alias in mask.standing or alias.resource in RETAINED
        yield Exempted(BY_DESIGN if is_intended else REPORTED, str(alias))


def exempted_against(
    record: JudgedRecord, fault_free: OperatorRecord, mask: Mask, test: OperatorTest
) -> Iterator[Exempted]:
    """Yield a report entry for each tolerated difference between a run and the fault-free run."""
    yield from exempted_in(record, mask)
    resources = written(record) | written(fault_free)
    yield from exempted_differences(mask, record, fault_free, resources)
    differences = mask.between(record, fault_free, resources)
    for key, path, *_ in incomparable_results(record, fault_free, differences):
        yield Exempted(BOOKKEEPING, f"{key} {path}")
    yield from _exempted_files(record, fault_free, test.ignored_files)
    steps = len(test.steps)
    lost = loss(record, fault_free, steps) if test.operator.real_time else None
    if lost and not loss(record, fault_free, steps, real_time=True):
        yield Exempted(ISSUED, str(lost.key))


def _exempted_files(
    record: OperatorRecord, other: OperatorRecord, ignored: Sequence[str]
) -> Iterator[Exempted]:
    """Yield a report entry for each volume file whose bytes differ between two runs harmlessly.

    Either the user ignores the file, or the summaries by which it is compared are equal.
    """
    for path in sorted({path for path, _ in record.files.items() ^ other.files.items()}):
        key = Key("", VOLUME_FILES, "", path)
        summary, other_summary = (run.end.get(key, {}).get("content") for run in (record, other))
        if any(fnmatchcase(path, pattern) for pattern in ignored):
            yield Exempted(IGNORED, str(key))
        elif summary == other_summary:
            is_text = summary is not None and summary.startswith("#")
            yield Exempted(ISSUED if is_text else OPAQUE_FILE, str(key))


def exempted_as_late(
    record: OperatorRecord, fault_free: OperatorRecord, mask: Mask
) -> Iterator[Exempted]:
    """Exempt from findings a run's differences from the fault-free run.

    This is for a run that ends in the same state as a fault-free run that waited longer.
    """
    return (Exempted(VARIES, f"{key} {path}") for key, path, *_ in mask.compare(record, fault_free))


def exempted_by_mask(mask: Mask, fault_free: OperatorRecord) -> Iterator[Exempted]:
    """Yield a report entry for each field and name that is masked for varying without faults."""
    yield from (Exempted(VARIES, field) for field in mask.learned - mask.reported)
    compared = written(fault_free)
    for resource, pattern in mask.names.patterns:
        if resource in compared:
            yield Exempted(ISSUED, f"{resource} {pattern}")


def hides_all_work(mask: Mask, fault_free: OperatorRecord, steps: int) -> bool:
    """Check whether the mask hides every change that the operator made in the test's steps."""
    moments = [moment for moment in fault_free.moments if 0 < moment.step <= steps]
    changes = [work.change for work in real_work(moments)]
    objects = fault_free.objects
    is_left = (change is None or is_checked(mask, change, objects) for change in changes)
    return bool(changes) and not any(is_left)


class Gap(Enum):
    """A reason why a search without findings does not count as a pass."""

    NO_FAULT = auto()
    NO_SCENARIO = auto()
    NOTHING_COMPARED = auto()
    OUT_OF_TIME = auto()
    NO_INPUT = auto()
    NO_MAIN_JOB = auto()
    NO_UPDATE_COMPARED = auto()
    CUT_SHORT = auto()
    OVER_BUDGET = auto()


def find_gap(
    test: OperatorTest,
    fault_free: OperatorRecord,
    mask: Mask,
    *,
    wanted_faults: bool,
    injected: int,
    timed_out: bool = False,
) -> Gap | None:
    """Return why a search without findings proves nothing, such as no injected fault; or None."""
    if wanted_faults and not injected:
        return Gap.OUT_OF_TIME if timed_out else Gap.NO_FAULT
    if test.expect:
        return None
    if "goal" not in test.without and test.steps and is_blocked(fault_free, len(test.steps)):
        return Gap.NO_MAIN_JOB
    if test.always or "final-state" in test.without:
        return None
    if (injected or "goal" not in test.without) and not (test.steps or written(fault_free)):
        return Gap.NO_INPUT
    if injected and hides_all_work(mask, fault_free, len(test.steps)):
        return Gap.NOTHING_COMPARED
    return None
