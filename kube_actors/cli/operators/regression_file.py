"""The file in which ``kube-actors test`` leaves the pytest tests of its findings."""

from hashlib import sha256
from pathlib import Path

from kube_actors.serialization import (
    FileKind,
    expand_home,
    make_private_directory,
    read_bytes,
    write_attachment,
    write_output,
)

_TESTS_HEADER = b"# Each test fails until its finding of `kube-actors test` is fixed (%s).\n"


def write_regression_tests(source: str, report: Path | None, fallback: Path) -> Path:
    """Write pytest tests to the report's directory, or else to ``fallback``. Raises OSError.

    The first line has a hash of the other lines, so that a file that the user has edited is not
    overwritten.
    """

    def stamped(body: bytes) -> bytes:
        return _TESTS_HEADER % sha256(body).hexdigest()[:8].encode() + body

    content = stamped(source.encode())
    if report:
        path = expand_home(report) / "regression_tests.py"
        old = read_bytes(path) if path.is_file() else b""
        if not old or old == stamped(old.partition(b"\n")[2]):
            return write_output(path, content, FileKind.unchanged(old))
    else:
        make_private_directory(fallback)
    name = f"regression_tests_{sha256(content).hexdigest()[:8]}.py"
    return write_attachment((report or fallback) / name, content, FileKind.unchanged(content))
