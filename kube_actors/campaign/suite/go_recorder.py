"""Runs ``go test``, gotestsum or Ginkgo so that they build and select tests, but run none.

``go_recorder.py start DIRECTORY COMMAND…`` keeps in ``DIRECTORY`` each test binary, and the way in
which the command would start it. So the command itself interprets its flags. This is a script with
only the standard library, and calls itself in the other modes of ``_MODES``.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

_ORIGINALS = "KUBE_ACTORS_GO_ORIGINALS"
"""The variable that holds the user's value of $GOFLAGS, which this script changes."""
_GINKGO = "github.com/onsi/ginkgo/v2/ginkgo"
_UNUSED_SWITCH = re.compile(r"--?(p|until-it-fails|cover)(=.*)?")
_UNUSED_OPTION = re.compile(
    r"--?(procs|nodes|repeat|timeout|after-run-hook|output-dir|cover(mode|pkg)|\w+-report"
    r"|\w*profile)(?P<value>=.*)?"
)
"""Ginkgo's flags that start a binary more than once, or that need the results of a real run."""
_BUILD_OPTION = re.compile(r"tags|mod|modfile|\w+flags")
_SELECTION = re.compile(r"(focus|skip)(-file|-package)?|[\w-]+-filter")


def _call_of(mode: str, directory: str, *arguments: str) -> list[str]:
    return [sys.executable, "-I", "-S", __file__, mode, directory, *arguments]


def _write_script(path: Path, words: list[str]) -> None:
    path.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n', encoding="utf-8")
    path.chmod(0o700)


def _start(directory: str, *command: str) -> None:
    """Run ``go test`` or gotestsum, with ``record`` as Go's ``-exec``."""
    os.environ[_ORIGINALS] = json.dumps({"GOFLAGS": os.environ.get("GOFLAGS")})
    go = command[0] if re.fullmatch(r"go[\d.]*", Path(command[0]).name) else "go"
    flags = subprocess.check_output([go, "env", "GOFLAGS"], text=True).strip()
    recorder = " ".join(f'"{word}"' for word in _call_of("record", directory))
    os.environ["GOFLAGS"] = f"{flags} -vet=off -count=1 '-exec={recorder}'"
    sys.exit(subprocess.call(command))


def _start_ginkgo(directory: str, *command: str) -> None:
    """Run Ginkgo, which ignores ``-exec``, with ``compile`` as its ``go``."""
    words, remaining = list[str](), iter(command)
    for word in remaining:
        if word == "--":
            words += (word, *remaining)
        elif (option := _UNUSED_OPTION.fullmatch(word)) and not option["value"]:
            next(remaining, None)
        elif not option and not _UNUSED_SWITCH.fullmatch(word):
            words.append(word)
    if Path(words[0]).name == "go" and words[1] == "tool":  # `go tool` has no -exec.
        name = next(index for index, word in enumerate(words) if Path(word).name == "ginkgo")
        words[1], words[name] = "run", _GINKGO
    if shutil.which(words[0]):
        compiler = _call_of("compile", directory, shutil.which("go") or "")
        _write_script(Path(directory, "go"), compiler)
        _start(directory, *_call_of("record", directory), *words)
    _start(directory, *_call_of("select", directory), *words[1 + (words[1:2] == ["run"]) :])


def _compile(directory: str, go: str, *arguments: str) -> None:
    """Run Go, and leave a call of ``record`` where Ginkgo expects the binary of ``go test -c``."""
    output = next((word for word in arguments if re.match(r"--?o=", word)), "").partition("=")[2]
    if arguments[:2] != ("test", "-c") or not output:
        os.execv(go, [go, *arguments])
    binary = os.path.join(tempfile.mkdtemp(dir=directory), os.path.basename(output))
    code = subprocess.call([go, *arguments, f"-o={binary}"])
    if os.path.exists(binary):
        _write_script(Path(output), _call_of("record", directory, binary))
    sys.exit(code)


def _select(_directory: str, *arguments: str) -> None:
    """Stand in for a Ginkgo program that is not installed, with its common flags."""
    words, skipped = list(arguments), list[str]()
    for_go, for_binary, paths = list[str](), list[str](), list[str]()
    while words:
        word = words.pop(0)
        name, equals, value = word.lstrip("-").partition("=")
        is_known = _BUILD_OPTION.fullmatch(name) or _SELECTION.fullmatch(name)
        if word == "--":
            for_binary, words = for_binary + words, []
        elif not word.startswith("-"):
            paths.append(word if word.startswith((".", "/")) else f"./{word}")
        elif words and not equals and (is_known or not _is_flag_or_package(words[0])):
            words[0] = f"{word}={words[0]}"
        elif name == "skip-package":
            skipped = value.split(",") if value else []
        elif _SELECTION.fullmatch(name):
            for_binary.append(f"-ginkgo.{name}={value}")
        elif is_known or name == "race":
            for_go.append(word)
    if {"-r", "--r", "-r=true", "--r=true"} & set(arguments):
        paths = [f"{path.removesuffix('/...').rstrip('/')}/..." for path in paths or ["."]]
    listing = ["go", "list", "-f={{.Dir}}\t{{.TestImports}}{{.XTestImports}}", *for_go, *paths]
    packages: dict[bool, list[str]] = {}
    for line in subprocess.check_output(listing, text=True).splitlines():
        folder, _, imports = line.rpartition("\t")
        path = os.path.relpath(folder)
        path = path if path.startswith(".") else f"./{path}"
        if not any(part in path for part in skipped):
            packages.setdefault("/ginkgo/v2" in imports, []).append(path)
    for has_ginkgo, paths in packages.items():
        subprocess.check_call(["go", "test", *for_go, *paths, "-args", *for_binary * has_ginkgo])


def _is_flag_or_package(word: str) -> bool:
    return word.startswith(("-", ".", "/")) or os.path.isdir(word.removesuffix("..."))


def _record(directory: str, binary: str, *arguments: str) -> None:
    """Keep a test binary with its arguments and variables, or run any other program."""
    if not binary.endswith(".test"):  # `go run` obeys -exec too, and puts Go first on $PATH.
        os.environ["PATH"] = os.pathsep.join((directory, os.environ["PATH"]))
        os.execvp(binary, [binary, *arguments])
    environment = dict(os.environ) | json.loads(os.environ[_ORIGINALS]) | {_ORIGINALS: None}
    # Go's tests find the toolchain that built them on $PATH, but must not find the stand-in.
    folders = os.environ.get("PATH", "").split(os.pathsep)
    environment["PATH"] = os.pathsep.join(each for each in folders if each != directory)
    variables = {name: value for name, value in environment.items() if value is not None}
    folder = tempfile.mkdtemp(dir=directory)
    # The binary keeps its name, which client-go sends as its user agent.
    copy = shutil.copy(binary, folder)
    with open(os.path.join(folder, "start.json"), "w", encoding="ascii") as file:
        json.dump([os.getcwd(), [copy, *arguments], variables], file)


_MODES: dict[str, Callable[..., None]] = {
    "start": _start,
    "start-ginkgo": _start_ginkgo,
    "compile": _compile,
    "select": _select,
    "record": _record,
}

if __name__ == "__main__":
    try:
        _MODES[sys.argv[1]](*sys.argv[2:])
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)
    except FileNotFoundError as error:
        sys.exit(f"{error}; install the program, or give its path")
