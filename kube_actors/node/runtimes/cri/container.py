"""One container instance in a CRI engine such as containerd, and its log file."""

from contextlib import suppress
from pathlib import Path

import anyio
from attrs import define, evolve

from kube_actors.node.runtimes.cri.engine import Engine, EngineError
from kube_actors.node.runtimes.cri.messages import pb
from kube_actors.node.runtimes.process import FILE_BYTES_MAX, Volumes, termination_message_from_log
from kube_actors.node.runtimes.protocol import ContainerConfig, ContainerState, ContainerStatus
from kube_actors.node.runtimes.security import User

RUNNING, EXITED, UNKNOWN = 1, 2, 3
_MESSAGE_CHARACTERS_MAX = 4096
_LOG_POLL_S = 0.1


@define
class CriContainer:
    """The kubelet's record of one container in a CRI engine such as containerd.

    ``id`` is the engine's ID for it. ``path`` is its log file, or behind cri-dockerd a link to
    Docker's file. ``faked_exit`` is the exit code and reason of an injected fault.
    """

    id: str
    config: ContainerConfig
    status: ContainerStatus
    volumes: Volumes
    path: Path
    faked_exit: tuple[int, str] | None = None
    _rotations: int = 0
    _docker_inode: int = 0

    @property
    def generation(self) -> int:
        """The number of times that the log was rotated, by this node or by Docker."""
        with suppress(OSError):
            if self.path.is_symlink():
                inode = self.path.stat().st_ino
                if self._docker_inode not in (0, inode):
                    self._rotations += 1
                self._docker_inode = inode
        return self._rotations

    @property
    def ended(self) -> bool:
        """Check whether the container has exited, so that its log is complete."""
        return self.status.state is ContainerState.EXITED

    async def wait_changed(self) -> None:
        """Sleep for one poll interval: the engine does not signal new log lines."""
        await anyio.sleep(_LOG_POLL_S)

    async def read_user(self, engine: Engine) -> None:
        """Record the container's user, if the engine reports it (containerd 2.0 and later)."""
        with suppress(EngineError):
            user = (await engine.call("ContainerStatus", self.id, pb.AboutContainer)).status.user
            if user.HasField("linux"):
                found = User(user.linux.uid, user.linux.gid, tuple(user.linux.supplemental_groups))
                self.status = evolve(self.status, user=found)

    async def refresh_status(self, engine: Engine, now: float) -> None:
        """Poll the engine, and mark the container as exited if it has exited or is lost.

        Raises EngineError.
        """
        try:
            status = (await engine.call("ContainerStatus", self.id, pb.AboutContainer)).status
            # A started container never returns to CREATED, so any other state means it is lost.
            if status.state not in (RUNNING, EXITED):
                # It may still be running: like the upstream kubelet, kill it before restarting it.
                await engine.call("StopContainer", pb.StopContainer(container_id=self.id))
        except EngineError as error:
            if error.code != "NOT_FOUND":
                raise
            status = pb.ContainerStatus(state=UNKNOWN)
        if status.state not in (RUNNING, EXITED):
            status = pb.ContainerStatus(
                state=EXITED, exit_code=137, reason="ContainerStatusUnknown"
            )
        if status.state == EXITED and not self.ended:
            self.end(status.exit_code, status.reason, status.text, now)

    def end(self, code: int, reason: str, message: str, now: float) -> None:
        """Mark the container as exited, with its exit code, reason and termination message."""
        code, reason = self.faked_exit or (code, reason[:_MESSAGE_CHARACTERS_MAX])
        message = message[:_MESSAGE_CHARACTERS_MAX] or self.volumes.termination_message()
        if not message and code and self.config.message_from_log:
            message = termination_message_from_log(self)
        self.status = self.status.exited(code, now, reason, message)

    async def rotate(self, engine: Engine) -> None:
        """Rotate the container's log file if it has exceeded the size limit.

        Docker cannot reopen a log, and rotates its files by its own configuration.
        """
        if self.path.is_symlink():
            return
        with suppress(OSError):
            if not self.ended and self.path.stat().st_size > FILE_BYTES_MAX:
                self.path.replace(self.path.with_suffix(".log.1"))
                self.path.touch()
                self._rotations += 1
                await engine.call("ReopenContainerLog", self.id)
