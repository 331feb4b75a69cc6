"""Runs Docker, Podman and credential helpers as the real user, and in real time."""

import os
import select
import shutil
import tempfile
from collections.abc import Callable, Sequence
from io import BytesIO

from kube_actors.host import real_time_only, start_outside
from kube_actors.node.images.errors import BadImage

_PIECE = 1 << 20


class ToolFailed(BadImage):
    """A program is missing, has failed, or was silent for too long."""


def run_tool(
    argv: Sequence[str],
    silence_s: float,
    write: Callable[[bytes], object],
    stdin: bytes = b"",
    wrapper: Sequence[str] = (),
) -> None:
    """Run a program, and pass its output to ``write``.

    The program is killed after ``silence_s`` seconds without output. ``wrapper`` is a prefix for
    its command line.
    """
    if not shutil.which(argv[0]):
        raise ToolFailed(f"{argv[0]} is not on the PATH; install it")
    with real_time_only(), tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as errors:
        given.write(stdin)
        given.seek(0)
        read_end, write_end = os.pipe()
        with open(read_end, "rb", buffering=0) as output:
            with open(write_end, "wb"):
                streams = given.fileno(), write_end, errors.fileno()
                child = start_outside([*wrapper, *argv], os.environ, streams)
            with child:
                try:
                    last = _copy(output.fileno(), silence_s, write)
                except BaseException:
                    child.kill()
                    raise
                if last is None:
                    child.kill()
                    raise ToolFailed(f"`{' '.join(argv)}` did not answer within {silence_s:.0f} s")
                if child.wait():
                    errors.seek(0)
                    # A credential helper prints its error on stdout.
                    text = (errors.read(4096) or last[:200]).decode(errors="replace").strip()
                    raise ToolFailed(f"{argv[0]} failed: {' '.join(text.split())[-300:]}")


def _copy(descriptor: int, silence_s: float, write: Callable[[bytes], object]) -> bytes | None:
    """Copy the output until it ends, and return the last chunk; None on a timeout."""
    waiting, last = select.poll(), b""
    waiting.register(descriptor, select.POLLIN)
    while waiting.poll(silence_s * 1000):
        if not (piece := os.read(descriptor, _PIECE)):
            return last
        write(last := piece)
    return None


def tool_output(
    argv: Sequence[str], silence_s: float, stdin: bytes = b"", wrapper: Sequence[str] = ()
) -> bytes:
    """Return a program's output. Raises ToolFailed."""
    output = BytesIO()
    run_tool(argv, silence_s, output.write, stdin, wrapper)
    return output.getvalue()
