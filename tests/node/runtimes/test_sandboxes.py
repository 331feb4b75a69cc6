"""Where containers find their files: one contract with namespaces and without, then what only the
first can do. Each container is real.
"""

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from kube_actors.node.runtimes import MemoryVolume, Mount, RuntimeRefused, SandboxConfig
from kube_actors.node.runtimes.process.sandbox import host_paths, launching
from tests.node.runtimes.namespaces import namespaces_refused
from tests.node.runtimes.test_process import IP, UID, Bench, open_bench

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]


@pytest.fixture(params=["auto", "none"])
def isolation(request: pytest.FixtureRequest) -> str:
    mode: str = request.param
    if mode == "auto":
        request.getfixturevalue("isolated")
    return mode


@pytest.fixture(scope="session")
def isolated() -> None:
    if refused := namespaces_refused():
        pytest.skip(refused)


def volume(tmp_path: Path, name: str = "volume", **files: str) -> Path:
    place = tmp_path / name
    place.mkdir()
    for file, text in files.items():
        (place / file).write_text(text)
    return place


async def said(bench: Bench, script: str, **more: object) -> list[str]:
    """Run a script to its end and return what it wrote."""
    container = await bench.start("sh", "-c", f"exec 2>&1; {script}", **more)  # type: ignore[arg-type]
    await bench.ended(container)
    lines = (await bench.log(container)).splitlines()
    await bench.runtime.remove_container(container)
    return lines


# With namespaces and without


async def test_volumes_are_below_the_root_that_the_environment_names(
    tmp_path: Path, isolation: str
) -> None:
    mount = Mount("/etc/web", volume(tmp_path, message="hello\n"))
    read = "cat etc/web/message $KUBE_ACTORS_ROOT/etc/web/message"
    async with open_bench(tmp_path / "node", isolation) as bench:
        assert await said(bench, read, mounts=(mount,)) == ["hello"] * 2
        container = await bench.start("sleep", "100", mounts=(mount,), attempt=1)
        beside = await bench.runtime.exec(container, ["sh", "-c", read], 60)
        assert (beside.exit_code, beside.output) == (0, "hello\n" * 2)


async def test_the_termination_log_is_below_it_too(tmp_path: Path, isolation: str) -> None:
    script = 'cd "$KUBE_ACTORS_ROOT"; mkdir -p dev; echo why > dev/termination-log'
    async with open_bench(tmp_path, isolation) as bench:
        container = await bench.start("sh", "-c", script)
        assert (await bench.ended(container)).message == "why\n"


async def test_a_program_that_is_not_there_is_refused_in_the_same_words(
    tmp_path: Path, isolation: str
) -> None:
    async with open_bench(tmp_path, isolation) as bench:
        with pytest.raises(RuntimeRefused, match=r'"x": executable file not found in \$PATH'):
            await bench.start("x")
        with pytest.raises(RuntimeRefused, match=r'"/no/x": no such file or directory'):
            await bench.start("/no/x", attempt=1)
        with pytest.raises(RuntimeRefused, match="must not contain"):
            await bench.start("true", attempt=2, working_dir="/../x")


# With namespaces


@pytest.mark.usefixtures("isolated")
async def test_volumes_are_at_their_true_paths(tmp_path: Path) -> None:
    one = volume(tmp_path, "one", message="one\n")
    two = volume(tmp_path, "two", message="two\n")
    paths = [
        "/data",
        "/data/in/it",
        "/etc/web",
        "/etc/ssl",
        "/usr/share/web/html",
        "/run/x",
        "/tmp/x",
    ]
    mounts = [Mount(path, two if path == "/data/in/it" else one) for path in paths]
    file = Mount("/etc/one.conf", one / "message")
    async with open_bench(tmp_path / "node") as bench:
        read = " ".join(f"{path}/message" for path in paths)
        lines = await said(bench, f"cat {read} /etc/one.conf", mounts=(*mounts, file))
        assert lines == ["one", "two", *["one"] * 6]
        # Beside what is mounted the machine's own files are there.
        assert await said(bench, "test -e /etc/passwd && ls -d /usr/bin", mounts=mounts) == [
            "/usr/bin"
        ]
    assert "web" not in os.listdir("/etc")


@pytest.mark.usefixtures("isolated")
async def test_what_is_read_only_stays_as_it_is(tmp_path: Path) -> None:
    place = volume(tmp_path, message="hello\n")
    mounts = (Mount("/ro", place, read_only=True), Mount("/rw", place))
    # Of the machine's own files it is only asked: a mistake would be written there.
    asked = "for f in /sys/kernel /proc/sys/kernel/hostname; do test -w $f || echo no; done"
    script = f"{asked}; echo x > /ro/x || echo no; echo x > /rw/x"
    async with open_bench(tmp_path / "node") as bench:
        lines = await said(bench, script, mounts=mounts)
        assert lines.count("no") == 3
        again = "mount -o remount,rw /ro || echo no"
        assert (await said(bench, again, mounts=mounts))[-1] == "no"
    assert sorted(path.name for path in place.iterdir()) == ["message", "x"]


@pytest.fixture
def theirs() -> Iterator[str]:
    """The name of a file in the machine's own /tmp."""
    path = Path(f"/tmp/theirs-{os.getpid()}")
    path.touch()
    yield path.name
    path.unlink()


@pytest.mark.usefixtures("isolated")
async def test_a_container_has_its_own_tmp_and_name_and_sees_nothing_of_the_nodes(
    tmp_path: Path, theirs: str
) -> None:
    async with open_bench(tmp_path / "node") as bench:
        script = f"hostname; echo $HOME; touch /tmp/mine-{os.getpid()}; ls -A /tmp /run"
        lines = await said(bench, script)
    # Of the machine's only what this Python needs is there, if it lies there.
    assert lines[:2] == ["web", "/"]
    assert theirs not in lines
    assert f"mine-{os.getpid()}" not in os.listdir("/tmp")
    # Not below /tmp, which is hidden anyway.
    root = Path(f"/var/tmp/kube-actors-test-{os.getpid()}")
    try:
        async with open_bench(root) as bench:
            assert await said(bench, f"ls {root}; ls /var/tmp | grep -c {root.name}") == ["1"]
    finally:
        shutil.rmtree(root, ignore_errors=True)


@pytest.mark.usefixtures("isolated")
async def test_no_link_in_a_volume_leads_out_of_it(tmp_path: Path) -> None:
    outer, inner, outside = (volume(tmp_path, name) for name in ("outer", "inner", "outside"))
    (outer / "x").symlink_to(outside)
    async with open_bench(tmp_path / "node") as bench:
        with pytest.raises(RuntimeRefused, match="'x' leads out of its volume"):
            await bench.start("true", mounts=(Mount("/a", outer / "x", volume=outer),))
        # The link leads to a path of the container's own.
        mounts = (Mount("/a", outer), Mount("/a/x/y", inner))
        assert await said(bench, f"ls {outside}", mounts=mounts, attempt=1) == ["y"]
    assert list(outside.iterdir()) == []


@pytest.mark.usefixtures("isolated")
async def test_containers_of_a_pod_share_what_lies_in_memory_and_no_more_of_it_than_allowed(
    tmp_path: Path,
) -> None:
    shared = volume(tmp_path, "shared")
    async with open_bench(tmp_path / "node") as bench:
        memory = (MemoryVolume(shared, 65536),)
        pod = SandboxConfig(UID, "default", "m", IP, "n1", tmp_path / "node/pods/m", memory=memory)
        await bench.runtime.run_sandbox(pod, time.time())
        mounts = (Mount("/m", shared),)
        script = "stat -f -c %T /m; echo x > /m/x; head -c 99999 /dev/zero > /m/y || echo full"
        assert (await said(bench, script, mounts=mounts))[::2] == ["tmpfs", "full"]
        assert await said(bench, "cat /m/x", name="d", mounts=mounts) == ["x"]
        # Nothing of it is on the machine, and nothing is left when the pod is gone.
        assert list(shared.iterdir()) == []
        await bench.runtime.remove_sandbox(UID)
        await bench.runtime.run_sandbox(evolve(pod, memory=()), time.time())
        assert await said(bench, "ls /m", name="e", mounts=mounts) == []


@pytest.mark.usefixtures("isolated")
async def test_a_killed_launcher_is_started_again(tmp_path: Path) -> None:
    async with open_bench(tmp_path) as bench:
        container = await bench.start("sleep", "100")
        launcher = bench.runtime._isolation.launcher
        assert launcher is not None
        assert launcher._popen is not None
        launcher._popen.send_signal(signal.SIGKILL)
        launcher._popen.wait()
        assert await said(bench, "echo new", name="d") == ["new"]
        assert bench.status(container).finished_at == 0


@pytest.mark.usefixtures("isolated")
@pytest.mark.skipif(os.geteuid() != 0, reason="without root every test here shows it")
def test_it_needs_no_privilege(tmp_path: Path) -> None:
    place = volume(tmp_path, message="hello\n")
    command = ["setpriv", "--bounding-set", "-sys_admin", sys.executable, "-c", _UNPRIVILEGED]
    if shutil.which(command[0]) is None:
        pytest.skip("setpriv of util-linux is missing")
    command += [str(tmp_path / "node"), str(place)]
    found = subprocess.run(command, check=False, capture_output=True, text=True)
    assert (found.stdout, found.stderr) == ("hello no\n", "")


_UNPRIVILEGED = """
import sys, anyio
from pathlib import Path
from kube_actors.node.runtimes import Mount
from tests.node.runtimes.test_sandboxes import open_bench, said
async def main():
    async with open_bench(Path(sys.argv[1])) as bench:
        mount = Mount("/etc/web", Path(sys.argv[2]), read_only=True)
        script = "cat /etc/web/message; touch /etc/web/x || echo no"
        lines = await said(bench, script, mounts=(mount,))
        assert not bench.runtime.shortcoming()
        print(lines[0], lines[-1])
anyio.run(main)
"""


async def test_where_the_kernel_refuses_it_says_so_and_goes_on_without(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = tmp_path / "refusing.py"
    script.write_text("import os; os.write(0, b'refused: Operation not permitted')")
    monkeypatch.setattr(launching, "_SCRIPT", script.read_text())
    async with open_bench(tmp_path / "node") as bench:
        assert "(Operation not permitted)" in bench.runtime.shortcoming()
        assert (await said(bench, "pwd"))[0].startswith(str(tmp_path / "node"))


@pytest.mark.parametrize("greeting", ["refused: Operation not permitted", "ready users"])
async def test_required_isolation_starts_no_pod_if_the_launcher_lacks_a_namespace(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, greeting: str
) -> None:
    script = f"import os; os.write(0, b'{greeting}'); os.read(0, 1)"
    monkeypatch.setattr(launching, "_SCRIPT", script)
    with pytest.RaisesGroup(pytest.RaisesExc(OSError, match="cannot have their own namespaces")):
        async with open_bench(tmp_path, "required"):
            pass


@pytest.mark.usefixtures("isolated")
async def test_what_a_pod_has_by_ipc_outlasts_its_runs_and_not_the_pod(tmp_path: Path) -> None:
    queues = "tail -n +2 /proc/sysvipc/msg | wc -l"
    async with open_bench(tmp_path) as bench:
        name, made = await said(bench, f"readlink /proc/self/ns/ipc; ipcmk -Q >/dev/null; {queues}")
        assert (made, await said(bench, queues, attempt=1)) == ("1", ["1"])
        assert name in held_here()
        await bench.runtime.stop_sandbox(UID, 0)
        assert name not in held_here()


def held_here() -> list[str]:
    return [os.readlink(each) for each in Path("/proc/self/fd").iterdir() if each.is_symlink()]


@pytest.mark.usefixtures("isolated")
async def test_no_program_begins_beside_a_holder_that_has_not_given_up_the_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ask = launching.Launcher.ask

    def late(self: launching.Launcher, order: dict[str, object], *given: list[int]) -> list[int]:
        """The holder waits at a pipe until its container is forked, and fails then."""
        if "holds" in order:
            return ask(self, {**order, "network": str(tmp_path / "pipe")}, *given)
        answer = ask(self, order, *given)
        if "argv" in order:
            (tmp_path / "pipe").write_bytes(b"")
        return answer

    os.mkfifo(tmp_path / "pipe")
    async with open_bench(tmp_path / "node") as bench:
        with monkeypatch.context() as patched:
            patched.setattr(launching.Launcher, "ask", late)
            with pytest.raises(RuntimeRefused, match="Invalid argument: 'its namespaces'"):
                await bench.start("sleep", "100")
        assert await said(bench, "echo well", attempt=1) == ["well"]


@pytest.mark.usefixtures("isolated")
async def test_a_run_has_its_pods_ipc_though_its_holder_has_not_come_to_join_that(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ask = launching.Launcher.ask

    def slow(self: launching.Launcher, order: dict[str, object], given: list[int]) -> list[int]:
        if "holds" in order:
            order, given = {**order, "join": []}, given[:5]
        return ask(self, order, given)

    async with open_bench(tmp_path) as bench:
        first = await said(bench, "readlink /proc/self/ns/ipc")
        with monkeypatch.context() as patched:
            patched.setattr(launching.Launcher, "ask", slow)
            assert await said(bench, "readlink /proc/self/ns/ipc", attempt=1) == first


@pytest.mark.usefixtures("isolated")
async def test_a_holder_that_is_refused_leaves_no_pipe_of_its_container(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begin, begun = launching.Launcher.begin, []

    def failing(self: launching.Launcher, order: dict[str, object], *more: Any) -> Any:
        group, process = begin(self, order, *more)
        begun.append(os.readlink(f"/proc/self/fd/{process._report}"))
        if "holds" in order:
            assert not process.refusal()
            monkeypatch.setattr(process, "refusal", lambda: "no")
        return group, process

    async with open_bench(tmp_path) as bench:
        monkeypatch.setattr(launching.Launcher, "begin", failing)
        with pytest.raises(RuntimeRefused, match="no"):
            await bench.start("sleep", "100")
        assert len(begun) == 2
        assert not {*begun} & {*held_here()}


@pytest.mark.usefixtures("isolated")
@pytest.mark.parametrize("read_only", [False, True])
async def test_the_interpreters_files_show_in_a_volume_above_them_only_if_it_is_writable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, read_only: bool
) -> None:
    packages = volume(tmp_path, "packages")
    monkeypatch.setattr(host_paths, "python_paths", lambda: (str(packages),))
    mount = Mount(str(tmp_path), volume(tmp_path, key="value"), read_only)
    async with open_bench(tmp_path / "node", "auto") as bench:
        listed = await said(bench, f"ls -A {tmp_path}", mounts=(mount,))
    assert listed == (["key"] if read_only else sorted(["key", packages.name]))
