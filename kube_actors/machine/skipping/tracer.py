"""A script that runs a command, and stops each Go program that it executes.

Usage: ``tracer.py COMMAND…``. Shells and other wrappers are followed with ptrace. A Go program is
released at its first instruction with a SIGSTOP pending, so it runs untraced once someone has
shifted its clocks and continued it. The script exits with the code that a shell would.

It uses only the standard library, so that it starts quickly.
"""

import ctypes
import os
import signal
import struct
import sys
from contextlib import suppress

_CONT, _DETACH, _SEIZE, _LISTEN = 7, 17, 0x4206, 0x4208
_FOLLOW_FORK_VFORK_CLONE_EXEC = 0b11110
_EXEC_EVENT, _STOP_EVENT = 4, 128
_ALL_CHILDREN = 0x40000000
_TOOLS = ("go", "kubectl", "helm", "kustomize")
"""Go programs with which scripts prepare or start the program that matters."""


def is_go_program(path: str) -> bool:
    """Check whether a file is a 64-bit ELF program built by Go, other than a well-known tool."""
    if os.path.basename(os.path.realpath(path)) in _TOOLS:
        return False
    try:
        with open(path, "rb") as file:
            header = file.read(64)
            if not header.startswith(b"\x7fELF\x02"):
                return False
            sections, size, _, names = struct.unpack_from("<Q10xHHH", header, 40)
            file.seek(sections + size * names)
            offset, length = struct.unpack("<24xQQ", file.read(40))
            file.seek(offset)
            return b".go.buildinfo\0" in file.read(min(length, 1 << 16))
    except (OSError, ValueError, struct.error):
        return False


def _ptrace(request: int, pid: int, data: int = 0) -> None:
    arguments = map(ctypes.c_long, (request, pid, 0, data))
    if ctypes.CDLL(None, use_errno=True).ptrace(*arguments):
        raise OSError(ctypes.get_errno(), f"ptrace: {os.strerror(ctypes.get_errno())}")


def _spawn(command: list[str]) -> int:
    gate, opener = os.pipe()
    if not (child := os.fork()):
        os.close(opener)
        if not os.read(gate, 1):
            os._exit(1)
        # Python ignores these, and a program would inherit that.
        for number in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(number, signal.SIG_DFL)
        os.execv(command[0], command)
    _ptrace(_SEIZE, child, _FOLLOW_FORK_VFORK_CLONE_EXEC)
    os.write(opener, b"\n")
    return child


def _resume(pid: int, event: int, number: int) -> None:
    if event == _EXEC_EVENT and is_go_program(f"/proc/{pid}/exe"):
        os.kill(pid, signal.SIGSTOP)
        _ptrace(_DETACH, pid)
    elif event == _STOP_EVENT and number != signal.SIGTRAP:
        _ptrace(_LISTEN, pid)
    else:
        _ptrace(_CONT, pid, 0 if event else number)


def main(command: list[str]) -> int:
    """Run the command to its end, and return its exit code."""
    child = _spawn(command)
    while True:
        pid, status = os.waitpid(-1, _ALL_CHILDREN)
        if os.WIFSTOPPED(status):
            with suppress(ProcessLookupError):
                _resume(pid, status >> 16, os.WSTOPSIG(status))
        elif pid == child:
            code = os.waitstatus_to_exitcode(status)
            return 128 - code if code < 0 else code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
