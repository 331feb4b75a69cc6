"""Translates the command of a Python operator's image into a command for its repository."""

import os
import posixpath
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from pathlib import Path

from kube_actors.operators.discovery.layout import Layout
from kube_actors.operators.discovery.repository import Choice, Repository, is_tool

_HANDLER = re.compile(r"^@kopf\.(on|timer|daemon|index)\b", re.MULTILINE)
_CLIENT = re.compile(r"(import|from) (kopf|kubernetes|kr8s|lightkube|pykube|easykube|kube_actors)")
_CONTROL_LOOP = re.compile(
    r"(?i)watch\w*(\(|\.stream|=True)|(informer|controller|manager)\(|@kopf\.|kopf\.(run|operator)"
    r"|_forever\(|scheduler\(|^\s*while\b(?s:.*)\b(sleep|wait)\(|^\s*while (True|1)\b",
    re.MULTILINE,
)
_IMPORT = re.compile(r"(?m)^\s*(?:from|import) (.*)")
_SCRIPT = re.compile(r"""([\w-]+)["']?\s*=\s*["']?[\w.]+:[A-Za-z_]""")
_PROJECT = r"pyproject\.toml|setup\.(py|cfg)"


def translate(layout: Layout, program: Sequence[str]) -> list[str] | None:
    """Rewrite an image's command with the repository's paths; None if the command is not Python."""
    repository = layout.repository
    match program:
        case ["kopf", "run", *handlers] if handlers:
            files = {word: layout.file(word) for word in handlers if word.endswith(".py")}
            words = [str(files.get(word, word)) for word in handlers]
            return ["-m", "kopf", "run", *words] if all(files.values()) else None
        case ["-m", module] if layout.module_root(module):
            return ["-m", module]
        case [name]:
            local = layout.file(name)
            script = posixpath.basename(name)
            if local and (local.suffix == ".py" or re.match("#!.*python", repository.text(local))):
                return [local.as_posix()]
            declared = re.compile(rf"""(?<![\w-]){re.escape(script)}["']?\s*=\s*["']?[\w.]+:\w""")
            if any(declared.search(repository.text(path)) for path in repository.named(_PROJECT)):
                return [script]
    return None


def guess_programs(repository: Repository) -> Iterator[tuple[list[str], str]]:
    """Yield each Python program that may be the operator, with the reason for the guess.

    The programs are main packages, console scripts and plain controller files.
    """
    sources = {path: repository.text(path) for path in repository.sources(".py")}
    # A home directory may have any script somewhere below it, which must not be run.
    if not any(map(os.path.exists, (".git", "pyproject.toml", "setup.py", "requirements.txt"))):
        sources = {path: text for path, text in sources.items() if len(path.parts) == 1}
    clients = [path for path, text in sources.items() if _CLIENT.search(text)]
    for path in sources:
        is_main = path.name == "__main__.py" and not is_tool(path.parent.name)
        if is_main and any(path.parent in file.parents for file in clients):
            yield _importable(path), f"{path.as_posix()} is the entry point"
    if handlers := [path for path, text in sources.items() if _HANDLER.search(text)]:
        words = [word for path in handlers for word in _importable(path)]
        program = ["-m", "kopf", "run", *words] if handlers[1:] else words
        yield program, "this program looks like an operator: it registers kopf handlers"
    for project in repository.named(_PROJECT) if clients else ():
        for script in _SCRIPT.findall(repository.text(project)):
            is_likely = re.search("operator|controller", script) or script == Path.cwd().name
            if is_likely and not is_tool(script):
                yield [script], f"{project.as_posix()} declares this console script"
    scripts = [path for path in clients if not is_tool(path.stem)]
    for path in scripts:
        if re.search("main|operator|controller", path.stem) and _has_control_loop(path, sources):
            yield (
                [path.as_posix()],
                "this program looks like an operator: it watches or polls the Kubernetes API",
            )
    for path in scripts:
        if "__main__" in sources[path] and _CONTROL_LOOP.search(sources[path]):
            yield (
                [path.as_posix()],
                "this program looks like an operator: it watches or polls the Kubernetes API",
            )


def _has_control_loop(program: Path, sources: Mapping[Path, str]) -> bool:
    """Check whether a file, or a module that it imports, watches or polls the API."""
    reached = [program]
    for path in reached:
        if _CONTROL_LOOP.search(sources[path]):
            return True
        names = set(re.findall(r"\w+", " ".join(_IMPORT.findall(sources[path]))))
        reached += [
            other
            for other in sources.keys() - reached
            if (other.parent.name if other.stem == "__init__" else other.stem) in names
        ]
    return False


def _import_root(path: Path) -> Path:
    return next((top for top in path.parents if not (top / "__init__.py").exists()), Path())


def _importable(path: Path) -> list[str]:
    parts = path.relative_to(_import_root(path)).with_suffix("").parts
    module = ".".join(part for part in parts if part not in ("__init__", "__main__"))
    return ["-m", module] if parts[1:] else [path.as_posix()]


def python_options(
    layout: Layout, program: Sequence[str], arguments: Sequence[str], reason: str
) -> Iterator[Choice]:
    """Yield the test options that run a Python program with its image's workdir and import path."""
    workdir = layout.copied(".") or Path()
    files = [Path(word) for word in program if word.endswith(".py")]
    # kopf opens its files after the change of directory.
    words = [
        os.path.relpath(word, workdir) if word.endswith(".py") else word for word in program[1:]
    ]
    yield Choice("python", shlex.join([program[0], *words, *arguments]), reason)
    if workdir.parts:
        yield Choice(
            "workdir", workdir.as_posix(), f"the image starts in {layout.image.working_dir}"
        )
    modules = [word for flag, word in pairwise(program) if flag == "-m"]
    roots = [layout.module_root(module) for module in modules if module != "kopf"]
    roots += [_import_root(path) for path in files if _import_root(path) != path.parent]
    roots += map(layout.copied, filter(None, layout.image.env.get("PYTHONPATH", "").split(":")))
    # An image may gather modules from several directories beside its program.
    beside = {target.parent for target, source in layout.copies if source in files}
    roots += [
        source.parent
        for target, source in layout.copies
        if target.parent in beside
        and target.name == source.name
        and source.suffix == ".py"
        and all(source.parent != file.parent for file in files)
    ]
    implied = (None, workdir) if modules not in ([], ["kopf"]) else (None,)
    if paths := dict.fromkeys(str(root) for root in roots if root not in implied):
        yield Choice(
            "env",
            f"PYTHONPATH={os.pathsep.join(paths)}",
            "the operator's modules are in these directories",
        )


def to_process(choices: Sequence[Choice]) -> Iterator[Choice]:
    """Convert the options for ``--python`` (virtual time) to those for an ordinary process."""
    values = {choice.option: str(choice.value) for choice in choices}
    workdir, environment = values.get("workdir", "."), values.get("interpreter")
    python = f"{environment}/bin/python" if environment else sys.executable
    if not os.path.isabs(python):
        python = os.path.relpath(python, workdir)
    program, *arguments = shlex.split(values["python"])
    if _only_registers_handlers(program, arguments):
        target = program if program == "-m" else os.path.relpath(program, workdir)
        start = ["-m", "kopf"] if program == "-m" else ["kopf"]
        program, arguments = start[0], [*start[1:], "run", "--standalone", target, *arguments]
    if program != "-m":
        script = os.path.join(os.path.dirname(python), program)
        program = os.path.relpath(program, workdir) if os.path.isfile(program) else script
    line = shlex.join([python, program, *arguments])
    if environment and re.search(
        r"""["']python3?["' ]|subprocess|os\.(system|exec)""", Repository().source
    ):
        line = f'env PATH={shlex.quote(os.path.dirname(python))}:"$PATH" {line}'
    if workdir != ".":
        line = f"cd {shlex.quote(workdir)} && exec {line}"
    yield Choice("operator", line, "the operator cannot run on virtual time")
    for choice in choices:
        name, _, paths = str(choice.value).partition("=")
        if name == "PYTHONPATH":
            moved = (os.path.relpath(path, workdir) for path in paths.split(os.pathsep))
            yield choice._replace(value=f"{name}={os.pathsep.join(moved)}")
        elif choice.option in ("env", "no-args") or (choice.option == "copy" and _is_needed(name)):
            yield choice


def _is_needed(copy: str) -> bool:
    """Check whether a ``--copy`` option is needed.

    A copy of the whole repository is needed only if the operator's source names the target path.
    """
    return not copy.startswith(".:") or copy[2:] in Repository().source


def _only_registers_handlers(program: str, arguments: Sequence[str]) -> bool:
    """Check whether a file or module only registers kopf handlers, and so needs ``kopf run``.

    The option ``--python`` runs such a program under kopf implicitly.
    """
    repository = Repository()
    name = f"{arguments[0].replace('.', '/')}.py" if program == "-m" else program
    texts = (repository.text(path) for path in repository.files if path.match(name))
    return any(_HANDLER.search(text) and "__main__" not in text for text in texts)


def find_environments(repository: Repository) -> list[list[Choice]]:
    """List an ``--interpreter`` option for the repository's virtualenvs, or else the active one."""
    projects = repository.named(rf"{_PROJECT}|requirements\.txt")
    folders = dict.fromkeys([Path(), *(path.parent for path in projects)])
    markers = [path for folder in folders for path in sorted(folder.glob("*/pyvenv.cfg"))]
    among_source = repository.named(r"pyvenv\.cfg")  # Often committed without its environment.
    own = [
        [Choice("interpreter", marker.parent.as_posix(), "the repository's environment")]
        for marker in dict.fromkeys([*markers, *among_source])
        if marker not in among_source or (marker.parent / "bin/python").exists()
    ]
    active = os.environ.get("VIRTUAL_ENV")
    return own[:2] or [
        [Choice("interpreter", active, "the active virtual environment")] if active else []
    ]


def with_console_script(
    options: Sequence[Choice], environment: Sequence[Choice]
) -> Iterator[Choice]:
    """Start kopf by its console script, as an image does, if the script is installed.

    ``python -m kopf`` would put the working directory on the import path, where an operator.py
    hides the standard module. ``-m`` is kept for handlers that are given as modules.
    """
    folder = f"{environment[0].value}/bin" if environment else os.path.dirname(sys.executable)
    for choice in options:
        line = str(choice.value)
        is_kopf = choice.option == "python" and line.startswith("-m kopf run ")
        if is_kopf and " -m " not in line and os.path.isfile(f"{folder}/kopf"):
            choice = choice._replace(value=line.removeprefix("-m "))
        yield choice
