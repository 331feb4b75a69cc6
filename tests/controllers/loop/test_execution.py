"""What users and other servers say is no end of the controller that passes it on."""

from types import SimpleNamespace

import pytest

from kube_actors.api import StatusError
from kube_actors.client import ApiResponse
from kube_actors.controllers.loop import Announce, Create, Fetch, Reference
from kube_actors.controllers.loop.execution import Executor
from tests.controllers.plane import plane

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize(("name", "said"), [("m", "made m for {a: b}"), ("M", "{a}: ConfigMap")])
async def test_braces_in_an_event_are_text(name, said):
    about = Reference("v1", "Pod", "default", "p", "u")
    announce = Announce(about, "Made", "made {name} for {a: b}", "Failed", "{a}: {error}")
    metadata = {"name": name, "namespace": "default"}
    create = Create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}, announce)
    told = []
    async with plane() as p:
        await Executor(p.client, lambda *event: told.append(event[-1]), None).execute([create])
    assert [each[: len(said)] for each in told] == [said]


async def test_a_page_that_is_no_json_is_an_error_to_who_fetched_it():
    async def raw(request):
        return ApiResponse(200, body=b"<html>")

    question = Fetch("/apis/a.io/v1")
    outcome = await Executor(SimpleNamespace(raw=raw), print, None).execute([question])
    assert isinstance(outcome.answers[question], StatusError)
