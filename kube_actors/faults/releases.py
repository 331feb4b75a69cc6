"""Faults that only ``chaos run`` injects, because they need a chart or manifests."""

from typing import Final

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.faults.catalogue import Fault, about, register

_RELEASE: Final = ("release",)


@register("upgrade", "operation", _RELEASE, lasting=False)
@frozen
class Upgrade(Fault):
    """Upgrade the application from the version of `--upgrade-from`, or a chart to itself."""

    crash: str = field(
        default="", metadata=about("Crash the first new pod whose name begins with this text.")
    )
    after_s: float = field(
        default=0.0, metadata=about("For how long that pod runs before its crash.", 0, 1e9)
    )


@register("rollback", "operation", _RELEASE, lasting=False)
@frozen
class Rollback(Fault):
    """Return to the version of `--upgrade-from`. It follows an upgrade, and cannot be chosen."""
