"""The files of a simulated machine: volumes, their mounts, and what a power cut leaves of them.

A volume is a real directory, so the kernel decides how file functions behave. Its journal can undo
what a guest's Python code has not synced. Whatever else writes to it is durable at once.
``fuse`` serves a directory with the same journal to real programs.
"""

from kube_actors.simulation.files.damage import damage_file, used_bytes
from kube_actors.simulation.files.dirty_file import Undone
from kube_actors.simulation.files.faults import FileEffect, FileFaults, Operation
from kube_actors.simulation.files.file_system import FileSystem, Mount
from kube_actors.simulation.files.host_view import PLACEHOLDER, HostView
from kube_actors.simulation.files.mapping import Files
from kube_actors.simulation.files.names import kinds_of, name_pattern
from kube_actors.simulation.files.sources import copy_sources
from kube_actors.simulation.files.survivors import SURVIVORS
from kube_actors.simulation.files.volume import Volume, set_mtime

__all__ = [
    "FileEffect",
    "FileFaults",
    "FileSystem",
    "Files",
    "HostView",
    "Mount",
    "Operation",
    "PLACEHOLDER",
    "SURVIVORS",
    "Undone",
    "Volume",
    "copy_sources",
    "damage_file",
    "kinds_of",
    "name_pattern",
    "set_mtime",
    "used_bytes",
]
