"""A container that runs as a group of host processes: its command, environment and exit status."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager

import anyio
from attrs import evolve

from kube_actors.node.env import expand_all, valid_utf8
from kube_actors.node.images import Image
from kube_actors.node.runtimes.process.cgroups import Cgroup
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin, family
from kube_actors.node.runtimes.process.log_files import LogFile, termination_message_from_log
from kube_actors.node.runtimes.process.sandbox import BundleSandbox, ContainerSandbox
from kube_actors.node.runtimes.process.session import AttachedSession
from kube_actors.node.runtimes.process.watch import REAP_S_MAX
from kube_actors.node.runtimes.protocol import (
    ContainerConfig,
    ContainerState,
    ContainerStatus,
    RuntimeRefused,
    SandboxConfig,
)
from kube_actors.node.runtimes.security import Limits

START_FAILED = 128
_POLL_S, _CREATE_S_MAX = 0.002, 120.0


class ProcessContainer:
    """One container of the process runtime, with its process ``group`` and its ``log``."""

    def __init__(
        self,
        config: ContainerConfig,
        sandbox: SandboxConfig,
        image: Image,
        place: ContainerSandbox,
        base_env: Mapping[str, str],
        status: ContainerStatus,
        cgroup: Cgroup,
        clock: Callable[[], float],
    ) -> None:
        assert sandbox.directory is not None
        self.config = config
        self.image = image
        self.place = place
        self.status = evolve(status, user=place.user)
        self.cgroup = cgroup
        self.group: ProcessGroup | None = None
        self.attached: list[AttachedSession] = []
        self.pid_file = sandbox.directory / "containers" / config.name / f"{config.attempt}.pid"
        self.env = {
            **base_env,
            **place.env,
            "KUBE_ACTORS_CONTAINER": status.id,
            **image.env,
            **dict(config.env),
        }
        logs = sandbox.directory / "logs" / config.name
        # Only the previous run's log can still be asked for. Others may predate the node's restart.
        for file in list(logs.glob("*.log*")):
            if not file.name.startswith(f"{config.attempt - 1}."):
                file.unlink()
        self.log = LogFile(logs / f"{config.attempt}.log", clock)

    @property
    def has_ended(self) -> bool:
        """Check whether the program has exited, even if its OCI runtime process is still alive."""
        group, place = self.group, self.place
        return group is None or (isinstance(place, BundleSandbox) and place.has_ended(group))

    def argv(self) -> list[str]:
        """Return the command line to execute. Raises RuntimeRefused if there is no command."""
        config, image = self.config, self.image
        command = expand_all(config.command, self.env) or self._expand_image_command(
            image.entrypoint
        )
        given = expand_all(config.args, self.env)
        argv = [
            *command,
            *(given or (() if config.command else self._expand_image_command(image.arguments))),
        ]
        if not argv:
            raise RuntimeRefused("RunContainerError", "no command specified")
        return argv

    def _expand_image_command(self, words: tuple[str, ...]) -> Sequence[str]:
        """Expand ``$(NAME)`` in a catalogue image's command, but not in an OCI image's."""
        return words if self.status.id.startswith("oci:") else expand_all(words, self.env)

    def spawn(self) -> ProcessGroup:
        """Spawn the container's process group and write its PID file.

        The process waits, and executes the container's command only once ``open_gate`` is called on
        the returned group.
        """
        stdin = Stdin.of(is_open=self.config.stdin, tty=self.config.tty)
        self.cgroup.limit(self.config.limits)
        _reject_nul(argv := self.argv(), self.env)
        with self._in_cgroup(self.place.start(argv, self._env(stdin), stdin)) as group:
            inode = self.pid_file.parent.stat().st_ino
            self.pid_file.write_text(f"{group.pid} {group.started_ticks} {inode}\n")
        self.group, group.stop_signal = group, self.image.stop_signal
        return group

    def spawn_beside(self, argv: Sequence[str], stdin: Stdin) -> ProcessGroup:
        """Spawn an additional process in the running container, as for ``kubectl exec``.

        It shares the container's files, environment and working directory. It executes its command
        only once ``open_gate`` is called on the returned group. Raises RuntimeRefused if the
        program is missing or the container is not running, and OSError.
        """
        if self.group is None:
            raise RuntimeRefused("ExecError", "container is not running")
        _reject_nul(argv, {})
        with self._in_cgroup(
            self.place.start_beside(argv, self._env(stdin), self.group, stdin)
        ) as group:
            return group

    def limit(self, limits: Limits) -> None:
        """Update the running container's resource limits. Raises OSError."""
        group, had_none = self.group, self.cgroup.limits == Limits()
        self.cgroup.limit(limits)
        for pid in family(group.pid) if group and had_none else ():
            self.cgroup.add_process(pid)

    @contextmanager
    def _in_cgroup(self, group: ProcessGroup) -> Iterator[ProcessGroup]:
        """Move a new, still untracked process group into the cgroup; kill it on OSError."""
        try:
            self.cgroup.add_process(group.pid)
            yield group
        except OSError:
            group.kill_and_reap(REAP_S_MAX)
            group.close()
            raise

    def _env(self, stdin: Stdin) -> Mapping[str, str]:
        return {"TERM": "xterm", **self.env} if stdin is Stdin.TERMINAL else self.env

    def write(self, stream: str, data: bytes) -> None:
        """Write the program's output to the log and to all attached sessions."""
        self.log.write(stream, data)
        for session in self.attached:
            session.on_output(stream, data)

    async def begin(self, now: float, on_started: Callable[[], None]) -> None:
        """Wait until the container's program has started, and mark the container as running.

        ``now`` is recorded as the start time, and the callback ``on_started`` announces the change.
        Raises RuntimeRefused if an OCI runtime could not start the program.
        """
        try:
            await self._wait_until_created(_CREATE_S_MAX)
        finally:
            # Wait briefly even if cancelled: nothing else would mark it as running.
            with anyio.CancelScope(shield=True):
                await self._wait_until_created(REAP_S_MAX)
            if self.group is not None and not self._has_failed_to_start():
                self.status = evolve(self.status, state=ContainerState.RUNNING, started_at=now)
                on_started()
        while self.group is not None and self._has_failed_to_start():  # noqa: ASYNC110
            await anyio.sleep(_POLL_S)
        if self.status.reason == "StartError":
            raise RuntimeRefused("RunContainerError", self.status.message)

    async def _wait_until_created(self, timeout_s: float) -> None:
        place, pause_s = self.place, _POLL_S
        with anyio.move_on_after(timeout_s):
            while isinstance(place, BundleSandbox) and not (
                place.is_made() or self._has_failed_to_start()
            ):
                await anyio.sleep(pause_s)
                pause_s = min(pause_s * 1.2, 0.1)

    def _has_failed_to_start(self) -> bool:
        """Check whether the OCI runtime exited without starting the container's program."""
        place, group = self.place, self.group
        if not isinstance(place, BundleSandbox):
            return False
        return (group is None or group.poll() is not None) and not place.is_made()

    def ended(self, exit_code: int, now: float, reason: str = "", message: str = "") -> None:
        """Mark the container as exited; ``message`` defaults to its termination log."""
        self.log.end()
        if isinstance(self.place, BundleSandbox) and (failure := self.place.failure()):
            exit_code, reason, message = START_FAILED, "StartError", failure
        reason = reason or ("OOMKilled" if exit_code and self.cgroup.was_oom_killed() else "")
        self.cgroup.ended()
        message = message or self.place.termination_message()
        if not message and exit_code and self.config.message_from_log:
            message = termination_message_from_log(self.log)
        self.status = self.status.exited(exit_code, now, reason, valid_utf8(message))
        self.pid_file.unlink(missing_ok=True)
        for session in self.attached:
            session.ended()

    def remove(self) -> None:
        """Close the log, and delete the container's root directory, cgroup and log files."""
        self.log.end()
        self.place.remove()
        self.cgroup.remove()
        self.log.path.unlink(missing_ok=True)
        self.log.path.with_suffix(".log.1").unlink(missing_ok=True)


def _reject_nul(argv: Sequence[str], env: Mapping[str, str]) -> None:
    """Raise RuntimeRefused for what ``execve`` cannot pass on, without showing a secret value."""
    for name, value in env.items():
        if "\0" in value:
            text = f'invalid environment variable "{name}": value contains nul byte (\\x00)'
            raise RuntimeRefused("RunContainerError", text)
    for index, argument in enumerate(argv):
        if "\0" in argument:
            text = f"invalid argument {index} of the command: contains nul byte (\\x00)"
            raise RuntimeRefused("RunContainerError", text)
