"""The deterministic run in which guest programs live."""

import ssl
import sys
import warnings
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from threading import get_ident

from kube_actors.simulation.determinism import Nondeterminism, replaced
from kube_actors.simulation.in_process.environment import Ambient


def epoch_of(seed: int, date_s: float | None = None) -> float:
    """Return a run's start as Unix time: in the first half hour of 2026, or soon after ``date_s``.

    The minute and the second vary by seed, so that no timestamp looks constant. The date and the
    hour do not, since a program may follow the calendar, and runs of different seeds are compared.
    """
    if date_s is not None:
        return date_s + seed * 61 % 120
    return 1_767_225_600.0 + seed * 61 % 1800


def host_guests(
    main: Callable[[], Awaitable[None]], seed: int, date_s: float | None = None
) -> None:
    """Run ``main`` deterministically on virtual time, so that it can host guest programs.

    The first Nondeterminism is raised at the end, even if the guest caught it.
    """
    ambient = Ambient(seed, epoch_of(seed, date_s), hosting=True)
    with (
        # A killed guest closes nothing, which causes ResourceWarnings when it is collected.
        warnings.catch_warnings(action="ignore"),
        _skipped_in_this_thread(sys, "unraisablehook"),
        # Guests do not use TLS, and loading the CA certificates would take a sixth of a run.
        _skipped_in_this_thread(ssl.SSLContext, "load_default_certs"),
        _skipped_in_this_thread(ssl.SSLContext, "load_verify_locations"),
    ):
        ambient.run(main, tidy=True)
    if ambient.state.refusal:
        raise Nondeterminism(ambient.state.refusal)


def _skipped_in_this_thread(owner: object, name: str) -> AbstractContextManager[None]:
    real, thread_id = getattr(owner, name), get_ident()

    def call(*args: object, **kwargs: object) -> None:
        if get_ident() != thread_id:
            real(*args, **kwargs)

    return replaced(owner, name, call)
