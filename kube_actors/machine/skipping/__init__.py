"""Skipped time: real processes run on the machine's clock while they work, and jump while all wait.

``vdso`` shifts the clocks of another process. ``tracer`` stops each Go program that a command
executes, so that this happens before its first instruction. ``tree`` reads from /proc until when
the command's processes wait, and ``loop`` moves their clocks and its own to that moment together.
"""

from kube_actors.machine.skipping.loop import SkippingLoop, real_time_only, skipped_s
from kube_actors.machine.skipping.support import skipping_obstacle
from kube_actors.machine.skipping.tracer import is_go_program
from kube_actors.machine.skipping.tree import ProcessTree, traced
from kube_actors.machine.skipping.vdso import (
    WALL_CLOCKS,
    ShiftedClocks,
    can_shift_now,
    shifting_obstacle,
)

__all__ = [
    "WALL_CLOCKS",
    "ProcessTree",
    "ShiftedClocks",
    "SkippingLoop",
    "can_shift_now",
    "is_go_program",
    "real_time_only",
    "shifting_obstacle",
    "skipped_s",
    "skipping_obstacle",
    "traced",
]
