"""Talking to real processes and to simulated ones."""

import random
import signal
from contextlib import aclosing
from pathlib import Path

import anyio
import psutil
import pytest

from kube_actors.node.runtimes import (
    ContainerConfig,
    RuntimeRefused,
    SandboxConfig,
    Script,
    Session,
    SessionConfig,
    SimulatedRuntime,
)
from kube_actors.node.runtimes.process.session import BEHIND_BYTES_MAX
from tests.node.runtimes.test_process import UID, gone, open_bench
from tests.support.polling import until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
PATIENCE_S = 60


async def said(session: Session) -> str:
    with anyio.fail_after(PATIENCE_S):
        return b"".join([data async for _, data in session.output()]).decode()


@pytest.mark.linux("real pods")
async def test_a_reader_that_takes_its_time_holds_the_command_up(tmp_path: Path) -> None:
    def done() -> bool:
        return any(tmp_path.rglob("done"))

    async with open_bench(tmp_path) as bench:
        main = await bench.start("sleep", "1000")
        script = "head -c 3000000 /dev/zero; touch done"
        command = SessionConfig(("sh", "-c", script))
        async with bench.runtime.open_session(main, command) as session:
            size = 0
            async for _, data in session.output():
                # Pipes and one read hold far less than the command has to say.
                assert size > 2_000_000 or not done()
                size += len(data)
        assert (size, session.exit_code) == (3_000_000, 0)


@pytest.mark.linux("real pods")
async def test_detached_commands_end_above_the_limit_or_with_their_container_and_leak_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("kube_actors.node.runtimes.process.watch.DETACHED_MAX", 2)
    command, pids = SessionConfig(("sh", "-c", "echo $$; exec env -i sleep 1000"), stdin=True), []
    async with open_bench(tmp_path, "none") as bench:
        descriptors = psutil.Process().num_fds
        await bench.ended(await bench.start("true", name="first"))
        before = descriptors()
        main = await bench.start("sleep", "1000")
        for _ in range(3):
            async with (
                bench.runtime.open_session(main, command) as session,
                aclosing(session.output()) as output,
            ):
                pids.append(int((await anext(output))[1]))
        await gone(pids[0])
        assert "zombie" not in [psutil.Process(pid).status() for pid in pids[1:]]
        bench.runtime.signal_container(main, signal.SIGKILL)
        await until(lambda: not any(map(psutil.pid_exists, pids)) and descriptors() <= before)


@pytest.mark.linux("real pods")
async def test_a_program_that_reads_nothing_makes_the_writer_wait(tmp_path: Path) -> None:
    async with open_bench(tmp_path) as bench:
        main = await bench.start("sleep", "1000")
        deaf = SessionConfig(("sleep", "1000"), stdin=True)
        async with bench.runtime.open_session(main, deaf) as session:
            taken = 0
            with anyio.move_on_after(0.2) as waited:
                while True:
                    taken += await session.write(b"x" * 65536)
            assert waited.cancelled_caught
            assert taken <= 1 << 20


@pytest.mark.linux("real pods")
async def test_who_attaches_and_does_not_read_is_cut_off(tmp_path: Path) -> None:
    async with open_bench(tmp_path) as bench:
        loud = f"read -r _; head -c {2 * BEHIND_BYTES_MAX} /dev/zero"
        main = await bench.start("sh", "-c", loud, stdin=True)
        async with bench.runtime.open_session(main, SessionConfig()) as session:
            await session.write(b"go\n")
            assert (await bench.ended(main)).exit_code == 0
            with pytest.raises(RuntimeRefused, match="were not read in time"):
                await said(session)


async def test_a_simulated_program_says_what_its_script_says() -> None:
    script = Script(exec_output="42\n", exec_exit_code=3)
    runtime = SimulatedRuntime(random.Random(1), script)
    await runtime.run_sandbox(SandboxConfig(UID, "default", "web", "127.0.0.9"), 0)
    main = await runtime.create_container(ContainerConfig(UID, "c", 0, "any"), 0)
    with pytest.raises(RuntimeRefused, match="not running"):
        async with runtime.open_session(main, SessionConfig(("answer",))):
            pass
    await runtime.start_container(main, 0)
    async with runtime.open_session(main, SessionConfig(("answer",))) as session:
        assert await session.write(b"question") == 8
        assert (await said(session), session.exit_code) == ("42\n", 3)
