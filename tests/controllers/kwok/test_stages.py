"""Stages in a whole cluster, and what is drawn for one."""

from collections import Counter
from ipaddress import ip_address, ip_network
from pathlib import Path
from random import Random
from typing import Any

import anyio
import pytest
import yaml

from kube_actors import Cluster, InvalidConfig
from kube_actors.api import Object
from kube_actors.controllers.kwok import read_stages
from kube_actors.controllers.kwok.stage import Stage, choose
from kube_actors.controllers.kwok.template_functions import TemplateFunctions
from tests.cluster.few_controllers import DEPLOYMENTS, only
from tests.node.whole import events, pod, run

pytestmark = pytest.mark.anyio
EXAMPLE = Path(__file__).parents[3] / "examples" / "stages.yaml"
FAKE = "{apiVersion: v1, kind: Node, metadata: {name: f, annotations: {kwok.x-k8s.io/node: fake}}}"
MAP = "{apiVersion: v1, kind: ConfigMap, metadata: {name: m, labels: {a: b}}}"


def stage(fields: str, name: str = "s", kind: str = "ConfigMap") -> Object:
    spec = {"resourceRef": {"kind": kind}, "selector": {"matchLabels": {"a": "b"}}}
    head = {"apiVersion": "kwok.x-k8s.io/v1alpha1", "kind": "Stage", "metadata": {"name": name}}
    return {**head, "spec": spec | yaml.safe_load(f"{{{fields}}}")}


def staged(*stages: Any) -> Cluster:
    return Cluster(
        1,
        1,
        runtime="simulated",
        listen=None,
        seed=1,
        stages=stages,
        controllers=only(*DEPLOYMENTS),
    )


async def test_a_fake_node_and_its_pods_live_by_stages() -> None:
    async with staged(EXAMPLE) as cluster:
        await cluster.client.apply(FAKE)
        first, began_s = await run(cluster, pod("b", nodeName="f")), anyio.current_time()
        cluster.faults.crash("kwok")
        slow = pod("a", nodeName="f")
        slow["metadata"]["annotations"] = {"starts": "1m30s"}
        second = await run(cluster, slow)
        assert 90 <= anyio.current_time() - began_s < 95
        node = await cluster.client.get("nodes", "f")
        assert "NodeNotReady" not in str(await cluster.client.list("events"))
        addresses = {ip_address(each["status"]["podIP"]) for each in (first, second)}
        assert len(addresses & set(ip_network(node["spec"]["podCIDR"]))) == 2
        await cluster.client.delete("pods", "a", "default")
        await cluster.wait_for("pod/a", "delete", timeout_s=1)


async def test_pods_of_a_kubelet_are_left_alone() -> None:
    async with staged(stage("selector: {}, next: {delete: true}", kind="Pod")) as cluster:
        await run(cluster, pod("a"))
        await anyio.sleep(5)
        await cluster.client.get("pods", "a", "default")


async def test_steps_are_taken_once_and_in_order() -> None:
    steps = """steps: [
        {event: {reason: Played}}, {finalizers: {add: [{value: a.b/c}]}},
        {apply: {template: '{apiVersion: v1, kind: Secret, metadata: {name: {{ .metadata.name }},
            annotations: {held: {{ first .metadata.finalizers | upper }} }}}'}},
        {patch: {type: json, root: metadata, template: '[{op: remove, path: /labels}]'}}]"""
    async with staged(stage(steps)) as cluster:
        await cluster.client.apply(MAP)
        await cluster.wait_for("secret/m", "jsonpath={.metadata.annotations.held}=A.B/C")
        await anyio.sleep(5)
        told = (await cluster.client.list("events", "default"))["items"]
        assert [each["count"] for each in told if each["reason"] == "Played"] == [1]


@pytest.mark.parametrize(
    ("patch", "said"),
    [
        ("template: '{{ fail `no way` }}'", "no way"),
        pytest.param(
            "template: 'data: {a: b}', impersonation: {username: ann}",
            'User "ann" cannot patch',
            marks=pytest.mark.system,
        ),
    ],
)
async def test_a_stage_that_fails_says_so_on_its_object(patch: str, said: str) -> None:
    async with staged(stage(f"next: {{patches: [{{{patch}}}]}}")) as cluster:
        await cluster.client.apply(MAP)
        await anyio.sleep(2)
        assert said in (await events(cluster, "FailedStage"))[0]


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ("wait: 3", "wait"),
        ("next: {statusTemplate: '{{ Then }}'}", "Then"),
        ("selector: {matchExpressions: [{key: '.a |'}]}", "syntax error"),
        ("selector: {matchExpressions: [{key: .a, operator: In}]}", "take values"),
        ("weightFrom: {cel: {expression: other}}", "other"),
    ],
)
def test_a_wrong_stage_is_refused_before_anything_runs(fields: str, said: str) -> None:
    with pytest.raises(InvalidConfig, match=f"stage s: .*{said}"):
        staged(stage(fields))


def test_weights_and_delays_are_drawn() -> None:
    random, obj = (
        Random(1),
        {"metadata": {"labels": {"a": "b"}}, "n": "3", "t": "1970-01-01T00:00:01Z"},
    )
    waits = "delay: {durationMilliseconds: 2000, jitterDuration"
    specs = read_stages(
        [
            stage(f"weight: 1, {waits}Milliseconds: 4000}}", "a"),
            stage(
                f"weightFrom: {{expressionFrom: .n}}, {waits}From: {{expressionFrom: .t}}}}", "b"
            ),
            stage("", "never"),
        ]
    )
    a, b, _ = stages = [
        Stage(*each, TemplateFunctions(float, random, {}.get)) for each in specs.items()
    ]
    drawn = Counter(choose(stages, obj, random) for _ in range(1000))
    assert drawn == {a: pytest.approx(250, abs=50), b: pytest.approx(750, abs=50)}
    assert {int(a.delay_s(obj, 0, random)) for _ in range(50)} == {2, 3}
    assert b.delay_s(obj, 0, random) == 1


async def test_an_object_that_is_no_stage_is_refused(tmp_path: Path) -> None:
    others = [
        {"apiVersion": "config.kwok.x-k8s.io/v1alpha1", "kind": "KwokConfiguration"},
        yaml.safe_load(MAP),
    ]
    path = tmp_path / "kwok.yaml"
    path.write_text(yaml.safe_dump_all([*others, stage("next: {delete: true}")]))
    with pytest.raises(InvalidConfig, match="leave out KwokConfiguration, ConfigMap"):
        staged(path)
