"""The stream of messages between actors, its redaction, causal traces and their spans."""

import base64
import json

import anyio
import httpx
import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.cluster.tracing import causal_trace, changes, export_spans
from kube_actors.cluster.tracing.redaction import to_data
from kube_actors.testing import BlockingCluster
from tests.cluster.few_controllers import DEPLOYMENTS, only

pytestmark = pytest.mark.anyio


def cluster_of(masters=1):
    return Cluster(
        masters, 1, runtime="simulated", listen=None, seed=1, controllers=only(*DEPLOYMENTS)
    )


def deployment(name, replicas=1):
    labels = {"app": name}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "x"}]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pod}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


async def test_streams_are_filtered_and_bounded_and_end_with_their_users():
    async with cluster_of() as cluster:
        small, last = cluster.messages(buffer=2), cluster.messages(target="nobody")
        async for message in cluster.messages(source="kubelet", type="api.*"):
            assert (message.source, message.target) == ("kubelet/node-1", "apiserver/1")
            assert message.fields["user"] == "system:node:node-1"
            break
        async with cluster.messages(actor=["store/*"]) as store:
            await anyio.sleep(10)
        ends = {(each.source, each.target) async for each in store}
        assert ends >= {("apiserver/1", "store/1"), ("store/1", "apiserver/1")}
        assert all("store/1" in each for each in ends)
        assert (len(small.drain()), small.missed > 5) == (2, True)
        assert len(cluster.system.observers) == 2
    assert [each async for each in last] == []
    assert cluster.system.observers == []


async def test_no_secret_or_token_is_shown_on_any_of_its_ways():
    word = "open-sesame-please"
    encoded = base64.b64encode(word.encode()).decode()
    metadata = {"name": "vault", "annotations": {"copy": word}}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"k": encoded}}
    async with cluster_of(3) as cluster, cluster.messages() as stream:
        client = cluster.client
        await client.apply(secret)
        await client.patch("secrets", "vault", {"stringData": {"other": word}}, "default")
        await client.list("secrets")
        with pytest.raises(StatusError):
            await client.create(secret)
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview"}
        await client.create(review | {"metadata": {}, "spec": {"token": word}})
        await client.delete("secrets", "vault", "default")
        await client.apply(
            secret | {"kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "plain"}}
        )
        await cluster.snapshot()
    messages = stream.drain()
    text = json.dumps([(str(each), repr(each), each.fields) for each in messages])
    assert word not in text
    assert encoded not in text
    assert '"k": "plain"' in text
    ways = {each.type for each in messages if "secret/vault" in each.summary}
    assert ways >= {"api.request", "store.txn", "raft.append", "store.watched", "api.response"}


async def test_a_trace_follows_one_change_to_the_kubelet_and_exports_as_spans():
    async with cluster_of(3) as cluster, cluster.messages() as stream:
        await cluster.client.apply([deployment("web"), deployment("other")])
        await anyio.sleep(5)
        await cluster.client.apply(deployment("web", 2))
        await anyio.sleep(5)
    messages = stream.drain()
    found = [each for each in changes(messages) if each.object.kind == "Deployment"]
    assert [(each.object.name, each.object.generation) for each in found] == [
        ("web", 1),
        ("other", 1),
        ("web", 2),
    ]
    for change in (found[0], "deployment/web"):
        steps = causal_trace(messages, change)
        assert (steps[0].message.source, steps[0].parent) == ("client/embedder", None)
        bound = [s.message.fields["path"] for s in steps if s.message.source == "scheduler/1"]
        assert ["/pods/web-" in each for each in bound] == [True]
        step, path = next(each for each in steps if each.message.source == "kubelet/node-1"), []
        while step.parent is not None:
            step = steps[step.parent]
            path.append(step.message.source.rpartition("/")[0])
        assert {"scheduler", "store", "controller/replicaset", "client"} <= set(path)
        assert {"raft.append", "raft.append_reply"} <= {each.message.type for each in steps}
    with pytest.raises(ValueError, match=r"only of .*deployment/other"):
        causal_trace(messages, "deployment/none")

    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    export_spans(steps, provider)
    spans = exporter.get_finished_spans()
    assert [span.parent and span.parent.span_id for span in spans] == [
        None if each.parent is None else spans[each.parent].context.span_id for each in steps
    ]
    assert spans[0].end_time == max(span.end_time for span in spans)
    assert len({span.context.trace_id for span in spans}) == 1


def test_a_blocking_cluster_iterates_over_messages():
    with BlockingCluster(1, 1, runtime="simulated", controllers=only(*DEPLOYMENTS)) as cluster:
        with cluster.messages(type="store.txn") as stream:
            cluster.apply(deployment("web"))
            assert any("deployment/web" in each.summary for each in stream)
        assert stream.closed


@pytest.mark.system
@pytest.mark.parametrize("accept", ["application/json", "application/vnd.kubernetes.protobuf"])
async def test_the_trace_of_a_write_over_http_begins_at_its_client(accept):
    async with cluster_of() as cluster, cluster.messages() as stream:
        token = cluster.keys.admin_token
        headers = {"authorization": f"Bearer {token}", "user-agent": "tool/1.0", "accept": accept}
        transport = httpx.ASGITransport(cluster.app)
        async with httpx.AsyncClient(transport=transport, headers=headers) as http:
            path = "/apis/apps/v1/namespaces/default/deployments"
            for name in ("other", "web"):
                await http.post(f"http://api{path}", json=deployment(name))
        await anyio.sleep(5)
    messages = stream.drain()
    steps = causal_trace(messages, "deploy/web")
    assert [str(each.message) for each in steps if "https/" in str(each.message)] == [
        f"https/tool -> apiserver/1  call api.request POST {path}",
        "apiserver/1 -> https/tool  reply api.response status=201 deployment/web",
    ]
    assert (steps[0].message.source, steps[1].message.type) == ("https/tool", "store.txn")
    assert token not in str([each.fields for each in messages])


def test_a_secret_in_a_users_message_is_redacted():
    objects = [{"kind": "Secret", "data": {"k": "c2VzYW1l"}}, {"kind": "Pod"}]
    assert to_data(objects) == [{"kind": "Secret", "data": "[redacted]"}, {"kind": "Pod"}]
