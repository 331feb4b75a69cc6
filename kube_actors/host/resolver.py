"""The files that make a program of this machine resolve host names as a pod does."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path


def resolver_files(server: str, searches: Sequence[str]) -> dict[str, bytes]:
    """Return the content of each name resolution file, keyed by the path to mount it over."""
    resolv_conf = f"nameserver {server}\nsearch {' '.join(searches)}\noptions ndots:5\n"
    files = {"/etc/resolv.conf": resolv_conf.encode()}
    # The machine's own configuration may send lookups to a local daemon instead.
    with suppress(OSError):
        lines = Path("/etc/nsswitch.conf").read_bytes().splitlines()
        kept = (line for line in lines if not line.startswith(b"hosts:"))
        files["/etc/nsswitch.conf"] = b"\n".join((*kept, b"hosts: files dns", b""))
    return files
