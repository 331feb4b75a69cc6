"""What a fault took away from the files of a pod."""

from typing import Literal

from attrs import field

from kube_actors._base.frozen import frozen

LossKind = Literal["write", "truncation", "creation", "removal", "rename", "flipped bit", "tail"]
LossAssumption = Literal["", "torn", "reordered", "zeros", "renamed", "failed sync"]


@frozen
class FileLoss:
    """A change of a file that a power cut undid, or damage that ``disk-corrupt`` did.

    Attributes:
        pod: The pod's target name, ``pod/NAMESPACE/NAME``.
        path: The file's path in the pod's container.
        kind: A power cut undoes a "write", "truncation", "creation", "removal" or "rename".
            A truncation may also have made the file longer.
            ``disk-corrupt`` leaves a "flipped bit", or cuts off a file's "tail".
        offset: The first byte that is affected; 0 for a removal and a rename.
        length: The number of bytes from ``offset`` to the last byte that is affected.
        assumption: What a lost write assumes of Linux, beyond that unsynced changes can be lost.
            "torn": only the first sectors of a write were stored. "reordered": a later page was
            stored, and an earlier one was not. "zeros": the size after an append was stored without
            the data. "renamed": the file's rename was stored before its data. "failed sync": the
            pages were dropped when an ``fsync`` failed. Comparisons ignore this attribute.
    """

    pod: str
    path: str
    kind: LossKind
    offset: int = 0
    length: int = 0
    assumption: LossAssumption = field(default="", eq=False)
