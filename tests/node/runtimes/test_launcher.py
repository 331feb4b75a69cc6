"""The helper process that creates a node's namespaces."""

import anyio
import psutil
import pytest

from kube_actors.node.runtimes.process.sandbox.launching import Launcher

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.real_time,
    pytest.mark.both_loops,
    pytest.mark.linux("real pods"),
]


async def test_a_cancelled_start_leaves_no_process() -> None:
    # The prefix stands for a launcher that never sends its greeting.
    launcher, before = Launcher(("sh", "-c", "read -r _")), psutil.Process().children()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(launcher.open)
        await anyio.wait_all_tasks_blocked()
        (child,) = set(psutil.Process().children()) - set(before)
        tasks.cancel_scope.cancel()
    assert not child.is_running()
