"""Commands and pods find the test cluster, or nothing, in place of the user's kubeconfigs."""

import errno
import json
import os
import shlex
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import anyio
import pytest
from click.testing import CliRunner

from kube_actors.cli.command import main
from kube_actors.cluster import InvalidConfig
from kube_actors.cluster.kind_replacement import (
    ALLOW_OWN_CLUSTERS,
    OWN_KUBECONFIG,
    hide_credentials,
    hiding,
    require_hiding,
)
from kube_actors.host.features import NAMESPACES, Lack
from kube_actors.operators.suite.processes import Crash
from kube_actors.serialization import ANY_FILE, write_output
from kube_actors.testing import BlockingCluster
from tests.chaos.test_suite import write_app
from tests.operators.scripts import script as write_operator

MINE = "clusters: [{name: mine, cluster: {server: 'https://mine.example'}}]\n"
BEFORE = {"config": MINE, "kuberc": "kept", "keys/old": "old"}
ORDINARY_USER = ("unshare", "--map-user=1000", "--map-group=1000")
CLIENT = """
import os
os.system("sh peek.sh")
raise ImportError
def read(): ...
def write(value): ...
"""
POD = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}"


@pytest.fixture(autouse=True)
def home(own_clusters, tmp_path, monkeypatch):
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    monkeypatch.setattr(hiding, "ACCOUNT_DIRECTORY", str(tmp_path / "account"))
    return own_clusters


@pytest.fixture
def kube(home):
    for name, text in BEFORE.items():
        write_output(home / ".kube" / name, text, ANY_FILE)
    return home / ".kube"


@pytest.fixture
def stack():
    with ExitStack() as opened:
        yield opened


@pytest.fixture
def no_namespaces(monkeypatch):
    monkeypatch.setattr(NAMESPACES, "lack", lambda: Lack("denied", "allow them"))


def hidden(script, stack, *, keeps_files=True):
    """Return the command line of a script whose test kubeconfig holds "test"."""
    kubeconfig = write_output(Path.cwd() / "kubeconfig", "test ", ANY_FILE)
    prefix = hide_credentials(stack, kubeconfig, keeps_files=keeps_files).prefix
    return [*prefix, "sh", "-ec", script]


def texts(directory):
    files = filter(Path.is_file, directory.rglob("*"))
    return {str(path.relative_to(directory)): path.read_text() for path in files}


def kube_actors(*words, user=(), **options):
    command = [*user, sys.executable, "-m", "kube_actors", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


@pytest.mark.linux("commands of `test` and `chaos run`")
@pytest.mark.usefixtures("kube", "no_namespaces")
@pytest.mark.parametrize(
    "line",
    [
        "run --runtime simulated -- touch started",
        "run --as kind --runtime simulated -- touch started",
        "run --as envtest -- touch started",
        "test --suite 'touch started'",
        "test --operator 'touch started'",
        "test --python main.py --build 'touch started'",
        "test --python main.py --record 'touch started'",
        "chaos run -f pod.yaml --suite 'touch started'",
        "chaos run -f pod.yaml --client main.py",
    ],
)
def test_no_command_starts_if_a_cluster_cannot_be_hidden(line, home):
    Path("main.py").write_text("open('started', 'w')")
    Path("pod.yaml").write_text(POD)
    done = CliRunner().invoke(main, shlex.split(line))
    assert done.exit_code == 2, done.output
    assert f"{home}/.kube/config" in done.output
    assert f"{ALLOW_OWN_CLUSTERS}=1" in done.output
    assert not Path("started").exists()


@pytest.mark.usefixtures("no_namespaces")
@pytest.mark.parametrize(
    ("path", "text", "variables", "is_refused"),
    [
        ("home/.kube/config", MINE, {}, True),
        (
            "home/.kube/other/prod",
            json.dumps({"clusters": [{"cluster": {"server": "a"}}]}),
            {},
            True,
        ),
        ("project/listed", MINE, {"KUBECONFIG": f"absent{os.pathsep}listed"}, True),
        ("account/token", "token", {"KUBERNETES_SERVICE_HOST": "a"}, True),
        ("account/token", "token", {}, False),
        ("home/.kube/config", "clusters: []\ncurrent-context: ''", {}, False),
        ("project/outer", MINE, {"KUBECONFIG": "outer", OWN_KUBECONFIG: "outer"}, False),
        ("home/.kube/config", MINE, {ALLOW_OWN_CLUSTERS: "1"}, False),
    ],
)
def test_without_namespaces_only_a_way_to_the_users_clusters_is_refused(
    path, text, variables, is_refused, tmp_path, monkeypatch
):
    write_output(tmp_path / path, text, ANY_FILE)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    if is_refused:
        with pytest.raises(InvalidConfig, match=Path(path).parent.name):
            require_hiding()
    else:
        assert not require_hiding()


@pytest.mark.usefixtures("kube", "no_namespaces")
def test_the_home_directory_of_the_user_database_counts_too(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with pytest.raises(InvalidConfig):
        require_hiding()


@pytest.mark.system
def test_each_kubeconfig_and_the_service_account_are_hidden(home, kube, stack, monkeypatch):
    real = [kube / "config", kube / "prod.yaml", home / "listed", home / "terraform"]
    for path in real:
        path.write_text(MINE)
    write_output(home.parent / "account/token", "token", ANY_FILE)
    monkeypatch.setenv("KUBECONFIG", f"{home}/absent:{real[2]}")
    monkeypatch.setenv("KUBE_CONFIG_PATH", str(real[3]))
    paths = shlex.join(map(str, real))
    script = f"cat {paths}; ls ../account; echo | tee {paths}"
    assert subprocess.check_output(hidden(script, stack)).split() == [b"test"] * len(real)
    assert {path.read_text() for path in real} == {MINE}


@pytest.mark.system
def test_a_kubeconfig_that_is_replaced_meanwhile_stays_hidden(home, kube, stack):
    real = [kube / "config", write_output(home / "dotfiles/prod", MINE, ANY_FILE)]
    (kube / "linked").symlink_to("../dotfiles")
    (kube / "loop").symlink_to(".")
    command = hidden("echo; read _ || true; cd ~/.kube; cat config linked/prod kuberc", stack)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        for path in real:
            write_output(path, "clusters: new", ANY_FILE)
        assert process.communicate()[0] == b"test test kept"


@pytest.mark.system
@pytest.mark.parametrize("keeps_files", [True, False])
@pytest.mark.parametrize(
    ("script", "added"),
    [
        ("printf a > key; printf b > config; mv key config ~/.kube", {"key": "a", "config.2": "b"}),
        ("mkdir -p a/cache; printf a > a/cache/key; mv a ~/.kube", {"a/cache/key": "a"}),
        ("mkdir -p ~/.kube/keys; printf a > ~/.kube/keys/new", {"keys/new": "a"}),
        ("printf edited >> ~/.kube/config", {}),
        ("printf kept > kuberc; mv kuberc ~/.kube; rm ~/.kube/config", {}),
    ],
)
def test_a_command_can_only_add_files_to_the_kube_directory(
    script, added, keeps_files, kube, stack
):
    with stack:
        subprocess.check_call(hidden(script, stack, keeps_files=keeps_files))
    assert texts(kube) == BEFORE | (added if keeps_files else {})
    assert not list(kube.glob("kube-actors-*"))


@pytest.mark.system
def test_links_and_modes_that_a_command_creates_are_kept(kube, stack):
    script = "touch login; chmod 750 login; ln -s absent link; mv login link ~/.kube"
    with stack:
        subprocess.check_call(hidden(script, stack))
    assert (kube / "login").stat().st_mode & 0o777 == 0o750
    assert os.readlink(kube / "link") == "absent"


@pytest.mark.system
def test_changes_of_other_programs_to_the_kube_directory_are_kept(kube, stack):
    with stack:
        hidden("true", stack)
        (kube / "keys/old").unlink()
        (kube / "keys").rmdir()
        (kube / "kuberc").write_text("new")
    assert texts(kube) == {"config": MINE, "kuberc": "new"}
    assert not (kube / "keys").exists()


@pytest.mark.system
def test_a_file_that_cannot_be_moved_to_the_kube_directory_is_not_deleted(
    kube, stack, monkeypatch, capsys
):
    def rename(*_):
        raise OSError(errno.ENOSPC, "No space left")

    with stack:
        subprocess.check_call(hidden("printf a > ~/.kube/key", stack))
        monkeypatch.setattr(Path, "rename", rename)
    (left,) = kube.glob("kube-actors-*")
    assert texts(left) == {"key": "a"}
    assert f"stay in {left}" in capsys.readouterr().err


@pytest.mark.system
@pytest.mark.parametrize("user", [(), ORDINARY_USER], ids=["same", "ordinary"])
@pytest.mark.parametrize(
    ("options", "creation", "layout"),
    [
        ("", "", "file"),
        ("--skip-idle", "", "link"),
        ("--kubeconfig ../home/.kube/new", "", "file"),
        ("--as kind", "kind create cluster", "absent"),
        ("--as kind", "KUBECONFIG= kind create cluster", "link"),
    ],
)
def test_the_default_kubeconfig_of_a_command_leads_to_the_test_cluster(
    user, options, creation, layout, home
):
    mine = home / (".kube/config" if layout == "file" else "dotfiles/config")
    write_output(mine, MINE, ANY_FILE)
    if layout == "link":
        (home / ".kube").mkdir()
        (home / ".kube/config").symlink_to(mine)
    script = f"""{creation}
        cmp ~/.kube/config "$KUBECONFIG"; grep -q 127.0.0.1 ~/.kube/config
        id -u; grep SigIgn /proc/self/status; echo > ~/.kube/config; exit 7"""
    done = kube_actors(
        *("run", "--runtime=simulated", *options.split(), "sh", "-ec", script),
        user=user,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_IGN),
    )
    assert done.returncode == 7, done.stderr
    uid, _, ignored = done.stdout.split()
    assert int(uid) == (1000 if user else os.getuid())
    assert int(ignored, 16) & 1 << (signal.SIGINT - 1)
    assert mine.read_text() == MINE
    assert os.path.lexists(home / ".kube/config") == (layout != "absent")


@pytest.mark.system
@pytest.mark.parametrize(
    ("user", "line"),
    [
        (ORDINARY_USER, "run --as envtest -- sh peek.sh"),
        (ORDINARY_USER, "test --jobs 1 --time 10s --suite 'sh peek.sh'"),
        (ORDINARY_USER, "test --operator 'sh peek.sh; exit 127'"),
        ((), "test --operator 'exit 127' --build 'sh peek.sh'"),
        ((), "test --python main.py --settle 5 --record 'sh peek.sh; exit 1'"),
        ((), "chaos run -f web.yaml --suite 'sh peek.sh; exit 1'"),
        (ORDINARY_USER, "chaos run -f web.yaml --client client.py"),
    ],
)
def test_no_program_of_the_user_reads_the_users_kubeconfigs(user, line, kube, home, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(write_output(home / "listed", MINE, ANY_FILE)))
    Path("peek.sh").write_text(f"cat {kube}/config {home}/listed >> seen")
    Path("client.py").write_text(CLIENT)
    write_app(Path("web.yaml"), 0)
    write_operator(Path.cwd(), "api(MAPS), time.sleep(999)")
    done = kube_actors(*shlex.split(line), user=user)
    assert Path("seen").exists(), done.stderr
    assert "mine.example" not in Path("seen").read_text()
    assert texts(kube) == BEFORE


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_process_that_a_fault_restarts_does_not_see_the_users_kubeconfig(kube, stack):
    os.mkfifo("seen")
    prefix = hide_credentials(stack).prefix
    script = (
        '[ -e began ] || { : > began; echo >&2; read _; }; echo "$(cat ~/.kube/config)end" > seen'
    )
    async with await anyio.open_process(["sh", "-c", script]) as process:
        await process.stderr.receive()
        crash = Crash(process.pid, prefix)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(crash.restart, os.getpid())
        assert await anyio.Path("seen").read_text() == "end\n"
        tasks.cancel_scope.cancel()


@pytest.mark.system
def test_a_real_pod_finds_the_users_kubeconfigs_empty(kube):
    # A pod has its own /tmp, but sees the paths that its image names.
    images = {"peek": ["sh", "-c", 'cat "$0/kuberc" "$0/config"', str(kube)]}
    with BlockingCluster(1, 1, runtime="process", images=images) as cluster:
        cluster.apply(POD.replace("image: a}]", "image: peek}], restartPolicy: Never"))
        cluster.wait_for("pod/a", "jsonpath={.status.phase}=Succeeded")
        assert cluster.pod("a").logs().strip() == "kept"


@pytest.mark.system("unshare")
@pytest.mark.parametrize("name", ["STAGING_KUBECONFIG", "KUBECONFIG_PROD", "TF_VAR_kubeconfig"])
def test_a_variable_leads_to_the_test_cluster_even_if_its_file_is_replaced(
    name, stack, monkeypatch
):
    mine = write_output(Path.cwd() / "mine", MINE, ANY_FILE)
    monkeypatch.setenv(name, str(mine))
    command = hidden(f'cat mine; echo; read _; cat "${name}"', stack)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"test \n"
        write_output(mine, MINE, ANY_FILE)
        assert process.communicate(b"\n")[0] == b"test "
