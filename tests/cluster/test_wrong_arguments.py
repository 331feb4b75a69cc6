"""What a beginner types wrongly is answered in one sentence, and nothing was done."""

from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import pytest

from kube_actors import Cluster, Image, InvalidConfig, NodeSpec
from kube_actors.actor import ActorEnded
from kube_actors.api import StatusError
from tests.cluster.few_controllers import only

MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "b"}}


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"masters": "3"}, "masters takes 1, 3 or 5, not '3'"),
        ({"masters": True}, "masters takes 1, 3 or 5, not True"),
        ({"nodes": "3"}, "nodes takes a count, or a list of NodeSpec, not '3'"),
        ({"nodes": ["node-1"]}, "nodes takes a count, or a list of NodeSpec, not ['node-1']"),
        ({"listen": 6443}, "listen takes HOST:PORT, or None for no socket, not 6443"),
        ({"data_dir": 3}, "data_dir takes a path, not 3"),
        ({"timings": "quick"}, "timings takes Timings, not 'quick'"),
        ({"seed": "1"}, "seed takes an integer, not '1'"),
        (
            {"ready_timeout_s": "x"},
            "ready_timeout_s takes seconds, or a duration such as '5m', not 'x'",
        ),
        ({"scheduler": {}}, "scheduler takes the result of read_scheduler, not {}"),
        ({"token_issuers": "x"}, "token_issuers takes a list of TokenIssuer, not 'x'"),
        ({"snapshot": "x"}, "snapshot takes bytes or None, not 'x'"),
        ({"engine": "etcd"}, "engine takes a function or None, not 'etcd'"),
    ],
)
def test_a_cluster_that_cannot_be_built(options: dict[str, Any], said: str) -> None:
    with pytest.raises(InvalidConfig) as caught:
        Cluster(**options)
    assert str(caught.value) == said


@pytest.mark.parametrize(
    "options", [{"cpu": "four"}, {"memory": "8GB"}, {"pods": "x"}, {"labels": ["a"]}, {"name": 3}]
)
def test_a_node_that_cannot_be(options: dict[str, Any]) -> None:
    with pytest.raises(InvalidConfig, match=f"{next(iter(options))} takes a"):
        NodeSpec(**options)


@pytest.mark.parametrize("command", ["sh -c x", 3, [3], Image(env={"A": 1})])
def test_an_image_is_a_command_in_several_texts(command: Any) -> None:
    with pytest.raises(InvalidConfig, match="images takes a dict of image names"):
        Cluster(images={"mine": command})


@pytest.mark.linux("real pods")
def test_images_are_not_run_without_namespaces() -> None:
    with pytest.raises(InvalidConfig, match="crun runs images in namespaces"):
        NodeSpec("crun", isolation="none").check_machine()


Ask = Callable[[Cluster], Awaitable[Any]]

ASKED: list[tuple[Ask, type[Exception], str]] = [
    (lambda c: c.client.apply(42), TypeError, "manifest takes a dict.* not 42"),  # type: ignore[arg-type]
    (lambda c: c.client.apply([MAP, None]), TypeError, "manifest takes"),  # type: ignore[list-item]
    (lambda c: c.client.apply({"a": object()}), TypeError, "JSON-serializable"),
    (lambda c: c.client.apply("no/such/place"), FileNotFoundError, "no/such/place"),
    (lambda c: c.client.create(3), TypeError, "obj takes"),  # type: ignore[arg-type]
    (lambda c: c.client.create({}), ValueError, "Object 'apiVersion' is missing"),
    (lambda c: c.client.create({**MAP, "metadata": 3}), TypeError, "must be a dict, not 3"),
    (lambda c: c.client.update({**MAP, "metadata": {}}), ValueError, "may not be empty"),
    (lambda c: c.client.patch("cm", "a", {}, type="foo"), ValueError, "'merge', 'json'"),  # type: ignore[arg-type]
    (lambda c: c.client.get("cm", ""), ValueError, "resource name may not be empty"),
    (lambda c: c.client.get("cm", 3), TypeError, "name takes a string"),  # type: ignore[arg-type]
    (lambda c: c.client.get("cm", "a/b"), ValueError, "may not contain '/'"),
    (lambda c: c.client.get(3, "a"), TypeError, "kind takes a Kind, a string"),  # type: ignore[arg-type]
    (lambda c: c.client.get("cm", "a", 3), TypeError, "namespace takes a string"),  # type: ignore[arg-type]
    (lambda c: c.client.list("cm", label_selector={"a": "b"}), TypeError, "takes a string"),  # type: ignore[arg-type]
    (lambda c: c.client.raw("/api"), TypeError, "request takes an ApiRequest"),  # type: ignore[arg-type]
    (lambda c: c.client.delete("cm", ""), ValueError, "resource name may not be empty"),
    (lambda c: c.client.delete("cm", None), TypeError, "name takes a string"),  # type: ignore[arg-type]
    (lambda c: c.client.pod("").logs(), ValueError, "resource name may not be empty"),
    (lambda c: c.wait_for("a", "create"), ValueError, "a target must be kind/name"),
    (lambda c: c.wait_for(3, "create"), TypeError, "target takes a Kind"),  # type: ignore[arg-type]
    (lambda c: c.wait_for("cm/a", 3), TypeError, "takes a string, a function"),  # type: ignore[arg-type]
    (lambda c: c.wait_for("cm/a", "x", timeout_s="x"), TypeError, "timeout_s takes seconds"),  # type: ignore[arg-type]
    (lambda c: c.rebuild_store(2), ValueError, "there is no master 2"),
]


@pytest.mark.anyio
async def test_a_question_that_makes_no_sense_changes_nothing() -> None:
    async with Cluster(1, 0, listen=None, seed=1, controllers=only()) as cluster:
        await cluster.client.apply(MAP)
        for ask, kind, said in ASKED:
            with pytest.raises(kind, match=said):
                await ask(cluster)
        with pytest.raises(KeyError, match=r"^nothing here is called 'x'"):
            cluster.faults.kill("x")
        assert (await cluster.client.get("cm", "a"))["data"] == {"a": "b"}


@pytest.mark.anyio
async def test_fields_that_nobody_knows_are_refused_or_left_out_by_choice() -> None:
    async with Cluster(1, 0, listen=None, seed=1, controllers=only()) as cluster:
        client = cluster.client
        wrong = {**MAP, "dta": {"a": "b"}}
        nameless = {**wrong, "metadata": {"generateName": "a"}}
        for refused in (
            client.apply(wrong),
            client.apply(nameless),
            client.create(wrong, validation="Strict"),
        ):
            with pytest.raises(StatusError, match="dta"):
                await refused
        assert "dta" not in await client.create(wrong)
        for refused in (
            client.update(wrong, validation="Strict"),
            client.patch("cm", "a", {"dta": 1}, validation="Strict"),
        ):
            with pytest.raises(StatusError, match='unknown field "dta"'):
                await refused


@pytest.mark.anyio
async def test_after_the_end_nothing_waits() -> None:
    async with Cluster(1, 0, listen=None, seed=1, controllers=only()) as cluster:
        pass
    began_s = anyio.current_time()
    for ask in (
        lambda: cluster.client.get("cm", "a"),
        lambda: cluster.client.apply(MAP),
        lambda: cluster.wait_for("cm/a", "create"),
        cluster.status,
        cluster.snapshot,
    ):
        with pytest.raises(ActorEnded, match="can no longer send requests"):
            await ask()
    assert anyio.current_time() == began_s
