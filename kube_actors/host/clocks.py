"""The machine's clocks, unaffected by libraries that patch or freeze ``time`` for tests."""

import ctypes
import os
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from importlib.machinery import BuiltinImporter
from importlib.util import module_from_spec
from typing import Any


def _fresh_time_module() -> Any:
    """Return a new instance of the ``time`` module, since tests may have patched the usual one."""
    if (spec := BuiltinImporter.find_spec("time")) is None:
        return time
    module = module_from_spec(spec)
    BuiltinImporter.exec_module(module)
    return module


real_monotonic: Callable[[], float] = _fresh_time_module().monotonic
"""``time.monotonic``, whatever freezegun or a mock has put in its place."""


def real_time() -> float:
    """Return the true Unix time, as C libraries such as OpenSSL see it, to about a second.

    The time-machine library patches every clock function of the interpreter, so this asks the C
    library. Failing that, it reads the modification time of a new temporary file. Raises OSError.
    """
    # Windows cannot open the C library in this way.
    with suppress(TypeError, AttributeError, OSError):
        read_time = ctypes.CDLL(None).time
        read_time.restype = ctypes.c_long
        return float(read_time(None))
    with tempfile.NamedTemporaryFile() as file:
        return os.fstat(file.fileno()).st_mtime
