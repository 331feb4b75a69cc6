"""The plugin leaves other suites alone, reads its markers, and follows pytest-asyncio's loops."""

import subprocess
import sys

import pytest

from tests.fork_server import preloaded_pytest
from tests.support.programs import INSTALL
from tests.testing.suites import outcome, run_suite

MARKED = """
import pytest

@pytest.mark.cluster(1, 2, listen=None)
def test_positional(cluster):
    assert len(cluster.items("nodes")) == 2

@pytest.mark.cluster(node=2)
def test_misspelt(cluster): ...

@pytest.mark.cluster(1, masters=1)
def test_twice(cluster): ...

@pytest.mark.trio
@pytest.mark.cluster(masters="process")
async def test_wrong_type(async_cluster): ...

@pytest.mark.cluster(nodes=2)
def test_too_late(session_cluster): ...

@pytest.mark.cluster("redis", shards=3)
def test_marker_of_another_project(): ...
"""


@pytest.mark.system
def test_marker_arguments_are_used_or_rejected(tmp_path):
    output = run_suite(tmp_path, {"test_it.py": MARKED}, "-p", "trio", command=preloaded_pytest())
    assert outcome(output) == "1 failed, 2 passed, 3 errors", output
    for problem in ("did you mean nodes?", "given twice", "not 'process'", "cannot change session"):
        assert problem in output


LABELLED = """
import pytest

@pytest.mark.cluster("smoke", nodes=2)
def test_label(cluster):
    assert len(cluster.items("nodes")) == 2
"""


@pytest.mark.system
def test_a_label_in_a_marker_is_an_error(tmp_path):
    output = run_suite(tmp_path, {"test_it.py": LABELLED}, command=preloaded_pytest())
    assert outcome(output) == "1 error", output
    assert "@pytest.mark.cluster: it takes no label such as 'smoke'" in output


UNRELATED = """
import os, sys

def test_it(kubeconfig):
    assert kubeconfig == "theirs" and "KUBECONFIG" not in os.environ
    assert not {"anyio", "attrs", "kube_actors.cluster"} & set(sys.modules)
"""


def test_another_plugins_fixture_wins_and_nothing_of_ours_is_loaded(tmp_path):
    plugin = "import pytest\n@pytest.fixture\ndef kubeconfig(): return 'theirs'"
    files = {"theirs.py": plugin, "test_it.py": UNRELATED}
    output = run_suite(tmp_path, files, "-W", "error", PYTEST_ADDOPTS="-p theirs")
    assert outcome(output) == "1 passed", output


def scoped_tests(keyword):
    scopes = [f"{keyword}={s!r}" for s in ("class", "module", "package", "session") if keyword]
    test = """
class Test{}:
    @pytest.mark.cluster(controllers=["-*"], scheduler=False, dns=False)
    @pytest.mark.asyncio({})
    async def test_it(self, async_cluster):
        await async_cluster.wait_for("node/node-1", "Ready")
"""
    text = "".join(test.format(*numbered) for numbered in enumerate(["", *scopes]))
    return {"__init__.py": "", "test_it.py": f"import pytest\n{text}"}


@pytest.mark.system
def test_async_cluster_runs_on_a_loop_of_any_scope(tmp_path):
    default = ("-o", "asyncio_default_test_loop_scope=module")
    output = run_suite(
        tmp_path, scoped_tests("loop_scope"), "-p", "asyncio", *default, command=preloaded_pytest()
    )
    assert outcome(output) == "5 passed", output


@pytest.mark.system
@pytest.mark.parametrize(
    ("pytest_version", "asyncio_version", "keyword"),
    [
        ("7.3.2", "0.18.3", ""),  # Earlier versions of pytest do not run on this Python.
        ("7.4.4", "0.21.2", ""),
        ("8.2.2", "0.23.8", "scope"),
        ("8.3.5", "0.24.0", "loop_scope"),
        ("8.4.2", "0.26.0", "loop_scope"),
    ],
)
def test_old_versions_of_pytest_and_its_plugin(tmp_path, pytest_version, asyncio_version, keyword):
    packages = (f"pytest=={pytest_version}", f"pytest-asyncio=={asyncio_version}")
    # ``python -m`` imports from the current directory first.
    subprocess.run([*INSTALL, sys.executable, "--target", tmp_path, *packages], check=True)
    (tmp_path / "suite").mkdir()
    tests = {**scoped_tests(keyword), "test_sync.py": "def test_it(kubeconfig): ..."}
    files = {f"suite/{name}": text for name, text in tests.items()}
    for mode in ("strict", "auto"):
        arguments = ("suite", "-v", "-p", "asyncio", "-p", "anyio", "-o", f"asyncio_mode={mode}")
        output = run_suite(tmp_path, files, *arguments, command=preloaded_pytest())
        assert f"pytest-{pytest_version}" in output
        assert f"asyncio-{asyncio_version}" in output
        assert outcome(output).startswith("6 passed" if keyword else "2 passed"), output
        assert "error" not in outcome(output), output
