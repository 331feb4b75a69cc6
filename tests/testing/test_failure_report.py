"""A failed test's report has that test's Warning events, whatever the cluster's clock shows."""

import time
from types import SimpleNamespace
from typing import Any

import pytest

from kube_actors.actor import Clock
from kube_actors.testing import BlockingCluster
from kube_actors.testing.state import PluginState


def warn(cluster, reason, timestamp, message=""):
    about = {"kind": "Pod", "namespace": "default", "name": "web"}
    event = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": reason.lower()}}
    details = {"type": "Warning", "reason": reason, "lastTimestamp": timestamp, "message": message}
    cluster.create({**event, **details, "involvedObject": about})


def report_of_a_failure(state, started_s):
    report: Any = SimpleNamespace(when="setup", failed=True, sections=[])
    state.add_section(report, started_s)
    return "".join(text for _, text in report.sections)


async def timestamp(cluster, ago_s=0):
    return Clock(cluster.cluster.client.actor.clock.now() - ago_s).timestamp()


@pytest.mark.parametrize("offset_s", [-600, 600])
def test_events_are_selected_by_the_clock_of_the_cluster(offset_s, pytestconfig):
    state = PluginState(pytestconfig)
    with BlockingCluster(
        masters=1, nodes=1, isolation="auto", clock=Clock(time.time() + offset_s)
    ) as state.lent:
        started_s = time.time()
        warn(state.lent, "Earlier", state.lent.run(timestamp, state.lent, 300))
        warn(state.lent, "During", state.lent.run(timestamp, state.lent))
        text = report_of_a_failure(state, started_s)
    assert text == "Warning events:\n  Pod default/web: During: "


def test_a_cluster_in_another_process_may_lag_by_a_second(pytestconfig, monkeypatch, tmp_path):
    with BlockingCluster(masters=1, nodes=1, isolation="auto", listen="127.0.0.1:0") as cluster:
        cluster.cluster.write_kubeconfig(tmp_path / "kubeconfig")
        monkeypatch.setenv("KUBE_ACTORS_KUBECONFIG", str(tmp_path / "kubeconfig"))
        warn(cluster, "Earlier", "2020-01-01T00:00:00Z")
        warn(cluster, "During", "2020-01-01T00:00:59Z")
        started_s = 1577836860.0  # 2020-01-01T00:01:00Z
        text = report_of_a_failure(PluginState(pytestconfig), started_s)
    assert text == "Warning events:\n  Pod default/web: During: "


@pytest.mark.parametrize("is_remote", [False, True])
def test_the_values_of_present_and_deleted_secrets_are_redacted(
    is_remote, pytestconfig, monkeypatch, tmp_path
):
    with BlockingCluster(masters=1, nodes=1, runtime="simulated") as cluster:
        cluster.cluster.write_kubeconfig(tmp_path / "kubeconfig")
        monkeypatch.setenv("KUBE_ACTORS_KUBECONFIG", str(tmp_path / "kubeconfig"))
        state = PluginState(pytestconfig)
        state.lent = None if is_remote else cluster
        for name, value in (("old", "Bn4cLs61Yd"), ("new", "Zq7xWv93Kp")):
            head = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}}
            cluster.create(head | {"stringData": {"p": value}})
        cluster.delete("secrets", "old", "default")
        warn(cluster, "Denied", cluster.run(timestamp, cluster), "Bn4cLs61Yd, Zq7xWv93Kp")
        text = report_of_a_failure(state, time.time() - 60)
    assert text.endswith("Denied: ‹p of secrets default/old›, ‹p of secrets default/new›")
