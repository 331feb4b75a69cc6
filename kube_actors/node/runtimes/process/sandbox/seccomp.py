"""Filters of system calls, compiled by libseccomp where ``kube-actors[seccomp]`` is installed."""

import errno
import tempfile
from functools import cache


@cache
def compiled(denied: tuple[str, ...]) -> bytes:
    """Compile a BPF filter that denies these syscalls; b"" if there are none or no libseccomp."""
    if not denied:
        return b""
    try:
        import pyseccomp
    except ImportError:
        return b""
    except RuntimeError as error:
        raise OSError(f"seccompProfile: {error}") from None
    rules = pyseccomp.SyscallFilter(pyseccomp.ALLOW)
    for name in denied:
        rules.add_rule(pyseccomp.ERRNO(errno.EPERM), name)
    with tempfile.TemporaryFile() as file:
        rules.export_bpf(file)
        file.seek(0)
        return file.read()
