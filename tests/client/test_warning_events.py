"""A wait that times out quotes the Warning Events of the object and of what it owns."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors._base.invariants import InvariantViolation
from kube_actors.plugins import CustomController, Result, crd_of
from tests.support.core_api import Widget

pytestmark = pytest.mark.anyio

BAD_CHILD = "{apiVersion: v1, kind: ConfigMap, metadata: {name: child}, data: {'a b': c}}"
OBJECTS = """
{apiVersion: example.com/v1, kind: Widget, metadata: {name: parent}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: nginx}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [example.com], resources: [widgets], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: User, name: ann}]
"""


@pytest.fixture
async def cluster():
    widgets = CustomController(
        "widgets", Widget, lambda *_: Result(children=BAD_CHILD), owns=["configmaps"]
    )
    async with Cluster(1, 1, runtime="simulated", listen=None, controllers=[widgets]) as running:
        await running.apply([crd_of(Widget), OBJECTS])
        yield running


async def failure(check, *arguments):
    with pytest.raises((TimeoutError, InvariantViolation)) as raised:
        await check(*arguments, timeout_s=5)
    return str(raised.value)


async def warn(cluster, obj, message):
    about = {key: obj["metadata"][key] for key in ("name", "namespace", "uid")}
    event = {"apiVersion": "v1", "kind": "Event", "metadata": {"generateName": "e-"}}
    event |= {"involvedObject": about | {"kind": obj["kind"], "apiVersion": obj["apiVersion"]}}
    await cluster.create(event | {"type": "Warning", "reason": "Odd", "message": message})


@pytest.mark.parametrize("method", ["wait_for", "eventually"])
async def test_a_timeout_quotes_why_a_child_was_rejected(cluster, method):
    for arguments in ((Widget, "parent", "Ready"), ("configmap/child", "create")):
        text = await failure(getattr(cluster, method), *arguments)
        assert "Warning FailedApply on Widget parent: " in text
        assert "a b" in text
    assert "Warning" not in await failure(getattr(cluster, method), "deployment/web", "Never")


@pytest.mark.parametrize("method", ["wait_for", "eventually"])
async def test_a_timeout_quotes_the_three_latest_warnings_of_indirect_children(cluster, method):
    pod = await cluster.wait_for("pod[app=web]", "Ready")
    for number in range(5):
        await warn(cluster, pod, f"problem {number}")
    text = await failure(getattr(cluster, method), "deployment/web", "Never")
    assert [part[-1] for part in text.split("; Warning Odd on Pod web-")[1:3]] == ["4", "3"]
    assert ("problem 2" in text, "problem 1" in text) == (True, False)


async def test_a_wait_times_out_cleanly_if_events_are_forbidden_or_hang(cluster, monkeypatch):
    await failure(cluster.wait_for, Widget, "parent", "Ready")
    text = await failure(cluster.acting_as("ann", []).wait_for, Widget, "parent", "Ready")
    assert text.endswith("its status is empty")

    monkeypatch.setattr(cluster.client, "list_all", lambda *_, **__: anyio.sleep_forever())
    with anyio.fail_after(7.5):
        assert await failure(cluster.wait_for, Widget, "parent", "Ready") == text
