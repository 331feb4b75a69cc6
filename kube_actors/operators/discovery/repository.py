"""The files of the repository in the working directory, without vendored code and environments."""

import os
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache, cached_property
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from kube_actors.api import Object
from kube_actors.serialization import InputError, parse_documents, read_text

DOCKERFILE = r"(.*\.)?(Docker|Container)file([.-].*)?"
_FILES_MAX, _DEPTH_MAX = 50_000, 8
_SKIPPED = ("vendor", "node_modules", "third_party", "site-packages", "__pycache__")
_OTHER_SOURCES = (".js", ".mjs", ".ts", ".rs", ".java", ".kt", ".cs", ".rb", ".php", ".sh")
_AUXILIARY = re.compile(r"(^|[/_.-])(tests?|testdata|e2e|examples?|samples?|docs?|hack|dev)(\b|_)")
_TOOL = re.compile(
    r"(?<![a-z])(uninstall(er)?|undeploy|tear_?down|destroy)(?![a-z])"
    r"|^(install|deploy|setup|upgrade|migrate|reset|delete|remove|purge|clean_?up)([_-]|$)"
    r"(?!controller$)"
)


class NotDiscovered(ValueError):
    """Discovery did not find something that a test needs; the message names the option to give."""


class Choice(NamedTuple):
    """An option of ``kube-actors test`` without its dashes, its value, and why it was chosen."""

    option: str
    value: str | bool
    reason: str


def is_auxiliary(path: Path) -> bool:
    """Check whether a path belongs to tests, examples or tools rather than to the product."""
    return bool(_AUXILIARY.search(path.as_posix().lower()))


def is_tool(name: str) -> bool:
    """Check whether a program's name is that of a one-off task, such as ``uninstall_operator``."""
    is_project = name.replace("_", "-") == Path.cwd().name.replace("_", "-")
    return not is_project and bool(_TOOL.search(name.lower()))


def objects_in(text: str) -> list[Object]:
    """Return the objects in a manifest file; none if the file is a template or not a manifest."""
    try:
        values = [document.value for document in parse_documents(text, allow_duplicates=True)]
    except InputError:
        return []
    shape = {"apiVersion": str, "kind": str, "metadata": dict}
    is_manifest = all(
        isinstance(value, dict)
        and all(isinstance(value.get(key), kind) for key, kind in shape.items())
        and isinstance(value["metadata"].get("name"), str)
        and isinstance(value["metadata"].get("namespace"), str | None)
        and not re.search(r"[{$<]", value["metadata"]["name"])
        for value in values
    )
    return values if is_manifest else []


class Repository:
    """An index of a repository's files, sorted with tests, examples and deep paths last.

    ``text`` and ``objects`` read a file once, and return nothing for a file that cannot be read.
    Directories in ``others`` are indexed too, even outside the working directory.
    """

    def __init__(self, others: Iterable[object] = ()) -> None:
        folders = [Path(os.path.relpath(str(each))) for each in others if os.path.isdir(str(each))]
        roots = [Path(), *(folder for folder in folders if ".." in folder.parts)]
        self.files = sorted(
            (path for root in roots for path in islice(_walk(root), _FILES_MAX)),
            key=lambda path: (is_auxiliary(path), len(path.parts), path),
        )
        self.charts = [path.parent for path in self.named(r"Chart\.yaml")]
        self.text = cache(_text)
        self.objects = cache(lambda path: objects_in(self.text(path)))

    def named(self, pattern: str) -> list[Path]:
        """Return the files whose whole name matches a regular expression."""
        return [path for path in self.files if re.fullmatch(pattern, path.name)]

    def manifests(self, kinds: str, where: Callable[[Path], bool] = bool) -> Iterator[Path]:
        """Yield the plain manifests that have an object whose kind matches ``kinds``.

        Parsing is slow, so ``where`` rules out files beforehand.
        """
        mention = re.compile(rf"""(?m)(^|[{{,]\s*)["']?kind["']?\s*:\s*["']?({kinds})\b""")
        for path in filter(where, self.named(r".*\.(ya?ml|json)")):
            if self.is_template(path):
                continue
            objects = self.objects(path) if mention.search(self.text(path)) else []
            if any(re.fullmatch(kinds, obj["kind"]) for obj in objects):
                yield path

    def is_template(self, path: Path) -> bool:
        """Check whether a file is a template of a Helm chart."""
        return any(path.is_relative_to(chart / "templates") for chart in self.charts)

    @cached_property
    def source(self) -> str:
        """The repository's source code as one string, without tests.

        If the Go or Python files use a Kubernetes client, other languages are left out.
        """
        text = "\n".join(map(self.text, (*self.sources(".go"), *self.sources(".py"))))
        if re.search(r"k8s\.io/|(import|from) (kopf|kr8s|\w*kube)", text):
            return text
        others = (path for suffix in _OTHER_SOURCES for path in self.sources(suffix))
        return "\n".join([text, *map(self.text, others)])

    def sources(self, suffix: str) -> list[Path]:
        """Return the source files, except those of tests, examples and tools."""
        return [path for path in self.files if path.suffix == suffix and not is_auxiliary(path)]


def _text(path: Path) -> str:
    with suppress(InputError, OSError):
        return read_text(path) if path.is_file() else ""
    return ""


def _walk(root: Path) -> Iterator[Path]:
    for folder, folders, names in os.walk(root):
        # `python -m venv .` puts an environment among the files of a project.
        visible = {name for name in names if name[0] != "."} - {"CACHEDIR.TAG"}
        if (folder != "." and visible == {"pyvenv.cfg"}) or len(Path(folder).parts) > len(
            root.parts
        ) + _DEPTH_MAX:
            folders.clear()
            continue
        folders[:] = sorted(name for name in folders if name[0] != "." and name not in _SKIPPED)
        if "target" in folders and "Cargo.toml" in names:
            folders.remove("target")
        yield from (Path(folder, name) for name in names)
