"""Messages between API server and kubelet for exec, attach and port-forward sessions.

Output flows from the kubelet as an actor stream with backpressure. Each chunk of input is sent as a
request for a stream of its own, which carries no items and ends once the program has consumed the
chunk. That gives input backpressure too. It also delivers each chunk exactly once even if the
network loses messages, which a plain actor call does not guarantee.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager
from typing import Any

from kube_actors.actor import ActorError, Blob, StreamReader, message
from kube_actors.client.messages import ApiRefused, KubeletRefused


@message("kubelet.open_session")
class OpenSession:
    """A request to a kubelet to open an exec, attach or port-forward session, as a stream.

    The stream yields ``SessionOpened``, any number of ``SessionOutput``, then ``SessionEnded``. If
    ``command`` is given it is an exec, which runs on if the stream is closed; otherwise an attach.
    If ``container`` is empty it is a TCP connection to the pod's ``port``. If ``only_look`` is
    true, the kubelet only checks that the container is running. ``uid``, if given, distinguishes
    the pod from others of the same name.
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
    """The first message of an exec, attach or port-forward session, confirming that it is open.

    ``number`` is the session's ID in later messages from the same API server.
    """

    number: int


@message("kubelet.session_output")
class SessionOutput:
    """A chunk of output from a pod's exec, attach or port-forward session.

    ``stream`` is ``stdout`` or ``stderr``.
    """

    stream: str
    data: Blob


@message("kubelet.session_ended")
class SessionEnded:
    """The last message of an exec or attach session, with the command's exit code.

    ``problem`` is set if the command did not start or its output was lost, and says why.
    """

    exit_code: int
    problem: str = ""


@message("kubelet.session_input")
class SessionInput:
    """A chunk of stdin or socket data for a session in a pod; ``last`` signals end of input."""

    session: int
    data: Blob
    last: bool = False


@message("kubelet.session_size")
class SessionSize:
    """A message that resizes the terminal of an exec or attach session."""

    session: int
    columns: int
    rows: int


async def send_to_session(
    open_stream: Callable[[Any], AbstractAsyncContextManager[AsyncIterator[Any]]],
    session_message: SessionInput | SessionSize,
    output: StreamReader,
) -> bool:
    """Send input or a terminal resize to a session in a pod, and wait until it is consumed.

    Returns False if the session is over. If delivery is uncertain, the session's ``output`` stream
    is aborted, so that no program continues after lost input.
    """
    try:
        async with open_stream(session_message) as items:
            await anext(items, None)
    except ApiRefused, KubeletRefused:
        return False
    except ActorError:
        output.lose()
        return False
    return True
