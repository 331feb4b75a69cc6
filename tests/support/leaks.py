"""Searches the files and the output of a bug finder for the value of a Secret."""

import gzip
from base64 import b64encode
from pathlib import Path


def leaks(value: str, directory: Path, *outputs: str) -> list[str]:
    """Name the files below ``directory``, and the ``outputs``, that have a part of the value."""
    contents = {f"output {number}": text.encode() for number, text in enumerate(outputs)}
    for path in filter(Path.is_file, directory.rglob("*")):
        data = path.read_bytes()
        contents[path.name] = gzip.decompress(data) if path.suffix == ".gz" else data
    parts = value[:8].encode(), value[-8:].encode(), b64encode(value.encode())[:12]
    return [name for name, data in contents.items() if any(part in data for part in parts)]
