"""Data of a newer format is rejected by name, and left as it was."""

import hashlib
import shutil

import pytest
from click.testing import CliRunner

from kube_actors import Cluster
from kube_actors.cli import main
from kube_actors.selftest import ScheduleError, find_scenario, parse_schedule
from kube_actors.store import CorruptLog, FileDisk, NewerFormat
from kube_actors.store.disk import frames, records
from kube_actors.store.state import encoding
from tests.compat.conftest import RELEASES

pytestmark = pytest.mark.anyio

NEWER = {
    "log format version 2": (records, "FORMAT_VERSION", 2),
    "frame format version 9": (frames, "PLAIN", frames.MAGIC + b"\x09"),
    "state format version 4": (encoding, "_MAGIC", b"kaS\x04"),
}
"""What the error names, and the constant with which today's code writes such a file."""


def contents(directory):
    files = (path for path in directory.rglob("*") if path.is_file())
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


def cluster(**where):
    return Cluster(3, 1, runtime="simulated", listen=None, **where)


@pytest.fixture
def data(unpacked, tmp_path):
    return shutil.copytree(unpacked(RELEASES[-1]) / "data", tmp_path / "data")


async def rewrite_as_newer(member, constant):
    """Replace a member's files by what a release with another constant would write."""
    disk = FileDisk(member)
    snapshot = (await disk.open()).snapshot
    await disk.close()
    for path in member.iterdir():
        path.unlink()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(*constant)
        disk = FileDisk(member)
        await disk.open()
        await disk.save_snapshot(snapshot)
        await disk.close()


@pytest.mark.system
@pytest.mark.parametrize("name", NEWER)
async def test_one_newer_member_keeps_the_whole_directory_closed(data, name):
    await rewrite_as_newer(data / "store" / "2", NEWER[name])
    before = contents(data)
    with pytest.raises(OSError, match=f"store/2/.* newer release .*{name}.*upgrade"):
        async with cluster(data_dir=data):
            pass
    with pytest.raises(NewerFormat, match=name):
        await FileDisk(data / "store" / "2").open()
    assert contents(data) == before


@pytest.mark.system
async def test_a_flipped_bit_in_a_version_is_damage_and_the_others_go_on(data):
    segment = next((data / "store" / "2").glob("log-*"))
    with segment.open("r+b") as file:
        file.seek(3)
        file.write(b"\x09")
    with pytest.raises(CorruptLog, match="damaged") as raised:
        await FileDisk(segment.parent).open()
    assert not isinstance(raised.value, NewerFormat)
    async with cluster(data_dir=data) as running:
        assert await running.client.get("configmaps", "settings", "shop")


@pytest.mark.system
async def test_a_data_directory_states_its_version_and_a_higher_one_is_rejected(data):
    async with cluster(data_dir=data):
        pass
    assert (data / "format").read_text() == "2\n"
    (data / "format").write_text("3\n")
    before = contents(data)
    with pytest.raises(OSError, match=r"format version 3, .* reads up to 2: upgrade"):
        async with cluster(data_dir=data):
            pass
    assert contents(data) == before


@pytest.mark.parametrize(
    "command",
    [
        "rebuild data/store/1",
        "rebuild data/store/1 --member 1",
        "rebuild link",
        "snapshot save saved --data-dir data",
        "snapshot save saved --data-dir data/store",
        "snapshot save saved --data-dir data/store/1",
        "snapshot save saved --data-dir link",
    ],
)
def test_rebuild_and_snapshot_save_reject_a_data_directory_of_a_newer_format(
    data, command, monkeypatch
):
    monkeypatch.chdir(data.parent)
    (data.parent / "link").symlink_to(data / "store" / "1")
    (data / "format").write_text("3\n")
    before = contents(data.parent)
    result = CliRunner().invoke(main, ["store", *command.split()])
    assert result.exit_code == 1
    assert "format version 3; this release reads up to 2): upgrade" in result.output
    assert contents(data.parent) == before


@pytest.mark.parametrize("command", ["rebuild {}", "snapshot save {}.saved --data-dir {}"])
async def test_a_damaged_log_does_not_hide_a_newer_snapshot(data, command):
    member = data / "store" / "2"
    await rewrite_as_newer(member, NEWER["state format version 4"])
    for segment in member.glob("log-*"):
        segment.write_bytes(b"damaged")
    before = contents(data)
    result = CliRunner().invoke(main, ["store", *command.format(member, member).split()])
    assert "upgrade kube_actors" in result.output
    assert contents(data) == before


async def test_a_newer_snapshot_is_not_called_damaged(tmp_path):
    async with cluster() as running:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(*NEWER["state format version 4"])
            newer = await running.snapshot()
    with pytest.raises(NewerFormat, match="state format version 4"):
        cluster(snapshot=newer)
    (tmp_path / "newer").write_bytes(newer)
    result = CliRunner().invoke(main, ["store", "snapshot", "status", str(tmp_path / "newer")])
    assert "upgrade kube_actors" in result.output
    assert "another file" not in result.output


@pytest.mark.system
@pytest.mark.parametrize("command", ["show {}", "issue {} m2", "issue {} --etcd ann"])
def test_a_newer_pki_directory_is_neither_read_nor_written(pki, command):
    (pki / "format").write_text("3\n")
    before = contents(pki)
    result = CliRunner().invoke(main, ["pki", *command.format(pki).split()])
    assert result.exit_code != 0
    assert "format version 3" in result.output
    assert contents(pki) == before


def test_a_newer_schedule_is_not_called_a_bad_fault():
    with pytest.raises(ScheduleError, match=r"line 1: schedule format version 2; .* upgrade"):
        parse_schedule('{"schedule": 2}\n{"fault": "kill"}\n', find_scenario("raft-3"), 0)
