"""A pod's Linux namespaces, held open by pause processes that wait for EOF on a pipe.

A pause process ("holder") is PID 1 of a PID namespace: when its pipe closes for any reason, the
kernel kills everything in there. A container's program is PID 1 of a namespace nested in that one,
or, with ``shareProcessNamespace``, runs beside the holder. The holder has no files or privileges,
because a container with ptrace could control it. The IPC and network namespaces outlive containers:
a path keeps the network open, and between two pause processes a descriptor keeps IPC open.
"""

import os
import threading
from contextlib import suppress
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
    """Creates a pod's Linux namespaces, and starts its containers in them.

    ``network`` is the path of the pod's network namespace, or "" for the host's. New pause
    processes are put in ``unwatched``, from which the runtime takes and reaps them.
    """

    def __init__(self, launcher: Launcher, config: SandboxConfig, network: str) -> None:
        self.launcher, self._config, self.network = launcher, config, network
        self.has_pids = "pid" in launcher.can
        self._ipc = ("ipc",) if "ipc" not in config.of_node else ()
        self._pid = ("pid",) if self.has_pids else ()
        self._in_network = {"network": network} if network else {}
        self._pause_processes: dict[str, ProcessGroup] = {}
        self._inits: dict[str, ProcessGroup] = {}
        self._ipc_descriptor = -1
        self._ipc_lock = threading.Lock()  # Containers start in a thread, and end on the loop.
        self._is_closed = False
        self.unwatched: list[ProcessGroup] = []
        assert config.directory is not None
        self.hostname = config.hostname or config.name
        shm = MemoryVolume(config.directory / "shm", _SHARED_BYTES)
        self._memory = (*config.memory, shm)
        self._mounted_in_launcher, self._empty = 0, config.directory / "empty"
        self.shared_memory = Mount("/dev/shm", shm.place)

    def _mount_memory_volumes(self) -> None:
        """Mount the pod's tmpfs volumes; a restarted launcher mounts new, empty ones."""
        group = self._config.fs_group if "users" in self.launcher.can else None
        for volume in self._memory:
            volume.place.mkdir(parents=True, exist_ok=True)
            options = "mode=0777" if group is None else f"mode=2777,gid={group}"
            options += f",size={volume.bytes_max}" if volume.bytes_max else ""
            self.launcher.ask({"memory": (str(volume.place), options)})
        self._mounted_in_launcher = self.launcher.lives

    def forget(self) -> None:
        """Unmount the pod's tmpfs volumes."""
        for volume in self._memory:
            with suppress(OSError):
                self.launcher.ask({"forget": str(volume.place)})

    @property
    def alive(self) -> bool:
        """Check whether any of the pod's pause processes has not been reaped yet.

        A pause process is the last to exit in its PID namespace.
        """
        return any(each.pidfd >= 0 for each in self._pause_processes.values())

    def start(self, config: ContainerConfig, order: dict[str, Any], stdin: Stdin) -> ProcessGroup:
        """Spawn a container in its namespaces, creating those that do not exist yet.

        A new pause process is set up concurrently. Raises RuntimeRefused, OSError.
        """
        if self._mounted_in_launcher != self.launcher.lives:
            self._mount_memory_volumes()
        # Share only the pod's own volumes: elsewhere, a mount would be visible to every pod and
        # would outlive this one.
        for each in config.mounts:
            if (
                each.propagation != "None"
                and each.volume
                and self._config.directory in each.volume.parents
            ):
                self.launcher.ask({"share": str(each.volume)})
        if self.has_pids and not self._config.shares_processes:
            runs = [name for name in self._pause_processes if name.startswith(f"{config.target}/")]
            name, living = (
                _instance_key(config),
                self._live_pause_process(runs[-1]) if runs else None,
            )
            if (target := self._inits.get(config.target)) and target.pidfd >= 0:
                living = target
        else:
            name, living = "", self._live_pause_process("")
        self._open_ipc()
        pause_process, new = (living, None) if living else self._start_pause_process(name)
        try:
            # Use the IPC descriptor: a new pause process may still be in the host's namespace.
            joined = ((self._ipc_descriptor, self._ipc), (pause_process.pidfd, self._pid))
            group = self.launcher.start(order | self._in_network, stdin, joined, new)
        except OSError, RuntimeRefused:
            if new and new.refusal():
                pause_process.kill()
                raise RuntimeRefused("RunContainerError", new.refusal()) from None
            raise
        if order.get("is_init"):
            group.is_init, self._inits[config.name] = True, group
        if not config.target:  # The pause process of a target may be ending right now.
            self._close_ipc()
        return group

    def is_alone(self, config: ContainerConfig) -> bool:
        """Check whether a container should see only its own processes."""
        return not (self._config.shares_processes or config.target)

    def beside(self, running: ProcessGroup) -> Joined:
        """Return the namespaces that an exec command must join to enter a running container."""
        net = ("net",) if self.network else ()
        return ((running.pidfd, ("mnt", "uts", *self._ipc, *self._pid, *net)),)

    def end(self, config: ContainerConfig | None = None) -> None:
        """Kill the remaining processes of one container, or by default of the whole pod."""
        for name, pause_process in list(self._pause_processes.items()):
            if config is None or name == _instance_key(config):
                with suppress(OSError):
                    self._open_ipc()
                pause_process.kill()
        if config is None:
            self.close()

    def close(self) -> None:
        """Release the IPC namespace, so that it is destroyed when its last process exits."""
        self._is_closed = True
        self._close_ipc()

    def _open_ipc(self) -> None:
        """Open the IPC namespace through a pause process, if one is alive. Raises OSError."""
        with self._ipc_lock:
            if self._is_closed or not self._ipc:
                return
            for pause_process in self._pause_processes.values():
                if self._ipc_descriptor < 0 <= pause_process.pidfd:
                    with suppress(FileNotFoundError, PermissionError, ProcessLookupError):
                        self._ipc_descriptor = os.open(
                            f"/proc/{pause_process.pid}/ns/ipc", os.O_RDONLY
                        )

    def _close_ipc(self) -> None:
        with self._ipc_lock:
            if self._ipc_descriptor >= 0:
                os.close(self._ipc_descriptor)
                self._ipc_descriptor = -1

    def _sysctls(self) -> list[tuple[str, str]]:
        """Return the pod's sysctls, except those for namespaces that it shares with the host."""
        own_net = bool(self.network) and "net" not in self._config.of_node
        requested = self._config.sysctls
        return [
            each for each in requested if (own_net if each[0].startswith("net.") else self._ipc)
        ]

    def _live_pause_process(self, name: str) -> ProcessGroup | None:
        pause_process = self._pause_processes.get(name)
        return pause_process if pause_process is not None and pause_process.pidfd >= 0 else None

    def _start_pause_process(self, name: str) -> tuple[ProcessGroup, LaunchedProcess | None]:
        """Start a pause process; the pod's first creates the IPC namespace and sets sysctls."""
        # If the pause processes were killed from outside, the IPC namespace has ended with them.
        has_lost_ipc = bool(self._ipc) and self._ipc_descriptor < 0 and not self._is_closed
        is_first = not self._pause_processes or has_lost_ipc
        self._empty.mkdir(exist_ok=True)
        order = {
            "holds": str(self._empty),
            "directory": "/",
            "no_new_privileges": True,
            "new": (*(self._ipc if is_first else ()), *self._pid),
            "sysctls": self._sysctls() if is_first else [],
            **self._in_network,
        }
        joined = () if is_first else ((self._ipc_descriptor, self._ipc),)
        if order["sysctls"]:
            # Wait for the result: if a failed one counted as first, the next would skip the
            # sysctls.
            pause_process, new = self.launcher.start(order, Stdin.NOTHING, joined), None
        else:
            pause_process, new = self.launcher.begin(order, Stdin.NOTHING, joined)
        for end in list(pause_process.outputs):
            pause_process.close_output(end)
        self.unwatched.append(pause_process)
        if is_first and self._ipc:
            try:
                self._ipc_descriptor = os.open(f"/proc/{pause_process.pid}/ns/ipc", os.O_RDONLY)
            except OSError:
                # Wait for its setup first: until then it may have no process group to kill.
                if new:
                    new.refusal()
                pause_process.kill()
                raise
        self._pause_processes = {n: h for n, h in self._pause_processes.items() if h.pidfd >= 0} | {
            name: pause_process
        }
        return pause_process, new


def _instance_key(config: ContainerConfig) -> str:
    return f"{config.name}/{config.attempt}"
