"""Every mistake in a call of the core API is answered at once, with the argument's name.

The cases are generated from the signatures, so a new parameter or method is tested by itself.
"""

import inspect
import math
import re
from collections import Counter
from contextlib import AbstractAsyncContextManager
from datetime import timedelta
from enum import Enum
from functools import partial, wraps

import anyio
import pytest

from kube_actors import BlockingCluster, Cluster, FaultRule, InvalidConfig, NodeSpec, Timings, run
from kube_actors.actor import ActorEnded
from kube_actors.cluster import NotRunning
from kube_actors.faults import Delay, Entry, Kill
from kube_actors.lab import LabError, Limits, Node, load_protocol
from kube_actors.plugins import Result
from tests.support.core_api import (
    CONFIG_MAP,
    calls,
    idle,
    parameters,
    valid_arguments,
    valid_values,
)

pytestmark = pytest.mark.anyio


def simulated():
    return Cluster(1, 1, runtime="simulated", listen=None)


def instances(cluster):
    return {
        "Cluster": cluster,
        "Client": cluster.client,
        "PodHandle": cluster.pod("a"),
        "Faults": cluster.faults,
    }


def mistakes(parameter):
    """Yield the kinds of mistake that a parameter allows, each with a function that makes it."""
    text = re.sub(r"<class '(.*?)'>", r"\1", str(parameter.annotation))
    outer = text
    while (shorter := re.sub(r"\[[^\[\]]*\]", "", outer)) != outer:
        outer = shorter
    yield "no await", idle
    yield "an object", object
    if re.search(r"\b(int|float)\b", outer):
        yield "not a number", lambda: math.nan
        if "str" not in outer:
            yield "a word", lambda: "soon"
        if not parameter.name.endswith(("seed", "skew_s", "offset_s", "user")):
            yield "negative", lambda: -5
    elif not re.search(r"\bAny\b", outer):
        yield "a number", lambda: 7.5
    if "Literal" in outer or outer == "bool":
        yield "another word", lambda: "false"
    if "Sequence[str]" in text and "str" not in outer:
        yield "one string", lambda: "a b"
    if "Callable" in outer and "Awaitable" not in text:
        yield "async", lambda: idle


async def answer(function, keywords):
    """Make a call in the right way for its result, and return its error."""
    try:
        with anyio.fail_after(0.5):
            result = function(**keywords)
            if isinstance(result, AbstractAsyncContextManager) and not isinstance(function, type):
                async with result:
                    pass
            elif inspect.isawaitable(result):
                await result
    except Exception as error:
        return error
    return None


async def test_each_wrong_argument_is_named(tmp_path):
    values, unanswered, tried = valid_values(tmp_path), [], Counter()
    async with simulated() as cluster:
        for label, function in calls(instances(cluster)):
            valid = valid_arguments(label, function, values)
            for parameter in parameters(function):
                for kind, make in mistakes(parameter):
                    tried[kind] += 1
                    error = await answer(function, valid | {parameter.name: (value := make())})
                    is_refusal = isinstance(error, TypeError | ValueError)
                    if not (is_refusal and parameter.name in str(error)):
                        unanswered.append(f"{label}({parameter.name}={kind}): {error!r}")
                    if inspect.iscoroutine(value):
                        value.close()
        assert not cluster.faults.active
    assert not unanswered, "\n".join(unanswered)
    assert len(tried) == 9
    assert tried["an object"] > 500


async def test_each_argument_in_seconds_takes_a_duration(tmp_path):
    values, refused, tried = valid_values(tmp_path), [], 0
    async with simulated() as cluster:
        for label, function in calls(instances(cluster)):
            if label in ("search_scenarios", "run_seeds"):  # They would search.
                continue
            valid = valid_arguments(label, function, values)
            for name in (each.name for each in parameters(function)):
                if re.fullmatch(r"(?!.*_per_s)(?!.*(link|disk|think)_s).*_s|seconds", name):
                    tried += 1
                    errors = {
                        str(await answer(function, valid | {name: value}))
                        for value in (3, "3s", "3000ms", timedelta(seconds=3))
                    }
                    if any("'3" in error or "timedelta" in error for error in errors):
                        refused.append(f"{label}({name}): {errors}")
    assert not refused, "\n".join(refused)
    assert tried > 80


async def test_a_duration_means_the_same_everywhere():
    assert Timings(node_grace_s="1m30s").node_grace_s == 90
    assert Cluster(nodes=0, raft={"tick_s": "20ms"}).config.raft.tick_s == 0.02
    assert Limits(time_s="5m") == Limits(time_s=300)
    with pytest.raises(LabError, match="time_s takes seconds"):
        Limits(time_s="soon")
    assert Delay("leader", "50ms") == Delay("leader", timedelta(milliseconds=50))
    assert Entry("1m", Delay("leader", "50ms"), "2s") == Entry(60, Delay("leader", 0.05), 2)
    assert FaultRule("delay", verbs=["get"], delay_s="2m") == FaultRule(
        "delay", verbs=("get",), delay_s=120
    )
    async with simulated() as cluster:
        began_s = anyio.current_time()
        await cluster.faults.pause("node/node-1", for_s="20s").wait()
        with pytest.raises(TimeoutError, match="after 10 s"):
            await cluster.wait_for("pod/none", "Ready", timeout_s=timedelta(seconds=10))
        assert anyio.current_time() - began_s == pytest.approx(30, abs=0.1)


async def test_each_block_says_that_it_needs_async_with(tmp_path):
    async def awaited(result):
        await result

    async def iterated(result):
        await anext(aiter(result))

    async def entered(result):
        with result:
            pass

    values, blocks = valid_values(tmp_path), set()
    async with simulated() as cluster:
        for label, function in calls(instances(cluster)):
            returned = str(inspect.signature(function).return_annotation)
            if re.search("AsyncIterator|AsyncContextManager", returned):
                blocks.add(label)
                valid = valid_arguments(label, function, values)
                for misuse in (awaited, iterated, entered):
                    with pytest.raises(TypeError, match="write `async with"):
                        await misuse(function(**valid))
                with pytest.warns(RuntimeWarning, match="does nothing until it is entered"):
                    function(**valid)
        with pytest.raises(TypeError, match=r"write `async with client\.watch"):
            await iterated(cluster.client.watch("pods"))
        with pytest.raises(TypeError, match=r"async with Cluster.*BlockingCluster"):
            await entered(simulated())
        async with cluster.faults.kill("node/node-1") as handle:
            assert handle.active
        assert not handle.active
    assert {"Cluster.always", "PodHandle.follow_logs", "connect", "Replicated.changes"} <= blocks


@pytest.mark.parametrize("has_run", [False, True])
async def test_a_cluster_that_does_not_run_says_so(has_run, tmp_path):
    cluster, values = simulated(), valid_values(tmp_path)
    if has_run:
        async with cluster:
            pass
    owners = ("Cluster.", "Client.", "Faults.", "PodHandle.") if has_run else "Cluster."
    answered = {}
    for label, function in calls(instances(cluster) if has_run else {"Cluster": cluster}):
        if label.startswith(owners) and label not in ("Cluster.start", "Cluster.from_file"):
            error = await answer(function, valid_arguments(label, function, values))
            if label == "Faults.partition":
                error = await answer(partial(function, "leader"), {})
            if not isinstance(error, NotRunning | ActorEnded):
                answered[label.partition(".")[2]] = error
    harmless = {
        *("pod", "kind", "kind_of", "acting_as", "with_timeouts", "logging_warnings"),
        *("write_kubeconfig", "scripted_refusals", "simulated_packets", "between", "describe"),
        *("is_up", "suspects", "targets", "stopping", "ended"),
        *("heal", "revive", "resume"),  # A teardown may heal.
    }
    assert answered.keys() == (harmless if has_run else set()), answered


@pytest.mark.parametrize(
    ("make", "text"),
    [
        (lambda: Cluster(nodes=[NodeSpec("simulated")], runtime="process"), "'process' applies"),
        (lambda: Cluster(nodes=[NodeSpec("simulated")], isolation="none"), "'none' applies"),
        (lambda: Cluster(nodes=0, engine=lambda actor: 0, disk=lambda n: 0), "omit it or engine"),
        (lambda: Cluster(nodes=0, data_dir=""), "data_dir is empty"),
        (lambda: Cluster(nodes=0, timings=Timings(node_grace_s=5)), "turn NotReady"),
        (lambda: Timings(restart_backoff_s=-1), "restart_backoff_s takes 0 or more"),
        (lambda: Timings(shutdown_grace_s=-1), "shutdown_grace_s takes 0 or more"),
    ],
)
def test_a_setting_that_cannot_have_its_effect_is_refused(make, text):
    with pytest.raises(InvalidConfig, match=text):
        make()


async def test_apply_writes_nothing_if_an_object_names_another_namespace():
    elsewhere = CONFIG_MAP | {"metadata": {"name": "b", "namespace": "kube-public"}}
    shared = {"apiVersion": "v1", "kind": "Namespace", "metadata": elsewhere["metadata"]}
    async with simulated() as cluster:
        before = await cluster.client.items("configmaps", "default")
        with pytest.raises(ValueError, match="'b' is in the namespace 'kube-public', not in"):
            await cluster.client.apply([CONFIG_MAP, elsewhere], namespace="default")
        assert await cluster.client.items("configmaps", "default") == before
        assert len(await cluster.client.apply([CONFIG_MAP, shared], namespace="default")) == 2


async def test_an_argument_that_a_request_would_ignore_is_refused():
    async with simulated() as cluster:
        client = cluster.client
        patch = partial(client.patch, "cm", "a", CONFIG_MAP, type="apply", manager="m")
        for call, text in (
            (partial(client.delete_collection, "storageclasses", "default"), "in no namespace"),
            (partial(client.delete_collection, "pv", "a", label_selector="a"), "in no namespace"),
            (partial(client.wait_for, "cm/default/a", "create", namespace="b"), "not in namespace"),
            (partial(patch, validation="Ignore"), "always rejects unknown fields"),
            (partial(patch, dry_run="false"), "dry_run takes True or False"),
            (partial(client.list, "namespaces", limit="1"), "limit takes an integer"),
            (partial(client.items, "pods", "*"), "no namespace can be called"),
            (partial(client.wait_for, "cm/a,b", "delete"), "names nothing"),
            (partial(cluster.eventually, "cm/a/default", "delete"), "is no namespace 'a'"),
            (partial(client.wait_for, "cm/defualt/a", "delete"), "did you mean 'default'"),
            (partial(cluster.faults.is_up, "node-1"), "did you mean 'node/node-1'"),
            (partial(cluster.faults.pause("node/node-1").release, "node-1"), "not among the"),
        ):
            error = await answer(call, {})
            assert isinstance(error, ValueError)
            assert text in str(error)
        assert await client.items("storageclasses")


async def test_a_fault_after_the_stop_is_refused():
    async with simulated() as cluster:
        faults = cluster.faults
    for call in (faults.pause, faults.kill):
        with pytest.raises(NotRunning, match="has stopped"):
            call("node/node-1")


async def test_values_of_a_related_type_are_accepted():
    async with simulated() as cluster:
        client = cluster.client
        created = await client.create(CONFIG_MAP, dry_run=0)
        assert await client.items("cm", Enum("Space", {"DEFAULT": "default"}, type=str).DEFAULT)
        assert NodeSpec(cpu=0.5, memory=1024) == NodeSpec(cpu="0.5", memory="1024")
        assert len(await client.apply([[CONFIG_MAP], [CONFIG_MAP]])) == 2
        assert await client.wait_for("cm/a", wraps(lambda obj, extra: 0)(lambda obj: True))
        result = Result(children=iter([CONFIG_MAP]))
        assert [*result.children] == [*result.children] == [CONFIG_MAP]
        version = int(created["metadata"]["resourceVersion"])
        assert await client.get("cm", "a", None, subresource=None, resource_version=version)


@pytest.mark.parametrize(
    ("mistake", "text"),
    [
        (lambda c: c.client.create(CONFIG_MAP, validation="strict"), "did you mean 'Strict'"),
        (lambda c: c.wait_for("pod/a", "Ready", timeout=1), "did you mean 'timeout_s'"),
        (lambda c: c.client.list("podz"), "did you mean 'pods?'"),
        (lambda c: c.faults.kill("nodes/node-1"), "did you mean 'node/node-1'"),
        (lambda c: c.faults.partition("leader", 2), "groups takes a string or a list"),
        (lambda c: c.faults.kil, "did you mean 'kill'"),
        (lambda c: c.pod("a").exec("ls -l"), r"command takes .* write \['ls', '-l'\]"),
        (lambda c: c.client.update(c.client.get("cm", "a")), "obj takes .* lacks an `await`"),
        (lambda c: c.faults.inject(Kill), r"fault takes .* write Kill\(…\)"),
        (lambda c: Cluster(timings=Timings(renew_deadline_s=20)), "timings: lease_duration_s"),
        (
            lambda c: BlockingCluster(runtime="simulated", backend="curio"),
            "backend takes 'asyncio' or 'trio'",
        ),
    ],
)
async def test_an_error_has_the_remedy(mistake, text):
    async with simulated() as cluster:
        assert re.search(text, str(await answer(lambda: mistake(cluster), {})))


def test_a_plain_main_and_an_async_handler_are_refused():
    class Sleepy(Node):
        async def on_timer(self, out, name):
            pass

    with pytest.raises(TypeError, match="main is not async"):
        run(lambda: None, virtual_time=True)
    with pytest.raises(LabError, match=r"Sleepy\.on_timer would never run"):
        load_protocol(Sleepy)
    with pytest.raises(InvalidConfig, match="node_heartbeat_s takes more than 0"):
        Timings(node_heartbeat_s=0)
