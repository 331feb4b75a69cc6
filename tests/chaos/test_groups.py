"""Groups of replicas are found from packets alone, and get the faults that break them."""

import math
from contextlib import closing, suppress
from itertools import combinations, product
from pathlib import Path
from random import Random

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.plan import (
    API,
    CLIENTS,
    Application,
    ClientFile,
    Limits,
    combination,
    find_groups,
    is_spent,
    sweep,
)
from kube_actors.chaos.plan import with_members as resolved
from kube_actors.chaos.plan.groups import ranked
from tests.chaos.judge.records import REQUESTS
from tests.chaos.test_verdict import app as manifests_of

REAL = chaos.Plan([], real_time=True, requests=REQUESTS)
POSSIBLE = {"partition", "pause"}
AHEAD = "crash of the primary of db while it has unreplicated writes"


def objects_of(kind="StatefulSet", **workloads):
    """Return ready workloads from (replicas, image). Pod N is on node N."""
    nodes = [{"kind": "Node", "metadata": {"name": f"n{number}"}} for number in range(7)]
    found = {f"{kind.lower()}s": [], "pods": [], "nodes": nodes}
    for name, (replicas, image) in workloads.items():
        metadata = {"name": name, "namespace": "default", "uid": name, "labels": {"app": name}}
        spec = {"containers": [{"name": "main", "image": image}]}
        found[f"{kind.lower()}s"].append(
            {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata}
            | {"spec": {"replicas": replicas, "template": {"metadata": metadata, "spec": spec}}}
            | {"status": {"readyReplicas": replicas}}
        )
        for n in range(replicas):
            own = {"name": f"{name}-{n}", "uid": f"{name}-{n}", "ownerReferences": [metadata]}
            found["pods"].append(
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata | own}
                | {"spec": spec | {"nodeName": f"n{n}"}, "status": {}}
            )
    return found


def application(**workloads):
    return Application.of(objects_of(**workloads))


def talk(pairs, count=1):
    named = [[f"pod/default/{name}" for name in pair] for pair in pairs]
    return {pair: count for one, other in named for pair in ((one, other), (other, one))}


def pods(name, count):
    return [f"{name}-{number}" for number in range(count)]


def groups_of(app, packets):
    found = find_groups(app, packets, packets)
    return [" ".join(name.rpartition("/")[2] for name in group.workloads) for group in found]


@pytest.mark.parametrize("seed", range(10))
def test_the_primary_is_inferred_as_the_member_that_exchanges_packets_with_all_others(seed):
    members = pods("db", 5)
    primary, forwarder = Random(seed).sample(members, 2)
    packets = talk(combinations(members, 2)) | talk(((primary, m) for m in members), 10)
    packets |= talk([(forwarder, primary)], 20) | talk([("web-0", forwarder)], 500)
    del packets[f"pod/default/{primary}", f"pod/default/{primary}"]
    (group,) = find_groups(application(db=(5, "db"), web=(1, "web")), packets, packets)
    assert group.members[0] == f"pod/default/{primary}"


@pytest.mark.parametrize(
    ("answers", "role"), [([0, 15, 0], "the primary"), ([5, 6, 4], "the busiest member")]
)
def test_gossip_does_not_make_a_replica_the_primary_of_a_sharded_store(answers, role):
    app, members = application(db=(6, "db")), pods("db", 6)
    packets = talk(product(["db-5"], members[:5]), 3)
    for shard, count in enumerate(answers):
        packets |= talk([(members[shard], members[shard + 3])], max(count, 1))
        packets[f"pod/default/db-{shard}", CLIENTS] = count
    packets |= talk([("db-4", "db-0"), ("db-4", "db-2")], 3)
    groups = find_groups(app, packets, packets)
    split = sweep(REAL, app, (), POSSIBLE, 0, groups)[1]
    assert split.title == f"partition of {role} of db from its peers"
    assert resolved(split.schedule.entries[0].fault, app, packets).targets[0] == "pod/default/db-1"


def test_a_replication_group_includes_replicas_and_their_monitors_but_not_their_clients():
    app = application(main=(1, "db"), copy=(2, "db"), watch=(3, "watch"), proxy=(2, "proxy"))
    store = [*pods("main", 1), *pods("copy", 2)]
    packets = talk(product(pods("proxy", 2), store))
    assert groups_of(app, packets) == []
    packets |= talk(product(pods("main", 1), pods("copy", 2)))
    assert groups_of(app, packets) == ["copy main"]
    packets |= talk(combinations(pods("watch", 3), 2))
    assert groups_of(app, packets | talk([("watch-0", "main-0")])) == ["watch", "copy main"]
    assert groups_of(app, packets | talk(product(pods("watch", 3), store)))[-1] == "copy main watch"


@pytest.mark.parametrize(
    ("ports", "still_talk", "is_group"),
    [
        ({"web": 80}, False, False),
        ({"web": 80}, True, False),
        ({"web": 80, "other": 9090}, False, False),
        ({"web": 80, "other": 9090}, True, True),
        ({"web": 80, "other": 80}, False, True),
    ],
)
def test_deployments_with_one_image_form_a_group_only_if_both_are_servers(
    ports, still_talk, is_group
):
    objects = objects_of("Deployment", web=(1, "shop"), other=(1, "shop"))
    objects["services"] = [
        {"kind": "Service", "metadata": {"name": name, "namespace": "default"}}
        | {"spec": {"selector": {"app": name}, "ports": [{"port": port}]}}
        for name, port in ports.items()
    ]
    ever = talk([("web-0", "other-0")])
    groups = find_groups(Application.of(objects), ever, ever if still_talk else {})
    assert bool(groups) == is_group


def group_of(size):
    app = application(db=(size, "db"))
    packets = talk((f"db-{size - 1}", name) for name in pods("db", size - 1))
    packets = dict.fromkeys(packets, 20) | {(f"pod/default/db-{size - 1}", CLIENTS): 20}
    return app, packets, find_groups(app, packets, packets)


@pytest.mark.parametrize("size", [2, 3, 4, 5, 7])
def test_outage_limits_apply_only_to_faults_that_leave_a_majority_of_members_available(size):
    app, packets, groups = group_of(size)
    experiments = [each for each in sweep(REAL, app, (), POSSIBLE, 0, groups) if each.title]
    assert len({each.title for each in experiments}) == len(experiments)
    stopped = set()
    for experiment in experiments[1:]:
        entry = experiment.schedule.entries[0]
        sides = [side.split(",") for side in resolved(entry.fault, app, packets).targets]
        if entry.fault.name == "partition":
            assert len(sides) == 2
            assert set(sides[0]).isdisjoint(sides[1])
            left = size - min(map(len, sides))
            assert experiment.is_preparation == (2 * left <= size)
        else:
            count = len(sides[0])
            stopped.add(count)
            is_several_nodes = entry.fault.name == "kill" and count > 1
            is_fatal = count > 1 and 2 * count >= size
            assert experiment.is_preparation == (is_fatal or is_several_nodes)
    assert stopped == {1, max((size - 1) // 2, 1), size // 2 + 1, size}


def test_faults_that_can_lose_data_are_tried_first_on_a_replication_group():
    app, _, groups = group_of(3)
    experiments = sweep(REAL, app, (), POSSIBLE, 0, groups)
    titles = [each.title for each in experiments]
    split = "partition of the primary of db from its peers"
    assert titles[:4] == ["power cut of all nodes", split, AHEAD, f"{split} for 2 min"]
    entries = [each.schedule.entries[0] for each in experiments]
    assert sum(e.fault.name == "partition" and e.for_s > 120 for e in entries) == 2
    names = [entry.fault.name for entry in entries if (entry.for_s or 0) < 400]
    assert max(names.index("container-exit"), names.index("pause")) < names.index("drain")


def dials(sources, destinations):
    def full(name):
        return name if name == API else f"pod/default/{name}"

    return {(full(one), full(other)) for one, other in product(sources, destinations)}


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("elector", ["the API", "etcd", "watch"])
def test_a_failover_partition_isolates_the_primary_from_peers_and_coordinators_not_clients(
    elector, size
):
    app = application(db=(size, "db"), etcd=(3, "etcd"), watch=(3, "watch"), web=(2, "web"))
    members, clients = pods("db", size), pods("web", 2)
    packets = talk(product(clients, members)) | talk(product(["db-0"], members[1:]), 50)
    packets |= talk([("web-0", "db-0")], 200)
    dialled, cut = dials(clients, [*members, API]), pods(elector, 3)
    if elector == "the API":
        dialled |= dials(members, [API])
    elif elector == "etcd":  # Each member uses a single pod of it.
        packets |= talk(combinations(cut, 2)) | talk(product(members, cut[:1]))
        dialled |= dials(members, cut[:1])
    else:  # Monitors dial the members, as clients do.
        packets |= talk(combinations(cut, 2)) | talk(product(members, cut))
        dialled |= dials(cut, members)
    groups = find_groups(app, packets, packets, dialled)
    found = {each.title: each for each in sweep(REAL, app, (), POSSIBLE, 0, groups)}
    (entry,) = found[
        f"partition of the primary of db from its peers and {elector}"
    ].schedule.entries
    near, far = (set(side.split(",")) for side in resolved(entry.fault, app, packets).targets)
    electors = {API} if elector == "the API" else {f"pod/default/{name}" for name in cut}
    assert near == {"pod/default/db-0"}
    assert far == {f"pod/default/{name}" for name in members[1:]} | electors
    assert "partition of the primary of db and watch from its peers" not in found


def test_a_proxy_for_client_writes_is_not_a_dependency_of_the_replication_group():
    app = application(db=(2, "db"), web=(2, "web"))
    packets = talk(combinations([*pods("db", 2), *pods("web", 2)], 2))
    dialled = dials(pods("db", 2), pods("web", 2))
    assert find_groups(app, packets, packets, dialled)[0].dependencies == (
        "statefulset/default/web",
    )
    packets["pod/default/web-0", CLIENTS] = 30
    assert find_groups(app, packets, packets, dialled)[0].dependencies == ()


def test_the_unreplicated_writes_fault_partitions_the_primary_and_then_crashes_it():
    app, _, groups = group_of(2)
    (found,) = (each for each in sweep(REAL, app, (), POSSIBLE, 0, groups) if each.title == AHEAD)
    partition, crash = found.schedule.entries
    assert crash.fault == faults.PodFailure(partition.fault.targets[0])
    assert crash.at_s >= partition.at_s + 5
    assert crash.for_s > 60
    assert crash.end_s == pytest.approx(partition.end_s)
    without_data = sweep(evolve(REAL, requests=None), app, (), POSSIBLE, 0, groups)
    assert AHEAD not in [each.title for each in without_data]


@pytest.mark.parametrize(
    ("leaders", "from_clients", "crashed"),
    [((), 0, ["db-0", "db-1"]), (("pod/default/db-1",), 0, ["db-1"]), ((), 90, ["db-1"])],
)
def test_each_member_of_a_two_member_group_is_crashed_if_the_primary_is_unknown(
    leaders, from_clients, crashed
):
    app = evolve(application(db=(2, "db")), leaders=leaders)
    packets = talk([pods("db", 2)], 300) | {("pod/default/db-1", CLIENTS): from_clients}
    experiments = sweep(REAL, app, (), POSSIBLE, 0, find_groups(app, packets, packets))
    crashes = [
        each.schedule.entries[1].fault for each in experiments if "unreplicated" in each.title
    ]
    targets = [resolved(crash, app, packets).targets for crash in crashes]
    assert targets == [(f"pod/default/{name}",) for name in crashed]


@pytest.mark.parametrize(
    ("workload", "wanted", "possible", "count"),
    [
        ("lock", (), {"clock-skew"}, 4),
        ("lock", (), POSSIBLE, 0),
        ("", (), {"clock-skew"}, 0),
        ("", ("clock-skew",), {"clock-skew"}, 4),
    ],
)
def test_clock_skew_is_injected_only_if_requested_or_if_an_operation_history_is_checked(
    workload, wanted, possible, count
):
    app, _, groups = group_of(3)
    functions = dict.fromkeys(("acquire", "release") if workload else ("write", "read"), ())
    plan = evolve(REAL, client=ClientFile(Path("client.py"), functions=functions), faults=wanted)
    injected = [
        each.schedule.entries[0].fault for each in sweep(plan, app, (), possible, 0, groups)
    ]
    jumps = {(each.targets, each.offset_s > 0) for each in injected if each.name == "clock-skew"}
    assert len(jumps) == count


@pytest.mark.parametrize("wanted", [(), ("operation",), ("scale-down",)])
def test_a_replication_group_is_scaled_down_only_if_the_user_asks_for_that_fault(wanted):
    app, _, groups = group_of(3)
    plan = evolve(REAL, faults=wanted)
    swept = [each.schedule for each in sweep(plan, app, (), POSSIBLE, 0, groups)]
    seeded = [combination(plan, seed, app, 1, (), POSSIBLE, groups) for seed in range(10)]
    for schedules in (swept, seeded):
        names = {entry.fault.name for each in schedules for entry in each.entries}
        assert ("scale-down" in names) == ("scale-down" in wanted)


@pytest.mark.parametrize("limits", [Limits(), Limits(outage_s=30)])
def test_random_faults_stop_a_majority_of_members_only_if_no_availability_limit_is_set(limits):
    app, _, groups = group_of(3)
    plan = evolve(REAL, limits=limits)
    schedules = [combination(plan, seed, app, 1, (), POSSIBLE, groups) for seed in range(30)]
    aimed = [e for each in schedules for e in each.entries if "member" in str(e.fault)]
    assert {entry.fault.name for entry in aimed} == {"partition", "pause", "kill", "container-exit"}
    assert any("members 1-" in entry.fault.targets[0] for entry in aimed) == (limits == Limits())
    assert max(entry.end_s for entry in aimed) <= plan.duration_s


def test_selectors_such_as_member_1_of_a_stateful_set_resolve_to_pod_or_node_names():
    app, packets, _ = group_of(3)
    sides = ["member 1 of statefulset/db", "members 2-3 of statefulset/default/db,pod/x"]
    assert resolved(faults.Partition(sides), app, packets).targets == (
        "pod/default/db-2",
        "pod/default/db-0,pod/default/db-1,pod/x",
    )
    kill = faults.Kill("nodes of members 1-2 of statefulset/db")
    assert resolved(kill, app, packets).targets == ("node/n0,node/n2",)
    for text, message in [("member 4 of statefulset/db", "only"), ("member 1 of x/y", "choose")]:
        with pytest.raises(faults.UnknownTarget, match=message):
            resolved(faults.Pause(text), app, packets)
    with pytest.raises(ValueError, match="upwards"):
        faults.Pause("members 3-2 of statefulset/db")


@pytest.mark.parametrize(
    ("kind", "lasted_s", "ready", "expected"),
    [
        ("StatefulSet", 131, 2, True),
        ("StatefulSet", 100, 2, False),
        ("StatefulSet", 131, 1, False),
        ("ReplicaSet", 131, 2, False),
    ],
)
def test_a_killed_node_stays_down_while_its_pods_may_still_be_replaced(
    kind, lasted_s, ready, expected
):
    objects = objects_of(kind, db=(3, "db"))
    objects[f"{kind.lower()}s"][0]["status"]["readyReplicas"] = ready
    assert is_spent(faults.Kill("node/n0"), ["node/n0"], lasted_s, objects) == expected


def store_plan(tmp_path, serve, *, size, primary):
    store, service = manifests_of("db", size, "StatefulSet", serviceName="peers")
    peers = service | {
        "metadata": {"name": "peers"},
        "spec": service["spec"] | {"clusterIP": "None"},
    }
    service["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": primary}
    text = (
        "{write: {url: 'http://db/', body: $VALUE}, read: {url: 'http://db/'}, settle: 5, watch: 0}"
    )
    (tmp_path / "requests.yaml").write_text(text, encoding="utf-8")
    requests = chaos.read_requests(tmp_path / "requests.yaml")
    plan = chaos.Plan([store, service, peers], masters=1, nodes=1, rate=0.2, requests=requests)
    return evolve(plan, cluster={"images": {"db": serve}})


@pytest.mark.parametrize(("is_safe", "invariants"), [(True, set()), (False, {"lost-writes"})])
def test_partitioning_the_primary_exposes_a_split_brain_in_a_simulated_store(
    is_safe, invariants, tmp_path
):
    rows = {}

    async def serve(container):
        async def ask(peer, value):
            with suppress(OSError):
                url = f"http://{peer}.peers/"
                return (await container.http.request("PUT", url, body=value, timeout_s=0.5)).body

        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            value, status = (await receive())["body"], 200
            if scope["method"] == "PUT":
                body = rows[id(container)] = rows.get(id(container), b"") + value
            else:
                got = [await ask(peer, value) for peer in ("db-0", "db-2")]
                status, body = 503 if is_safe and None in got else 200, got[0] or b""
            await send({"type": "http.response.start", "status": status})
            await send({"type": "http.response.body", "body": body})

        await container.serve(answer, 80)

    runs = chaos.run_sweep(store_plan(tmp_path, serve, size=3, primary="db-1"), 0)
    with closing(runs):
        assert (baseline := next(runs)).violation is None
        split = next(runs)
    assert baseline.record.groups[0].members[0] == "pod/default/db-1"
    assert split.name == "partition of the primary of db from its peers"
    assert {each.invariant for each in split.violations} == invariants


@pytest.mark.parametrize(("fault", "next_hit"), [(faults.DiskFull, "db-1"), (faults.Pause, "db-0")])
def test_member_numbers_follow_a_failover_unless_a_disk_was_damaged(fault, next_hit, tmp_path):
    rows = []

    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            if scope["method"] == "POST":
                rows.append((await receive())["body"])
            # After the failover, db-1 forwards each write to db-0, which replicates it.
            peers = {"db-1": ["db-0", "db-2"]}
            if len(rows) > 40:
                peers = {"db-1": ["db-0"], "db-0": ["db-2"]}
            for peer in peers.get(container.pod, ()) if scope["method"] != "GET" else ():
                await container.http.request("PUT", f"http://{peer}.peers/")
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": b"".join(rows)})

        await container.serve(answer, 80)

    first = "member 1 of statefulset/db"
    entries = [faults.Entry(1, fault(first), 1), faults.Entry(200, faults.PodFailure(first), 1)]
    plan = store_plan(tmp_path, serve, size=3, primary="db-1")
    hits = chaos.run_once(evolve(plan, schedule=faults.Schedule(entries)), 0).record.hits
    assert [hit.targets for hit in hits] == [("pod/default/db-1",), (f"pod/default/{next_hit}",)]


def test_a_primary_with_a_lease_loses_unreplicated_writes_in_a_crash_but_not_in_a_partition(
    tmp_path,
):
    rows, lease = {"db-0": b"", "db-1": b""}, {"holder": "db-0", "renewed_s": math.inf}

    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            body = (await receive())["body"]
            if scope["method"] == "PUT":
                rows[name] = body
            elif scope["method"] == "POST":
                rows[lease["holder"]] += body
                peer = "db-1" if name == "db-0" else "db-0"
                with suppress(OSError):
                    url, body = f"http://{peer}.peers/", rows[lease["holder"]]
                    await container.http.request("PUT", url, body=body, timeout_s=0.5)
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": rows[lease["holder"]]})

        name = container.pod
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(container.serve, answer, 80)
            while True:
                if lease["holder"] == name or container.now() > lease["renewed_s"] + 60:
                    lease.update(holder=name, renewed_s=container.now())
                await anyio.sleep(5)

    plan = store_plan(tmp_path, serve, size=2, primary="db-0")
    titles = ["partition of the primary of db from its peers", AHEAD]
    found = {}
    for title in titles:
        rows.update(dict.fromkeys(rows, b""))
        lease.update(holder="db-0", renewed_s=math.inf)
        _, result = chaos.run_sweep(plan, 0, groups=[title])
        found[title] = [each.invariant for each in result.violations]
    assert found == {titles[0]: [], AHEAD: ["lost-writes"]}


def test_a_replication_group_depends_on_the_servers_that_its_pods_connect_to():
    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] == "http":
                await send({"type": "http.response.start", "status": 200})
                await send({"type": "http.response.body", "body": b""})

        await container.serve(answer, 80)

    def dialling(*hosts):
        async def program(container):
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(serve, container)
                while True:
                    await anyio.sleep(3)
                    for host in hosts:
                        with suppress(OSError):
                            await container.http.get(f"http://{host}/", timeout_s=1)

        return program

    manifests = [*manifests_of("db", 2), *manifests_of("etcd"), *manifests_of("web")]
    images = {"db": dialling("db", "etcd"), "etcd": serve, "web": dialling("db")}
    plan = chaos.Plan(manifests, schedule=faults.Schedule(), masters=1, nodes=1, rate=0.2)
    (group,) = chaos.run_once(evolve(plan, cluster={"images": images}), 0).record.groups
    assert group.dependencies == ("deployment/default/etcd",)


@pytest.mark.parametrize(
    ("packets", "first"),
    [
        ({("", "b"): 60}, "b"),
        ({("a", "b"): 40, ("b", "c"): 40, ("a", "c"): 40, ("web", "c"): 30}, "c"),
        ({("b", "a"): 30, ("b", "c"): 30, ("", "a"): 90}, "b"),
    ],
)
def test_the_primary_is_inferred_from_client_traffic_only_if_replication_traffic_is_unclear(
    packets, first
):
    assert ranked(list("abc"), packets)[0] == first
