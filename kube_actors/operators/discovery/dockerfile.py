"""Reads what a Dockerfile says about how its image starts. Pure."""

import json
import posixpath
import re
import shlex
from contextlib import suppress
from copy import deepcopy

from attrs import Factory, define

from kube_actors.operators.deployment import expand_variables


@define
class Image:
    """The last stage of a Dockerfile. ``copies`` pairs paths of the context with the image's."""

    entrypoint: list[str] = Factory(list)
    cmd: list[str] = Factory(list)
    env: dict[str, str] = Factory(dict)
    workdir: str = "/"
    copies: list[tuple[str, str]] = Factory(list)


def parse_dockerfile(text: str) -> Image:
    """Return the image that a Dockerfile builds. Lines that cannot be parsed are skipped."""
    text = re.sub(r"\\[ \t]*\n", " ", re.sub(r"(?m)^\s*#.*\n", "", text))
    image = Image()
    stages: dict[str, Image] = {}
    build_args: dict[str, str] = {}
    for instruction, arguments in re.findall(r"(?m)^[ \t]*([A-Za-z]+)[ \t]+(.*\S)", text):
        expanded = expand_variables(arguments, build_args | image.env)
        with suppress(ValueError, IndexError):
            match instruction.upper():
                case "FROM":
                    names = [word for word in expanded.split() if not word.startswith("--")]
                    image = deepcopy(stages.get(names[0], Image()))
                    stages |= dict.fromkeys(names[2:], image)
                case "ARG" if "=" in expanded:
                    build_args |= _assignments(expanded)
                case "ENV":
                    image.env |= _assignments(expanded)
                case "WORKDIR":
                    image.workdir = posixpath.join(image.workdir, expanded.strip("\"'"))
                case "ENTRYPOINT":
                    image.entrypoint = _command(arguments)
                case "CMD":
                    image.cmd = _command(arguments)
                case "COPY" | "ADD":
                    paths = re.sub(r"--\S+\s+", "", expanded)
                    *sources, target = _command(paths) if paths[0] == "[" else paths.split()
                    target = posixpath.join(image.workdir, target)
                    if stage := re.search(r"--from=(\S+)", expanded):
                        sources = _origins(stages.get(stage[1], Image()), sources)
                    image.copies += [(source, target) for source in sources]
    return image


def _origins(stage: Image, paths: list[str]) -> list[str]:
    """Return where in the context the paths of an earlier stage may come from, but for builds."""
    return [
        posixpath.join(source, relative)
        for path in paths
        if not re.search(r"venv|node_modules|/(bin|target)\b", path)
        for source, target in stage.copies
        if not (relative := posixpath.relpath(posixpath.join("/", path), target)).startswith("..")
        and (relative != "." or not posixpath.splitext(source)[1])
    ]


def _command(text: str) -> list[str]:
    with suppress(ValueError):
        words = json.loads(text)
        if isinstance(words, list):
            return list(map(str, words))
    return ["/bin/sh", "-c", text]


def _assignments(text: str) -> dict[str, str]:
    words = shlex.split(text)
    if "=" not in words[0]:
        return {words[0]: " ".join(words[1:])}
    return {name: value for name, _, value in (word.partition("=") for word in words)}
