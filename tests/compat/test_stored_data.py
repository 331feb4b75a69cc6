"""What a release stored opens whole, and its workloads keep their pods."""

import json
from functools import cache
from pathlib import Path

import anyio
import pytest
import yaml
from click.testing import CliRunner

from kube_actors import Cluster
from kube_actors.campaign import Recording
from kube_actors.cli import main
from kube_actors.cluster.processes import PkiDirectory
from kube_actors.selftest import find_scenario, parse_schedule
from kube_actors.store.backup import decode_saved
from tests.compat.conftest import since

pytestmark = pytest.mark.anyio

WORKLOADS = Path(__file__).with_name("workloads.yaml")
LONG_S = 45


def opened(stored, source, masters=3):
    where = {"data_dir": stored / source}
    if source.endswith(".snapshot"):
        where = {"snapshot": (stored / source).read_bytes()}
    return Cluster(masters, 2, runtime="simulated", listen=None, seed=1, **where)


def identities(objects):
    """What a rollout or a replacement would change."""
    return {
        (kind, meta["name"]): (meta["uid"], meta.get("deletionTimestamp"))
        for kind, items in objects.items()
        for meta in (each["metadata"] for each in items)
    }


async def listed(cluster, kinds):
    return {kind: (await cluster.client.list(kind, "shop"))["items"] for kind in kinds}


def contains(new, old):
    """Fields may have been added by defaulting, but none lost or changed."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(contains(new.get(k), v) for k, v in old.items())
    if isinstance(old, list):
        return len(new) >= len(old) and all(map(contains, new, old, strict=False))
    return new == old


async def assert_every_object_is_there_and_no_pod_is_replaced(cluster, stored):
    before = json.loads((stored / "objects.json").read_text())
    assert len(before["pods"]) == 12
    first = await listed(cluster, before)
    await anyio.sleep(LONG_S)
    after = await listed(cluster, before)
    assert identities(after) == identities(before)
    for kind, items in before.items():
        for old, new in zip(items, first[kind], strict=True):
            content = {key: old[key] for key in old.keys() - {"metadata", "status"}}
            if old["metadata"]["name"] != "kube-root-ca.crt":
                assert contains(new, content), (kind, old["metadata"]["name"])
    phases = {pod["metadata"]["name"]: pod["status"]["phase"] for pod in after["pods"]}
    assert phases == {pod["metadata"]["name"]: pod["status"]["phase"] for pod in before["pods"]}
    for kind in ("deployments", "statefulsets", "daemonsets", "jobs"):
        for old, new in zip(before[kind], after[kind], strict=True):
            counts = {key: v for key, v in old["status"].items() if v and isinstance(v, int)}
            counts.pop("observedGeneration", None)
            assert {key: new["status"].get(key) for key in counts} == counts, old["metadata"]


@pytest.mark.system
async def test_a_saved_snapshot_opens_whole(read_only):
    async with opened(read_only, "saved.snapshot") as cluster:
        await assert_every_object_is_there_and_no_pod_is_replaced(cluster, read_only)


@pytest.mark.system
async def test_touching_a_workload_after_an_upgrade_starts_no_rollout_but_a_change_does(stored):
    before = json.loads((stored / "objects.json").read_text())
    unchanged = [
        each
        for each in yaml.safe_load(WORKLOADS.read_text())["items"]
        if each["metadata"]["name"] not in ("canary-set", "alone")
    ]
    workloads = [("deployments", "web"), ("statefulsets", "db"), ("daemonsets", "agent")]
    async with opened(stored, "bytes.snapshot", masters=1) as cluster:
        await assert_every_object_is_there_and_no_pod_is_replaced(cluster, stored)
        client = cluster.client
        for kind, name in identities(before):
            await client.patch(kind, name, {"metadata": {"labels": {"a": "b"}}}, "shop")
        await anyio.sleep(LONG_S)
        assert identities(await listed(cluster, before)) == identities(before)
        await client.apply(unchanged)
        await anyio.sleep(LONG_S)
        assert identities(await listed(cluster, before)) == identities(before)

        # The pod below the partition comes back with the template that it had.
        await client.delete("pods", "canary-set-0", "shop")
        for kind, name in workloads:
            change = {"spec": {"template": {"metadata": {"labels": {"new": "yes"}}}}}
            await client.patch(kind, name, change, "shop")
        await anyio.sleep(LONG_S)
        rolled = await client.list("pods", "shop", label_selector="app in (web,db,agent)")
        assert [pod["metadata"]["labels"].get("new") for pod in rolled["items"]] == ["yes"] * 6
        canary = await client.get("pods", "canary-set-0", "shop")
        assert canary["spec"]["containers"][0]["image"] == "example/main:1"


@pytest.mark.system
async def test_a_data_directory_keeps_its_objects_and_keys_and_opens_a_second_time(stored):
    keys = stored / "data" / "pki"
    async with opened(stored, "data") as cluster:
        await assert_every_object_is_there_and_no_pod_is_replaced(cluster, stored)
        assert cluster.keys.authority.certificate_pem == (keys / "ca.crt").read_bytes()
        assert cluster.keys.admin_token == (keys / "admin.token").read_text()
        await cluster.client.apply("{apiVersion: v1, kind: Namespace, metadata: {name: later}}")
    async with opened(stored, "data") as cluster:
        names = [each["metadata"]["name"] for each in (await cluster.client.list("ns"))["items"]]
    assert {"shop", "later"} <= set(names)


@pytest.mark.parametrize("read_only", since("ed526687"), indirect=True)
@pytest.mark.parametrize("name", ["restarted.snapshot", "behind.snapshot"])
async def test_a_snapshot_keeps_the_members_earlier_runs_and_their_writes(read_only, name):
    saved = decode_saved((read_only / name).read_bytes())
    assert saved.may_be_behind == (name == "behind.snapshot")
    assert any(len(set(runs.ids) - {0}) > 1 for runs in saved.state.lineage)
    async with opened(read_only, name, masters=1) as cluster:
        maps = await cluster.client.items("configmaps", "default")
    assert {"run-0", "run-1", "run-2"} <= {each["metadata"]["name"] for each in maps}


def test_a_pki_directory_serves_its_processes_and_issues_more(pki):
    pki = PkiDirectory(pki)
    for args in (["m2"], ["--etcd", "ann"]):
        result = CliRunner().invoke(main, ["pki", "issue", str(pki.path), *args])
        assert result.exit_code == 0, result.output
    assert all(pki.tls(name) for name in ("m1", "n1", "m2"))
    old, new = pki.keys("m1"), pki.keys("m2")
    for keys in (old, new):
        keys.server.certificate().verify_directly_issued_by(old.authority.certificate())
    assert old.admin_token == (pki.path / "admin.token").read_text()


@pytest.mark.parametrize("scenario", ["raft-5", "cluster"])
def test_a_schedule_is_read_whole(read_only, scenario):
    text = (read_only / f"{scenario}.schedule").read_text()
    entries = parse_schedule(text, find_scenario(scenario), 3).entries
    if text.startswith('{"format"'):
        written = [(each["fault"], each["at_s"]) for each in json.loads(text)["faults"]]
        assert [(each.fault.name, each.at_s) for each in entries] == written
    else:
        lines = [json.loads(line) for line in text.splitlines() if '"at_s"' in line]
        assert len(entries) == len(lines)
        # A Raft group's members die when the other faults end.
        assert {each["at_s"] for each in lines if not each["verb"].startswith("dead")} <= {
            each.at_s for each in entries
        }
    assert entries


@cache
def run_of(scenario, schedule):
    """Several releases stored the same faults."""
    return find_scenario(scenario).run(3, schedule=schedule)


@pytest.mark.system
@pytest.mark.parametrize("scenario", ["raft-5", "cluster"])
def test_a_schedule_runs(read_only, scenario):
    schedule = parse_schedule(
        (read_only / f"{scenario}.schedule").read_text(), find_scenario(scenario), 3
    )
    run = run_of(scenario, schedule)
    assert (run.findings, run.schedule) == ((), schedule)


def test_a_recording_is_read_whole(read_only):
    text = (read_only / "run.recording").read_text()
    again = Recording.from_json_lines(text).to_json_lines()
    assert list(map(json.loads, again.splitlines())) == list(map(json.loads, text.splitlines()))
