"""Exec probes and hooks, and exec and attach sessions, in the process runtime."""

from collections.abc import Iterator
from contextlib import contextmanager

import anyio

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import ProcessGroup
from kube_actors.node.runtimes.process.session import AttachedSession, CommandSession
from kube_actors.node.runtimes.process.watch import GroupWatch
from kube_actors.node.runtimes.protocol import ExecResult

OUTPUT_BYTES_MAX = 10240


async def collect(
    group: ProcessGroup, beside: ProcessGroup, watch: GroupWatch, timeout_s: float
) -> ExecResult:
    """Let a spawned probe or hook run, and return its exit code and the start of its output."""
    output, done, exit_code = bytearray(), anyio.Event(), -1

    def write(stream: str, data: bytes) -> None:
        output.extend(data[: OUTPUT_BYTES_MAX - len(output)])

    def ended(code: int) -> None:
        nonlocal exit_code
        exit_code = code
        done.set()

    watch.admit(group, write, ended, beside)
    try:
        with anyio.move_on_after(timeout_s):
            await done.wait()
    finally:
        if not done.is_set():
            watch.abandon(group)
    text = output.decode("utf-8", "replace")
    return ExecResult(exit_code, text, timed_out=not done.is_set(), errored=group.failed_to_start)


@contextmanager
def exec_session(
    group: ProcessGroup, beside: ProcessGroup, watch: GroupWatch
) -> Iterator[CommandSession]:
    """Let a spawned ``kubectl exec`` command run, and yield the session for its input and output.

    A command that is still running when the ``with`` block ends runs on.
    """
    session = CommandSession(group)
    watch.admit(group, ended=session.ended, beside=beside)
    try:
        yield session
    finally:
        if not session.over:
            watch.detach(group, session.detach())
        session.close()


@contextmanager
def attach(container: ProcessContainer, *, stdin: bool) -> Iterator[AttachedSession]:
    """Attach to the container's main process.

    As in containerd, leaving closes its stdin only with ``stdinOnce``, if the session has ``stdin``
    and the container has no terminal.
    """
    group = container.group
    assert group is not None
    session = AttachedSession(group, once=container.config.stdin_once)
    container.attached.append(session)
    try:
        yield session
    finally:
        container.attached.remove(session)
        if stdin and not group.has_terminal:
            session.end_input()
        session.close()
