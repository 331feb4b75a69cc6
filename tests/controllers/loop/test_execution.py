"""What users and other servers say is no end of the controller that passes it on."""

from types import SimpleNamespace

import pytest

from kube_actors.api import StatusError
from kube_actors.client import ApiResponse
from kube_actors.controllers.loop import (
    Announce,
    Create,
    DeleteAll,
    Fetch,
    Reference,
    RequeueAfter,
    Round,
    independent,
)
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


@pytest.mark.parametrize(
    ("error", "sent", "failed"),
    [
        (StatusError(403, "Forbidden", "no"), ["bad-1", "b", "bad-2"], ["bad-1", "bad-2"]),
        (StatusError(409, "Conflict", "stale"), ["bad-1"], ["bad-1"]),
    ],
)
async def test_a_rejection_ends_its_own_branch_and_a_conflict_ends_all(error, sent, failed):
    asked = []

    async def delete_collection(kind, namespace):
        asked.append(kind)
        if kind.startswith("bad"):
            raise error

    bad_1, a, b, bad_2, after = (DeleteAll(k, "n") for k in ("bad-1", "a", "b", "bad-2", "after"))
    effects = [*independent([bad_1, a], [b], [bad_2, RequeueAfter(3)]), after]
    api = SimpleNamespace(delete_collection=delete_collection)
    outcome = await Executor(api, print, None).execute(effects)
    seen = Round(0.0, "", outcome.failure).failures("delete")
    assert (asked, [each.kind for each in seen], outcome.requeue_after_s) == (sent, failed, 3)
