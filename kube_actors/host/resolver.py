"""The files with which a program of this machine resolves names as a pod does."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path


def resolver_files(server: str, searches: Sequence[str]) -> dict[str, bytes]:
    """Return the content of each file by the path that it must cover."""
    resolv_conf = f"nameserver {server}\nsearch {' '.join(searches)}\noptions ndots:5\n"
    files = {"/etc/resolv.conf": resolv_conf.encode()}
    with suppress(OSError):  # The machine may ask a daemon of its own.
        lines = Path("/etc/nsswitch.conf").read_bytes().splitlines()
        kept = (line for line in lines if not line.startswith(b"hosts:"))
        files["/etc/nsswitch.conf"] = b"\n".join((*kept, b"hosts: files dns", b""))
    return files
