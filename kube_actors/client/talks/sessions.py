"""What an apiserver and a kubelet say to each other while somebody talks to a program in a pod.

The program's output is a stream, as fast as its reader takes it. What is typed goes the other way
piece by piece, each a stream without items that ends once the program has taken it: neither end
runs ahead, and a piece comes once whatever the network loses, which a call does not promise.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from typing import Any

from kube_actors.actor import ActorError, Blob, StreamReader, message
from kube_actors.client.messages import ApiRefused, KubeletRefused


@message("kubelet.open_session")
class OpenSession:
    """Opened with ``actor.stream("kubelet/<node>", …)``; yields ``SessionOpened``, then
    ``SessionOutput`` as it comes, then ``SessionEnded``.

    ``command`` runs beside the container's own program; without one it is that program itself.
    Leaving the stream ends a command that still runs. With ``only_look`` nothing is begun, and the
    stream ends once it is known that the container runs. Without a ``container`` it is a TCP
    connection to the pod's ``port``. ``uid``, if said, tells the pod from others of its name.
    """

    namespace: str
    pod: str
    container: str
    command: tuple[str, ...] = ()
    stdin: bool = False
    stdout: bool = False
    stderr: bool = False
    tty: bool = False
    only_look: bool = False
    port: int = 0
    uid: str = ""


@message("kubelet.session_opened")
class SessionOpened:
    """``number`` names the session in what the same apiserver says to it."""

    number: int


@message("kubelet.session_output")
class SessionOutput:
    """Bytes of ``stdout`` or ``stderr``, which is what ``stream`` says."""

    stream: str
    data: Blob


@message("kubelet.session_ended")
class SessionEnded:
    """A command's exit code; ``problem`` says why it did not even run, or is not heard."""

    exit_code: int
    problem: str = ""


@message("kubelet.session_input")
class SessionInput:
    """Said with ``say``; ``last`` ends the input once ``data`` was taken."""

    session: int
    data: Blob
    last: bool = False


@message("kubelet.session_size")
class SessionSize:
    """Said with ``say``: the terminal has other measures now."""

    session: int
    columns: int
    rows: int


async def say(
    open_stream: Callable[[Any], AbstractAsyncContextManager[AsyncIterator[Any]]],
    said: SessionInput | SessionSize,
    output: StreamReader,
) -> bool:
    """Wait until it is taken; False if the session is over.

    When nobody knows whether it was taken, ``output`` breaks: no program goes on behind a gap.
    """
    try:
        async with open_stream(said) as items:
            await anext(items, None)
    except (ApiRefused, KubeletRefused):
        return False
    except ActorError:
        output.lose()
        return False
    return True
