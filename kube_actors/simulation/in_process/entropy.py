"""The sources of randomness, drawn from the run's seed."""

import _random
import os
import random
import ssl
import sys
import uuid
from functools import partial
from importlib import import_module
from threading import get_ident
from typing import Any, Final

from kube_actors.simulation.determinism import OUTSIDE_RANDOM
from kube_actors.simulation.in_process.interception import (
    RUNS,
    TOOLS,
    Function,
    Interceptions,
    importing,
)
from kube_actors.simulation.in_process.state import Run

_MODULE_GENERATOR: Final = vars(random)["_inst"]
_UUID_NODE: Final = 0x020000000001
# Python reseeds ``random`` after a fork, and the copy of a run must draw what the run would.
_REAL_SEEDS: Final = (*TOOLS, "kube_actors.cluster.host_loop")


def _urandom(run: Run, _: object, size: int, flags: int = 0) -> bytes:
    # Only the first run of a process imports a module, which must not shift its other draws.
    module = importing()
    if module not in run.entropy:
        run.entropy[module] = random.Random(f"{run.seed}/import/{module}")
    return run.entropy[module].randbytes(size)


def _seed(run: Run, real: Function, generator: Any, value: Any = None) -> None:
    real(generator, int.from_bytes(_urandom(run, real, 32)) if value is None else value)


def _isolated(method: Function) -> Function:
    """Wrap a method of generators, so that other threads have their own state of ``random``."""

    def dispatch(generator: Any, *args: Any) -> Any:
        is_outside = generator is _MODULE_GENERATOR and get_ident() not in RUNS
        if is_outside and "random" in vars(generator):  # A reference may outlive the run.
            generator = OUTSIDE_RANDOM
        return method(generator, *args)

    return dispatch


def install(patches: Interceptions, seed: int) -> None:
    """Intercept what ``random``, ``secrets``, ``uuid`` and NumPy draw from."""
    for owner, name in ((os, "urandom"), (os, "getrandom"), (ssl, "RAND_bytes")):
        patches.intercept(owner, name, _urandom, TOOLS)
    patches.intercept(_random.Random, "seed", _seed, _REAL_SEEDS)
    for name in ("seed", "getstate", "setstate"):
        patches.replace(_random.Random, name, _isolated(getattr(_random.Random, name)))
    for name in ("random", "getrandbits"):
        draw = partial(_isolated(getattr(_random.Random, name)), _MODULE_GENERATOR)
        patches.replace(_MODULE_GENERATOR, name, draw)
        patches.rewrite(vars(random)[name], lambda _, draw=draw: draw)  # type: ignore[misc]
    # Otherwise uuid1 reads the clock in C, and counts on from its last result.
    timestamp_names = [name for name in vars(uuid) if name.startswith("_last_timestamp")]
    for name in ("_generate_time_safe", *timestamp_names):
        patches.replace(uuid, name, None)
    patches.intercept(uuid, "getnode", lambda *_: _UUID_NODE, ())
    if sys.modules.get("numpy"):
        numpy_random = import_module("numpy.random")
        patches.callback(numpy_random.set_state, numpy_random.get_state())
        numpy_random.seed(seed % 2**32)
