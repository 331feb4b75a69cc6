"""Chaos Mesh objects become faults at the right times, on the right pods."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from random import Random

import pytest
import yaml

from kube_actors import Cluster, NodeSpec, faults
from kube_actors.chaos import Plan, read_faults, run_once
from kube_actors.client import read_manifest
from kube_actors.serialization import InputError

Read = Callable[[str, str], tuple[faults.Entry, ...]]
ONE = "mode: one, selector: {labelSelectors: {app: web}}"
TARGET = "target: {mode: all, selector: {labelSelectors: {app: db}}}"
WEB, DB = "1 of pod/default/*[app=web]", "100% of pod/default/*[app=db]"
KILL = f"podChaos: {{{ONE}, action: pod-kill}}"
FAIL = f"podChaos: {{{ONE}, action: pod-failure, duration: 50s}}"


@pytest.fixture
def warnings() -> list[str]:
    return []


@pytest.fixture
def read(tmp_path: Path, warnings: list[str]) -> Read:
    def read(kind: str, spec: str) -> tuple[faults.Entry, ...]:
        path = tmp_path / "mesh.yaml"
        path.write_text(f"apiVersion: chaos-mesh.org/v1alpha1\nkind: {kind}\nspec: {{{spec}}}\n")
        schedule = read_faults([path], duration_s=130, warn=warnings.append)
        assert faults.Schedule.parse(schedule.to_text()) == schedule
        return schedule.entries

    return read


@pytest.mark.parametrize(
    ("kind", "spec", "fault"),
    [
        ("Pod", "action: pod-failure, value: '', gracePeriod: 0", faults.PodFailure(WEB)),
        ("Time", "timeOffset: -10m", faults.ClockSkew(WEB, -600)),
        ("Network", "action: partition", faults.Partition(WEB, one_way=True)),
        ("Network", f"action: partition, direction: both, {TARGET}", faults.Partition([WEB, DB])),
        (
            "Network",
            f"action: partition, direction: from, {TARGET}",
            faults.Partition([DB, WEB], one_way=True),
        ),
        (
            "Network",
            f"action: delay, delay: {{latency: 3s, jitter: 1s}}, {TARGET}",
            faults.Delay(WEB, 2, 2, peers=DB, direction="out"),
        ),
        ("Network", "action: loss, loss: {loss: '25'}", faults.Loss(WEB, 0.25, direction="out")),
        (
            "Network",
            "action: netem, rate: {rate: 8kbit}",
            faults.Bandwidth(WEB, 1000, direction="out"),
        ),
        ("DNS", "action: error, patterns: [db.*]", faults.DnsError(WEB, "db.*")),
        (
            "HTTP",
            "target: Request, port: 80, abort: true, delay: 1s, method: GET",
            faults.HttpAbort(WEB, port=80, method="GET", direction="both"),
        ),
        (
            "HTTP",
            "target: Response, port: 80, replace: {code: 500, body: bm8=}",
            faults.HttpReplace(
                WEB, port=80, phase="response", new_code=500, body="no", direction="both"
            ),
        ),
        (
            "HTTP",
            "target: Request, port: 80, patch: {headers: [[A, b]], queries: [[c, d]]}",
            faults.HttpPatch(WEB, port=80, headers="A: b", queries="c=d", direction="both"),
        ),
        (
            "IO",
            "action: fault, errno: 28, volumePath: /d, path: /d/**/*, methods: [WRITE], percent: 5",
            faults.IoError(WEB, 28, volume="/d", path="/d/**/*", methods="write", probability=0.05),
        ),
        (
            "IO",
            "action: attrOverride, volumePath: /d, attr: {perm: 72, mtime: {sec: 9}}",
            faults.IoAttributes(WEB, ["perm=72", "mtime=9"], volume="/d"),
        ),
    ],
)
def test_a_chaos_mesh_experiment_becomes_a_fault_and_an_unknown_field_is_rejected(
    read: Read, warnings: list[str], kind: str, spec: str, fault: faults.Fault
) -> None:
    assert read(f"{kind}Chaos", f"{ONE}, duration: 1m30s, {spec}") == (faults.Entry(0, fault, 90),)
    assert not warnings
    with pytest.raises(InputError, match=r"3.*spec\.duratoin: .*did you mean duration"):
        read(f"{kind}Chaos", f"{ONE}, duratoin: 1s, {spec}")


def target(name: str, namespace: str, app: str, node: str, phase: str) -> faults.Target:
    metadata = {"name": name, "annotations": {"a.io/note": f"[{app}, or |]"}}
    pod = {"metadata": metadata, "spec": {"nodeName": node}, "status": {"phase": phase}}
    return faults.Target(f"pod/{namespace}/{name}", {"app": app}, "", pod, {"zone": f"z-{node}"})


PODS = [
    target("a", "default", "web", "n1", "Running"),
    target("b", "default", "web", "n2", "Pending"),
    target("c", "default", "db", "n3", "Running"),
    target("d", "shop", "web", "n1", "Running"),
]


def chosen(read: Read, spec: str) -> set[str]:
    fault = read("PodChaos", f"action: pod-kill, {spec}")[0].fault
    assert isinstance(fault, faults.PodKill)
    samples = (faults.select(fault.targets, PODS, Random(seed)) for seed in range(50))
    return {"".join(name[-1] for name in sample) for sample in samples}


@pytest.mark.parametrize(
    ("selector", "names"),
    [
        ("", "abc"),
        ("namespaces: [default, shop, empty], labelSelectors: {app: web}", "abd"),
        ("expressionSelectors: [{key: app, operator: NotIn, values: [web, x]}]", "c"),
        ("annotationSelectors: {a.io/note: '[db, or |]'}", "c"),
        ("fieldSelectors: {metadata.name: b, spec.hostNetwork: 'false'}", "b"),
        ("podPhaseSelectors: [Running], labelSelectors: {app: web}", "a"),
        ("podPhaseSelectors: ['!Running']", "b"),
        ("nodes: [n1, n2]", "ab"),
        ("nodes: [n1], nodeSelectors: {zone: z-n3}", "ac"),
        ("pods: {shop: [d, gone], default: [c]}, labelSelectors: {app: web}", "cd"),
    ],
)
def test_a_chaos_mesh_selector_chooses_the_expected_pods(
    read: Read, selector: str, names: str
) -> None:
    assert chosen(read, f"mode: all, selector: {{{selector}}}") == {names}


@pytest.mark.parametrize(
    ("mode", "sizes"),
    [
        ("one", {1}),
        ("fixed, value: '2'", {2}),
        ("fixed, value: '9'", {4}),
        ("fixed-percent, value: '30'", {2}),
        ("random-max-percent, value: '75'", {1, 2, 3}),
    ],
)
def test_chaos_mesh_mode_samples_pods_across_namespaces(
    read: Read, mode: str, sizes: set[int]
) -> None:
    samples = chosen(read, f"mode: {mode}, selector: {{namespaces: [default, shop]}}")
    assert (set(map(len, samples)), set("".join(samples))) == (sizes, set("abcd"))


@pytest.mark.anyio
async def test_faults_of_one_chaos_mesh_experiment_hit_the_same_pod(read: Read) -> None:
    netem = "action: netem, delay: {latency: 1s}, loss: {loss: '5'}, duration: 1s"
    chaos = f"networkChaos: {{mode: one, selector: {{nodeSelectors: {{zone: a}}}}, {netem}}}"
    entries = read("Schedule", f"schedule: '@every 5s', type: NetworkChaos, {chaos}")
    nodes = [NodeSpec("simulated", labels={"zone": zone}) for zone in "aab"]
    async with Cluster(1, nodes, listen=None, seed=1) as cluster:
        for number in "123":
            spec = {"nodeName": f"node-{number}", "containers": [{"name": "c", "image": "c"}]}
            metadata = {"name": f"p{number}"}
            await cluster.client.apply(
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
            )
            await cluster.wait_for(f"pod/p{number}", "Ready")
        hit = [cluster.faults.inject(entry.fault).targets for entry in entries]
    assert hit[::2] == hit[1::2]
    assert set(hit) == {("pod/default/p1",), ("pod/default/p2",)}


@pytest.mark.parametrize(
    ("spec", "times"),
    [
        (f"'@every 40s', {KILL}", [40, 80, 120]),
        (f"'* * * * *', {KILL}", [60, 120]),
        (f"'5,45 */2 * * * *', {KILL}", [5, 45, 125]),
        (f"'CRON_TZ=Asia/Tokyo 1 9 * * *', {KILL}", [60]),
        (f"'@every 20s', {FAIL}", [20, 70, 120]),
        (f"'@every 20s', {FAIL}, startingDeadlineSeconds: 5", [20, 80]),
        (f"'@every 40s', {FAIL}, concurrencyPolicy: Allow", [40, 80, 120]),
    ],
)
def test_a_chaos_mesh_schedule_starts_its_experiments_when_they_are_due(
    read: Read, spec: str, times: list[int]
) -> None:
    assert [entry.at_s for entry in read("Schedule", f"type: PodChaos, schedule: {spec}")] == times


def test_a_scheduled_container_kill_is_skipped_if_the_container_is_already_down(read: Read) -> None:
    chaos = f"podChaos: {{{ONE}, action: container-kill, containerNames: [c]}}"
    entries = read("Schedule", f"schedule: '@every 2s', type: PodChaos, {chaos}")[:3]
    pod = "metadata: {name: a, labels: {app: web}}, spec: {containers: [{name: c, image: c}]}"
    manifests = read_manifest(f"{{apiVersion: v1, kind: Pod, {pod}}}")
    result = run_once(Plan(manifests, schedule=faults.Schedule(entries), masters=1, nodes=1), 0)
    assert result.violation is None
    assert "no such container is running" in result.skipped[0]


def workflow(**templates: str) -> str:
    listed = (f"{{name: {name}, templateType: {text}}}" for name, text in templates.items())
    return f"entry: main, templates: [{', '.join(listed)}]"


def test_a_chaos_mesh_workflow_runs_its_steps_in_order_and_deadlines_cut_them_short(
    read: Read,
) -> None:
    spec = workflow(
        main="Serial, deadline: 60s, children: [kill, wait, both, rest, skew, kill]",
        kill=f"PodChaos, deadline: 2s, {KILL}",
        wait="Suspend, deadline: 8s",
        both="Parallel, children: [skew, cron]",
        skew=f"TimeChaos, deadline: 30s, timeChaos: {{{ONE}, timeOffset: 1s}}",
        cron=f"Schedule, deadline: 9s, schedule: {{schedule: '@every 4s', type: PodChaos, {KILL}}}",
        rest="Suspend, deadline: 5s",
    )
    times = [(entry.at_s, entry.for_s) for entry in read("Workflow", spec)]
    assert times == [(0, None), (10, 30), (14, None), (18, None), (45, 15)]
    repeated = read("Schedule", f"schedule: '@every 50s', type: Workflow, workflow: {{{spec}}}")
    assert [entry.at_s for entry in repeated[::5]] == [50, 110]


DOUBLING = {f"t{n}": f"Parallel, children: [t{n + 1}, t{n + 1}]" for n in range(40)}


@pytest.mark.parametrize(
    ("kind", "spec", "message"),
    [
        ("StressChaos", ONE, 'kind: "StressChaos" is not supported'),
        ("PodChaos", "mode: fixed-percent, value: '101'", "spec.value: expected a whole percent"),
        ("PodChaos", "mode: all, selector: {namespaces: ['a,node/*']}", "not a valid name"),
        ("NetworkChaos", f"{ONE}, action: partition, externalTargets: [a.test]", "outside it"),
        ("NetworkChaos", f"{ONE}, action: netem", "netem needs one of"),
        ("IOChaos", f"{ONE}, action: fault, errno: 0, volumePath: /d", "errno: must be from 1"),
        ("Schedule", f"type: PodChaos, {KILL}, schedule: '0 0 31 2 *'", "matches no date"),
        ("Schedule", f"type: PodChaos, {KILL}, schedule: '@daily'", "raise --duration"),
        ("PodChaos", f"{ONE}, action: pod-kill, remoteCluster: a", "spec.remoteCluster: "),
        ("NetworkChaos", f"{ONE}, action: partition, {TARGET}, externalTargets: [a]", "outside it"),
        ("NetworkChaos", f"{ONE}, action: loss, loss: {{loss: '5', correlation: '9'}}", "remove"),
        ("TimeChaos", f"{ONE}, timeOffset: 1s, containerNames: [c]", "all containers"),
        ("TimeChaos", f"{ONE}, timeOffset: 1s, clockIds: [CLOCK_REALTIME, X]", "only CLOCK_REAL"),
        (
            "IOChaos",
            f"{ONE}, action: latency, delay: 1s, volumePath: /d, methods: [write, flush]",
            "flush",
        ),
        ("Workflow", workflow(main="StressChaos, stressChaos: {}"), "make it a Suspend"),
        ("Workflow", workflow(main="Serial, children: [main]"), "contains itself"),
        ("Workflow", workflow(main="Serial, children: [x]"), 'no template "x"'),
        ("Workflow", workflow(main="Suspend, deadline: 1s"), "injects no fault"),
        (
            "Workflow",
            workflow(main="Serial, children: [t0]", **DOUBLING, t40="Serial"),
            "expands to",
        ),
    ],
    ids=lambda text: text[:20],
)
def test_unsupported_chaos_mesh_objects_are_rejected(
    read: Read, kind: str, spec: str, message: str
) -> None:
    with pytest.raises(InputError, match=re.escape(message)):
        read(kind, spec)


def test_a_kubectl_list_of_chaos_mesh_objects_is_read_without_the_paused_experiments(
    tmp_path: Path,
) -> None:
    head = {"apiVersion": "chaos-mesh.org/v1alpha1", "kind": "PodChaos", "status": {}}
    paused = {"annotations": {"experiment.chaos-mesh.org/pause": "true"}}
    items = [
        {**head, "metadata": metadata, "spec": yaml.safe_load(KILL)["podChaos"]}
        for metadata in ({"namespace": "shop", "uid": "1"}, paused)
    ]
    (path := tmp_path / "list.json").write_text(json.dumps({"kind": "List", "items": items}))
    assert read_faults([path]).entries == (
        faults.Entry(0, faults.PodKill("1 of pod/shop/*[app=web]")),
    )
