"""``kube-actors run``: the command's environment, exit code, signals, network and leftovers."""

import os
import signal
import subprocess
import sys

import psutil
import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from tests.fork_server import run_forked
from tests.support.namespaces import UNPRIVILEGED, offline, without_namespaces
from tests.support.programs import KUBECTL

pytestmark = pytest.mark.system

RUN = (sys.executable, "-m", "kube_actors", "run")
SIMULATED = ("--runtime", "simulated")


def run(*arguments, prefix=(), **options):
    if not prefix or prefix == offline():
        return run_forked(["run", *arguments], network=prefix, **options)
    command = [*prefix, *RUN, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


@pytest.mark.system("kubectl")
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_command_gets_the_cluster_and_its_streams_and_leaves_nothing(tmp_path, backend):
    script = f"""
        {KUBECTL} get nodes,serviceaccounts -o name; cat; echo "[$KUBERNETES_SERVICE_HOST]"
        {KUBECTL} wait -n kube-system pods --all --for condition=Ready >&2 || exit
        (trap '' TERM; setsid sleep 600 & echo $!); exit 7
    """
    environment = {**os.environ, "TMPDIR": str(tmp_path), "KUBERNETES_SERVICE_HOST": "127.0.0.9"}
    arguments = (*SIMULATED, "--backend", backend, "--", "sh", "-c", script)
    done = run(*arguments, input="typed\n", cwd=tmp_path, env=environment)
    *lines, daemon = done.stdout.split()
    assert (done.returncode, lines) == (7, ["node/node-1", "serviceaccount/default", "typed", "[]"])
    assert "1 master and 1 node" in done.stderr
    assert not psutil.pid_exists(int(daemon))
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("command", "code", "message"),
    [
        (["no-such-program"], 127, "was not found"),
        ([__file__], 126, "is not executable"),
        ([], 2, "Missing argument"),
    ],
)
def test_exit_codes_are_those_of_a_shell(command, code, message):
    done = CliRunner().invoke(main, ["run", *SIMULATED, "--", *command])
    assert done.exit_code == code
    assert message in done.stderr


REPORT_SIGNALS = """
import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
print(os.getpid(), flush=True)
while True:
    print(signal.sigwait(signal.valid_signals()).name, flush=True)
"""


def test_each_signal_arrives_once_and_the_command_dies_with_run(tmp_path):
    argv = [*RUN, *SIMULATED, "--", sys.executable, "-c", REPORT_SIGNALS]
    options = {"start_new_session": True, "env": {**os.environ, "TMPDIR": str(tmp_path)}}
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, **options) as process:
        try:
            command = int(process.stdout.readline())
            # While run is stopped, its copy of the group's signal cannot merge with the original.
            process.send_signal(signal.SIGSTOP)
            os.killpg(process.pid, signal.SIGUSR1)
            assert process.stdout.readline() == "SIGUSR1\n"
            process.send_signal(signal.SIGCONT)
            for number in (signal.SIGTERM, signal.SIGUSR2, signal.SIGUSR1):
                process.send_signal(number)
                assert process.stdout.readline() == f"{number.name}\n"
        finally:
            process.kill()
        assert process.stdout.read() == ""
    assert not psutil.pid_exists(command)


SERVER = """
import os, socket
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as client:
        client.send(os.uname().nodename.encode())
"""
CLIENT = """
import asyncio, os, socket, sys
import dns.message, dns.query
from kube_actors import connect

async def greeting(host):
    while True:
        try:
            reader, writer = await asyncio.wait_for(asyncio.open_connection(host, 80), 2)
            return (await reader.read()).decode()
        except (ConnectionRefusedError, TimeoutError):
            await asyncio.sleep(0.1)

async def main():
    async with connect() as client:
        for name in "ab":
            await client.apply({"apiVersion": "v1", "kind": "Pod",
                "metadata": {"name": name, "labels": {"app": name}},
                "spec": {"containers": [{"name": "c", "image": "server"}]}})
        service = await client.create({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "b"}, "spec": {"selector": {"app": "b"}, "ports": [{"port": 80}]}})
        pod = (await client.wait_for("pod/a", "Ready", timeout_s=120))["status"]["podIP"]
        resolver = (await client.get("services", "kube-dns", "kube-system"))["spec"]["clusterIP"]
    print(await greeting(pod), await greeting(service["spec"]["clusterIP"]))
    with socket.socket(socket.AF_INET6) as mapped:
        mapped.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        mapped.connect((f"::ffff:{pod}", 80))
        assert mapped.recv(9) == b"a" and mapped.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
        assert os.get_blocking(mapped.fileno()) and not mapped.get_inheritable()
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.connect((resolver, 53))
        udp.send(dns.message.make_query("b.default.svc.cluster.local", "A").to_wire())
        assert service["spec"]["clusterIP"] in str(dns.message.from_wire(udp.recv(999)))

asyncio.run(main())
"""


@pytest.fixture
def project(tmp_path):
    (tmp_path / "server.py").write_text(SERVER)
    entry = "{entrypoint: [python, /app/server.py], directories: {/app: .}}"
    (tmp_path / "cluster.yaml").write_text(f"nodes: 2\nimages: {{server: {entry}}}")
    return ("--config", str(tmp_path / "cluster.yaml"))


@pytest.mark.parametrize("user", [(), UNPRIVILEGED], ids=["root", "unprivileged"])
def test_command_reaches_pods_and_services_that_share_a_port(project, user):
    done = run(*project, "--", sys.executable, "-c", CLIENT, prefix=(*offline(), *user))
    assert (done.returncode, done.stdout) == (0, "a b\n"), done.stderr
    assert "pod network: namespaces" in done.stderr


def test_pod_access_can_be_switched_off(project):
    done = run(*project, "--no-pod-access", "--", sys.executable, "-c", CLIENT, prefix=offline())
    assert "Network is unreachable" in done.stderr


def test_pods_run_without_namespaces_only_when_asked(tmp_path):
    refused = run("--", "echo", "ran", prefix=without_namespaces())
    assert (refused.returncode, refused.stdout) == (2, "")
    assert "signal your processes" in refused.stderr
    durable = ("--isolation", "auto", "--data-dir", str(tmp_path), "--", "echo", "ran")
    allowed = run(*durable, prefix=without_namespaces())
    assert allowed.stdout == "ran\n"
    assert "ports): cannot create network namespaces" in allowed.stderr
    assert "ports): the data directory was made with it" in run(*durable, prefix=offline()).stderr


@pytest.fixture(scope="module")
def sweeper(tmp_path_factory):
    """The result of a command that sweeps without flock, and then dies of SIGPIPE."""
    sweep = """
import os, sys
from kube_actors.host import locks
sys.modules["fcntl"] = locks.fcntl = None
from kube_actors.cluster import sweep_scratch
sweep_scratch()
print(os.path.exists(os.environ["KUBECONFIG"]))
"""
    environment = {**os.environ, "TMPDIR": str(tmp_path_factory.mktemp("scratch"))}
    script = '"$0" -c "$1"; kill -PIPE $$'
    return run(*SIMULATED, "sh", "-c", script, sys.executable, sweep, env=environment)


def test_a_python_without_flock_does_not_sweep_a_running_cluster(sweeper):
    assert sweeper.stdout == "True\n", sweeper.stderr


def test_the_exit_code_after_a_signal_is_that_of_a_shell(sweeper):
    assert sweeper.returncode == 128 + signal.SIGPIPE


@pytest.mark.parametrize("option", ["--nodes=2", "--data-dir=kept", "--no-scheduler"])
def test_as_envtest_rejects_an_option_that_would_have_no_effect(option):
    done = run("--as", "envtest", option, "--", "true")
    assert done.returncode == 2
    assert option.partition("=")[0] in done.stderr


def test_as_envtest_returns_the_exit_code_and_ends_the_programs_that_a_suite_left(tmp_path):
    script = "$TEST_ASSET_ETCD --listen-client-urls=http://127.0.0.1:0 & echo $!; exit 7"
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    done = run("--as", "envtest", "--", "sh", "-c", script, env=environment)
    assert (done.returncode, list(tmp_path.iterdir())) == (7, [])
    assert not psutil.pid_exists(int(done.stdout))
    assert "started no control plane" in done.stderr
