"""The guest's file system: volumes at their mount paths, on the simulation's clock.

In a mount namespace, C code and subprocesses see the volumes too. Without one, Python's file
functions translate their paths. Either way the host learns what Python code writes and syncs, so
that a power cut can undo the rest.
"""

from .faults import check_data, damaged
from .replacement import install, mount

__all__ = ["check_data", "damaged", "install", "mount"]
