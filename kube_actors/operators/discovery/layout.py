"""Maps the files of an operator's image to those of its repository."""

import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath

from kube_actors.node.images import Stage
from kube_actors.operators.discovery.repository import Choice, Repository


class Layout:
    """Maps file paths in the operator's image to the repository's files.

    ``context`` is the directory of the image's Dockerfile.
    """

    def __init__(self, repository: Repository, image: Stage, context: Path) -> None:
        self.repository = repository
        self.image = image
        self.copies: list[tuple[PurePosixPath, Path]] = []
        # A Dockerfile with no source beside it is built from the root, which "COPY ." then means.
        has_source = any(
            path.suffix in (".py", ".go", ".js", ".ts", ".rb") and context in path.parents
            for path in repository.files
        )
        bases = (context, Path()) if has_source else (Path(), context)
        inside = (
            f"{image.working_dir}/file",
            "/tmp/file",
            *(target for _, target in image.origins),
        )
        directories = {parent for path in inside for parent in PurePosixPath(path).parents}
        for source, target in reversed(image.origins):
            paths = (Path(os.path.normpath(base / source.lstrip("/"))) for base in bases)
            local = next(
                (path for path in paths if os.path.exists(path) and ".." not in path.parts), None
            )
            if local:
                is_directory = target.endswith(("/", "/.")) or PurePosixPath(target) in directories
                name = local.name if local.is_file() and is_directory else ""
                self.copies.append((PurePosixPath(target, name), local))

    def copied(self, name: str) -> Path | None:
        """Return the repository's file or directory that the Dockerfile copies to an image path."""
        path = PurePosixPath(self.image.working_dir, name)
        for target, source in self.copies:
            if not path.is_relative_to(target):
                continue
            local = source / path.relative_to(target)
            if local.exists():
                return local
        return None

    def file(self, name: str) -> Path | None:
        """Return the repository's file that the Dockerfile copies to an image path.

        Failing that, return the file whose path shares the longest ending with that path, or None.
        """
        if (local := self.copied(name)) and local.is_file():
            return local
        parts = PurePosixPath(name).parts
        for start in range(len(parts)):
            if file := self._file_ending_with(parts[start:]):
                return file
        return None

    def module_root(self, module: str) -> Path | None:
        """Return the directory from which a module of the repository is imported."""
        *packages, name = module.split(".")
        for last in ((name, "__main__.py"), (name, "__init__.py"), (f"{name}.py",)):
            if file := self._file_ending_with((*packages, *last)):
                return file.parents[len(packages) + len(last) - 1]
        return None

    def _file_ending_with(self, parts: tuple[str, ...]) -> Path | None:
        files = self.repository.files
        return next((path for path in files if path.parts[-len(parts) :] == parts), None)


def copy_options(layout: Layout, mentions: Sequence[str]) -> Iterator[Choice]:
    """Yield ``--copy`` options for the files that the operator expects to find in its image.

    These are the absolute paths in the operator's source or in the strings ``mentions``.
    """
    repository = layout.repository
    texts = [
        repository.source,
        *(f'"{mention}' for mention in mentions),
    ]
    mentioned = {path for text in texts for path in re.findall(r"""["'=]((?:/\w[\w.-]*)+)""", text)}
    for path in sorted(mentioned):
        is_outermost = mentioned.isdisjoint(map(str, PurePosixPath(path).parents))
        if is_outermost and (local := layout.copied(path)):
            yield Choice(
                "copy", f"{local.as_posix()}:{path}", "the Dockerfile copies the file to this path"
            )
        elif is_outermost and path.count("/") > 1:
            for target, source in layout.copies:
                if target.is_relative_to(path):
                    yield Choice(
                        "copy", f"{source}:{target}", "the Dockerfile copies the file to this path"
                    )
