"""An installation that has only bytecode works, its helper programs included."""

import marshal
import os
import shutil
import subprocess
import sys
from importlib.machinery import SourceFileLoader
from importlib.util import MAGIC_NUMBER
from pathlib import Path

import pytest

pytestmark = pytest.mark.system

ROOT = Path(__file__).parents[2]
READ_LOG = """
import anyio, kube_actors
from kube_actors.operators.runners.namespaces import _SCRIPT

assert kube_actors.__file__.endswith(".pyc")
assert _SCRIPT.exists()

async def main():
    async with kube_actors.connect() as client:
        await client.wait_for("deployment/web", "condition=Available", timeout_s=120)
        pod = (await client.items("pods", "default"))[0]
        print(await client.pod(pod["metadata"]["name"]).logs())

anyio.run(main)
"""


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    def copy_compiled(source: str, target: str) -> None:
        if source.endswith(".py"):
            code = SourceFileLoader("module", source).get_code("module")  # From the cache, if any.
            Path(f"{target}c").write_bytes(MAGIC_NUMBER + bytes(12) + marshal.dumps(code))
        else:
            shutil.copy(source, target)

    site = tmp_path_factory.mktemp("site")
    caches = shutil.ignore_patterns("__pycache__")
    for source, target in (("kube_actors", "kube_actors"), ("examples", "kube_actors/_examples")):
        shutil.copytree(ROOT / source, site / target, ignore=caches, copy_function=copy_compiled)
    return site


def cli(site: Path, line: str, *more: str, code: int = 0) -> str:
    command = [sys.executable, "-m", "kube_actors", *line.split(), *more]
    env = {**os.environ, "PYTHONPATH": str(site)}
    done = subprocess.run(command, cwd=site, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_run_starts_real_pods_from_a_bytecode_only_install(site: Path) -> None:
    cli(site, "examples web")
    output = cli(site, "run --isolation auto -f examples/web --", sys.executable, "-c", READ_LOG)
    assert "listening on" in output
    assert "can't open file" not in output  # A helper that is missing may only cause a fallback.


def test_a_python_operator_starts_from_a_bytecode_only_install(site: Path) -> None:
    (site / "exits.py").write_text("raise SystemExit('the operator ran')")
    (site / "step.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}")
    line = "test --python exits.py --step step.yaml --runs 0 --schedules 1 --jobs 1 --settle 5"
    assert "the operator ran" in cli(site, line, code=2)


def test_copying_an_example_from_a_bytecode_only_install_fails_with_an_explanation(
    site: Path,
) -> None:
    assert "lacks the sources" in cli(site, "examples operators", code=1)
