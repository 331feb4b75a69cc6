"""A local APIService is available from its creation, as in kube-aggregator."""

import anyio
import pytest

from tests.apiserver.world import world

pytestmark = pytest.mark.anyio

PATH = "/apis/apiregistration.k8s.io/v1/apiservices"


async def test_the_built_in_services_are_written_once():
    async with world() as w:
        await anyio.sleep(5)
        items = (await w.ok("GET", PATH))["items"]
    assert {each["status"]["conditions"][0]["reason"] for each in items} == {"Local"}
    # They may straddle two transactions of the bootstrap.
    assert len({each["metadata"]["resourceVersion"] for each in items}) <= 2 < len(items)


@pytest.mark.parametrize(
    ("backend", "reasons"), [({}, ["Local"]), ({"service": {"namespace": "a", "name": "b"}}, [])]
)
async def test_only_a_service_without_a_backend_is_available_at_once(backend, reasons):
    spec = {"group": "a.example", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    async with world() as w:
        body = {"metadata": {"name": "v1.a.example"}, "spec": spec | backend}
        status = (await w.ok("POST", PATH, body))["status"]
    assert [each["reason"] for each in status.get("conditions", ())] == reasons
