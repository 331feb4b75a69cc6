"""A pod's Linux namespaces, held open by pause processes that wait for EOF on a pipe.

Such a holder is the first process of a container, as with ``docker run --init``: the program takes
signals as anywhere else, and when the pipe ends, however that comes, the kernel kills all in there.
It has no files and no rights, for a container that may trace processes can make it do anything.
What outlasts a run needs no process: a descriptor holds the IPC namespace, a path the network.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Any

from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.sandbox.launching import Joined, LaunchedProcess, Launcher
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    MemoryVolume,
    Mount,
    RuntimeRefused,
    SandboxConfig,
)

_SHARED_BYTES = 64 << 20


class PodNamespaces:
    """``network`` is the path of its network namespace, "" for the machine's.

    The runtime takes holders out of ``unwatched``, and reaps them.
    """

    def __init__(self, launcher: Launcher, config: SandboxConfig, network: str) -> None:
        self.launcher, self._config, self._network = launcher, config, network
        self.has_pids = "pid" in launcher.can and "pid" not in config.of_node
        self._ipc = ("ipc",) * ("ipc" not in config.of_node)
        self._pid = ("pid",) * self.has_pids
        self._in_network = {"network": network} if network else {}
        self._holders: dict[str, ProcessGroup] = {}
        self._ipc_descriptor = -1
        self.unwatched: list[ProcessGroup] = []
        assert config.directory is not None
        self.hostname = config.hostname or config.name
        shm = MemoryVolume(config.directory / "shm", _SHARED_BYTES)
        self._memory = (*config.memory, shm)
        self._remembered, self._empty = 0, config.directory / "empty"
        self.shared_memory = Mount("/dev/shm", shm.place if self._ipc else Path("/dev/shm"))

    def _remember(self) -> None:
        """A launcher that was killed takes what was in memory from containers that start later."""
        group = self._config.fs_group if "users" in self.launcher.can else None
        for volume in self._memory:
            volume.place.mkdir(parents=True, exist_ok=True)
            options = "mode=0777" if group is None else f"mode=2777,gid={group}"
            options += f",size={volume.bytes_max}" if volume.bytes_max else ""
            self.launcher.ask({"memory": (str(volume.place), options)})
        self._remembered = self.launcher.lives

    def forget(self) -> None:
        """Give back what the pod has in memory."""
        for volume in self._memory:
            with suppress(OSError):
                self.launcher.ask({"forget": str(volume.place)})

    @property
    def alive(self) -> bool:
        """Return whether a holder is not reaped yet; one ends after all others in its namespace."""
        return any(each.pidfd >= 0 for each in self._holders.values())

    def start(self, config: ContainerConfig, order: dict[str, Any], stdin: Stdin) -> ProcessGroup:
        """Start a run in the namespaces it is to have, which are made if they are not there.

        A new holder makes itself ready at the same time. Raises RuntimeRefused, OSError.
        """
        if self._remembered != self.launcher.lives:
            self._remember()
        # Only the pod's own volumes: others would show a mount to every pod, and outlive this one.
        for each in config.mounts:
            if (
                each.propagation != "None"
                and each.volume
                and self._config.directory in each.volume.parents
            ):
                self.launcher.ask({"share": str(each.volume)})
        if self.has_pids and not self._config.shares_processes:
            runs = [name for name in self._holders if name.startswith(f"{config.target}/")]
            name, living = _run(config), self._living(runs[-1]) if runs else None
        else:
            name, living = "", self._living("")
        holder, new = (living, None) if living else self._hold(name)
        try:
            # Not the holder's IPC: a new one may still be in the machine's.
            joined = ((self._ipc_descriptor, self._ipc), (holder.pidfd, self._pid))
            return self.launcher.start(order | self._in_network, stdin, joined, new)
        except (OSError, RuntimeRefused):
            if new and new.refusal():
                holder.kill()
                raise RuntimeRefused("RunContainerError", new.refusal()) from None
            raise

    def is_alone(self, config: ContainerConfig) -> bool:
        """Check whether a container is to see no processes but its own."""
        return not (self._config.shares_processes or config.target)

    def beside(self, running: ProcessGroup) -> Joined:
        """Return what a program joins that is to run beside a container's own."""
        net = ("net",) * bool(self._network)
        return ((running.pidfd, ("mnt", "uts", *self._ipc, *self._pid, *net)),)

    def end(self, config: ContainerConfig | None = None) -> None:
        """Kill whatever is left of a run, or of the whole pod."""
        for name, holder in list(self._holders.items()):
            if config is None or name == _run(config):
                holder.kill()
        if config is None:
            self.close()

    def close(self) -> None:
        """Let the IPC namespace end with the last process in it."""
        if self._ipc_descriptor >= 0:
            os.close(self._ipc_descriptor)
            self._ipc_descriptor = -1

    def _sysctls(self) -> list[tuple[str, str]]:
        """Never those of the machine."""
        own_net = bool(self._network) and "net" not in self._config.of_node
        asked = self._config.sysctls
        return [each for each in asked if (own_net if each[0].startswith("net.") else self._ipc)]

    def _living(self, name: str) -> ProcessGroup | None:
        holder = self._holders.get(name)
        return holder if holder is not None and holder.pidfd >= 0 else None

    def _hold(self, name: str) -> tuple[ProcessGroup, LaunchedProcess | None]:
        """The pod's first holder makes what all later ones join."""
        is_first = not self._holders
        self._empty.mkdir(exist_ok=True)
        order = {
            "holds": str(self._empty),
            "directory": "/",
            "no_new_privileges": True,
            "new": (*self._ipc * is_first, *self._pid),
            "sysctls": self._sysctls() * is_first,
            **self._in_network,
        }
        joined = () if is_first else ((self._ipc_descriptor, self._ipc),)
        if order["sysctls"]:
            # One that is refused must not count as the first: the next would leave them out.
            holder, new = self.launcher.start(order, Stdin.PIPE, joined), None
        else:
            holder, new = self.launcher.begin(order, Stdin.PIPE, joined)
        for end in list(holder.outputs):
            holder.close_output(end)
        self.unwatched.append(holder)
        if is_first and self._ipc:
            try:
                self._ipc_descriptor = os.open(f"/proc/{holder.pid}/ns/ipc", os.O_RDONLY)
            except OSError:
                # First: until it is ready it may have no group to be killed by.
                if new:
                    new.refusal()
                holder.kill()
                raise
        self._holders = {n: h for n, h in self._holders.items() if h.pidfd >= 0} | {name: holder}
        return holder, new


def _run(config: ContainerConfig) -> str:
    return f"{config.name}/{config.attempt}"
