"""What discovery may run, and what a guessed program or a recorded client can reach."""

import errno
import json
import os
import shlex
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from kube_actors.node.runtimes import process
from kube_actors.operators import Command
from kube_actors.operators.discovery import Repository, builds
from kube_actors.operators.discovery.go import _build_without_module
from kube_actors.operators.discovery.python import guess_programs
from kube_actors.operators.discovery.repairs import missing_dependency
from kube_actors.operators.scenario_recorder.credentials import confine_to
from kube_actors.serialization import ANY_FILE, write_output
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


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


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
    code, output = run("--without", "goal")
    assert (code, output.count("trying ")) == (2, 1)
    assert "dependency absent is missing" in output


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
def test_the_user_is_warned_before_a_program_starts_without_a_sandbox(monkeypatch, capsys):
    monkeypatch.setattr(process, "sandbox_obstacle", lambda: "denied")
    Command("true", sandbox=True, skip_idle=False)
    assert "(denied): the operator and its build can change your files" in capsys.readouterr().err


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


@pytest.mark.parametrize("has_namespaces", [False, pytest.param(True, marks=pytest.mark.system)])
def test_a_recorded_command_sees_the_test_kubeconfig_in_place_of_the_users_kubeconfigs(
    has_namespaces, home, stack, monkeypatch, capsys
):
    real = [home / name for name in (".kube/config", ".kube/prod.yaml", "listed", "terraform")]
    real[0].parent.mkdir()
    for path in real:
        path.write_text("clusters: real\n")
    monkeypatch.setenv("KUBECONFIG", f"{home}/absent:{real[2]}")
    monkeypatch.setenv("KUBE_CONFIG_PATH", str(real[3]))
    paths = ["~/.kube/config", "$KUBECONFIG", "$KUBE_CONFIG_PATH"]
    if has_namespaces:
        paths += [shlex.quote(str(path)) for path in real]
    else:
        monkeypatch.setattr(process, "prefix_obstacle", lambda prefix: "denied")
    Path("kubeconfig").write_text("test\n")
    prefix, env = confine_to(Path("kubeconfig").absolute(), stack)
    client = f"cat {' '.join(paths)}; echo > ~/.kube/config"
    output = subprocess.check_output([*prefix, "sh", "-c", client], env=env, text=True)
    assert output.split() == ["test"] * len(paths)
    assert {path.read_text() for path in real} == {"clusters: real\n"}
    assert (str(real[1]) in capsys.readouterr().err) != has_namespaces


@pytest.mark.system
def test_a_kubeconfig_that_is_replaced_during_a_recording_stays_hidden_from_the_client(home, stack):
    real = [home / ".kube/config", home / "dotfiles/prod"]
    for path in real:
        write_output(path, "clusters: real", ANY_FILE)
    (home / ".kube/linked").symlink_to("../dotfiles")
    (home / ".kube/loop").symlink_to(".")
    (home / ".kube/kuberc").write_text("kept")
    prefix, env = confine_to(write_output(Path.cwd() / "kubeconfig", "test ", ANY_FILE), stack)
    command = [*prefix, "sh", "-c", "echo; read _; cd ~/.kube; cat config linked/prod kuberc"]
    with subprocess.Popen(
        command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as client:
        client.stdout.readline()
        for path in real:
            write_output(path, "clusters: new", ANY_FILE)
        assert client.communicate()[0] == b"test test kept"


BEFORE = {"config": "clusters: real", "kuberc": "kept", "keys/old": "old"}


@pytest.fixture(params=[False, pytest.param(True, marks=pytest.mark.system)], ids=["home", "mount"])
def record(request, home, stack, monkeypatch):
    """Return a function that runs a confined script, and returns what ends its recording."""
    if not request.param:
        monkeypatch.setattr(process, "prefix_obstacle", lambda prefix: "denied")
    for name, text in BEFORE.items():
        write_output(home / ".kube" / name, text, ANY_FILE)

    def record(script):
        kubeconfig = write_output(Path.cwd() / "run/kubeconfig", "test", ANY_FILE)
        prefix, env = confine_to(kubeconfig, stack)
        subprocess.run([*prefix, "sh", "-ec", script], env=env, check=True)
        return stack

    return record


def texts(directory):
    files = filter(Path.is_file, directory.rglob("*"))
    return {str(path.relative_to(directory)): path.read_text() for path in files}


@pytest.mark.parametrize(
    ("script", "added"),
    [
        ("printf a > key; printf b > config; mv key config ~/.kube", {"key": "a", "config.2": "b"}),
        ("mkdir -p a/cache; printf a > a/cache/key; mv a ~/.kube", {"a/cache/key": "a"}),
        ("mkdir -p ~/.kube/keys; printf a > ~/.kube/keys/new", {"keys/new": "a"}),
        ("printf ' edited' >> ~/.kube/config", {"config.2": "test edited"}),
        ("printf kept > kuberc; mv kuberc ~/.kube; rm ~/.kube/config", {}),
    ],
)
def test_files_that_a_recorded_client_creates_in_the_kube_directory_are_kept(
    script, added, record, home
):
    record(script).close()
    assert texts(home / ".kube") == BEFORE | added
    assert not list(home.rglob("kube-actors-client-*"))


def test_symlinks_and_file_modes_that_a_recorded_client_creates_are_kept(record, home):
    record("touch login; chmod 750 login; ln -s absent link; mv login link ~/.kube").close()
    assert (home / ".kube/login").stat().st_mode & 0o777 == 0o750
    assert os.readlink(home / ".kube/link") == "absent"


def test_changes_to_the_kube_directory_made_elsewhere_during_a_recording_are_kept(record, home):
    with record("true"):
        (home / ".kube/keys/old").unlink()
        (home / ".kube/keys").rmdir()
        (home / ".kube/kuberc").write_text("new")
    assert texts(home / ".kube") == {"config": "clusters: real", "kuberc": "new"}
    assert not (home / ".kube/keys").exists()


def test_a_recorded_clients_file_that_cannot_be_moved_to_the_kube_directory_is_not_deleted(
    record, home, monkeypatch, capsys
):
    def rename(*_):
        raise OSError(errno.ENOSPC, "No space left")

    with record("printf a > ~/.kube/key"):
        monkeypatch.setattr(Path, "rename", rename)
    (left,) = home.rglob("kube-actors-client-*")
    assert list(texts(left).values()) == ["a"]
    assert f"stay in {left}" in capsys.readouterr().err
    record("true").close()
    assert f"{left} has the files of another recording" in capsys.readouterr().err
    assert list(texts(left).values()) == ["a"]


def test_a_change_to_the_test_kubeconfig_during_a_recording_is_discarded_with_a_note(
    record, capsys
):
    record('echo >> "$KUBECONFIG"').close()
    assert "changes to the test's kubeconfig are discarded" in capsys.readouterr().err
