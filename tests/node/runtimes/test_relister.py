"""When the end of a container in a CRI engine is noticed; the engine is scripted, time virtual."""

import math

import anyio
import pytest

from kube_actors.node.runtimes import ContainerConfig, ContainerState, ContainerStatus
from kube_actors.node.runtimes.cri.container import EXITED, CriContainer
from kube_actors.node.runtimes.cri.engine import EngineError
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.cri.relister import RELIST_S, Relister

pytestmark = pytest.mark.anyio
STARTED, STOPPED = 1, 2


class ScriptedEngine:
    """Runs "ours" until told otherwise; None among its events breaks their stream."""

    def __init__(self):
        self.running, self.listed = ["ours"], 0
        self.says, self.events = anyio.create_memory_object_stream(math.inf)

    async def call(self, method, _asked, answer):
        await anyio.lowlevel.checkpoint()
        if method == "ListContainers":
            self.listed += 1
            return answer(items=[{"text": each} for each in self.running])
        return answer(status={"state": EXITED}) if method == "ContainerStatus" else answer()

    async def listen(self, heard):
        async for event in self.events:
            if event is None:
                raise EngineError("UNAVAILABLE", "the engine restarts")
            heard(pb.ContainerEvent(container_id=event[0], type=event[1]))


class NoVolumes:
    def termination_message(self):
        return ""


@pytest.mark.parametrize(
    ("before", "event", "prompt"),
    [
        ([], ("ours", STOPPED), True),
        ([None], ("ours", STOPPED), True),
        ([], ("another's", STOPPED), False),
        ([], ("ours", STARTED), False),
        ([], None, False),
    ],
)
async def test_an_end_is_noticed_at_its_event_or_else_at_the_next_list(
    tmp_path, before, event, prompt
):
    engine, noticed = ScriptedEngine(), []
    status = ContainerStatus("x://ours", "uid", "c", 0, ContainerState.RUNNING, "image", "ref", 0)
    config = ContainerConfig("uid", "c", 0, "image")
    run = CriContainer("ours", config, status, NoVolumes(), tmp_path / "0.log")
    relister = Relister(engine, {}, {}, {status.id: run}, anyio.sleep_forever)
    with engine.says, engine.events:
        async with anyio.create_task_group() as tasks:
            now = anyio.current_time
            tasks.start_soon(relister.run, lambda _uid: noticed.append(now()), now)
            for each in before:
                engine.says.send_nowait(each)
            await anyio.sleep(40.2 * RELIST_S)
            engine.running, ended_s = [], now()
            engine.says.send_nowait(event)
            await anyio.sleep(2 * RELIST_S)
            tasks.cancel_scope.cancel()
    assert run.ended
    assert noticed == [pytest.approx(ended_s + (0 if prompt else 0.8 * RELIST_S), abs=0.01)]
    assert engine.listed == 41
