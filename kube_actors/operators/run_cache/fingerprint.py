"""A hash of everything that the runs of an operator test are known to depend on.

A doubtful input is included, since a needless cache miss only costs a few runs.
"""

import hashlib
import json
import os
import re
import shutil
import stat
import subprocess
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePath
from typing import Any
from urllib.parse import unquote, urlsplit

from kube_actors.host import run_child
from kube_actors.node.images import Image, PythonImage
from kube_actors.node.runtimes import process
from kube_actors.operators.deployment.deployment import Deployment
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.runners.program import as_given

_FILES_MAX = 200_000
_READ_FILES_MAX, _READ_BYTES_MAX, _PROGRAM_BYTES_MAX = 200, 1 << 20, 1 << 29
"""Limits on reading files for the cache key.

Beyond them, a file is identified by its size, inode and times instead of its content.
"""
_SHELL_VARIABLES = ("_", "OLDPWD", "SHLVL")
_OUTPUTS = re.compile(r"\.git|__pycache__|\.\w+_cache|\.hypothesis|\.coverage|.*\.(log|swp)")
_REPORT = re.compile(
    r"report\.html|junit\.xml|(regression_\w+|faultless|(finding|undecided|accepted)-\d+)\.[\w.]+"
)
_SYSTEM = re.compile(r"/(proc|sys|dev|run|var/run)(/.*)?|(/var)?/tmp|/(usr|etc|var|home)?")
_WORD = re.compile(r"[^\s\"'`=:;,&|<>(){}\[\]]+")
_PYTHON = re.compile(r"(python|pypy)[\d.]*")
_PRINT_PATH = "import sys; print(*sys.path[1:], sep='\\n')"
_SCRIPTS = (".py", ".sh", ".js", ".mjs", ".ts", ".rb", ".go")


class UnknownInputs(Exception):
    """The inputs of a test cannot be listed; the message says why."""


def fingerprint(test: OperatorTest, outputs: Iterable[Path]) -> str:
    """Hash a test's inputs. Raises UnknownInputs.

    ``outputs`` are the paths that the test only writes, which are left out of the hash.
    """
    inherited = {
        name: value for name, value in sorted(os.environ.items()) if name not in _SHELL_VARIABLES
    }
    arguments = {name: value for name, value in test.arguments.items() if name != "faults"}
    test_strings, operator_strings = (
        list(_strings(arguments)),
        list(_strings(test.operator.arguments)),
    )
    test_strings += _strings(list(map(_sources_of, test.images.values())))
    env = inherited | dict(test.operator.arguments.get("env") or {})
    files = _Files(outputs, env, sandbox="sandbox" in test.operator.arguments)
    try:
        files.add_tree(Path(__file__).parents[2])
        if not as_given(test.operator).real_time:
            files.add_python(Path(sys.executable))
        files.add_tree(Path.cwd())
        for text in (*test_strings, *operator_strings, *filter(os.path.isfile, inherited.values())):
            files.add_named(text, Path.cwd())
    except (OSError, subprocess.SubprocessError) as error:
        raise UnknownInputs(str(error)) from None
    # A chart or kustomization may refer to other directories. Certificates are new each time.
    objects = [obj for step in (test.setup, *test.steps) for obj in step.applied]
    fields = fields_of([obj for obj in objects if "tls.key" not in (obj.get("data") or ())])
    rendered = [field for field in fields if not field[0].endswith(".caBundle")]
    parts = (
        sys.version,
        os.getcwd(),
        inherited,
        test_strings,
        operator_strings,
        rendered,
        files.stamps,
        sorted(test.image_policy.fetched),
        getattr(test.operator, "image_ids", None),
    )
    return hashlib.sha256(ascii(parts).encode()).hexdigest()[:32]


def _sources_of(image: Any) -> object:
    """Return the strings that name the source files of an image catalogue's entry."""
    if isinstance(image, PythonImage):
        return image.directory, image.interpreter
    if isinstance(image, Image):
        return image.entrypoint, image.arguments, image.env, image.directories, image.base
    return image


def _strings(value: Any) -> Iterator[str]:
    """Flatten an argument to strings in a stable order. Raises UnknownInputs for other types."""
    if isinstance(value, Deployment):
        value = value.origin
    if isinstance(value, Mapping):
        for name in sorted(value, key=str):
            yield from (f"#{name}", *_strings(value[name]))
    elif isinstance(value, list | tuple):
        yield from (text for item in value for text in _strings(item))
    elif isinstance(value, str | bytes | int | float | PurePath | None):
        yield str(value)
    else:
        raise UnknownInputs(f"the cache cannot tell whether a {type(value).__name__} has changed")


class _Files:
    """Collects a stamp (hash or metadata) of each file that a test uses, to detect changes."""

    def __init__(self, outputs: Iterable[Path], env: Mapping[str, str], *, sandbox: bool) -> None:
        self._prefix = process.sandbox_prefix() if sandbox else []
        self.stamps: dict[str, object] = {}
        self._env = env
        self._followed: set[Path] = set()
        self._skipped = {
            os.path.realpath(path) for path in (*map(str, outputs), "/dev/stdout", "/dev/stderr")
        }

    def add_named(self, text: str, directory: Path) -> None:
        """Stamp the files, directories and programs that an argument or a script names."""
        text = re.sub(r"\$\{?(\w+)\}?", lambda match: self._env.get(match[1], " "), text)
        quoted = re.findall(r"[\"']([^\"'\n]+)[\"']", text)
        for word in dict.fromkeys((text, *quoted, *_WORD.findall(text.removeprefix("#!")))):
            if not (word.strip("/.") or word == text) or "\0" in word:
                continue
            if "/" not in word:
                program = shutil.which(word, path=self._env.get("PATH"))
                if program:
                    self._follow(Path(program))
            # In a script, a path often continues that of the script's own directory.
            for path in (os.path.expanduser(word), f"{directory}/{word}"):
                if os.path.exists(path):
                    self._follow(Path(os.path.abspath(path)))

    def _follow(self, path: Path) -> None:
        """Stamp a path and, if it is a script or an interpreter, the files that it uses."""
        real_path = os.path.realpath(path)
        if path in self._followed or _SYSTEM.fullmatch(str(path)):
            return
        self._followed.add(path)
        if (path / "pyvenv.cfg").exists():
            self._follow(path / "bin" / "python")
        elif path.is_dir():
            self.add_tree(path)
        elif path.is_file() and real_path not in self._skipped:
            self.stamps[real_path] = _stamp(real_path, _PROGRAM_BYTES_MAX)
            if _PYTHON.fullmatch(path.name):
                self.add_python(path)
            elif path.stat().st_size <= _READ_BYTES_MAX and os.access(path, os.R_OK):
                self._add_script(Path(real_path))

    def _add_script(self, path: Path) -> None:
        """Stamp the files that a script may use: its source tree, and the paths that it names."""
        content = os.fsdecode(path.read_bytes())
        if path.suffix in _SCRIPTS:
            root = path.parent
            while (root / "__init__.py").exists():
                root = root.parent
            self.add_tree(root)
        if path.suffix in _SCRIPTS and path.suffix != ".sh":
            paths = re.findall(r"""(?<=["'])(?:\.\.)?/[^"'\n]+|\A#!.*""", content)
            for text in paths:
                self.add_named(text, path.parent)
        elif path.parent in (Path("/usr/bin"), Path("/usr/sbin")):
            return  # The system's own scripts name much, and none of it is the operator.
        elif content.startswith("#!") or path.suffix == ".sh":
            self.add_named(content, path.parent)

    def add_python(self, interpreter: Path) -> None:
        """Stamp all files that an interpreter can import, including those of editable installs."""
        command = [*self._prefix, str(interpreter), "-c", _PRINT_PATH]
        done = run_child(command, env=self._env, timeout_s=60)
        done.check_returncode()
        for entry in map(Path, os.fsdecode(done.stdout).splitlines()):
            # The standard library's directory holds the base installation's packages. If they can
            # be imported, they have an entry of their own.
            is_standard = (entry / "os.py").exists()
            self.add_tree(entry, without="site-packages" if is_standard else "")
            for link in sorted(entry.glob("*.dist-info/direct_url.json")):
                with suppress(ValueError, KeyError):
                    origin = json.loads(link.read_bytes())
                    if origin["dir_info"]["editable"]:
                        self.add_tree(Path(unquote(urlsplit(origin["url"]).path)))

    def add_tree(self, root: Path, without: str = "") -> None:
        """Stamp a file, or every file below a directory, skipping entries named ``without``."""
        paths = list(islice(self._walk(os.path.realpath(root), without), _FILES_MAX + 1))
        if len(paths) > _FILES_MAX:
            raise UnknownInputs(f"{root} has more than {_FILES_MAX:,} files")
        read_max = _READ_BYTES_MAX if len(paths) <= _READ_FILES_MAX else -1
        self.stamps |= {path: _stamp(path, read_max) for path in paths if path not in self.stamps}

    def _walk(self, root: str, without: str) -> Iterator[str]:
        """Yield the files under ``root``, following symbolic links and leaving out known outputs.

        Each directory is added to ``_skipped``, so that no walk enters it again.
        """
        pending = [(root, os.path.isdir(root))]
        while pending:
            path, is_directory = pending.pop()
            if path in self._skipped or path in ("/proc", "/sys", "/dev"):
                continue
            if not is_directory:
                yield path
                continue
            self._skipped.add(path)
            with suppress(PermissionError, FileNotFoundError), os.scandir(path) as entries:
                pending += sorted(
                    (os.path.realpath(entry) if entry.is_symlink() else entry.path, entry.is_dir())
                    for entry in entries
                    if entry.name != without
                    and not (_OUTPUTS.fullmatch(entry.name) or _REPORT.fullmatch(entry.name))
                )


def _stamp(path: str, read_bytes_max: int) -> object:
    """Return a value that changes with a file: its hash if it is small, or else its metadata.

    Returns None for an unreadable file, or anything but a regular file.
    """
    try:
        status = os.stat(path)
        if not stat.S_ISREG(status.st_mode):
            return None
        if status.st_size <= read_bytes_max:
            with open(path, "rb") as file:
                return status.st_mode, hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return None
    # Unlike the modification time, the change time cannot be set back.
    return status.st_size, status.st_ino, status.st_mtime_ns, status.st_ctime_ns
