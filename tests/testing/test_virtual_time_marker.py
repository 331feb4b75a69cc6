"""The marker ``virtual_time`` runs an async test once for each seed and backend."""

from types import SimpleNamespace
from typing import Any

import anyio
import pytest
import sniffio

from kube_actors import Cluster
from kube_actors.testing.virtual_time import PARAMETER, call, parametrize


@pytest.mark.virtual_time(seeds=[3, 5], backend=["asyncio", "trio"])
async def test_the_id_of_a_test_names_its_backend_and_seed(request: pytest.FixtureRequest) -> None:
    await anyio.sleep(86_400)
    assert anyio.current_time() == 86_400
    expected = f"[{sniffio.current_async_library()}-seed{Cluster().config.seed}]"
    assert request.node.name.endswith(expected)


@pytest.mark.anyio
@pytest.mark.virtual_time(seed=7)
async def test_an_anyio_test_keeps_its_backends(anyio_backend_name: str) -> None:
    assert (sniffio.current_async_library(), Cluster().config.seed) == (anyio_backend_name, 7)


@pytest.mark.parametrize(
    "options",
    [{"seeds": 0}, {"sead": 1}, {"seed": "7"}, {"seed": 1, "seeds": 2}, {"backend": "curio"}],
)
def test_a_wrong_marker_is_an_error(options: dict[str, Any]) -> None:
    metafunc: Any = SimpleNamespace(definition=SimpleNamespace(nodeid="t"), fixturenames=[])
    with pytest.raises(pytest.fail.Exception, match="virtual_time takes"):
        parametrize(metafunc, pytest.mark.virtual_time(**options).mark)


def test_a_plain_function_is_rejected(request: pytest.FixtureRequest) -> None:
    with pytest.raises(pytest.fail.Exception, match="async def"):
        call(request.node, lambda: None, print)


def test_a_failure_reports_the_events_and_logs_of_its_cluster() -> None:
    pod = """{apiVersion: v1, kind: Pod, spec: {containers: [{name: c, image: c}]},
      metadata: {name: bad, annotations: {simulate.kube-actors.dev/pull-failure: "true"}}}"""

    async def fails() -> None:
        async with Cluster(masters=1, nodes=1) as cluster:
            await cluster.client.apply(pod)
            await cluster.wait_for("pod/bad", "Ready", timeout_s=5)

    callspec, reports = SimpleNamespace(params={PARAMETER: ("asyncio", 0)}), list[str]()
    item: Any = SimpleNamespace(fixturenames=[], callspec=callspec, get_closest_marker={}.get)
    with pytest.raises(TimeoutError):
        call(item, fails, reports.append)
    assert "Warning events:" in reports[0]
    assert "Pod default/bad: container c is waiting" in reports[0]
