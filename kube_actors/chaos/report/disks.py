"""Describes what faults did to files. Pure."""

from collections.abc import Iterator
from typing import Final

from kube_actors.chaos.record import Record
from kube_actors.chaos.report.phrases import counted
from kube_actors.faults import FileLoss
from kube_actors.serialization import printable

_LINES_MAX: Final = 3
_KINDS: Final = {
    "flipped bit": "a bit was flipped in byte {offset:,} of the file",
    "tail": "the file's last {size} were cut off, starting at byte {offset:,}",
    "write": "{size} of unsynced writes were lost from the file, starting at byte {offset:,}",
    "creation": "the file's unsynced creation was undone",
    "rename": "the file's unsynced rename was undone",
    "truncation": "the file's unsynced resize by {size}, from byte {offset:,}, was undone",
    "removal": "the file's unsynced removal was undone",
}
"""The kinds of file loss, ordered by how likely they are to explain a finding."""
_ASSUMPTIONS: Final = {
    "failed sync": "a failed fsync drops its data, and the next fsync succeeds without it",
    "reordered": "a file's unsynced pages reach the disk in any order",
    "zeros": "a file's new size can reach the disk before the appended data, which reads as zeros",
    "torn": "a power cut can store only the first sectors of a write",
    "renamed": "a rename can reach the disk before the file's unsynced data",
}
_UNSYNCED: Final = "a power cut can undo any change of a file or directory that was not synced"


def ranked_losses(record: Record) -> list[FileLoss]:
    """Return what a run's faults did to files: corruption first, then the largest lost writes.

    If the run has aimed at a point on the disk, the losses of its last fault come first. An earlier
    power cut only leads to the recovery in which that point lies.
    """
    losses = [(each.hit.begin_s, loss) for each in record.injections for loss in each.losses]
    losses.sort(key=lambda each: (list(_KINDS).index(each[1].kind), -each[1].length))
    if record.disk_activity:
        losses.sort(key=lambda each: -each[0])
    return [loss for _, loss in losses]


def describe_loss(loss: FileLoss) -> str:
    """Describe the data that a fault destroyed in a file, with the file's pod and byte range."""
    what = _KINDS[loss.kind].format(offset=loss.offset, size=counted(loss.length, "byte"))
    return f"{printable(loss.path)} of {loss.pod.rpartition('/')[2]}: {what}"


def loss_lines(losses: list[FileLoss], count: int = _LINES_MAX) -> Iterator[str]:
    """Yield a line for each of the first ``count`` changes that faults made to files.

    The last of these also says how many more changes there are. The assumptions follow.
    """
    for number, loss in enumerate(losses[:count], 1):
        rest = len(losses) - count if number == count else 0
        more = f" (and {counted(rest, 'more change')} of files)" if rest > 0 else ""
        yield f"file {describe_loss(loss)}{more}"
    yield from assumption_lines(losses)


def assumption_lines(losses: list[FileLoss]) -> list[str]:
    """Say what the losses of power cuts assume of Linux, for a reader who doubts a finding."""
    undone = [loss for loss in losses if loss.kind not in ("flipped bit", "tail")]
    lines = []
    for name, text in _ASSUMPTIONS.items():
        # The finding may rest on other files than these, so name them.
        if paths := list(dict.fromkeys(loss.path for loss in undone if loss.assumption == name)):
            more = f" and {counted(len(paths) - 1, 'more file')}" if len(paths) > 1 else ""
            lines.append(f"this assumes that {text}, for {printable(paths[0])}{more}")
    return lines or ([f"this assumes that {_UNSYNCED}"] if undone else [])
