"""A store on a protocol answers for what it acknowledged before a restart, and ``run`` says so."""

import shutil
import sys

import anyio
import click
import pytest

from kube_actors.cli import store_verdict
from tests.cluster.custom_consensus.test_store_protocols import bare, config_map, found
from tests.fork_server import run_forked

pytestmark = pytest.mark.anyio

CORRECT, FORGETFUL = "multi-paxos", "multi-paxos/forgets-accepted"
LOST = ("object-kept", "configmaps/default/a")


async def create(cluster, name):
    async with cluster:
        await cluster.client.create(config_map(name))
    return found(cluster)


async def test_second_start_of_a_cluster_shows_what_the_first_has_lost():
    cluster = bare(FORGETFUL, 1)
    assert await create(cluster, "a") == {}
    assert "the object is lost" in (await create(cluster, "b"))[LOST]


async def test_second_start_on_a_correct_protocol_has_no_violation():
    cluster = bare(CORRECT, 1)
    assert [await create(cluster, name) for name in "ab"] == [{}, {}]


async def test_data_directory_remembers_what_was_acknowledged_even_before_a_crash(tmp_path):
    async with bare(FORGETFUL, 1, data_dir=tmp_path / "live") as cluster:
        await cluster.client.create(config_map("a"))
        shutil.copytree(tmp_path / "live/store", tmp_path / "crashed/store")
    for name in ("masters", "protocol"):
        shutil.copy(tmp_path / "live" / name, tmp_path / "crashed")
    violations = await create(bare(FORGETFUL, 1, data_dir=tmp_path / "crashed"), "b")
    assert "the object is lost" in violations[LOST]
    assert "without configmaps/default/a" in violations["revision-monotonic", "store/1"]


async def test_store_that_its_user_has_put_back_or_emptied_is_not_blamed(tmp_path):
    store, backup = tmp_path / "data/store", tmp_path / "backup"
    cluster = bare(CORRECT, 1, data_dir=store.parent)
    assert await create(cluster, "a") == {}
    shutil.copytree(store, backup)
    assert await create(cluster, "b") == {}
    shutil.rmtree(store)
    backup.rename(store)
    assert await create(cluster, "b") == {}
    shutil.rmtree(store / "1")
    assert await create(cluster, "a") == {}


async def test_damaged_or_missing_journal_is_no_violation_and_is_written_again(tmp_path):
    cluster, journal = bare(CORRECT, 1, data_dir=tmp_path), tmp_path / "store/1/applied"
    await create(cluster, "a")
    whole = journal.read_bytes()
    for name, damaged in (("b", whole[:-9]), ("c", whole.replace(b"default/a", b"default/z"))):
        journal.write_bytes(damaged)
        assert await create(cluster, name) == {}
        assert journal.read_bytes().startswith(whole)
    journal.unlink()
    assert await create(cluster, "d") == {}
    assert journal.read_bytes().startswith(whole)


@pytest.mark.parametrize(
    ("protocol", "masters", "error"),
    [
        (CORRECT, 1, None),
        (FORGETFUL, 1, "configmaps/default/a"),
        pytest.param("viewstamped", 3, "did not come back", marks=pytest.mark.system),
    ],
)
async def test_masters_that_are_down_at_the_end_are_restarted_and_checked(
    protocol, masters, error, capsys
):
    said = ""
    try:
        async with bare(protocol, masters) as cluster:
            with store_verdict.judging_store(cluster):
                await cluster.client.create(config_map("a"))
                cluster.faults.kill("master/*")
                await anyio.sleep(0.1)
                await store_verdict.wait_for_store(cluster)
    except* click.ClickException as failed:
        said = capsys.readouterr().err + repr(failed)
    assert error in said if error else not said


@pytest.mark.system
@pytest.mark.parametrize(("protocol", "code"), [(CORRECT, 0), (FORGETFUL, 1)])
def test_second_run_in_a_directory_fails_if_the_store_has_forgotten(tmp_path, protocol, code):
    (tmp_path / "a.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}")
    run = ["run", "--runtime", "simulated", "--quick", "--protocol", protocol, "--data-dir", "d"]
    command = ["--", sys.executable, "-c", ""]
    first = run_forked([*run, "-f", "a.yaml", *command], cwd=tmp_path)
    second = run_forked([*run, *command], cwd=tmp_path)
    assert (first.returncode, second.returncode) == (0, code), first.stderr + second.stderr
    assert ("configmaps/default/a: the object is lost" in second.stderr) == bool(code)
