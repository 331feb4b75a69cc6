"""A Lease that is only renewed takes a short way, which nobody can tell from the long one."""

from collections.abc import Callable
from typing import Any

import anyio
import pytest

from kube_actors.apiserver.transaction import PlannedWrite
from kube_actors.apiserver.verbs import admission
from tests.apiserver.world import MERGE, Answered, World, world

pytestmark = pytest.mark.anyio

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
OWN = f"{LEASES}/a"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
FIRST, LATER = "2026-01-01T00:00:00.000000Z", "2026-01-01T00:00:05.000000Z"
HELD = {"fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:holderIdentity": {}}}}
ENTRY = {"manager": "kube-actors", "operation": "Update", "apiVersion": "coordination.k8s.io/v1"}


def lease(time: str | None, metadata: Any = (), **spec: Any) -> dict[str, Any]:
    owner = {"apiVersion": "v1", "kind": "Node", "name": "a", "uid": "1"}
    return {
        "metadata": {"name": "a", "ownerReferences": [owner], **dict(metadata)},
        "spec": {"holderIdentity": "a", "renewTime": time, **spec},
    }


@pytest.fixture
def short(monkeypatch: pytest.MonkeyPatch) -> list[PlannedWrite]:
    """What was decided the short way."""
    made: list[PlannedWrite] = []
    real = admission.plan_renewal

    def counted(*args: Any) -> PlannedWrite | None:
        plan = real(*args)
        made.extend([plan] if plan else [])
        return plan

    monkeypatch.setattr(admission, "plan_renewal", counted)
    return made


async def put(w: World, wanted: Any, **options: Any) -> Answered:
    version = (await w.ok("GET", OWN))["metadata"]["resourceVersion"]
    metadata = {"resourceVersion": version, **wanted["metadata"]}
    return await w.ask("PUT", OWN, {**wanted, "metadata": metadata}, **options)


async def story(before: Any, change: Callable[[Any], Any], options: Any) -> Any:
    """Give the answer to an update and what is stored then; ``before`` is a patch."""
    async with world() as w:
        await w.ok("POST", LEASES, lease(FIRST))
        found = await w.ok("PATCH", OWN, before, content_type=MERGE, query={"fieldManager": "b"})
        await anyio.sleep(5)
        began = w.server.clock.timestamp()
        answered = await put(w, change(found), **options)
        said = repr(_sorted((answered.status, answered.body, await w.ok("GET", OWN))))
        metadata = found["metadata"]
        for text in (began, metadata["creationTimestamp"], metadata["uid"]):
            said = said.replace(text, "now" if text == began else "then")
        return said, answered.warnings


def _sorted(value: Any) -> Any:
    if isinstance(value, dict):
        return sorted((name, _sorted(each)) for name, each in value.items())
    return [_sorted(each) for each in value] if isinstance(value, list | tuple) else value


def later(_: Any) -> Any:
    return lease(LATER)


def node(name: str) -> dict[str, Any]:
    return {"user": f"system:node:{name}", "groups": ("system:nodes", "system:masters")}


CASES: dict[str, tuple[Any, Callable[[Any], Any], Any, bool]] = {
    "as a kubelet": ({}, later, node("a"), True),
    "as an elector": ({}, lambda found: {**found, "spec": lease(LATER)["spec"]}, {}, True),
    "dry": ({}, later, {"query": {"dryRun": "All"}}, True),
    "by another node": ({}, later, node("b"), False),
    "by another manager": ({}, later, {"query": {"fieldManager": "c"}}, False),
    "at the same time": ({}, lambda _: lease(FIRST), {}, False),
    "without a time": ({}, lambda _: lease(None), {}, False),
    "at no time": ({}, lambda _: lease("soon"), {}, False),
    "for no duration": ({}, lambda _: lease(LATER, leaseDurationSeconds=0), {}, False),
    "with a label": ({}, lambda _: lease(LATER, {"labels": {"a": "b"}}), {}, False),
    "of an old version": ({}, lambda _: lease(LATER, {"resourceVersion": "2"}), {}, False),
    "without entries": ({}, lambda _: lease(LATER, {"managedFields": [{}]}), {}, False),
    "without its label": ({"metadata": {"labels": {"a": "b"}}}, later, {}, False),
    "beside another manager": (
        {"spec": {"leaseTransitions": 1}},
        lambda _: lease(LATER, leaseTransitions=1),
        {},
        False,
    ),
    "of a holder without a name": (
        {"metadata": {"managedFields": [ENTRY | HELD | {"manager": ""}]}},
        later,
        {},
        False,
    ),
    "of a holder of nothing": ({"metadata": {"managedFields": [ENTRY]}}, later, {}, True),
    "of no holder": ({"metadata": {"managedFields": [{}]}}, later, {}, False),
    "of a time that nobody holds": (
        {"metadata": {"managedFields": [ENTRY | HELD]}},
        later,
        {},
        False,
    ),
}


@pytest.mark.parametrize("case", CASES)
async def test_both_ways_lead_to_the_same(
    case: str, short: list[PlannedWrite], monkeypatch: pytest.MonkeyPatch
) -> None:
    before, change, options, is_short = CASES[case]
    found = await story(before, change, options)
    assert bool(short) == is_short
    monkeypatch.setattr(admission, "plan_renewal", lambda *_: None)
    assert found == await story(before, change, options)


async def test_a_policy_sees_a_renewal() -> None:
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["UPDATE"]}
    policy = {
        "matchConstraints": {"resourceRules": [{**rule, "resources": ["leases"]}]},
        "validations": [{"expression": "false"}],
    }
    binding = {"policyName": "no", "validationActions": ["Deny"]}
    async with world() as w:
        await w.ok("POST", LEASES, lease(FIRST))
        for plural, spec in (("policies", policy), ("policybindings", binding)):
            body = {"metadata": {"name": "no"}, "spec": spec}
            await w.ok("POST", f"{ADMISSION}/validatingadmission{plural}", body)
        assert (await put(w, lease(LATER))).status == 422
