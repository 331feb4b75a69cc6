"""Fixed contents that a guest finds at absolute paths."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any


class StaticFiles:
    """Writes ``files`` below ``directory``, from where the guest mounts them."""

    def __init__(self, directory: Path, files: Mapping[str, bytes]) -> None:
        root, temporary = directory / "mounts", directory / "tmp"
        temporary.mkdir(exist_ok=True)
        paths = [os.path.normpath("/" + name.lstrip("/")) for name in files]
        for path, content in zip(paths, files.values(), strict=True):
            (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
            (root / path[1:]).write_bytes(content)
        self._spec = {"root": str(root), "files": paths, "temporary": str(temporary)}

    def spec(self) -> Any:
        """Return what the guest needs to mount the files."""
        return self._spec

    def handle(self, *arguments: Any) -> Any:
        """Ignore a file operation."""
