"""A system whose standbys refuse writes has recovered once it accepts as many as before."""

from random import Random

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.run.standbys import Standbys
from tests.chaos.test_verdict import app, plan_of

REQUESTS = "{write: {url: 'http://db/', body: $VALUE}, read: {url: 'http://db/'}, watch: 0}"


@pytest.mark.parametrize(
    ("before", "after", "problem"),
    [
        ((200, 503, 503), (200, 503, 503), ""),
        ((200, 503, 503), (503, 200, 503), ""),
        ((200, 503, 503), (200, 200, 200), ""),
        ((200, 503, 503), (503, 503, 503), "requests got status 503"),
        ((200, 200, 503), (200, 503, 503), "requests got status 503 more often than before"),
        ((200, 503, 503), (200, 503, 500), "requests got status 500"),
        ((200, 200, 200), (200, 200, 503), "requests got status 503"),
    ],
)
def test_writes_must_fare_as_well_as_before_the_fault(before, after, problem, tmp_path):
    rows, started = [], []

    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            status = 200
            if scope["method"] == "POST":
                status = (after if len(started) > 3 else before)[number]
                if status == 200:
                    rows.append((await receive())["body"])
            await send({"type": "http.response.start", "status": status})
            await send({"type": "http.response.body", "body": b" ".join(rows)})

        number = min(len(started), 3) % 3
        started.append(container)
        await container.serve(answer, 80)

    (tmp_path / "requests.yaml").write_text(REQUESTS, encoding="utf-8")
    requests = chaos.read_requests(tmp_path / "requests.yaml")
    fault, cluster = faults.ContainerExit("pod/db-0"), {"images": {"db": serve}}
    plan = plan_of(app("db", 3, "StatefulSet"), fault, cluster=cluster, requests=requests, rate=1)
    result = chaos.run_once(evolve(plan, nodes=1, recover_s=40), 0)
    if problem:
        assert result.violation.invariant == "recovery"
        assert problem in result.violation.text
    else:
        assert result.violation is None
        assert "acknowledged writes" in result.evidence.checked


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("pods", "before", "after"), [(2, 1, 1), (2, 1, 0), (3, 1, 1), (3, 2, 2), (3, 2, 1), (5, 1, 1)]
)
async def test_a_client_that_reaches_pods_at_random_is_judged_by_its_share(pods, before, after):
    async def write():
        return "" if random.randrange(pods) < accepting else "raised ReadOnly"

    async def recovers():
        await standbys.shortfall()
        await anyio.sleep(60)
        return not await standbys.shortfall()

    for seed in range(20):
        random, accepting, standbys = Random(seed), before, Standbys()
        await standbys.learn(write, pods, is_round_robin=False)
        assert standbys.usual_streak("raised ReadOnly") > 0 == standbys.usual_streak("timed out")
        accepting = after
        standbys.doubt()
        assert await recovers() == (after == before)
        accepting = before
        assert await recovers()
