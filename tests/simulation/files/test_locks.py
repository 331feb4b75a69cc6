"""File locks between guests, which wait for each other on virtual time."""

import anyio
import pytest

from kube_actors.simulation.files import FileSystem, Mount, Volume
from kube_actors.simulation.network import Network
from tests.simulation.files.test_guest_files import PRELUDE, run
from tests.simulation.harness import Guest, running_timers

pytestmark = [pytest.mark.anyio, pytest.mark.linux("its behaviour as the reference")]

HOLDER = """
import fcntl, os, struct, sys, time
start, file = time.time(), open(sys.argv[1], "a")
time.sleep(float(sys.argv[2]))
{}
print(round(time.time() - start, 2))
time.sleep(2.5)
file.close()
time.sleep(9)
"""


@pytest.mark.parametrize(
    "lock",
    [
        "fcntl.flock(file, fcntl.LOCK_EX)",
        "fcntl.lockf(file, fcntl.LOCK_EX)",
        "os.lockf(file.fileno(), os.F_LOCK, 0)",
        "fcntl.fcntl(file, fcntl.F_SETLKW, struct.pack('h30x', fcntl.F_WRLCK))",
    ],
)
async def test_a_waiter_gets_the_lock_when_its_holder_closes_it_or_is_killed(tmp_path, lock):
    async with running_timers() as timers, anyio.create_task_group() as tasks:
        host = Network(timers).add_host("10.0.0.5", "pod")
        guests = [Guest(host, tmp_path / name) for name in "abc"]
        for number, guest in enumerate(guests):
            tasks.start_soon(guest.run, HOLDER.format(lock), f"{tmp_path}/lock", f"0.{number}")
        timers.after(3.75, guests[1].process.kill)
    assert [guest.lines for guest in guests] == [["0.0"], ["2.5"], ["3.75"]]


async def test_a_record_lock_outlasts_overwrites_of_many_other_files(tmp_path):
    code = """
os.lockf(held := os.open("/data/lock", os.O_RDWR | os.O_CREAT), os.F_LOCK, 0)
for text in "12":
    os.pwrite(held, b"x", 0)
    for number in range(40):
        write(f"/data/{number}", text)
print("POSIX" in open(f"/proc/self/fdinfo/{held}").read())
"""
    mounts = [Mount("/data", Volume(tmp_path / "data", journaled=True))]
    files = FileSystem(Volume(tmp_path / "scratch"), mounts, "node")
    assert (await run(PRELUDE + code, files, tmp_path))[0] == ["True"]
