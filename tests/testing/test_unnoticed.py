"""A suite that does not use the plugin gives the same output with it as without it."""

import re
import sys

import pytest

from tests.fork_server import preloaded_python
from tests.testing.suites import outcome, run_suite

FIXTURES = {
    "base.py": """
        import pytest

        @pytest.fixture
        def cluster(): return []

        @pytest.fixture(name="kube_actors_test")
        def under_another_name(): return "theirs"

        @pytest.fixture
        def _clusters(): return "theirs"

        class AnObject:
            @pytest.fixture
            def kubeconfig(self): return "theirs"

        def pytest_addoption(pluginmanager):
            pluginmanager.register(AnObject(), "an_object")
    """,
    "seeded.py": """
        import pytest

        @pytest.fixture
        def cluster(cluster): return [*cluster, "seed"]
    """,
    "conftest.py": "pytest_plugins = ['seeded']",
    "test_it.py": """
        def test_it(cluster, kube_actors_test, kubeconfig, _clusters):
            assert [cluster, kube_actors_test, kubeconfig, _clusters] == [["seed"], *["theirs"] * 3]
    """,
}
OPTIONS = {
    "base.py": """
        def pytest_addoption(parser):
            parser.addini("cluster_scope", "theirs", default="region")
    """,
    "test_it.py": """
        def test_it(pytestconfig):
            assert pytestconfig.getini("cluster_scope") == "region"
    """,
}
MARKERS = {
    "base.py": "",
    "pytest.ini": "[pytest]\nmarkers =\n cluster\n virtual_time(speed): a fake clock",
    "test_it.py": """
        import pytest

        @pytest.mark.cluster("redis", shards=3)
        @pytest.mark.virtual_time(speed=2)
        def test_it(): ...
    """,
}
PROCESS = {
    "base.py": "",
    "test_it.py": """
        import os, signal, sys, threading, warnings
        import pytest

        @pytest.mark.parametrize("number", [2, 1])
        def test_it(number):
            packages = {name.partition(".")[0] for name in sys.modules} - sys.stdlib_module_names
            print(sorted(packages - {"kube_actors"}), "kube_actors.cluster" in sys.modules)
            print(sorted(os.environ), threading.active_count(), signal.getsignal(signal.SIGTERM))
            print(warnings.filters, sys.path)

        def test_that_fails():
            warnings.warn("theirs")
            assert [1] == [2]
    """,
}


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        pytest.param(FIXTURES, "1 passed", id="fixtures"),
        pytest.param(OPTIONS, "1 passed", id="options"),
        pytest.param(MARKERS, "1 passed", id="markers"),
        pytest.param(PROCESS, "1 failed, 2 passed, 1 warning", id="process"),
    ],
)
def test_the_output_is_the_same_with_and_without_the_plugin(tmp_path, files, expected):
    python = sys.executable if files is PROCESS else preloaded_python()

    def run(plugin):
        # ``base`` is loaded before our plugin, as an installed one may be.
        command = (python, "-m", "pytest", "-p", "base")
        options = ("-rA", "--setup-show", "--assert=plain")
        return run_suite(tmp_path, files, *options, command=command, plugin=plugin)

    without = run(plugin=False)
    assert outcome(without) == expected, without
    duration = re.compile(r" in [\d.]+s.*")
    assert duration.sub("", run(plugin=True)) == duration.sub("", without)


USER = {
    "pytest.ini": "[pytest]\ntestpaths = src/suite\nmarkers = virtual_time: declared once more",
    "extension.py": """
        import pytest

        @pytest.fixture
        def kube_actors_test(kube_actors_test): return [kube_actors_test]
    """,
    "src/suite/conftest.py": """
        pytest_plugins = ["extension"]

        import pytest

        @pytest.fixture
        def _clusters(): return "theirs"
    """,
    "src/suite/test_it.py": """
        import anyio, pytest
        from kube_actors.testing import BlockingCluster

        def test_extended_once(kube_actors_test):
            assert kube_actors_test[0].seeds == (7,)

        def test_private_names_do_not_meet(cluster):
            assert cluster.items("nodes")

        @pytest.mark.virtual_time
        async def test_the_marker_is_still_ours():
            assert anyio.current_time() == 0
    """,
}


def test_a_suite_that_uses_the_plugin_may_extend_and_declare_its_names(tmp_path):
    (tmp_path / "src/suite").mkdir(parents=True)
    command = (preloaded_python(), "-m", "pytest")
    output = run_suite(tmp_path, USER, "--kube-actors-seed=7", "--assert=plain", command=command)
    assert outcome(output) == "3 passed", output


def test_a_wrong_scope_fails_the_tests_that_take_a_cluster(tmp_path):
    files = {"test_it.py": "def test_ours(cluster): ...\ndef test_theirs(): ..."}
    command = (preloaded_python(), "-m", "pytest", "--assert=plain")
    output = run_suite(tmp_path, files, "-o", "cluster_scope=modul", command=command)
    assert outcome(output) == "1 passed, 1 error", output
    assert "cluster_scope must be one of" in output
