"""The deterministic run in which guest programs live."""

import ssl
import warnings
from collections.abc import Awaitable, Callable
from unittest import mock

from kube_actors.simulation.ambient import Ambient
from kube_actors.simulation.determinism import Nondeterminism


def epoch_of(seed: int) -> float:
    """Return a run's start as Unix time. It varies by seed, so no timestamp looks constant."""
    return 1_767_225_600.0 + seed % 100 * 90_061


def host_guests(main: Callable[[], Awaitable[None]], seed: int) -> None:
    """Run ``main`` deterministically on virtual time, so that it can host guest programs.

    The first Nondeterminism is raised at the end, even if the guest caught it.
    """
    ambient = Ambient(seed, epoch_of(seed), hosting=True)
    with (
        # What is killed closes nothing, and would say so when it is collected.
        warnings.catch_warnings(action="ignore"),
        mock.patch("sys.unraisablehook", _nothing),
        # Nothing here speaks TLS, and to read the machine's authorities would be a sixth of a run.
        mock.patch.multiple(
            ssl.SSLContext, load_default_certs=_nothing, load_verify_locations=_nothing
        ),
    ):
        ambient.run(main, tidy=True)
    if ambient.state.refusal:
        raise Nondeterminism(ambient.state.refusal)


def _nothing(*_: object, **__: object) -> None:
    pass
