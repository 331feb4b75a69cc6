"""Serves a volume to real programs through FUSE, with the journal that Python pods have.

The server is a process of its own, which imports only the standard library. It speaks the kernel's
protocol itself, because the libraries for Python do not fit. Those on libfuse's interface of paths
make two files of one with hard links, so that both can be locked and ``mmap`` reads old data. Those
on its interface of inodes have no wheels, and need a compiler.
"""

from kube_actors.simulation.files.fuse.channel import Channel, server_command

__all__ = ["Channel", "server_command"]
