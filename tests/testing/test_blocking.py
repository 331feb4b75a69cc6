"""``BlockingCluster`` offers all that ``Cluster`` and ``Client`` do, without ``await``."""

import json
import os
from itertools import islice
from pathlib import Path
from typing import Any

import pytest

import kube_actors
from kube_actors import BlockingCluster, Client, Cluster, StatusError
from kube_actors.actor import Actor
from kube_actors.cluster import NotRunning
from kube_actors.store.messages import Range

POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web"},
    "spec": {"containers": [{"name": "web", "image": "web"}]},
}


def test_blocking_watch_needs_one_loop_call_per_batch_of_events(cluster, monkeypatch) -> None:
    names = [f"c{number}" for number in range(9)]
    for name in names:
        metadata = {"name": name, "labels": {"batch": "yes"}}
        cluster.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    with cluster.watch("configmaps", "default", label_selector="batch") as events:
        calls, call = [], events._call
        monkeypatch.setattr(events, "_call", lambda *given: calls.append(given) or call(*given))
        seen = [*islice(events, 4), *islice(events, 5)]
    assert [event.decode()["metadata"]["name"] for event in seen] == names
    assert len(calls) == 2


def test_calls_watches_pods_and_actors_block(cluster: BlockingCluster) -> None:
    async def echo(actor: Actor, client: Client) -> None:
        delivery = await actor.receive()
        delivery.reply(delivery.message)

    version = cluster.list_all("pods")["metadata"]["resourceVersion"]
    with cluster.watch("pods", "default", resource_version=version) as events:
        cluster.create(POD)
        event = next(iter(events))
    assert (event.type, json.loads(bytes(event.object))["metadata"]["name"]) == ("ADDED", "web")
    cluster.wait_for("pod/web", lambda pod: pod["status"]["phase"] == "Running")
    lists = (
        cluster.items("pods"),
        cluster.list("pods")["items"],
        cluster.client.list("pods")["items"],
    )
    assert [[pod["metadata"]["name"] for pod in pods] for pods in lists] == [["web"]] * 3
    assert cluster.pod("web").logs() == cluster.pod("web").logs()
    assert cluster.pod("web").exec(["true"]).returncode == 0
    with pytest.raises(StatusError, match="not found"):
        cluster.pod("web", "kube-system").logs()
    assert cluster.spawn("echo", echo).call(Range(b"a")) == Range(b"a")
    assert cluster.status()["health"].startswith("healthy")


def test_a_notebook_gets_html_and_a_kubeconfig(
    cluster: BlockingCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", "")
    path = cluster.export_kubeconfig(tmp_path / "config")
    assert (os.environ["KUBECONFIG"], cluster.url in path.read_text()) == (str(path), True)
    cluster.faults.inject(kube_actors.FaultRule("status", names=("<b>",)))
    html = cluster._repr_html_() or ""
    assert "<th>node/node-1</th><td>Ready</td>" in html
    assert "names=&lt;b&gt;" in html


def test_completion_offers_the_names_of_the_wrapped_object(cluster: BlockingCluster) -> None:
    assert {"spawn", "kubeconfig", "kind", "items"} <= set(dir(cluster))
    assert "exec" in dir(cluster.pod("web"))


def test_a_cluster_that_is_not_running_says_so() -> None:
    idle = BlockingCluster(runtime="simulated")
    assert (idle._repr_html_(), Cluster(runtime="simulated")._repr_html_()) == (None, None)
    for call in (idle.status, lambda: idle.get("pods", "a")):
        with pytest.raises(NotRunning):
            call()


def test_connect_is_top_level() -> None:
    assert kube_actors.connect.__module__.startswith("kube_actors.client.remote")


async def hello(scope: Any, receive: Any, send: Any) -> None:
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 204, "headers": []})
        await send({"type": "http.response.body"})


@pytest.mark.cluster(images={"web": hello})
def test_coroutine_pods_are_reached_without_await(cluster: BlockingCluster) -> None:
    container = {"name": "web", "image": "web", "ports": [{"containerPort": 80}]}
    cluster.create({**POD, "spec": {"containers": [container]}})
    pod = cluster.wait_for("pod/web", "Ready")
    assert pod is not None
    assert cluster.http.get(f"http://{pod['status']['podIP']}").status == 204
