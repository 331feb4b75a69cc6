"""Kills orphaned processes left by a killed node or by containers sharing a PID namespace."""

from pathlib import Path

import anyio

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import kill_marked, start_ticks
from kube_actors.node.runtimes.process.reaper import kill_group
from kube_actors.serialization import make_private_directory, remove_tree

LOOK_S = 0.25


def clear_leftovers(root_dir: Path) -> None:
    """Kill what a former owner of the directory left running, then empty its pods.

    A pid file counts only while the process started when the file says: numbers are reused.
    And only in the directory whose inode it names: a copy's processes belong to the original.
    """
    pods = root_dir / "pods"
    for pid_file in sorted(pods.glob("*/containers/*/*.pid")):
        words = pid_file.read_text().split()
        is_original = words[2:] in ([], [str(pid_file.parent.stat().st_ino)])
        if len(words) >= 2 and is_original and words[1] == str(start_ticks(int(words[0]))):
            kill_group(int(words[0]))
    remove_tree(pods)
    make_private_directory(pods)


class Stragglers:
    """Ends what a container's program has started, once that has ended itself.

    The kernel does so for one with processes of its own. Those of the others are known by their
    environment; runc and crun wait for them, so there the program's end is looked for.
    """

    def __init__(self) -> None:
        self._followed: list[ProcessContainer] = []
        self._more = anyio.Event()

    def follow(self, container: ProcessContainer) -> None:
        """Look after a run that has begun."""
        self._followed.append(container)
        self._more.set()

    async def sweep(self) -> None:
        """Return when nothing is left of the programs that have ended."""
        for container in [each for each in self._followed if each.has_ended]:
            marker = f"KUBE_ACTORS_CONTAINER={container.status.id}"
            await anyio.to_thread.run_sync(kill_marked, marker)
            if container in self._followed:
                self._followed.remove(container)

    async def run(self) -> None:
        """Sweep until cancelled."""
        while True:
            self._more = anyio.Event()
            while self._followed:
                await self.sweep()
                await anyio.sleep(LOOK_S)
            await self._more.wait()
