"""A missing extra, or a trio or anyio whose private names have moved, gives one clear error."""

import os
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from kube_actors.simulation.private_hooks import TESTED

ROOT = Path(__file__).parent.parent
OPTIONAL = [
    "httpx",
    "time_machine",
    "gotpl",
    "jq",
    "matplotlib",
    "textual",
    "opentelemetry",
    "pyseccomp",
]

IMPORT_EVERYTHING = f"""
import importlib, pathlib, sys
sys.modules.update(dict.fromkeys({OPTIONAL}))
import kube_actors
root = pathlib.Path(kube_actors.__file__).parent
for path in sorted(root.rglob("__init__.py")):
    name = ".".join(path.parent.relative_to(root.parent).parts)
    try:
        package = importlib.import_module(name)
        for exported in getattr(package, "__all__", ()):
            getattr(__import__(name, fromlist=[exported]), exported)
    except ImportError as error:
        print(name, error)
"""


def python(*args, site=None):
    env = {**os.environ, **({"PYTHONPATH": str(site)} if site else {})}
    return subprocess.run(
        [sys.executable, *args], capture_output=True, text=True, env=env, timeout=300, check=False
    )


@pytest.mark.system
def test_a_package_that_needs_an_extra_names_it():
    done = python("-c", IMPORT_EVERYTHING)
    assert done.returncode == 0, done.stderr
    errors = dict(line.split(" ", 1) for line in done.stdout.splitlines())
    extras = {name: text.partition("'kube-actors[")[2][:-2] for name, text in errors.items()}
    assert extras["kube_actors.client.remote"] == "operators"
    offered = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    assert {
        name: errors[name]
        for name, extra in extras.items()
        if extra not in offered["optional-dependencies"]
    } == {}


@pytest.fixture
def moved(tmp_path):
    """A directory for PYTHONPATH with which trio and anyio have each lost a private name."""
    (tmp_path / "sitecustomize.py").write_text(
        "import trio.testing, anyio._backends._asyncio as backend\n"
        "del trio.testing.MockClock._autojump\n"
        "hidden = backend._threadpool\n"
        "del backend._threadpool\n"
        "import builtins\n"
        "builtins._threadpool = hidden  # anyio itself still finds it\n"
    )
    return tmp_path


@pytest.mark.system
@pytest.mark.parametrize(
    "command", ["run --seeds 0..3 --jobs 1 --scenario cluster", "replay 0 --scenario store"]
)
def test_moved_hooks_are_one_error_of_a_simulation_and_no_finding(moved, command):
    done = python("-m", "kube_actors", "sim", *command.split(), site=moved)
    assert done.returncode == 2, done.stdout + done.stderr
    (line,) = done.stderr.splitlines()
    assert line.startswith("error: virtual time does not work with ")
    assert "pip install" in line
    assert "crash" not in done.stdout


@pytest.mark.system
def test_moved_hooks_break_nothing_else(moved):
    program = """
import anyio
from kube_actors import Cluster
from kube_actors.simulation import backend_options
from kube_actors.selftest import find_scenario

async def main():
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        print(len((await cluster.client.list("nodes"))["items"]))

for backend in "asyncio", "trio":
    anyio.run(main, backend=backend)
    try:
        backend_options(backend)
    except ImportError as error:
        print(error.name)
print(find_scenario("raft-3").run(0).findings)
"""
    done = python("-c", program, site=moved)
    assert done.stdout.split() == ["1", "anyio", "1", "trio", "()"], done.stderr


def test_the_versions_that_the_error_recommends_are_those_that_are_tested():
    pins = (ROOT / ".ci" / "constraints.txt").read_text()
    assert [name for name, version in TESTED.items() if f"\n{name}=={version}." not in pins] == []
