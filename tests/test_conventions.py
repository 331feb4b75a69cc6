"""Conventions that no linter checks: names, and the sources of time and randomness."""

import ast
import functools
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.syntax_trees import parsed
from tests.test_structure import statements

pytestmark = pytest.mark.system

ROOT = Path(__file__).parent.parent
LIBRARY = sorted((ROOT / "kube_actors").rglob("*.py"))
TESTS = sorted((ROOT / "tests").rglob("*.py"))

AMBIENT = {
    "time.time",
    "time.time_ns",
    "time.sleep",
    "time.monotonic",
    "time.perf_counter",
    "datetime.now",
    "datetime.utcnow",
    "datetime.today",
    "date.today",
    "datetime.datetime.now",
    "datetime.datetime.utcnow",
    "uuid.uuid1",
    "uuid.uuid4",
    "uuid4",
    "os.urandom",
    "os.getrandom",
    "random.SystemRandom",
}
"""Sources of wall time and randomness; ``secrets`` and ``random.<function>`` count too."""
AMBIENT_WORDS = re.compile(
    "|".join(["random", "secrets", "from (time|uuid|os) import", *map(re.escape, AMBIENT)])
)
"""A formatted file without any of these need not be searched."""

ALLOWED = {
    "kube_actors/cluster/host_loop.py": {"random.getstate", "random.setstate"},
    "kube_actors/actor/loop/clock.py": {"time.time"},
    "kube_actors/actor/loop/host_clock.py": {"time.time"},
    "kube_actors/simulation/virtual_time.py": {"time.sleep"},
    # The budgets of the crash points are in real time, which is what the user waits for.
    "kube_actors/chaos/run/disk_points.py": {"time.monotonic"},
    "kube_actors/chaos/search/crash_points.py": {"time.monotonic"},
    "kube_actors/node/runtimes/process/sandbox/launcher/pod.py": {"time.sleep"},
    # Skipped time is the machine's time plus an offset.
    "kube_actors/host/time_skipping/counter_rate.py": {"time.sleep"},
    "kube_actors/host/time_skipping/cycle_counter.py": {"time.sleep"},
    "kube_actors/host/time_skipping/file_times.py": {"time.sleep", "time.time_ns"},
    "kube_actors/host/time_skipping/kernel_times.py": {"time.time_ns"},
    "kube_actors/host/time_skipping/start_times.py": {"time.time_ns"},
    "kube_actors/host/time_skipping/self_test.py": {"time.monotonic"},
    "kube_actors/host/time_skipping/tracer.py": {"time.sleep"},
    "kube_actors/host/time_skipping/vdso.py": {"time.time_ns"},
    # A user's tests run as processes, on the machine's time or on skipped time.
    "kube_actors/campaign/suite/plugin/kube_actors_suite_plugin.py": {"time.time"},
    "kube_actors/campaign/suite/process.py": {"time.time"},
    "kube_actors/cli/operators/suite.py": {"time.monotonic"},
    "kube_actors/operators/suite/lifecycle.py": {"time.time"},
    "kube_actors/operators/suite/owners.py": {"time.time"},
    "kube_actors/operators/suite/run.py": {"time.monotonic"},
    "kube_actors/operators/suite/search.py": {"time.monotonic"},
    "kube_actors/operators/suite/tap.py": {"time.monotonic", "time.time"},
    # Disables them for the whole process during a run.
    "kube_actors/simulation/determinism.py": {
        "os.urandom",
        "random.getstate",
        "random.seed",
        "random.setstate",
    },
    "kube_actors/operators/runners/program.py": {"random.random"},
    # The shim replaces them in the operator's process.
    "kube_actors/simulation/processes/shim/entropy.py": {"random.Random.seed", "random.seed"},
    "kube_actors/simulation/processes/shim/interception.py": {"time.monotonic"},
    "kube_actors/simulation/processes/shim/sqlite.py": {"os.urandom", "time.sleep", "time.time"},
    "kube_actors/simulation/processes/shim/kernel.py": {"time.sleep"},
    "kube_actors/simulation/processes/shim/tls.py": {"os.urandom"},
    # The wiring injects the machine's time and a fresh seed when its caller gives none.
    "kube_actors/cluster/assembly.py": {"os.urandom"},
    "kube_actors/cluster/plan.py": {"os.urandom"},
    "kube_actors/client/remote/gateway.py": {"os.urandom"},
    # The secret that guards a real port.
    "kube_actors/host/http_child.py": {"secrets"},
    # A real disk's identity must not be derived from a seed.
    "kube_actors/store/disk/identity.py": {"os.urandom"},
    "kube_actors/cluster/processes/master.py": {"os.urandom"},
    "kube_actors/cluster/processes/node.py": {"os.urandom"},
    "kube_actors/replicated/group.py": {"os.urandom"},
    # Waits for another program's lock.
    "kube_actors/cluster/kubeconfig/file.py": {"time.sleep"},
    # Keeps pace with other programs.
    "kube_actors/lab/maelstrom/runner.py": {"time.monotonic", "time.sleep"},
    # Certificates, salts and keys use the host's time and randomness.
    "kube_actors/cluster/etcd/endpoints.py": {"time.time", "os.urandom"},
    "kube_actors/cluster/etcd/standalone.py": {"time.time", "os.urandom"},
    "kube_actors/etcd/serving.py": {"os.urandom"},
    "kube_actors/cli/pki.py": {"time.time", "os.urandom"},
    # The token of an exec plugin expires by the machine's clock.
    "kube_actors/cli/remote.py": {"time.time"},
    # Prints how long each step of the demo took.
    "kube_actors/cli/demo/steps.py": {"time.perf_counter"},
    # Enforces the linearizability check's timeout.
    "kube_actors/cli/sim/check.py": {"time.monotonic"},
    # Measure a campaign's speed, detect hung workers and limit shrinking time.
    "kube_actors/cli/campaign_options.py": {"time.monotonic"},
    "kube_actors/cli/progress.py": {"time.monotonic"},
    "kube_actors/cli/sim/progress.py": {"time.monotonic"},
    "kube_actors/cli/sim/run.py": {"time.monotonic"},
    "kube_actors/cli/sim/shrink.py": {"time.monotonic"},
    "kube_actors/operators/scenarios/campaign.py": {"time.monotonic"},
    "kube_actors/operators/discovery/selection.py": {"time.monotonic"},
    "kube_actors/selftest/campaign.py": {"time.monotonic"},
    "kube_actors/campaign/workers.py": {"time.monotonic"},
    # The time limit of a search, and the token of the stepper's page.
    "kube_actors/cli/lab/explore.py": {"time.monotonic"},
    "kube_actors/cli/lab/step.py": {"time.monotonic"},
    "kube_actors/lab/exhaustive/searcher.py": {"time.monotonic"},
    "kube_actors/lab/stepper_ui/server.py": {"secrets"},
    # Runs as a process of its own, inside a pod.
    "kube_actors/node/images/web.py": {"time.monotonic"},
}
"""The only files that may use them; all others receive them as arguments."""


SLEEPS = {
    f"{library}.{name}"
    for library, names in {
        "time": ("sleep",),
        "asyncio": ("sleep",),
        "anyio": ("sleep", "sleep_until"),
        "trio": ("sleep", "sleep_until"),
    }.items()
    for name in names
}
"""Names that let time pass; on virtual time that is exact and costs nothing."""

SLEEPING = {
    # Polls a command that runs in this process.
    "tests/cluster/test_up.py": {"time.sleep"},
    # An operator under test, on skipped or virtual time.
    "tests/operators/site_operator.py": {"time.sleep"},
    "tests/operators/suite/project.py": {"time.sleep"},
    "tests/operators/suite/task_project.py": {"time.sleep"},
    # Inside ``kube_actors.run``, it takes virtual time.
    "tests/simulation/processes/programs/member.py": {"time.sleep"},
    "tests/simulation/processes/programs/threads_and_clocks.py": {"time.sleep"},
    "tests/simulation/processes/programs/visitor.py": {"time.sleep"},
    "tests/simulation/in_process/test_sockets.py": {"time.sleep"},
    "tests/simulation/in_process/test_threads.py": {"time.sleep"},
    # Real pods share the virtual-time procedure; only their cases reach its sleeps.
    "tests/faults/effects/test_effects.py": {"anyio.sleep"},
    # One of its tests checks whether the host's clock advances.
    "tests/simulation/test_virtual_time.py": {"anyio.sleep"},
}

RAW_WRITE = re.compile(
    r"(^|\.)(write_text|write_bytes|touch|unlink|rmdir|rename|symlink_to|hardlink_to|extractall"
    r"|mkstemp|NamedTemporaryFile|FileHandler|savefig|remove_tree|private_opener|write_private"
    r"|open_replacement|O_CREAT|O_TRUNC)$"
    r"|^os\.(replace|remove|truncate|link|symlink)$|^shutil\.(copy|copy2|copyfile|copytree|move|rmtree)$"
)
OWN_FILES = (
    "serialization/",
    "host/",
    "net/namespaces/",
    "node/",
    "simulation/",
    "store/disk/",
    "store/backup/",
    "operators/runners/",
)
"""The writer, and the packages that write only to the kernel and to directories of their own."""
RAW_WRITERS = {
    "chaos/run/clients/driver.py": {"open"},  # its pipes
    "chaos/run/clients/copies.py": {"write_bytes"},  # in its temporary directory
    # It deletes only its own entries, and renames a command's to free names.
    "cluster/kind_replacement/kube_directory.py": {
        "copy",
        "rename",
        "rmdir",
        "symlink_to",
        "unlink",
    },
    # Temporary directories and the cache.
    "apiserver/auth/pki.py": {"write_private"},
    "campaign/runner/fork_server.py": {"rmtree"},
    "campaign/runner/forks.py": {"rmtree"},
    "campaign/suite/go_recorder.py": {"chmod", "copy", "open", "write_text"},
    "campaign/suite/process.py": {"unlink", "write_text"},
    "campaign/suite/plugin/kube_actors_suite_plugin.py": {"open"},
    "operators/suite/progress.py": {"unlink", "write_private"},
    "chaos/run/helm.py": {"write_private"},
    "chaos/run/helm_relay.py": {"write_private"},
    "chaos/run/storage.py": {"remove_tree"},
    "chaos/search/chart_values.py": {"copyfile", "copytree", "write_bytes", "write_text"},
    "chaos/report/reproducers.py": {"unlink"},
    "chaos/run/volume_archive.py": {"unlink"},
    "cli/next_commands.py": {"rmdir", "unlink", "write_private"},
    "cli/operators/file_options.py": {"write_private"},
    "cluster/assembly.py": {"remove_tree"},
    "cluster/kind_replacement/baseline.py": {"remove_tree"},
    "cluster/kind_replacement/environment.py": {"write_private"},
    "cluster/kind_replacement/hiding.py": {"touch"},
    "cluster/stand_ins/kind/engines.py": {"write_bytes"},
    "cluster/stand_ins/envtest.py": {"symlink_to", "unlink"},
    "cluster/stand_ins/relay.py": {"open"},
    "cluster/stand_ins/server.py": {"write_bytes"},
    "client/kubeconfig/credentials.py": {"write_private"},
    "campaign/charts/dependencies.py": {"copyfile", "copytree", "unlink", "write_bytes"},
    "campaign/charts/values_files.py": {"remove_tree", "write_private"},
    "operators/run/operator_run.py": {"rmtree"},
    "operators/run_cache/entries.py": {"remove_tree", "write_private"},
    "testing/default_cluster.py": {"write_bytes"},
    # Our state in a data directory.
    "cluster/addresses/claiming.py": {"unlink"},
    "cluster/custom_consensus/journal.py": {"O_CREAT", "open", "truncate"},
    "cluster/directory.py": {"remove_tree", "rename", "unlink", "write_private"},
    "cluster/directory_owners.py": {"unlink", "write_private"},
    "cluster/etcd/endpoints.py": {"unlink", "write_private"},
    "cluster/keys.py": {"write_private"},
    "cluster/shutdown.py": {"unlink", "write_private"},
    "replicated/outcomes.py": {"write_private"},
    # Sockets, locks and files that the same call has created.
    "cluster/etcd/address.py": {"unlink"},
    "cluster/kubeconfig/file.py": {"touch", "unlink"},
    "cluster/processes/pki_directory.py": {"unlink"},
    "etcd/private_socket.py": {"unlink"},
    "operators/scenario_recorder/scenario.py": {"touch", "unlink"},
    # Logs, which are appended to once the writer has checked or emptied them.
    "apiserver/audit/log_file.py": {"O_CREAT", "private_opener", "rename", "unlink"},
    "lab/maelstrom/process.py": {"open"},
    # A pod chooses the names, so no link is followed.
    "client/streaming/archives.py": {"link", "open_replacement", "unlink"},
    # This takes no path.
    "lab/experiments/plots.py": {"savefig"},
}
"""The other places that may write or delete without ``write_output`` and its relatives."""


def relative(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


@pytest.fixture(autouse=True, scope="module")
def _release_trees():
    """Syntax trees that stayed cached would slow every later garbage collection."""
    yield
    parsed.cache_clear()
    nodes.cache_clear()


@functools.cache
def nodes(tree: ast.AST) -> list[ast.AST]:
    return list(ast.walk(tree))


def dotted(node: ast.expr) -> str:
    """Write an attribute chain of names as text; empty for anything else."""
    if isinstance(node, ast.Name):
        return node.id
    if isinstance(node, ast.Attribute):
        before = dotted(node.value)
        return f"{before}.{node.attr}" if before else ""
    return ""


def ambient_uses(tree: ast.Module) -> Iterator[tuple[int, str]]:
    """Find every use of the machine's clock and randomness, imported by name or by module."""
    for node in nodes(tree):
        if isinstance(node, ast.ImportFrom) and node.module in ("time", "uuid", "os", "random"):
            for alias in node.names:
                name = f"{node.module}.{alias.name}"
                if name in AMBIENT or (node.module == "random" and alias.name != "Random"):
                    yield node.lineno, name
        elif isinstance(node, ast.Import | ast.ImportFrom):
            names = [alias.name for alias in node.names]
            if "secrets" in names or getattr(node, "module", None) == "secrets":
                yield node.lineno, "secrets"
        elif isinstance(node, ast.Attribute):
            name = dotted(node)
            if name in AMBIENT or (name.startswith("random.") and name != "random.Random"):
                yield node.lineno, name


Function = ast.FunctionDef | ast.AsyncFunctionDef


def real_sleeps(tree: ast.Module) -> list[tuple[int, str]]:
    """Find where code that runs on the machine's clock sleeps: called, or handed to a task.

    ``time.sleep`` is always the machine's. The others are where the module or the test is marked
    real_time, and in every function of the module that such a test names.
    """
    renamed = {
        alias.asname or alias.name: f"{node.module}.{alias.name}"
        for node in statements(tree)
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }
    found = set()
    for scope in (tree, *_on_the_machines_clock(tree)):
        for node in nodes(scope):
            name = dotted(node) if isinstance(node, ast.Name | ast.Attribute) else ""
            name = renamed.get(name, name)
            if name in SLEEPS and (scope is not tree or name == "time.sleep"):
                found.add((node.lineno, name))
    return sorted(found)


def _on_the_machines_clock(tree: ast.Module) -> list[Function | ast.stmt]:
    for node in tree.body:
        targets = [dotted(each) for each in getattr(node, "targets", ())]
        if isinstance(node, ast.Assign) and targets == ["pytestmark"] and _is_marked(node.value):
            return list(tree.body)
    functions = [node for node in statements(tree) if isinstance(node, Function)]
    reached = [each for each in functions if any(_is_marked(mark) for mark in each.decorator_list)]
    for function in reached:
        named = {
            each.id if isinstance(each, ast.Name) else each.attr
            for each in ast.walk(function)
            if isinstance(each, ast.Name | ast.Attribute)
        }
        reached += [each for each in functions if each.name in named and each not in reached]
    return list(reached)


def _is_marked(mark: ast.expr) -> bool:
    return any(
        isinstance(each, ast.Attribute) and each.attr == "real_time" for each in ast.walk(mark)
    )


def imports_random(tree: ast.Module) -> bool:
    return any(
        alias.name == "random"
        for node in statements(tree)
        if isinstance(node, ast.Import)
        for alias in node.names
    )


def test_time_and_randomness_enter_only_where_they_are_injected() -> None:
    found = []
    for path in LIBRARY:
        if not AMBIENT_WORDS.search(path.read_text(encoding="utf-8")):
            continue
        tree = parsed(path)
        randomness = imports_random(tree)
        for line, name in ambient_uses(tree):
            if name.startswith("random.") and not randomness:
                continue
            if name not in ALLOWED.get(relative(path), set()):
                found.append(f"{relative(path)}:{line} {name}")
    assert found == []


def test_the_list_of_exceptions_names_only_what_is_used() -> None:
    unused = {
        f"{path} {name}"
        for path, names in ALLOWED.items()
        if (ROOT / path).exists()
        for name in names - {used for _, used in ambient_uses(parsed(ROOT / path))}
    }
    assert unused == set()


def raw_writes(tree: ast.Module) -> set[str]:
    """Find the names with which a module creates, changes or deletes files."""
    found = set()
    for node in nodes(tree):
        if isinstance(node, ast.Attribute) and RAW_WRITE.search(dotted(node) or node.attr):
            found.add(node.attr)
        elif isinstance(node, ast.ImportFrom):
            names = (alias.name for alias in node.names)
            found |= {name for name in names if RAW_WRITE.search(f"{node.module}.{name}")}
        elif isinstance(node, ast.Call):
            name = getattr(node.func, "attr", None) or dotted(node.func)
            values = (*node.args, *(keyword.value for keyword in node.keywords))
            constants = (str(each.value) for each in values if isinstance(each, ast.Constant))
            if name == "open" and any(re.fullmatch(r"([wax]|rb?\+)[bt+]*", c) for c in constants):
                found.add(name)
    return found


def test_users_files_are_written_only_by_the_one_writer() -> None:
    paths = {relative(path).removeprefix("kube_actors/"): path for path in LIBRARY}
    found = {
        name: raw_writes(parsed(path)) - RAW_WRITERS.get(name, set())
        for name, path in paths.items()
        if not name.startswith(OWN_FILES)
    }
    assert {name: uses for name, uses in found.items() if uses} == {}


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("(a / 'b').write_text('')", {"write_text"}),
        ("open(a, mode='wb')", {"open"}),
        ("from shutil import copy; os.replace(a, b)", {"copy", "replace"}),
        ("a.open('rb'); a.replace('b', 'c'); a.copy(); write_output(a, b, c)", set()),
    ],
)
def test_the_search_for_raw_writes_finds_them(source: str, found: set[str]) -> None:
    assert raw_writes(ast.parse(source)) == found


def imported(tree: ast.Module) -> set[str]:
    """Return the packages from which a module imports, the first part of each name."""
    found = set()
    for node in statements(tree):
        if isinstance(node, ast.Import):
            found |= {alias.name.partition(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module:
            found.add(node.module.partition(".")[0])
    return found


@pytest.mark.parametrize(
    ("package", "folders"),
    [
        ("msgpack", {"kube_actors/actor/messaging", "kube_actors/serialization/values"}),
        ("cattrs", {"kube_actors/serialization"}),
    ],
)
def test_only_the_codecs_import_msgpack_and_only_serialization_cattrs(
    package: str, folders: set[str]
) -> None:
    importers = [path for path in LIBRARY if package in imported(parsed(path))]
    assert {relative(path.parent) for path in importers} == folders


def test_the_search_for_imported_packages_finds_parts_of_them() -> None:
    tree = ast.parse("import cattrs.gen\ndef f():\n    from msgpack.x import y")
    assert imported(tree) == {"cattrs", "msgpack"}


def test_no_test_sleeps_on_the_machines_clock() -> None:
    sleeping = [
        f"{relative(path)}:{line} {name}"
        for path in TESTS
        if b"sleep" in path.read_bytes()
        for line, name in real_sleeps(parsed(path))
        if name not in SLEEPING.get(relative(path), set())
    ]
    assert sleeping == []


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("import time\nnow = time.time()", ["time.time"]),
        ("from time import time", ["time.time"]),
        ("import random\nrandom.choice([1])", ["random.choice"]),
        ("import random\nrng = random.Random(1)\nrng.random()", []),
        ("from random import Random, choice", ["random.choice"]),
        ("import secrets", ["secrets"]),
        ("from uuid import uuid4", ["uuid.uuid4"]),
        ("from datetime import datetime\ndatetime.now()", ["datetime.now"]),
        ("import os\nos.urandom(8)", ["os.urandom"]),
        ("class Clock:\n    def now(self): return self.time.time()", []),
    ],
)
def test_the_search_for_ambient_time_and_randomness_finds_it(source: str, found: list[str]) -> None:
    assert [name for _, name in ambient_uses(ast.parse(source))] == found
    assert AMBIENT_WORDS.search(source)


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("import time\ndef test(): time.sleep(1)", ["time.sleep"]),
        ("from time import sleep\ndef test(): sleep(1)", ["time.sleep"]),
        ("async def test(): await anyio.sleep(1)", []),
        ("{mark}\nasync def test(): await anyio.sleep(1)", ["anyio.sleep"]),
        ("{mark}\nasync def test(): await trio.sleep_until(1)", ["trio.sleep_until"]),
        ("{mark}\nasync def test(): await asyncio.sleep(1)", ["asyncio.sleep"]),
        ("{mark}\nasync def test(): tasks.start_soon(anyio.sleep, 1)", ["anyio.sleep"]),
        ("from anyio import sleep as nap\n{mark}\nasync def test(): await nap(1)", ["anyio.sleep"]),
        ("{mark}\nasync def test(): await anyio.sleep_forever()", []),
        ("{mark}\nasync def test(): pass\nasync def other(): await anyio.sleep(1)", []),
        (
            "async def poll(): await anyio.sleep(1)\nasync def lead(): await self.poll()\n"
            "{mark}\nasync def test(): await lead()",
            ["anyio.sleep"],
        ),
        (
            "pytestmark = [pytest.mark.anyio, pytest.mark.real_time]\n"
            "class Bench:\n    async def wait(self): await anyio.sleep(1)",
            ["anyio.sleep"],
        ),
        ("pytestmark = pytest.mark.anyio\nasync def test(): await anyio.sleep(1)", []),
    ],
)
def test_the_search_for_sleeping_tests_finds_them(source: str, found: list[str]) -> None:
    tree = ast.parse(source.replace("{mark}", "@pytest.mark.real_time"))
    assert [name for _, name in real_sleeps(tree)] == found


def test_the_sleep_exceptions_are_all_used() -> None:
    assert {
        f"{path} {name}"
        for path, names in SLEEPING.items()
        for name in names - {used for _, used in real_sleeps(parsed(ROOT / path))}
    } == set()


def test_nothing_is_called_that_some_builds_of_python_lack() -> None:
    lacking = re.compile(r"\b(os|signal)\.(pidfd_|memfd_|setns|unshare|copy_file_range)|setsid=")
    assert not [path for path in LIBRARY if lacking.search(path.read_text(encoding="utf-8"))]


def test_nothing_waits_for_a_thread_of_the_hosts_pools() -> None:
    """Use ``run_in_thread``, ``resolve``, ``listen_tcp`` and the project's ``connect_tcp``."""
    pooled = re.compile(
        r"(to_thread(\.run_sync)?|run_in_executor)[(,]|to_thread import"
        r"|anyio\.(Path|open_file|get\w+info|create_\w+_(listener|socket))\("
    )
    embedded = (path for path in LIBRARY if not {"cli", "simulation", "shim"} & set(path.parts))
    assert {relative(path) for path in embedded if pooled.search(path.read_text("utf-8"))} == {
        "kube_actors/actor/loop/threads.py",
        "kube_actors/cluster/entry_point.py",  # Only in the advice of an error.
        "kube_actors/controllers/custom/adapter.py",  # It has a limiter of its own.
    }
