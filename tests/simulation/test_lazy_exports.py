"""The simulation package imports each exported name on first use."""

import subprocess
import sys

import pytest

from kube_actors import simulation


@pytest.mark.parametrize("name", simulation.__all__)
def test_every_exported_name_resolves(name: str) -> None:
    assert getattr(simulation, name) is not None


def test_unknown_name_raises_attribute_error() -> None:
    with pytest.raises(AttributeError, match="no attribute 'Weather'"):
        simulation.Weather  # type: ignore[attr-defined]  # noqa: B018


def test_importing_the_package_loads_no_submodule() -> None:
    program = (
        "import sys, kube_actors.simulation\n"
        "print(*(name for name in sys.modules if name.startswith('kube_actors.')))"
    )
    process = subprocess.run(
        [sys.executable, "-c", program], check=True, capture_output=True, text=True
    )
    assert process.stdout.split() == [
        "kube_actors._base",
        "kube_actors._base.compat_finder",
        "kube_actors.simulation",
    ]
