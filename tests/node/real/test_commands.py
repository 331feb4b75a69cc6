"""Commands beside a container's program, and containers beside each other, in our own runtimes."""

from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

import anyio
import pytest

from kube_actors.api import StatusError
from kube_actors.node.runtimes import ContainerState
from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.sandbox.bundle import oci_program, oci_version
from tests.node.real.site import IMAGE, Site, box
from tests.node.real.test_contract import MODES, VOLUME

pytestmark = pytest.mark.system

SLEEPERS = "ps -o args | grep -oE '(777|888)$'"


@pytest.fixture(scope="module")
def zones() -> str:
    return "a"


@pytest.fixture(scope="module", params=[each for each in MODES if each != "process namespaces"])
def mode(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_a_command_ends_whoever_still_holds_its_output(site: Site) -> None:
    site.running("a")
    apart = "setsid sh -c 'touch /tmp/apart; exec sleep 777'"
    script = f"sleep 888 & {apart} & until [ -e /tmp/apart ]; do sleep 0.01; done; echo x; exit 3"

    async def run() -> tuple[int, bytes]:
        with anyio.fail_after(30):
            done = await site.client.pod("a", site.namespace).exec(["busybox", "sh", "-c", script])
        return done.returncode, done.stdout

    assert site.cluster.run(run) == (3, b"x\n")
    # As in Kubernetes, where hooks start daemons so.
    staying = ["777", "888"]
    site.comes(lambda: sorted(site.exec("a", SLEEPERS).split()), staying)


def test_a_command_gets_eof_from_a_client_that_leaves_as_it_begins(site: Site) -> None:
    site.running("a")
    run = site.client.pod("a", site.namespace).exec
    reader = ["busybox", "grep", "777"]

    async def leave() -> None:
        began_s = anyio.current_time()
        await run(["busybox", "true"])
        takes_s = anyio.current_time() - began_s
        for step in range(60):
            with anyio.move_on_after(takes_s * step / 40):
                async with site.client.pod("a", site.namespace).exec_stream(reader, stdin=True):
                    await anyio.sleep_forever()

    site.cluster.run(leave)
    site.comes(lambda: site.exec("a", SLEEPERS), "")
    site.comes(
        lambda: list(site.cluster.cluster._run.resources.files.glob("nodes/**/*.command")), []
    )


def test_a_commands_orphans_are_reaped_while_it_runs(site: Site) -> None:
    site.running("a", "exec sleep 999", "", "shareProcessNamespace: true")
    wait = "for _ in `seq 300`; do [ -e /proc/$orphan ] || exec echo reaped; sleep 0.1; done"
    assert site.exec("a", f"orphan=$(sleep 0.1 & echo $!); {wait}") == "reaped"


def test_what_cannot_be_run_is_told_in_plain_words(site: Site) -> None:
    site.running("a", "touch /tmp/text; exec sleep 999")
    site.comes(lambda: site.exec("a", "ls /tmp/text"), "/tmp/text")
    site.pod("b", "", "command: [nothing]")
    try:
        said = str(
            site.cluster.run(site.client.pod("a", site.namespace).exec, ["/tmp/text"]).stderr
        )
    except StatusError as error:
        said = str(error)
    assert "permi" in said.lower()
    assert "nothing" in (message := site.ended("b")["message"])
    assert "level=" not in said + message


def test_a_container_that_is_starting_misses_no_mount(site: Site) -> None:
    site.needs_root()
    mighty = "securityContext: {privileged: true}, " + VOLUME.replace(
        "/v", "/v, mountPropagation: %s"
    )
    mount = "for n in `seq 400`; do [ -e stop ] || { mkdir m$n; mount -t tmpfs marked m$n; }; done"
    count = "until [ -e done ]; do sleep 0.1; done; expr `ls -d m* | wc -l` - `grep -c ^marked $0`"
    ways = {"d": "HostToContainer", "e": "Bidirectional", "f": "HostToContainer"}
    others = [
        box(name, f"cd /v; {'touch stop;' * (name == 'f')} {count}", mighty % way)
        | {"args": ["/proc/mounts"]}
        for name, way in ways.items()
    ]
    script = f"cd /v; mkdir m; mount -t tmpfs marked m; {mount}; touch done"
    site.pod("a", script, mighty % "Bidirectional", "volumes: [{name: v, emptyDir: {}}]", *others)
    site.ended("a")
    assert [site.log("a", name) for name in ways] == ["0", "0", "0"]


@pytest.mark.skipif(not oci_program("crun"), reason="there is no crun")
def test_to_ask_a_runtime_for_its_version_leaves_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    oci_version.cache_clear()
    assert oci_version("crun")
    assert not list(tmp_path.iterdir())


def test_a_program_has_a_terminal_and_follows_a_log(site: Site) -> None:
    site.running("a", "echo one; until [ -e /tmp/copy ]; do sleep 0.01; done; cat /tmp/copy")
    pod = site.client.pod("a", site.namespace)

    async def talk() -> tuple[bytes, int | None, bytes]:
        # An OCI runtime passes the size on to a terminal of its own, in its own time.
        sized = "until busybox stty size 2>&1 | grep '33 101'; do sleep 0.01; done"
        script = ["busybox", "sh", "-c", f"echo up; read _; {sized}; exit 5"]
        async with pod.exec_stream(script, stdin=True, tty=True) as shell:
            await shell.receive()
            await shell.resize(101, 33)
            await shell.send(b"\n")
            said = b"".join([each async for each in shell])
        async with pod.follow_logs() as log:
            heard = await anext(log)
            await pod.exec(["sh", "-c", "echo two >/tmp/n; mv /tmp/n /tmp/copy"])
            while b"two" not in heard:
                heard += await anext(log)
        with pytest.raises(StatusError, match="nothing"):
            async with pod.follow_logs(container="nothing") as log:
                await anext(log)
        return said, shell.exit_code, heard

    said, code, heard = site.cluster.run(talk)
    assert (said.split()[-2:], code, heard.split()) == ([b"33", b"101"], 5, [b"one", b"two"])


def test_a_program_copies_files_there_and_back(site: Site, tmp_path: Path) -> None:
    site.running("a")
    pod, run = site.client.pod("a", site.namespace), site.cluster.run
    (deep := tmp_path / "here" / ("long" * 40)).mkdir(parents=True)
    (deep / "large").write_bytes(large := bytes(range(251)) * 10_000)
    (script := tmp_path / "here/-ä b").write_text("echo ran")
    script.chmod(0o4700)
    run(pod.copy_to, tmp_path / "here", "/tmp/there")
    run(pod.copy_to, script, "/tmp/")
    assert site.exec("a", "cd /tmp; stat -c %a -- -*; cp -- -* there/x; cd there") == "700"
    assert site.exec("a", "cd /tmp/there; ln x hard; ln -s /tmp/-* soft") == ""

    run(pod.copy_from, "/tmp/there", back := tmp_path / "back")
    assert (back / deep.name / "large").read_bytes() == large
    assert {(back / name).read_text() for name in ("x", "hard", "soft", "-ä b")} == {"echo ran"}
    run(pod.copy_from, "/tmp/-ä b", back / deep.name)
    assert (back / deep.name / "-ä b").stat().st_mode & 0o7777 == 0o700

    with pytest.raises(CalledProcessError, match="No such file"):
        run(pod.copy_from, "/tmp/nothing", tmp_path / "nothing")
    with pytest.raises(CalledProcessError, match="No such file"):
        run(pod.copy_to, script, "/nowhere/")
    with pytest.raises(FileNotFoundError):
        run(pod.copy_to, tmp_path / "nothing", "/tmp/nothing")
    assert sorted(each.name for each in tmp_path.iterdir()) == ["back", "here"]


def test_a_program_runs_a_pod_and_debugs_it(site: Site) -> None:
    cluster, shell = site.cluster.cluster, ["busybox", "sh"]

    async def talk() -> tuple[bytes, bytes]:
        async with cluster.run_pod(
            "a", IMAGE, shell, namespace=site.namespace, timeout_s=120
        ) as first:
            await first.send(b"sleep 777 & echo up\n")
            up = await first.receive()
            async with cluster.pod("a", site.namespace).debug(IMAGE, shell, target="a") as second:
                look = f"until {SLEEPERS}; do sleep 0.01; done; exit\n"
                await second.send(look.encode())
                seen = b"".join([each async for each in second])
        return up, seen

    assert site.cluster.run(talk) == (b"up\n", b"777\n")
    site.comes(lambda: site.names("pods"), [])


def test_a_program_that_is_not_there_never_counts_as_running(site: Site) -> None:
    async def run() -> None:
        async with site.client.run_pod(
            "b", IMAGE, ["nope"], namespace=site.namespace, timeout_s=120
        ):
            pass

    with pytest.raises(StatusError, match=r"container b of pod b has ended with code 128.*nope"):
        site.cluster.run(run)
    site.comes(lambda: len(site.events("Failed")), 1)
    assert not site.events("Started")


def test_nor_does_it_when_its_kubelet_crashes_meanwhile(
    site: Site, monkeypatch: pytest.MonkeyPatch
) -> None:
    begin, states = ProcessContainer.begin, []

    async def cut_short(container: ProcessContainer, *args: Any) -> None:
        with anyio.CancelScope() as crash:
            crash.cancel()
            await begin(container, *args)
        states.append(container.status.state)

    monkeypatch.setattr(ProcessContainer, "begin", cut_short)
    site.pod("a", "", "command: [nope]")
    assert site.ended("a")["reason"] == "StartError"
    site.running("b")
    assert states.index(ContainerState.RUNNING) == len(states) - 1
