"""The deterministic run in which guest programs live."""

import ssl
import warnings
from collections.abc import Awaitable, Callable
from unittest import mock

from kube_actors.simulation.ambient import Ambient
from kube_actors.simulation.determinism import Nondeterminism


def epoch_of(seed: int) -> float:
    """Return a run's start as Unix time. It varies by seed, so no timestamp looks constant."""
    step_s = 90_061  # One day, hour, minute and second, so that each field varies.
    return 1_767_225_600.0 + seed % 100 * step_s


def host_guests(main: Callable[[], Awaitable[None]], seed: int) -> None:
    """Run ``main`` deterministically on virtual time, so that it can host guest programs.

    The first Nondeterminism is raised at the end, even if the guest caught it.
    """
    ambient = Ambient(seed, epoch_of(seed), hosting=True)
    with (
        # A killed guest closes nothing, which causes ResourceWarnings when it is collected.
        warnings.catch_warnings(action="ignore"),
        mock.patch("sys.unraisablehook", _no_op),
        # Guests do not use TLS, and loading the CA certificates would take a sixth of a run.
        mock.patch.multiple(
            ssl.SSLContext, load_default_certs=_no_op, load_verify_locations=_no_op
        ),
    ):
        ambient.run(main, tidy=True)
    if ambient.state.refusal:
        raise Nondeterminism(ambient.state.refusal)


def _no_op(*_: object, **__: object) -> None:
    pass
