"""Opens and closes exec and attach sessions in the process runtime."""

from collections.abc import Iterator
from contextlib import contextmanager

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.session import AttachedSession, CommandSession
from kube_actors.node.runtimes.process.watch import GroupWatch
from kube_actors.node.runtimes.session import SessionConfig


def beside(container: ProcessContainer, config: SessionConfig) -> ProcessGroup:
    """Spawn the command of a ``kubectl exec`` in a running container.

    The process waits until ``talk`` lets it run. Raises RuntimeRefused, OSError.
    """
    stdin = Stdin.PIPE if config.stdin else Stdin.NOTHING
    return container.spawn_beside(config.command, Stdin.TERMINAL if config.tty else stdin)


@contextmanager
def talk(group: ProcessGroup, watch: GroupWatch) -> Iterator[CommandSession]:
    """Let a spawned ``kubectl exec`` command run, and yield the session for its input and output.

    The command is killed if it is still running when the ``with`` block ends.
    """
    session = CommandSession(group)
    watch.admit(group, ended=session.ended)
    try:
        yield session
    finally:
        if not session.over:
            watch.abandon(group)
        session.close()


@contextmanager
def attach(container: ProcessContainer) -> Iterator[AttachedSession]:
    """Attach to the container's main process; on exit, close its stdin only if ``stdinOnce``."""
    group = container.group
    assert group is not None
    session = AttachedSession(group, once=container.config.stdin_once)
    container.attached.append(session)
    try:
        yield session
    finally:
        container.attached.remove(session)
        session.end_input()
        session.close()
