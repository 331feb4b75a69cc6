"""A guest's files, with and without a mount namespace, and what a power cut leaves of them."""

import inspect
import os
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from kube_actors.simulation.files import FileSystem, HostView, Mount, Volume, copy_sources, sources
from kube_actors.simulation.network import Fabric, Network
from kube_actors.simulation.processes import GuestProcess, Hooks, Invocation, Unsupported
from tests.simulation.files import behaviours
from tests.simulation.harness import running_timers

pytestmark = [pytest.mark.anyio, pytest.mark.linux("its behaviour as the reference")]

SEEDS = 40
PRELUDE = """
import mmap, os, shutil, sqlite3
def write(name, data, mode="w", sync=False):
    with open(name, mode) as file:
        file.write(data)
        file.flush()
        if sync:
            os.fsync(file)
def sync_directory():
    os.fsync(os.open(".", os.O_RDONLY))
"""


class WithoutNamespace(FileSystem):
    def spec(self):
        return super().spec() | {"stage": "/dev/null/stage"}


async def run(code, files, directory):
    output, notes = bytearray(), []
    async with running_timers() as timers:
        host = Network(timers, Fabric()).add_host("10.0.0.1", "pod")
        hooks = Hooks(output.extend, notes.append)
        guest = GuestProcess(host, hooks, seed="0", wall_clock=lambda: 1e9 + timers.now())
        program = Invocation(sys.executable, code, False, (), "/nowhere", "/", is_code=True)
        ending = await guest.run(program, {}, files, directory)
    assert ending.code == 0, output.decode()
    return output.decode().splitlines(), notes


async def test_file_functions_see_volumes_without_a_mount_namespace(tmp_path):
    data, config = Volume(tmp_path / "data", journaled=True), Volume(tmp_path / "config")
    config.project({"key": (b"value", 0o644)}, 0)
    mounts = [
        Mount("/data", data),
        Mount("/etc/table/part", data, "part"),
        Mount("/etc/table/config", config, read_only=True),
    ]
    files = WithoutNamespace(Volume(tmp_path / "scratch"), mounts, "node")
    # The last behaviour starts a subprocess.
    code = inspect.getsource(behaviours).replace("in TABLE:", "in TABLE[:-1]:")
    lines, notes = await run(code, files, tmp_path)
    names = [function.__name__ for function in behaviours.TABLE[:-1]]
    assert lines == names, "\n".join(lines)
    assert "there is no mount namespace" in notes[0]
    assert "table" not in os.listdir("/etc")


@pytest.mark.parametrize(
    "call", ["system('/bin/rm %s')", "posix_spawn('/bin/rm', ['rm', '%s'], {})"]
)
async def test_without_a_mount_namespace_a_container_starts_no_subprocess(call, tmp_path):
    (precious := tmp_path / "precious").touch()
    files = WithoutNamespace(Volume(tmp_path / "scratch"), [], "node")
    with pytest.raises(Unsupported, match="runs rm, which could change the machine's files"):
        await run(f"import os; os.{call % precious}", files, tmp_path)
    assert precious.exists()


async def test_without_a_mount_namespace_sqlite_changes_no_read_only_file(tmp_path):
    config = Volume(tmp_path / "config")
    config.project({"a.db": (b"", 0o644)}, 0)
    mounts = [Mount("/config", config, read_only=True)]
    files = WithoutNamespace(Volume(tmp_path / "scratch"), mounts, "node")
    code = f"""
import sqlite3
for name, statement in (
    ("/config/a.db", "create table t(x)"),
    ("file:/config/a.db?mode=rwc", "create table t(x)"),
    (":memory:", "attach '{tmp_path}/new.db' as new"),
    ("/tmp/own.db", "create table t(x); vacuum"),
):
    try:
        sqlite3.connect(name, uri=True).executescript(statement)
        print("done")
    except sqlite3.Error:
        print("refused")
"""
    assert (await run(code, files, tmp_path))[0] == ["refused"] * 3 + ["done"]


@pytest.mark.parametrize("for_c_code", [False, pytest.param(True, marks=pytest.mark.system)])
async def test_operator_volume_is_a_directory_that_the_machine_lacks(tmp_path, for_c_code):
    volume = tmp_path / "home/volume"
    volume.parent.mkdir()
    files = HostView(tmp_path / "run", {f"{volume}/..data": b""}, for_c_code=for_c_code)
    code = f"""{PRELUDE}
os.makedirs("{volume}/a/b")
write("{volume}/a/b/new", "1")
os.replace("{volume}/a/b/new", "{volume}/a/f")
print(sorted(os.listdir("{volume}/a")))
"""
    assert (await run(code, files, tmp_path))[0] == ["['b', 'f']"]
    assert list(volume.parent.iterdir()) == []


async def after_power_cuts(tmp_path, code, machine="node"):
    """Run ``code`` in many volumes that hold the file f, cut the power, and return them."""
    volumes = [Volume(tmp_path / str(seed), journaled=True) for seed in range(SEEDS)]
    for volume in volumes:
        volume.project({"sub/f": (b"old", 0o644)}, 0)
    mounts = [Mount(f"/data/{seed}", volume, "sub") for seed, volume in enumerate(volumes)]
    files = FileSystem(Volume(tmp_path / "scratch"), mounts, "node")
    loop = f"for seed in range({SEEDS}): os.chdir(f'/data/{{seed}}'); {code}"
    await run(PRELUDE + loop, files, tmp_path)
    for seed, volume in enumerate(volumes):
        volume.power_off(machine, Random(seed))
    return [volume.directory / "sub" for volume in volumes]


def contents(top):
    files = filter(Path.is_file, sorted(top.rglob("*")))
    return " ".join(f"{path.relative_to(top)}={path.read_text()}" for path in files)


POWER_CUTS = {
    "write('f', '12', 'a')": {"f=old", "f=old1", "f=old12"},
    "write('f', '1', 'a', True); write('f', '2', 'a')": {"f=old1", "f=old12"},
    "write('f', 'n')": {"f=old", "f=", "f=n"},
    "write('f', 'new', 'r+')": {"f=old", "f=new"},
    "write('g', 'n'); sync_directory()": {"f=old g=", "f=old g=n"},
    "write('g', 'n'); os.sync()": {"f=old g=n"},
    "write('g', 'n'); os.rename('g', 'f'); sync_directory()": {"f=", "f=n"},
    "write('g', 'n', sync=True); os.rename('g', 'f')": {"f=old g=n", "f=n"},
    "write('g', 'n', sync=True); os.rename('g', 'f'); sync_directory()": {"f=n"},
    "write('t', 'n'); os.link('t', 'g'); os.remove('t'); sync_directory()": {
        "f=old g=",
        "f=old g=n",
    },
    "os.link('f', 'g'); sync_directory(); write('f', '1', 'a'); write('g', '2', 'a', True)": {
        "f=old12 g=old12"
    },
    "os.link('f', 'g'); os.rename('g', 'h'); sync_directory(); d = os.open('f', os.O_WRONLY); "
    "os.write(d, b'n'); os.remove('f'); os.write(d, b'e')": {
        *(f"f={text} h={text}" for text in ("old", "nld", "ned")),
        *(f"h={text}" for text in ("old", "nld", "ned")),
    },
    "os.posix_fallocate(os.open('f', os.O_WRONLY), 0, 4)": {"f=old", "f=old\0"},
    "os.remove('f')": {"f=old", ""},
    "os.truncate('f', 1)": {"f=old", "f=o"},
    "os.mkdir('d'); write('d/g', 'n', sync=True); os.rename('d', 'e')": {
        "d/g=n f=old",
        "e/g=n f=old",
    },
    "os.write(os.open('f', os.O_WRONLY), b'n')": {"f=old", "f=nld"},
    "os.write(os.open('f', os.O_WRONLY | os.O_DSYNC), b'n')": {"f=nld"},
    "write('/tmp/g', 'n'); shutil.copy('/tmp/g', 'f')": {"f=old", "f=", "f=n"},
    "mmap.mmap(os.open('f', os.O_RDWR), 0)[1:] = b'ne'": {"f=old", "f=one"},
    "m = mmap.mmap(os.open('f', os.O_RDWR), 0); m.write(b'n'); m.flush(); m[2] = 112": {
        "f=nld",
        "f=nlp",
    },
    "write('g', '0'); memoryview(mmap.mmap(os.open('g', os.O_RDWR), 0))[:] = b'n'": {"f=old g=n"},
}


@pytest.mark.parametrize("code", POWER_CUTS)
async def test_power_cut_loses_only_what_was_not_synced(tmp_path, code):
    assert set(map(contents, await after_power_cuts(tmp_path, code))) == POWER_CUTS[code]


async def test_power_cut_of_another_machine_loses_nothing(tmp_path):
    volumes = await after_power_cuts(tmp_path, "write('f', 'n')", machine="other")
    assert set(map(contents, volumes)) == {"f=n"}


@pytest.mark.parametrize("then", ["pass", "os.chmod('d/db', 0o600)"])
async def test_sqlite_commit_survives_in_a_file_that_python_did_not_sync(tmp_path, then):
    create = "sqlite3.connect('/tmp/db').execute('create table if not exists t (x)')"
    commit = "sqlite3.connect('d/db').executescript('insert into t values (7)')"
    code = f"{create}; os.mkdir('d'); shutil.copy('/tmp/db', 'd/db'); {commit}; {then}"
    for volume in await after_power_cuts(tmp_path, code):
        with closing(sqlite3.connect(volume / "d/db")) as database:
            assert database.execute("select x from t").fetchall() == [(7,)]


def test_copy_of_sources_skips_environments_and_has_a_limit(tmp_path, monkeypatch):
    for name in ("app/main.py", "env/pyvenv.cfg", ".git/HEAD", "state/wal"):
        (tmp_path / "src" / name).parent.mkdir(parents=True)
        (tmp_path / "src" / name).write_text("1")
    copy_sources(tmp_path / "src", tmp_path / "copy", tmp_path / "src/state")
    assert contents(tmp_path / "copy") == "app/main.py=1"
    monkeypatch.setattr(sources, "FILES_MAX", 1)
    with pytest.raises(OSError, match="name a directory with only the program"):
        copy_sources(tmp_path / "src", tmp_path / "again", tmp_path)
