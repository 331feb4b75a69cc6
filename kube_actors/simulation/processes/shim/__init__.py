"""The shim that puts another Python process on the simulation's time and network.

It runs in the guest's interpreter (Python 3.8 or later) under a private package name, so it imports
only the standard library and its own files, by relative imports. One thread runs at a time, and
only while the host waits. The host starts ``__main__.py`` by its path.
"""

from .builtin_types import replace_methods
from .file_locks import LOCK_FUNCTIONS, LockRequest
from .origins import IMPORT_VARIABLES, LIBRARIES, location

__all__ = [
    "IMPORT_VARIABLES",
    "LIBRARIES",
    "location",
    "LOCK_FUNCTIONS",
    "LockRequest",
    "replace_methods",
]
