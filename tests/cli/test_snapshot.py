"""``store snapshot``: backups from directories, what a save may replace, and failed restores."""

import errno
import shutil
from pathlib import Path
from types import SimpleNamespace

import anyio
import pytest
from click.testing import CliRunner

import kube_actors
from kube_actors.cli.command import main
from kube_actors.cluster.data_layout import check_store_layout, stored_node_count
from kube_actors.cluster.directory import cluster_directory
from kube_actors.store import DeleteRange, FileDisk, Range, Txn, decode_saved
from tests.cluster.test_store_safety import at, bare
from tests.store.groups import open_group, put, write_until_it_works


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    """A stopped cluster whose first member lacks the last write, and snapshots from its run."""
    made = SimpleNamespace(data=tmp_path_factory.mktemp("data"))

    async def run():
        async with bare(1) as cluster:
            made.foreign = await cluster.snapshot()
        async with bare(data_dir=made.data) as cluster:
            await anyio.sleep(3)
            made.early = await cluster.snapshot()
            await cluster.store.defragment()
            cluster.faults.kill("store/1")
            await anyio.sleep(3)
            await at(cluster, 2).txn(put(b"precious"))
            made.late = await cluster.snapshot()

    kube_actors.run(run, virtual_time=True)
    return made


@pytest.fixture(autouse=True)
def _in_an_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def snapshot(*arguments):
    return CliRunner().invoke(main, ["store", "snapshot", *map(str, arguments)])


def has_last_write(data_dir):
    async def read():
        async with bare(data_dir=data_dir) as cluster:
            return bool((await cluster.store.range(Range(b"precious"))).kvs)

    return kube_actors.run(read, virtual_time=True)


@pytest.mark.parametrize("source", [".", "store/2", "store/3"])
def test_a_cluster_is_restored_from_a_directory_that_is_only_read(stopped, source):
    def stamps():
        return {path: path.stat().st_mtime_ns for path in stopped.data.rglob("*")}

    before = stamps()
    assert "may be behind" in snapshot("save", "f", "--data-dir", stopped.data / source).stderr
    assert stamps() == before
    assert "may be behind" in snapshot("restore", "f", "--data-dir", "new").stderr
    assert has_last_write("new")


def test_a_damaged_log_is_named_and_left_out(stopped):
    (log,) = Path(shutil.copytree(stopped.data, "data")).glob("store/2/*.seg")
    log.write_bytes(b"damaged")
    done = snapshot("save", "f", "--data-dir", "data")
    assert "cannot read data/store/2" in done.stderr
    assert "read the log in data/store/3" in done.stderr
    assert "holds no readable log" in snapshot("save", "g", "--data-dir", log.parent).stderr
    assert not Path("g").exists()


@pytest.mark.parametrize(
    ("old", "member", "is_replaced"),
    [("early", 2, True), ("late", 1, False), ("foreign", 2, False)],
)
def test_a_doubtful_snapshot_replaces_only_a_backup_that_it_includes(
    stopped, old, member, is_replaced
):
    Path("f").write_bytes(backup := getattr(stopped, old))
    done = snapshot("save", "f", "--data-dir", stopped.data / f"store/{member}")
    assert (done.exit_code == 0) == (Path("f").read_bytes() != backup) == is_replaced
    assert ("was not replaced" in done.stderr) != is_replaced
    assert list(Path().iterdir()) == [Path("f")]


@pytest.mark.parametrize(("old", "new"), [("late", "early"), ("foreign", "late")])
def test_a_backup_with_other_data_is_kept_beside_its_replacement(stopped, old, new, monkeypatch):
    old, new = getattr(stopped, old), getattr(stopped, new)
    monkeypatch.setattr("kube_actors.cli.remote.download", lambda *_: [new])
    Path("f").write_bytes(old)
    kept = f"f.{decode_saved(old).sha256[:12]}"
    assert f"is kept as {kept}" in snapshot("save", "f").stderr
    assert (Path("f").read_bytes(), Path(kept).read_bytes()) == (new, old)


@pytest.mark.parametrize("damage", [Path.unlink, lambda log: log.write_bytes(b"damaged")])
def test_a_members_own_snapshot_is_saved_if_its_log_is_lost(stopped, damage):
    damage(*Path(shutil.copytree(stopped.data / "store/1", "member")).glob("*.seg"))
    assert "read only the last snapshot" in snapshot("save", "f", "--data-dir", "member").stderr
    assert decode_saved(Path("f").read_bytes()).includes(decode_saved(stopped.early))


@pytest.mark.parametrize("existing", ["other", "new", "new/volumes"])
def test_a_restore_that_fails_at_its_last_member_leaves_no_store(stopped, existing, monkeypatch):
    from kube_actors.store.disk import file_disk

    write, written = file_disk.write_snapshot, []

    def write_four(*arguments):
        if len(written) == 4:
            raise OSError(errno.ENOSPC, "No space left on device")
        written.append(write(*arguments))

    Path(existing).mkdir(parents=True)
    Path("f").write_bytes(stopped.late)
    with monkeypatch.context() as patch:
        patch.setattr(file_disk, "write_snapshot", write_four)
        failed = snapshot("restore", "f", "--data-dir", "new", "--masters", 5)
    assert "No space left on device; nothing was restored" in failed.stderr
    assert not list(Path().rglob("*store*"))
    assert snapshot("restore", "f", "--data-dir", "new").exit_code == 0
    assert has_last_write("new")


def test_a_restore_for_another_kind_of_start_is_not_taken_for_an_empty_directory(stopped):
    Path("f").write_bytes(stopped.late)
    snapshot("restore", "f", "--data-dir", "one", "--one")
    with pytest.raises(OSError, match="holds one master, not a whole cluster"):
        has_last_write("one")
    with pytest.raises(OSError, match="holds a whole cluster, not one master"):
        check_store_layout(stopped.data, one_member=True)


def restored_state(name, *options):
    """Restore the file ``f`` into a directory, and return what a member finds there."""
    assert snapshot("restore", "f", "--data-dir", name, *options).exit_code == 0
    assert snapshot("save", f"{name}.snapshot", "--data-dir", name).exit_code == 0
    return decode_saved(Path(f"{name}.snapshot").read_bytes())


def test_each_restore_begins_above_every_revision_that_came_before(stopped):
    Path("f").write_bytes(stopped.early)
    first, second = restored_state("first"), restored_state("second")
    assert decode_saved(stopped.late).revision < first.revision < second.revision - 1000
    assert second.compact_revision == second.revision


def test_masters_that_are_restored_one_by_one_begin_at_the_same_higher_revision(stopped):
    Path("f").write_bytes(stopped.early)
    first, second = restored_state("first", "--one"), restored_state("second", "--one")
    assert decode_saved(stopped.late).revision < first.revision == second.revision


def test_a_restored_directory_remembers_the_nodes_that_ran():
    async def save():
        async with kube_actors.Cluster(1, 4, listen=None) as cluster:
            await cluster.client.apply("{apiVersion: v1, kind: Node, metadata: {name: node-5}}")
            return await cluster.snapshot()

    Path("f").write_bytes(kube_actors.run(save, virtual_time=True))
    assert snapshot("restore", "f", "--data-dir", "new").exit_code == 0
    assert stored_node_count(Path("new")) == 4


def test_a_restore_refuses_a_members_directory_and_a_revision_that_would_overflow(stopped):
    Path("f").write_bytes(stopped.late)
    restore = ("restore", "f", "--data-dir")
    assert "a member's directory" in snapshot(*restore, stopped.data / "store/1").stderr
    assert "at or below" in snapshot(*restore, "new", "--bump-revision", 2**63 - 1).stderr
    assert not Path("new").exists()


def test_a_restore_refuses_the_store_of_another_cluster(stopped):
    Path("f").write_bytes(stopped.late)
    shutil.copytree(stopped.data, "data")
    for target in ("data/store", "data/store/4"):
        assert "part of the store of" in snapshot("restore", "f", "--data-dir", target).stderr
    assert snapshot("restore", "f", "--data-dir", "data/restored").exit_code == 0


def test_a_dash_is_standard_output(stopped, capfdbinary):
    assert snapshot("save", "-", "--data-dir", stopped.data).exit_code == 0
    assert decode_saved(capfdbinary.readouterr().out).keys
    assert not list(Path().iterdir())
    snapshot("save", "./-", "--data-dir", stopped.data)
    assert Path("-").exists()


def run_store(directory, seed, *requests, members=1):
    """Start a store on a directory, write, and compact away all that came before."""

    async def run():
        disks = [FileDisk(Path(directory, str(number))) for number in range(1, members + 1)]
        async with open_group(members, disks=disks, seed=seed) as group:
            await group.healthy()
            for request in requests:
                done = await group.client.txn(request)
            await group.client.compact(done.revision)
            await group.client.txn(put(b"last"))

    kube_actors.run(run, virtual_time=True)


@pytest.mark.parametrize("origin", ["unrelated", "copy", "copy started twice"])
def test_the_backup_of_a_store_with_the_same_first_write_is_not_replaced(origin):
    run_store("a", 1, put(b"schema"))
    if origin == "unrelated":
        run_store("b", 2, put(b"schema"))
    else:
        shutil.copytree("a", "b")
    run_store("a", 3, put(b"precious"))
    run_store("b", 4, *[put(b"last")] * 5)
    if origin == "copy started twice":
        run_store("b", 5, put(b"last"))
    snapshot("save", "f", "--data-dir", "a")
    assert "was not replaced" in snapshot("save", "f", "--data-dir", "b").stderr


def test_nightly_saves_leave_one_file_despite_restarts_deletions_and_compaction():
    for night in range(4):
        run_store("a", night, Txn((), (DeleteRange(b"\0", b"\0"),)), put(b"%d" % night))
        assert snapshot("save", "f", "--data-dir", "a").exit_code == 0
    assert list(Path().glob("f*")) == [Path("f")]


@pytest.mark.parametrize("place", ["store", "store/1", "1"])
def test_members_of_two_copies_are_not_compared_by_their_logs(place):
    run_store("one", 1, put(b"common"))
    for seed, name in enumerate("ab", 2):
        run_store(shutil.copytree("one", name), seed, put(name.encode()))
        shutil.copytree(f"{name}/1", f"survivors/{name}/{place if name == 'a' else 'store'}")
    assert "different clusters" in snapshot("save", "f", "--data-dir", "survivors").stderr


@pytest.fixture(scope="module")
def survivors(tmp_path_factory):
    """The directories of a deposed leader with uncommitted writes, and of a later follower."""
    root = tmp_path_factory.mktemp("survivors")

    async def run():
        disks = [FileDisk(root / str(number)) for number in (1, 2, 3)]
        async with open_group(disks=disks) as group:
            await group.healthy()
            await group.client.move_leader(1)
            await group.client.txn(put(b"common"))
            await anyio.sleep(2)
            group.isolate(1)
            for _ in range(5):
                with anyio.move_on_after(0.01):
                    await group.at(1).txn(put(b"uncommitted"))
            await write_until_it_works(group.at(2), b"precious", b"v")

    kube_actors.run(run, virtual_time=True)
    shutil.copytree(root / "1", root / "both/deposed/store")
    shutil.copytree(root / "2", root / "both/follower/store")
    return root / "both"


def test_the_survivor_with_the_later_term_is_saved(survivors):
    done = snapshot("save", "f", "--data-dir", survivors)
    assert "deposed/store, which ends at term" in done.stderr
    assert b"precious" in Path("f").read_bytes()
    saved = decode_saved(Path("f").read_bytes())
    assert (
        f"term          {saved.term}\nindex         {saved.index}" in snapshot("status", "f").stdout
    )


def test_a_deposed_leaders_higher_revision_does_not_win_the_file(survivors):
    snapshot("save", "f", "--data-dir", survivors / "deposed")
    deposed = decode_saved(Path("f").read_bytes())
    assert "is kept as" in snapshot("save", "f", "--data-dir", survivors / "follower").stderr
    assert "was not replaced" in snapshot("save", "f", "--data-dir", survivors / "deposed").stderr
    assert decode_saved(Path("f").read_bytes()).revision < deposed.revision


def test_a_damaged_backup_is_kept_beside_its_replacement(stopped):
    Path("f").write_bytes(damaged := stopped.foreign + b"\n")
    done = snapshot("save", "f", "--data-dir", stopped.data)
    (kept,) = Path().glob("f.*")
    assert f"is damaged, and is kept as {kept}" in done.stderr
    assert kept.read_bytes() == damaged
    assert decode_saved(Path("f").read_bytes()).keys


def test_a_member_that_a_running_cluster_rebuilds_is_in_use(stopped):
    data = Path(shutil.copytree(stopped.data, "data"))
    words = ["store", "rebuild", "data/store/2"]
    with cluster_directory(data):
        assert CliRunner().invoke(main, words).exit_code == 0  # It is down.
        refused = CliRunner().invoke(main, words)
    assert (refused.exit_code, "in use" in refused.stderr) == (1, True)
    assert CliRunner().invoke(main, words).exit_code == 0


@pytest.mark.parametrize(
    ("member", "note"),
    [("store/1", "whose last snapshot ends at term"), ("store/2", "which has no readable log")],
)
def test_no_position_is_given_for_an_unreadable_log(stopped, member, note):
    (log,) = Path(shutil.copytree(stopped.data, "data")).glob(f"{member}/*.seg")
    log.write_bytes(b"damaged")
    assert f"left out data/{member}, {note}" in snapshot("save", "f", "--data-dir", "data").stderr


def test_rebuild_asks_for_the_member_number_if_the_identity_is_damaged(stopped):
    Path(shutil.copytree(stopped.data, "data"), "store/2/identity.json").write_text("damaged")
    rebuild = ["store", "rebuild", "data/store/2"]
    assert "with --member" in CliRunner().invoke(main, rebuild).stderr
    assert CliRunner().invoke(main, [*rebuild, "--member", "2"]).exit_code == 0


@pytest.mark.parametrize("text", ["damaged", "2"])
def test_saving_from_a_directory_tolerates_a_damaged_format_file_but_no_newer_one(stopped, text):
    Path("format").write_text("9")  # Not that of a data directory.
    Path(shutil.copytree(stopped.data, "data"), "format").write_text(text)
    assert snapshot("save", "f", "--data-dir", "data").exit_code == 0
