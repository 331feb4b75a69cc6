"""Kills orphaned processes left by a killed node or by containers sharing a PID namespace."""

import signal
from collections.abc import Collection
from pathlib import Path

import anyio

from kube_actors.actor.loop import run_in_thread
from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import kill_marked, signal_group, start_ticks
from kube_actors.serialization import make_private_directory, remove_tree

SWEEP_INTERVAL_S = 0.25


def clear_leftovers(root_dir: Path) -> None:
    """Kill the processes that a previous runtime left in ``root_dir``, and delete their files.

    Logs and volumes stay, for as long as their pods exist.

    PIDs are reused, so a PID file counts only if the process's start time matches. The directory's
    inode must match too: in a copied directory, the processes belong to the original.
    """
    pods = root_dir / "pods"
    for pid_file in sorted(pods.glob("*/containers/*/*.pid")):
        words = pid_file.read_text().split()
        is_original = words[2:] in ([], [str(pid_file.parent.stat().st_ino)])
        if len(words) >= 2 and is_original and words[1] == str(start_ticks(int(words[0]))):
            signal_group(int(words[0]), signal.SIGKILL)
    clear_pod_files(root_dir, ("logs", "volumes"))


def clear_pod_files(root_dir: Path, kept: Collection[str]) -> None:
    """Delete the files of a node's pods, except each pod's directories that are named in ``kept``.

    The kubelet deletes those of pods that are gone, and renews the volumes that live in memory.
    """
    for pod in list(root_dir.glob("pods/*")):
        parts = set(pod.iterdir()) if _is_directory(pod) else set()
        staying = {part for part in parts if part.name in kept and _is_directory(part)}
        for part in parts - staying if staying else (pod,):
            if _is_directory(part):
                remove_tree(part)
            else:
                part.unlink()
    make_private_directory(root_dir / "pods")


def _is_directory(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


class OrphanKiller:
    """Kills the processes that remain after a container's main program has exited.

    The kernel does this for a container with its own PID namespace. For other containers the
    processes are found by their environment. runc and crun wait for such processes, so this polls
    for the exit of the main program itself.
    """

    def __init__(self) -> None:
        self._followed: list[ProcessContainer] = []
        self._more = anyio.Event()

    def follow(self, container: ProcessContainer) -> None:
        """Start tracking a container that has just started."""
        self._followed.append(container)
        self._more.set()

    async def sweep(self) -> None:
        """Kill the remaining processes of every tracked container that has exited."""
        for container in [each for each in self._followed if each.has_ended]:
            marker = f"KUBE_ACTORS_CONTAINER={container.status.id}"
            await run_in_thread(kill_marked, marker)
            if container in self._followed:
                self._followed.remove(container)

    async def run(self) -> None:
        """Call ``sweep`` periodically while any container is tracked, until cancelled."""
        while True:
            self._more = anyio.Event()
            while self._followed:
                await self.sweep()
                await anyio.sleep(SWEEP_INTERVAL_S)
            await self._more.wait()
