"""Opens and closes exec and attach sessions in the process runtime."""

from collections.abc import Iterator
from contextlib import contextmanager

from kube_actors.node.runtimes.process.container import ProcessContainer
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.session import AttachedSession, CommandSession
from kube_actors.node.runtimes.process.watch import GroupWatch
from kube_actors.node.runtimes.session import SessionConfig


def beside(container: ProcessContainer, config: SessionConfig) -> ProcessGroup:
    """Start a command that somebody talks to, behind its gate. Raises RuntimeRefused, OSError."""
    stdin = Stdin.PIPE if config.stdin else Stdin.NOTHING
    return container.spawn_beside(config.command, Stdin.TERMINAL if config.tty else stdin)


@contextmanager
def talk(group: ProcessGroup, watch: GroupWatch) -> Iterator[CommandSession]:
    """Let a command begin; it ends with the talk at the latest."""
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
    """Hear the container's own program; what it reads stays open unless that was for one only."""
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
