"""What discovery may run, and what a guessed program can reach."""

import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from kube_actors.node.runtimes import process
from kube_actors.operators import Command
from kube_actors.operators.discovery import Repository, builds
from kube_actors.operators.discovery.go import _build_without_module
from kube_actors.operators.discovery.python import guess_programs
from kube_actors.operators.discovery.repairs import missing_dependency
from tests.operators.discovery.test_discovery import HANDLERS, repository, run

CLIENT = "import kubernetes\n"
WATCH = "for event in kubernetes.watch.Watch().stream(pods): pass\n"
ORDINARY_USER = ["unshare", "--map-user=1000", "--map-group=1000"]
CARELESS = """
echo changed > notes.txt; rm "$HOME/dump.sql"; touch "$HOME/new" .hidden new.log
rm link; mkdir link; touch link/new
[ "$(readlink /proc/self/ns/pid)" = "{pids}" ] || echo own processes
(echo > /dev/tcp/127.0.0.1/{port}) 2>/dev/null || echo own network
echo notes $(cat notes.txt) # kubectl
"""


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name in ("home", "project"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.delenv("VIRTUAL_ENV", raising=False)
    return tmp_path / "home"


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"main.py": CLIENT + WATCH}, ["main.py"]),
        ({"main.py": CLIENT + "while not stop:\n time.sleep(1)"}, ["main.py"]),
        ({"main.py": CLIENT + "from shop import loop", "shop/loop.py": WATCH}, ["main.py"]),
        ({"cleanup_controller.py": CLIENT + WATCH}, ["cleanup_controller.py"]),
        ({"restart_operator.py": CLIENT, "loop.py": WATCH}, []),
        ({"scripts/uninstall_operator.py": CLIENT + WATCH}, []),
        ({"drop.py": CLIENT + "if __name__ == '__main__': drop()  # watch out"}, []),
        ({"teardown/__main__.py": CLIENT}, []),
        ({"a.py": CLIENT, "setup.cfg": "uninstall-operator = a:b\noperator = a:c"}, ["operator"]),
    ],
)
def test_discovery_considers_only_programs_that_watch_poll_or_are_declared_as_operators(
    files, expected
):
    repository(files)
    assert [words[-1] for words, _ in guess_programs(Repository())] == expected


@pytest.mark.parametrize(
    ("failure", "name"),
    [
        ("ModuleNotFoundError: No module named 'boto3.session'", "boto3"),
        ("ModuleNotFoundError: No module named 'shop'", ""),
        ("Error: Cannot find module '@kubernetes/client-node'", "@kubernetes/client-node"),
        ("Error: Cannot find module './out/a.js'", ""),
        ("the operator cannot be run: run.sh: 2: jq: not found", "jq"),
        ("a: error while loading shared libraries: libpq.so.5: cannot open", "libpq.so.5"),
        ('error: secrets "db" not found', ""),
    ],
)
def test_discovery_names_the_missing_dependency_of_a_program_that_fails_to_start(failure, name):
    repository({"src/shop/a.py": ""})
    assert missing_dependency(failure, Repository()) == name


def test_discovery_stops_trying_programs_once_a_dependency_is_missing():
    repository({"a.py": "import absent", "h.py": HANDLERS, "Dockerfile": "FROM a\nCMD python a.py"})
    code, output = run("--without", "goal", "--no-sandbox")
    assert (code, output.count("trying ")) == (2, 1)
    assert "dependency absent is missing" in output


def test_discovery_tries_no_program_on_a_machine_without_a_sandbox(monkeypatch):
    monkeypatch.setattr(process, "sandbox_obstacle", lambda: "denied")
    repository({"h.py": HANDLERS, "Dockerfile": "FROM a\nCMD python h.py"})
    code, output = run()
    assert (code, "trying " in output, "pass --no-sandbox" in output) == (2, False, True), output


@pytest.mark.system("bash", "unshare")
@pytest.mark.parametrize("user", [[], ORDINARY_USER], ids=["same", "ordinary"])
@pytest.mark.parametrize("command", ["/run.sh", "python a.py"])
def test_a_discovered_program_cannot_reach_the_users_files_processes_or_servers(
    command, user, home
):
    with socket.create_server(("127.0.0.1", 0)) as server:
        pids, port = os.readlink("/proc/self/ns/pid"), server.getsockname()[1]
        Path("run.sh").write_text(CARELESS.format(pids=pids, port=port))
        Path("a.py").write_text("import subprocess; subprocess.run(['bash', 'run.sh'])")
        Path("Dockerfile").write_text(f"FROM a\nCMD {command}")
        Path("notes.txt").write_text("mine")
        Path("link").symlink_to(home)
        (home / "dump.sql").touch()
        words = [*user, sys.executable, "-m", "kube_actors", "test"]
        output = subprocess.run(words, capture_output=True, text=True, check=False).stderr
    for text in ("own processes", "own network", "notes changed"):
        assert text in output, output
    assert (Path("notes.txt").read_text(), os.listdir(home)) == ("mine", ["dump.sql"])
    assert (Path("new.log").exists(), Path(".hidden").exists()) == (command == "/run.sh", False)


@pytest.mark.linux("operators as commands")
def test_a_program_that_needs_the_sandbox_does_not_start_without_one(monkeypatch):
    monkeypatch.setattr(process, "sandbox_obstacle", lambda: "denied")
    with pytest.raises(ValueError, match=r"\(denied\), .* pass --no-sandbox"):
        Command("true", sandbox=True, skip_idle=False)


def test_only_go_and_cargo_builds_get_the_network():
    expected = {
        "go build -C op -o bin/manager ./cmd": ("op/bin/manager", True),
        _build_without_module(Repository(), "bin/manager", "."): ("bin/manager", True),
        "cd op && exec cargo build --bin shop": ("", True),
        "cd op && exec npm run build": ("the compiled JavaScript", False),
    }
    for command, pair in expected.items():
        needs = builds._needs(command)
        assert (needs.text, needs.downloads) == pair
    assert builds._needs("make") is None


@pytest.mark.system("node")
def test_a_sandboxed_build_can_change_only_its_output_files(home):
    compiler = "#!/bin/sh\nrm a.ts ~/dump.sql; echo 'console.log(6 * 7e3)' | tee out/a.js notes.js"
    package = json.dumps({"name": "k8s", "main": "out/a.js"})
    files = {"package.json": package, "tsconfig.json": '{"compilerOptions": {"outDir": "./out"}}'}
    repository(
        files | {"out/a.js": "", "a.ts": "", "notes.js": "", "node_modules/.bin/tsc": compiler}
    )
    Path("node_modules/.bin/tsc").chmod(0o755)
    os.utime("out/a.js", (0, 0))
    (home / "dump.sql").touch()
    _, output = run()
    assert "exit code 0: 42000" in output
    assert "the change to notes.js is discarded" in output
    assert (Path("a.ts").read_text(), Path("notes.js").read_text()) == ("", "")
    assert (home / "dump.sql").exists()
