"""What a fault took away from the files of a pod."""

from typing import Literal

from kube_actors._base.frozen import frozen

LossKind = Literal["write", "truncation", "creation", "removal", "rename", "flipped bit", "tail"]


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
    """

    pod: str
    path: str
    kind: LossKind
    offset: int = 0
    length: int = 0
