"""Sandboxes the command that builds an operator, allowing only the files and network it needs."""

import os
import re
import shlex
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from kube_actors.node.runtimes import process
from kube_actors.operators.discovery.languages import cargo_target
from kube_actors.operators.discovery.repository import Repository
from kube_actors.operators.runners.sandbox import require_sandbox

_COMPILED = r"(\.[cm]?js|\.d\.ts)(\.map)?"


class _Needs(NamedTuple):
    """The access that a sandboxed build command needs.

    ``outputs`` matches the files that the build may write, and ``text`` describes those files.
    """

    outputs: str
    text: str
    caches: Sequence[str] = ()
    downloads: bool = False


def build_prefix(command: str, show: Callable[[str], None]) -> list[str]:
    """Return the command prefix that sandboxes a build, and ``show`` what the build can reach."""
    if (needs := _needs(command)) is None:
        show("  you gave this build command yourself, so it runs outside the sandbox")
        return []
    require_sandbox()
    network = "use this machine's network, and " if needs.downloads else ""
    show(f"  the build can {network}change {', '.join(filter(None, (needs.text, *needs.caches)))}")
    for cache in needs.caches:
        os.makedirs(cache, exist_ok=True)
    return process.sandbox_prefix(
        needs.caches,
        host_network=needs.downloads,
        keeps_new_files=True,
        outputs=needs.outputs,
    )


def _needs(command: str) -> _Needs | None:
    try:
        words, folder = shlex.split(command), "."
    except ValueError:
        return None
    match words:
        case ["cd", folder, "&&", "exec", *words]:
            pass
        case ["go", "build", "-C", folder, *rest]:
            words = ["go", "build", *rest]
        case ["t=$(mktemp", *_, "go", "build", "-o", output, package]:
            words = ["go", "build", "-o", output.removeprefix("$OLDPWD/"), package]
    match words:
        case ["go", "build", "-o", output, _] if output.startswith("bin/manager"):
            binary = Path(folder, output).as_posix()
            return _Needs(re.escape(binary), binary, _go_caches(), downloads=True)
        case ["cargo", "build", "--bin", _]:
            home = _directory("CARGO_HOME", "~/.cargo")
            target = cargo_target(Repository(), Path(folder, "Cargo.toml"))
            return _Needs("", "", [str(target), f"{home}/registry", f"{home}/git"], downloads=True)
        case ["npm", "run", "build"] | ["node_modules/.bin/tsc"]:
            return _Needs(_typescript_outputs(Path(folder)), "the compiled JavaScript")
    return None


def _directory(variable: str, default: str) -> str:
    return os.path.expanduser(os.environ.get(variable) or default).partition(os.pathsep)[0]


def _go_caches() -> list[str]:
    return [
        _directory("GOCACHE", _directory("XDG_CACHE_HOME", "~/.cache") + "/go-build"),
        _directory("GOMODCACHE", _directory("GOPATH", "~/go") + "/pkg/mod"),
    ]


def _typescript_outputs(folder: Path) -> str:
    """Return a pattern for the JavaScript files that compiling a TypeScript project writes."""
    repository = Repository()
    settings = "".join(map(repository.text, repository.named(r"tsconfig.*\.json")))
    declared = re.findall(r'"outDir"\s*:\s*"([^"]+)"', re.sub(r"(?m)^\s*//.*", "", settings))
    folders = {folder / name for name in declared} - {folder}
    stems = [f"{re.escape(os.path.normpath(each))}/.*" for each in folders | {folder / "dist"}]
    if not folders:
        stems += [re.escape(str(path.with_suffix(""))) for path in repository.sources(".ts")]
    return f"({'|'.join(stems)}){_COMPILED}"
