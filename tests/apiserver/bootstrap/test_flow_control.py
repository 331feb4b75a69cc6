"""The objects of priority and fairness are there, stay as they must, and say what they refer to."""

from collections.abc import Callable
from typing import Any

import anyio
import pytest

from kube_actors.api.defaults import MANDATORY, flow_control_objects
from kube_actors.apiserver.flow_control.maintenance import revised
from tests.apiserver.world import MERGE, World, world

FLOW = "/apis/flowcontrol.apiserver.k8s.io/v1"
SCHEMAS, LEVELS = f"{FLOW}/flowschemas", f"{FLOW}/prioritylevelconfigurations"
AUTO = "apf.kubernetes.io/autoupdate-spec"
pytestmark = pytest.mark.anyio


def standing(obj: Any) -> str:
    if obj["kind"] == "Status":
        return "NotFound"
    conditions = (obj.get("status") or {}).get("conditions") or [{}]
    return str(conditions[0].get("status"))


async def soon(w: World, path: str, holds: Callable[[Any], bool]) -> Any:
    """Wait until an object is as it should be."""
    with anyio.fail_after(5):
        while True:
            found = (await w.ask("GET", path)).body
            if holds(found):
                return found
            await anyio.sleep(0.1)


async def test_every_cluster_has_them_and_every_schema_knows_its_level() -> None:
    async with world() as w:
        found = {
            (obj["kind"], obj["metadata"]["name"]): obj
            for path, kind in ((SCHEMAS, "FlowSchema"), (LEVELS, "PriorityLevelConfiguration"))
            for obj in ({"kind": kind, **one} for one in (await w.ok("GET", path))["items"])
        }
        wanted = {(obj["kind"], obj["metadata"]["name"]): obj for obj in flow_control_objects()}
        assert found.keys() == wanted.keys()
        assert {standing(obj) for key, obj in found.items() if key[0] == "FlowSchema"} == {"False"}
        for key, obj in wanted.items():
            assert found[key]["spec"] == obj["spec"]


async def test_what_is_mandatory_cannot_be_changed_and_what_is_suggested_comes_back() -> None:
    async with world() as w:
        shares = {"spec": {"limited": {"nominalConcurrencyShares": 77}}}
        with pytest.raises(AssertionError, match="must equal the fixed value"):
            await w.ok("PATCH", f"{LEVELS}/catch-all", shares, content_type=MERGE)
        labelled = {"metadata": {"labels": {"a": "b"}}}
        for path in (f"{kind}/{name}" for kind in (LEVELS, SCHEMAS) for name in MANDATORY):
            await w.ok("PATCH", path, labelled, content_type=MERGE)
        await w.ok("DELETE", f"{SCHEMAS}/global-default")
        await soon(w, f"{SCHEMAS}/global-default", lambda obj: standing(obj) == "False")


async def test_a_changed_default_priority_level_is_restored() -> None:
    async with world() as w:
        path = f"{LEVELS}/workload-low"
        original = (await w.ok("GET", path))["spec"]
        change = {"spec": {"limited": {"nominalConcurrencyShares": 77}}}
        assert (await w.ok("PATCH", path, change, content_type=MERGE))["spec"] != original
        await soon(w, path, lambda obj: obj["spec"] == original)


async def test_a_suggested_one_that_somebody_took_over_stays_his() -> None:
    async with world() as w:
        own = {
            "metadata": {"annotations": {AUTO: "false"}},
            "spec": {"limited": {"nominalConcurrencyShares": 77}},
        }
        await w.ok("PATCH", f"{LEVELS}/workload-low", own, content_type=MERGE)
        await anyio.sleep(100)
        found = await w.ok("GET", f"{LEVELS}/workload-low")
        assert found["spec"]["limited"]["nominalConcurrencyShares"] == 77


async def test_a_schema_says_whether_its_level_is_there() -> None:
    async with world() as w:
        spec = {"priorityLevelConfiguration": {"name": "web"}, "matchingPrecedence": 900}
        await w.ok("POST", SCHEMAS, {"metadata": {"name": "web"}, "spec": spec})
        path = f"{SCHEMAS}/web"
        await soon(w, path, lambda obj: standing(obj) == "True")
        limited = {"limitResponse": {"type": "Reject"}}
        level = {"metadata": {"name": "web"}, "spec": {"type": "Limited", "limited": limited}}
        await w.ok("POST", LEVELS, level)
        said = (await soon(w, path, lambda obj: standing(obj) == "False"))["status"]["conditions"]
        assert [condition["reason"] for condition in said] == ["Found"]


def level(name: str, shares: int, generation: int, **annotations: str) -> dict[str, Any]:
    metadata = {"name": name, "generation": generation, "annotations": annotations}
    spec = {"type": "Limited", "limited": {"nominalConcurrencyShares": shares}}
    return {"metadata": metadata, "spec": spec}


@pytest.mark.parametrize(
    ("name", "said", "generation", "ours"),
    [
        ("catch-all", "false", 5, True),
        ("system", "true", 5, True),
        ("system", "false", 1, False),
        ("system", "", 1, True),
        ("system", "", 2, False),
        ("system", "nonsense", 2, False),
    ],
)
async def test_whose_an_object_is(name: str, said: str, generation: int, ours: bool) -> None:
    wanted = level(name, 30, 1, **{AUTO: "true"})
    existing = level(name, 77, generation, **({AUTO: said} if said else {}))
    new = revised(existing, wanted)
    assert (new["spec"] == wanted["spec"]) is ours
    assert new["metadata"]["annotations"][AUTO] == ("true" if ours else "false")
    assert revised(new, wanted) is new


async def test_the_shares_of_the_exempt_level_are_the_administrators() -> None:
    wanted = next(iter(flow_control_objects()))
    existing = {**wanted, "spec": {"type": "Exempt", "exempt": {"nominalConcurrencyShares": 9}}}
    assert revised(existing, wanted) is existing
