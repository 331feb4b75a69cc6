"""Serves a volume to real programs through FUSE, with the journal that Python pods have.

The server is a process of its own, which imports only the standard library. It speaks the kernel's
protocol itself, because the libraries for Python do not fit. mfusepy uses libfuse's interface of
paths, where each hard link is a separate file: two links can both be locked exclusively, and
``mmap`` reads old data. pyfuse3 and llfuse use the interface of inodes, but have no wheels.
"""

from kube_actors.simulation.files.fuse.archive import FILES, OPERATIONS, VOLUME_BYTES_MAX
from kube_actors.simulation.files.fuse.channel import Channel, server_command

__all__ = ["FILES", "OPERATIONS", "VOLUME_BYTES_MAX", "Channel", "server_command"]
